package admin

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// MessageQuery says which messages of a topic are looked for. Those of transactions that were aborted or are open are none.
type MessageQuery struct {
	Topic     string
	Partition int32     // −1: all
	Offset    int64     // the first one; −1: of the log
	From, To  time.Time // From included, To excluded; zero: open
	Newest    bool      // the last ones of the range, instead of the first ones
	Limit     int       // how many are wanted
	Keep      func(*Message) bool
	Longest   int // bytes to which keys, values and headers are cut after Keep has seen them; 0: they are whole

	// How many messages, and bytes of them, are looked at before the search ends. It may go over by what one answer has.
	MostMessages int
	MostBytes    int64
}

// Message is a message of a topic.
type Message struct {
	Partition  int32
	Offset     int64
	Time       time.Time
	Key, Value []byte // nil: null
	Headers    []kgo.RecordHeader
	Size       int  // bytes of key, value and headers before they were cut
	Cut        bool // some of it is missing
}

func sizeOf(r *kgo.Record) int {
	n := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += len(h.Key) + len(h.Value)
	}
	return n
}

// mostHeaders is how many a message has after it was cut.
const mostHeaders = 100

// shorten cuts what is longer, and lets go of the memory of the batch.
func (m *Message) shorten(longest int) {
	short := func(b []byte) []byte {
		m.Cut = m.Cut || len(b) > longest
		return bytes.Clone(b[:min(len(b), longest)])
	}
	m.Key, m.Value, m.Cut = short(m.Key), short(m.Value), m.Cut || len(m.Headers) > mostHeaders
	all := m.Headers[:min(len(m.Headers), mostHeaders)]
	m.Headers = make([]kgo.RecordHeader, len(all))
	for i, h := range all {
		m.Headers[i] = kgo.RecordHeader{Key: string(short([]byte(h.Key))), Value: short(h.Value)}
	}
}

// Found is what a query has found.
type Found struct {
	Messages []Message // in the order of their times; with Newest the last one first
	Range    int64     // offsets in the range of the query, which is at least as many as messages
	Looked   int
	Bytes    int64
	Complete bool    // the search did not end before its time
	Missing  []int32 // partitions that could not be read
}

// Bounds of one step of a search.
const (
	scanBytes  = 1 << 20  // that a broker is asked for at most; one batch that is larger comes alone
	leastBytes = 16 << 10 // with many partitions
	scanning   = 4        // requests at a time
	mostKept   = 64 << 20 // bytes of what was found: the search ends
)

// Messages looks for messages.
//
// Errors: TopicError; a partition that the query names cannot be read.
func (c *Client) Messages(ctx context.Context, q MessageQuery) (*Found, error) {
	scans, found, err := c.scans(ctx, q)
	if err != nil {
		return nil, err
	}
	for kept := 0; ; {
		var active []*scan
		for _, s := range scans {
			if s.more(q) {
				active = append(active, s)
			}
		}
		if found.Complete = len(active) == 0; found.Complete || found.Looked >= q.MostMessages || found.Bytes >= q.MostBytes || kept >= mostKept {
			break
		}
		if err := c.step(ctx, q, active); err != nil {
			return nil, err
		}
		found.Looked, found.Bytes, kept = 0, 0, 0
		for _, s := range scans {
			found.Looked, found.Bytes, kept = found.Looked+s.looked, found.Bytes+s.bytes, kept+s.kept
		}
	}
	for _, s := range scans {
		if s.err != nil {
			found.Missing = append(found.Missing, s.partition)
		}
		if s.err != nil && q.Partition >= 0 {
			return nil, fmt.Errorf("cannot read partition %d of topic %s: %w", s.partition, q.Topic, s.err)
		}
		found.Messages = append(found.Messages, s.result()...)
	}
	found.Complete = found.Complete && len(found.Missing) == 0
	slices.SortFunc(found.Messages, func(a, b Message) int {
		order := cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
		if len(scans) == 1 { // producers choose the times, which need not rise with the offsets
			order = cmp.Compare(a.Offset, b.Offset)
		}
		if q.Newest {
			return -order
		}
		return order
	})
	found.Messages = found.Messages[:min(q.Limit, len(found.Messages))]
	return found, nil
}

