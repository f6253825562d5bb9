package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// longestMessage is the longest message where the topic does not say.
const longestMessage = 10_485_760

func messageCommand(c *client) *cobra.Command {
	return noun("message", "Produce, consume, search and delete messages", messageProduce(c), messageConsume(c), messageSearch(c), messageDelete(c))
}

type produceFlags struct {
	value, key, separator string
	headers               []string
	partition             int32
	codec                 string
	encoding              string
	json                  bool
}

func messageProduce(c *client) *cobra.Command {
	var f produceFlags
	cmd := &cobra.Command{
		Use: "produce TOPIC", Short: "Produce a message, or one for each line of standard input", Args: exactly(1, "one topic name"),
		Long: `Produce a message, or one for each line of standard input.

A message may be as long as the topic's max.message.bytes, with its key and headers.

Lines may end as on Unix or Windows. Input that begins with a byte-order mark is converted to UTF-8. A file
of text in another encoding is refused until --encoding names it.

--json takes messages that a line cannot hold: with line breaks, headers of their own, or null as the value.
"belfry message consume a -o json | belfry message produce b --json" copies a topic.`,
		Example: "  belfry message produce orders --key 17 --value paid\n  seq 1000 | belfry message produce orders\n" +
			"  printf '17\\tpaid\\n' | belfry message produce orders --key-separator '\\t'\n" +
			"  echo '{\"key\":\"17\",\"value\":null}' | belfry message produce orders --json",
		ValidArgsFunction: c.completeTopics,
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.produce(cmd, args[0], f)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.value, "value", "", "the message; not given: each line of standard input is one")
	flags.StringVar(&f.key, "key", "", "key of every message")
	flags.StringVar(&f.separator, "key-separator", "", `text that parts key and value in each line; \t is a tab, \x1f a byte`)
	flags.StringArrayVar(&f.headers, "header", nil, "header NAME=VALUE; may be given again")
	flags.Int32Var(&f.partition, "partition", -1, "partition; -1 = by the key")
	flags.StringVar(&f.codec, "compression", "none", "none, gzip, snappy, lz4 or zstd")
	flags.StringVar(&f.encoding, "encoding", "", "encoding of standard input, such as windows-1252 or utf-16le;\nbinary = send every byte between line feeds as it is")
	flags.BoolVar(&f.json, "json", false, "each line is a message as \"message consume -o json\" prints it;\nits topic, partition and offset are left out, its time is kept")
	completeFixed(cmd, "compression", codecNames)
	completeFixed(cmd, "encoding", []string{binary, "utf-8", "utf-16le", "utf-16be", "windows-1252", "iso-8859-15"})
	return cmd
}

var codecNames = []string{"none", "gzip", "snappy", "lz4", "zstd"}

func codec(name string) (kgo.CompressionCodec, error) {
	all := []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}
	i := slices.Index(codecNames, name)
	if i < 0 {
		return all[0], usageError{fmt.Errorf("--compression %q is unknown: want one of %s", name, strings.Join(codecNames, ", "))}
	}
	return all[i], nil
}

func (f produceFlags) template(topic string) (kgo.Record, error) {
	r := kgo.Record{Topic: topic, Partition: f.partition}
	if f.partition < -1 {
		return r, usageError{fmt.Errorf("--partition %d: want a partition from 0, or -1 for one by the key", f.partition)}
	}
	if f.json && f.separator != "" {
		return r, usageError{errors.New("--key-separator does not go with --json: the key stands in the JSON object")}
	}
	if f.key != "" {
		r.Key = []byte(f.key)
	}
	for _, h := range f.headers {
		name, value, ok := strings.Cut(h, "=")
		if !ok {
			return r, usageError{fmt.Errorf("--header %q: want NAME=VALUE", h)}
		}
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	return r, nil
}

// refusals is how often a message may be refused before the command ends with the broker's
// reason; with the client's pauses that is about 13 s, longer than an election takes.
// Why not only a time: the error of a message that has run out of it does not say what the
// brokers answered.
const refusals = 24

// cannotProduce says why a message was not taken, and where to look when the code does not tell.
func cannotProduce(topic string, limit int, err error) error {
	switch {
	case errors.Is(err, kerr.KafkaStorageError):
		return fmt.Errorf("cannot produce to %s: %w\nA disk of a broker is at its capacity threshold or fails: `belfry alarm list` names it and says what to do", topic, err)
	case errors.Is(err, kerr.MessageTooLarge):
		return fmt.Errorf("cannot produce to %s: %w\nThe topic takes %d bytes, with key and headers; its setting max.message.bytes says so. Other brokers than Belfry count some 70 bytes more a message",
			topic, err, limit)
	case errors.Is(err, kerr.NotEnoughReplicas), errors.Is(err, kerr.NotEnoughReplicasAfterAppend):
		return fmt.Errorf("cannot produce to %s: %w\n`belfry topic describe %s` shows who is in sync, and min.insync.replicas", topic, err, topic)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, kgo.ErrRecordRetries):
		return fmt.Errorf("cannot produce to %s: %w\nIts partition has no leader that answers. `belfry topic describe %s` shows who leads: that broker is down, or not where its setting advertised.listeners says", topic, err, topic)
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		err = ofTopic(topic, err)
	}
	return fmt.Errorf("cannot produce to %s: %w", topic, err)
}