// step asks for more of each partition, some at a time.
func (c *Client) step(ctx context.Context, q MessageQuery, active []*scan) error {
	var all sync.WaitGroup
	slots := make(chan struct{}, scanning)
	share := int32(min(scanBytes, max(leastBytes, q.MostBytes/int64(4*len(active)))))
	for _, s := range active {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			short, cancel := context.WithTimeout(ctx, eachLimit)
			defer cancel()
			s.err = s.read(short, c.kafka, q, share)
		})
	}
	all.Wait()
	return ctx.Err()
}

// scans returns the range of the query in each partition.
func (c *Client) scans(ctx context.Context, q MessageQuery) (all []*scan, found *Found, err error) {
	topics, err := c.listTopics(ctx, q.Topic)
	if err != nil {
		return nil, nil, err
	}
	t := topics[q.Topic]
	if t.Err != nil {
		return nil, nil, &TopicError{q.Topic, t.Err}
	}
	starts, ends, from, to, err := c.rangeOf(ctx, q)
	if err != nil {
		return nil, nil, err
	}
	found = &Found{}
	for _, p := range t.Partitions.Sorted() {
		if q.Partition >= 0 && p.Partition != q.Partition {
			continue
		}
		s := &scan{partition: p.Partition, id: t.ID, leader: p.Leader}
		start, end := offsetOf(starts, q.Topic, p.Partition), offsetOf(ends, q.Topic, p.Partition)
		if start < 0 || end < 0 {
			s.err = kerr.LeaderNotAvailable
		} else {
			s.low = max(start, q.Offset, offsetOf(from, q.Topic, p.Partition))
			if s.high = end; to != nil {
				s.high = min(end, offsetOf(to, q.Topic, p.Partition))
			}
			s.high = max(s.high, s.low)
			found.Range += s.high - s.low
			s.window(q)
		}
		all = append(all, s)
	}
	if len(all) == 0 {
		return nil, nil, &TopicError{q.Topic, Explain(kerr.UnknownTopicOrPartition, fmt.Sprintf("there is no partition %d", q.Partition))}
	}
	return all, found, nil
}

// rangeOf returns the first and last offsets of the topic's partitions, and those that belong to the times of a query; nil for none. Partitions whose
// leader does not answer are missing.
func (c *Client) rangeOf(ctx context.Context, q MessageQuery) (starts, ends, from, to kadm.ListedOffsets, err error) {
	whole := ctx
	ctx, cancel := context.WithTimeout(ctx, eachLimit)
	defer cancel()
	var all errgroup.Group
	ask := func(into *kadm.ListedOffsets, list func(context.Context) (kadm.ListedOffsets, error)) {
		all.Go(func() (err error) {
			*into, err = anyone(ctx, c, func(ctx context.Context) (kadm.ListedOffsets, error) {
				short, cancel := context.WithTimeout(ctx, eachLimit/2)
				defer cancel()
				listed, err := list(short)
				if len(listed) > 0 {
					err = partly(err)
				}
				return listed, err
			})
			if errors.Is(err, context.DeadlineExceeded) && whole.Err() == nil {
				return nil // no leader answers
			}
			return partly(err)
		})
	}
	ask(&starts, func(ctx context.Context) (kadm.ListedOffsets, error) { return c.admin.ListStartOffsets(ctx, q.Topic) })
	ask(&ends, func(ctx context.Context) (kadm.ListedOffsets, error) {
		return c.admin.ListCommittedOffsets(ctx, q.Topic)
	})
	if !q.From.IsZero() {
		ask(&from, func(ctx context.Context) (kadm.ListedOffsets, error) {
			return c.admin.ListOffsetsAfterMilli(ctx, q.From.UnixMilli(), q.Topic)
		})
	}
	if !q.To.IsZero() {
		ask(&to, func(ctx context.Context) (kadm.ListedOffsets, error) {
			return c.admin.ListOffsetsAfterMilli(ctx, q.To.UnixMilli(), q.Topic)
		})
	}
	err = all.Wait()
	return starts, ends, from, to, err
}

// scan is the search in one partition. It reads windows: from the first message on a single one; for the newest messages the last few
// offsets, and as long as too few were found larger ones before them.
type scan struct {
	partition, leader int32
	id                [16]byte

	low, high   int64 // the range; high goes down to where the windows have begun
	next, until int64 // what is left of the window
	size        int64 // of the last window
	found       []Message
	later       []Message // with Newest those of earlier windows, which are later messages

	looked int
	bytes  int64
	kept   int // bytes of what was found
	err    error
}

// window begins the next one.
func (s *scan) window(q MessageQuery) {
	s.next, s.until = s.low, s.high
	if q.Newest {
		// Why the first one has a single offset: messages may be large.
		s.size = max(4*s.size, 1)
		s.next = max(s.low, s.high-s.size)
	}
	s.high = s.next
}

// more reports whether there is more to read, and begins the next window where the last one is over.
func (s *scan) more(q MessageQuery) bool {
	if s.err != nil || !q.Newest && len(s.found) >= q.Limit {
		return false
	}
	if s.next < s.until {
		return true
	}
	if !q.Newest {
		return false
	}
	s.found = append(s.found, s.later...)
	s.later = nil
	if len(s.found) >= q.Limit || s.high <= s.low {
		return false
	}
	s.later, s.found = s.found, nil
	s.window(q)
	return true
}

// result returns what was found. The messages of a window that was not read to its end are left out: newer ones would be missing.
func (s *scan) result() []Message {
	if s.next < s.until && s.size > 0 {
		return s.later
	}
	return append(s.found, s.later...)
}

// read asks the leader once, for so many bytes.
func (s *scan) read(ctx context.Context, k *kgo.Client, q MessageQuery, most int32) error {
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes, req.IsolationLevel = most, 1 // read_committed
	t, p := kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
	t.Topic, t.TopicID = q.Topic, s.id
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = s.partition, s.next, most
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	answer, err := k.Broker(int(s.leader)).RetriableRequest(ctx, req)
	if err != nil {
		return err
	}
	resp := answer.(*kmsg.FetchResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return fmt.Errorf("broker %d did not answer for the partition", s.leader)
	}
	got := &resp.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(got.ErrorCode); err != nil {
		return err
	}
	return s.take(got, q)
}

// take looks at the messages of an answer.
func (s *scan) take(got *kmsg.FetchResponseTopicPartition, q MessageQuery) error {
	if len(got.RecordBatches) == 0 {
		s.next = s.until // compaction or retention has taken the rest
		return nil
	}
	o := kgo.ProcessFetchPartitionOpts{Offset: s.next, IsolationLevel: kgo.ReadCommitted(), Topic: q.Topic, Partition: s.partition}
	batch, next := kgo.ProcessFetchPartition(o, got, kgo.DefaultDecompressor(), nil)
	if batch.Err != nil {
		return batch.Err
	}
	if next <= s.next {
		return fmt.Errorf("broker %d has answered with a part of a message at offset %d", s.leader, s.next)
	}
	for _, r := range batch.Records {
		if r.Offset >= s.until || !q.Newest && len(s.found) >= q.Limit {
			break
		}
		m := Message{Partition: r.Partition, Offset: r.Offset, Time: r.Timestamp, Key: r.Key, Value: r.Value, Headers: r.Headers, Size: sizeOf(r)}
		s.looked++
		s.bytes += int64(m.Size)
		outside := r.Timestamp.Before(q.From) || !q.To.IsZero() && !r.Timestamp.Before(q.To)
		if !outside && (q.Keep == nil || q.Keep(&m)) {
			if q.Longest > 0 {
				m.shorten(q.Longest)
			}
			s.kept += len(m.Key) + len(m.Value)
			s.found = append(s.found, m)
		}
	}
	s.next = next
	return nil
}