func (c *client) produce(cmd *cobra.Command, topic string, f produceFlags) error {
	codec, err := codec(f.codec)
	if err != nil {
		return err
	}
	template, err := f.template(topic)
	if err != nil {
		return err
	}
	var lines *lineReader
	single := cmd.Flags().Changed("value")
	if !single {
		if lines, err = f.lines(cmd); err != nil {
			return err
		}
	}
	limit := longestMessage
	err = c.withAdmin(cmd.Context(), func(ctx context.Context, a *kadm.Client) error {
		limit = largestMessage(ctx, a, topic)
		return nil
	})
	if err != nil {
		return err
	}
	s, err := c.newSender(limit, codec, f.partition >= 0)
	if err != nil {
		return err
	}
	defer s.close()
	if !single {
		return c.produceLines(cmd, s, template, lines)
	}
	template.Value = []byte(f.value)
	var refused error
	err = s.send(cmd.Context(), &template, func(_ *kgo.Record, err error) { refused = err })
	if err == nil {
		err = s.flush(cmd.Context())
	}
	if err == nil { // else the answer may be under way still
		err = refused
	}
	if err != nil {
		return cannotProduce(topic, limit, err)
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "%s partition %d offset %d\n", topic, template.Partition, template.Offset)
	return c.done(cmd.OutOrStdout(), producedBody{Topic: topic, Partition: &template.Partition, Offset: &template.Offset, Messages: 1})
}

// producedBody is what was produced; partition and offset are those of a single message.
type producedBody struct {
	Topic     string `json:"topic"`
	Partition *int32 `json:"partition,omitempty"`
	Offset    *int64 `json:"offset,omitempty"`
	Messages  int64  `json:"messages"`
}

// Bounds of what the client can be told to send in one batch.
const (
	smallestBatch = 512
	largestBatch  = 100 << 20
)

// largestMessage gives the topic's max.message.bytes. Why asked for: lines travel together, and a
// batch that is larger than the topic takes is refused though none of its messages is. A cluster
// that does not tell is taken to have this program's default.
func largestMessage(ctx context.Context, a *kadm.Client, topic string) int {
	rs, err := a.DescribeTopicConfigs(ctx, topic)
	if err != nil {
		return longestMessage
	}
	r, err := rs.On(topic, nil)
	if err != nil {
		return longestMessage
	}
	for _, cfg := range r.Configs {
		if n, err := strconv.Atoi(cfg.MaybeValue()); cfg.Key == "max.message.bytes" && err == nil {
			return min(max(n, smallestBatch), largestBatch)
		}
	}
	return longestMessage
}

// sender produces messages up to the topic's limit.
type sender struct {
	limit    int
	together *kgo.Client // sends messages in batches within the limit
	alone    *kgo.Client // sends a message that only fits because a broker measures a single one without its batch

	deadline context.Context // of the messages that are sent within a second
	renewed  time.Time
}

func (c *client) newSender(limit int, codec kgo.CompressionCodec, byPartition bool) (*sender, error) {
	opts := []kgo.Opt{kgo.ProducerBatchCompression(codec), kgo.ProducerLinger(5 * time.Millisecond),
		kgo.RecordRetries(refusals), kgo.MaxBufferedBytes(max(2*limit, 64<<20)),
		// Why not at once: the broker that is asked may hear a moment later of a topic that was just made.
		kgo.UnknownTopicRetries(3), kgo.MetadataMinAge(250 * time.Millisecond)}
	if byPartition {
		opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	s := &sender{limit: limit}
	var err error
	if s.together, err = c.connect(append(opts, kgo.ProducerBatchMaxBytes(int32(limit)))...); err != nil {
		return nil, err
	}
	s.alone, err = c.connect(append(opts, kgo.ProducerBatchMaxBytes(int32(limit+largestFrame)), kgo.BrokerMaxWriteBytes(largestBatch+2*largestFrame))...)
	if err != nil {
		s.together.Close()
	}
	return s, err
}

func (s *sender) close() {
	s.together.Close()
	s.alone.Close()
}

const (
	// largestFrame is the most that a broker lets a single message have around its key, value and headers.
	largestFrame = 64 << 10
	// frame is more than a batch with one message adds to it, and headerFrame what each header adds.
	frame, headerFrame = 100, 10
)

// errTooLong is a message that no broker is asked to take.
type errTooLong struct{ limit int }

func (e errTooLong) Error() string {
	return fmt.Sprintf("it is longer than %d bytes, the topic's max.message.bytes", e.limit)
}

// send hands a message over; done is called once, later, unless send returns an error.
func (s *sender) send(ctx context.Context, r *kgo.Record, done func(*kgo.Record, error)) error {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value)
	}
	if size > s.limit {
		return errTooLong{s.limit}
	}
	r.Context = s.delivery()
	if size+frame+headerFrame*len(r.Headers) <= s.limit {
		s.together.Produce(ctx, r, done)
		return nil
	}
	if err := s.together.Flush(ctx); err != nil { // messages of one key stay in their order
		return err
	}
	s.alone.Produce(ctx, r, done)
	return s.alone.Flush(ctx)
}

// delivery returns a context that ends when a message sent now has waited too long. Why not kgo.RecordDeliveryTimeout: it counts from
// the message's timestamp, and --json keeps old ones.
func (s *sender) delivery() context.Context {
	if time.Since(s.renewed) >= time.Second {
		ctx, cancel := context.WithTimeout(context.Background(), 2*clientTimeout)
		context.AfterFunc(ctx, cancel)
		s.deadline, s.renewed = ctx, time.Now()
	}
	return s.deadline
}

// flush waits until every message was taken or refused.
func (s *sender) flush(ctx context.Context) error { return s.together.Flush(ctx) }
