package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/belfry-mq/belfry/agent/balance"
)

// SubmittedMove is a move that the cluster has accepted, or the error why it has not.
type SubmittedMove struct {
	balance.Move
	Err error
}

// SubmitMoves has the cluster carry out moves, and returns a result for each, in their order. No broker sends or receives more
// than so many bytes a second as copies; NoLimit: as much as it can. Now is what RemoveOldLimits has returned.
//
// The cluster goes on by itself: MovesProgress says how far it is, and RemoveOldLimits ends the limit.
func (c *Client) SubmitMoves(ctx context.Context, moves []balance.Move, bytes int64, now *Limits) ([]SubmittedMove, error) {
	if bytes == NoLimit {
		return c.submit(ctx, moves)
	}
	limits := now.limitTo(bytes, moves)
	if err := c.alter(ctx, limits); err != nil {
		return nil, fmt.Errorf("cannot limit the moves: %w; nothing is moved", err)
	}
	submitted, err := c.submit(ctx, moves)
	// Why again: RemoveOldLimits may have run in between, in another process, and seen limits without moves.
	if again := c.alter(ctx, limits); again != nil {
		err = errors.Join(err, fmt.Errorf("cannot make sure of the limit of the moves: %w", again))
	}
	return submitted, err
}

func (c *Client) submit(ctx context.Context, moves []balance.Move) ([]SubmittedMove, error) {
	var req kadm.AlterPartitionAssignmentsReq
	for _, m := range moves {
		req.Assign(m.Topic, m.Number, m.To)
	}
	answers, err := c.admin.AlterPartitionAssignments(ctx, req)
	if err != nil {
		return nil, err
	}
	all := make([]SubmittedMove, len(moves))
	for i, m := range moves {
		r := answers[m.Topic][m.Number]
		all[i] = SubmittedMove{m, Explain(r.Err, r.ErrMessage)}
	}
	return all, nil
}

// reassignments returns every partition that is being moved, by topic and number. Why not kadm's method: without topics it
// returns none without asking.
func (c *Client) reassignments(ctx context.Context) (kadm.ListPartitionReassignmentsResponses, error) {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.TimeoutMillis = int32(c.timeout / time.Millisecond)
	resp, err := req.RequestWith(ctx, c.kafka)
	if err == nil {
		err = Explain(kerr.ErrorForCode(resp.ErrorCode), deref(resp.ErrorMessage))
	}
	if err != nil {
		return nil, fmt.Errorf("cannot ask what is being moved: %w", err)
	}
	all := kadm.ListPartitionReassignmentsResponses{}
	for _, t := range resp.Topics {
		all[t.Topic] = map[int32]kadm.ListPartitionReassignmentsResponse{}
		for _, p := range t.Partitions {
			all[t.Topic][p.Partition] = kadm.ListPartitionReassignmentsResponse{
				Topic: t.Topic, Partition: p.Partition,
				Replicas: p.Replicas, AddingReplicas: p.AddingReplicas, RemovingReplicas: p.RemovingReplicas,
			}
		}
	}
	return all, nil
}

// movesOf returns reassignments as moves, from the replicas that have the data.
func movesOf(running kadm.ListPartitionReassignmentsResponses) (moves []balance.Move) {
	for _, r := range running.Sorted() {
		m := balance.Move{Topic: r.Topic, Number: r.Partition}
		for _, b := range r.Replicas {
			if !slices.Contains(r.AddingReplicas, b) {
				m.From = append(m.From, b)
			}
			if !slices.Contains(r.RemovingReplicas, b) {
				m.To = append(m.To, b)
			}
		}
		moves = append(moves, m)
	}
	return moves
}

// MovingPartition is a partition that gets other replicas.
type MovingPartition struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Adding    []int32 `json:"adding_replicas"`
	Removing  []int32 `json:"removing_replicas"`
	Bytes     int64   `json:"bytes"`      // that the new replicas will have
	Left      int64   `json:"bytes_left"` // that they do not have yet
}

// MovesProgress is how far the moves are.
type MovesProgress struct {
	Moves   []MovingPartition `json:"moves"`
	Bytes   int64             `json:"bytes"`
	Left    int64             `json:"bytes_left"`
	Rate    float64           `json:"bytes_per_second"` // copied, as measured
	Seconds *float64          `json:"seconds_left"`     // at that rate; nil: not known
	Limits  []BrokerLimit     `json:"limits"`           // set by the caller, from RemoveOldLimits
}

// measure sets what a pace says.
func (p *MovesProgress) measure(pace *balance.Pace) {
	p.Rate = pace.Rate()
	if rest, ok := pace.Rest(); ok {
		seconds := rest.Seconds()
		p.Seconds = &seconds
	}
}

// progress asks what is being moved, and how much of it is left.
func (c *Client) progress(ctx context.Context) (*MovesProgress, error) {
	p := &MovesProgress{Moves: []MovingPartition{}, Limits: []BrokerLimit{}}
	running, err := c.reassignments(ctx)
	if err != nil {
		return nil, err
	}
	sorted := running.Sorted()
	if len(sorted) == 0 {
		return p, nil
	}
	var topics []string
	for _, r := range sorted {
		topics = append(topics, r.Topic)
	}
	sizes, err := c.replicaSizes(ctx, slices.Compact(topics))
	if err != nil {
		return nil, err
	}
	for _, r := range sorted {
		m := MovingPartition{Topic: r.Topic, Partition: r.Partition, Adding: r.AddingReplicas, Removing: r.RemovingReplicas}
		whole := sizes.largest(r.Topic, r.Partition)
		for _, b := range r.AddingReplicas {
			m.Bytes += whole
			m.Left += max(0, whole-sizes[r.Topic][r.Partition][b])
		}
		p.Moves = append(p.Moves, m)
		p.Bytes += m.Bytes
		p.Left += m.Left
	}
	return p, nil
}

// progressStep is the time between two looks at the moves.
const progressStep = time.Second

// MovesProgress returns how far the moves are. It looks twice to measure the rate, which takes progressStep.
func (c *Client) MovesProgress(ctx context.Context) (*MovesProgress, error) {
	var last *MovesProgress
	looks := 0
	err := c.watchMoves(ctx, func(p *MovesProgress) bool {
		last = p
		looks++
		return looks < 2 && p.Left > 0
	})
	return last, err
}

// AwaitMoves blocks until no partition is being moved. It calls tell every second with the progress.
func (c *Client) AwaitMoves(ctx context.Context, tell func(*MovesProgress)) error {
	return c.watchMoves(ctx, func(p *MovesProgress) bool {
		if len(p.Moves) > 0 {
			tell(p)
		}
		return len(p.Moves) > 0
	})
}

// watchMoves looks at the moves, and again after each progressStep while more returns true.
func (c *Client) watchMoves(ctx context.Context, more func(*MovesProgress) bool) error {
	var pace balance.Pace
	for {
		p, err := c.progress(ctx)
		if err != nil {
			return err
		}
		pace.See(p.Left, time.Now())
		p.measure(&pace)
		if !more(p) {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(progressStep):
		}
	}
}

// CancelledMove is a move that was cancelled, or the error why it was not.
type CancelledMove struct {
	Topic     string
	Partition int32
	Err       error
}

// CancelMoves stops the moves of topics, without topics all; replicas go back to where they were. It returns a result for each
// partition that was being moved.
func (c *Client) CancelMoves(ctx context.Context, topics []string) ([]CancelledMove, error) {
	running, err := c.reassignments(ctx)
	if err != nil {
		return nil, err
	}
	return c.cancel(ctx, slices.DeleteFunc(running.Sorted(), func(r kadm.ListPartitionReassignmentsResponse) bool {
		return len(topics) > 0 && !slices.Contains(topics, r.Topic)
	}))
}

// cancel stops moves. One that has ended since it was listed has no result.
func (c *Client) cancel(ctx context.Context, moves []kadm.ListPartitionReassignmentsResponse) ([]CancelledMove, error) {
	if len(moves) == 0 {
		return nil, nil
	}
	var req kadm.AlterPartitionAssignmentsReq
	for _, m := range moves {
		req.CancelAssign(m.Topic, m.Partition)
	}
	answers, err := c.admin.AlterPartitionAssignments(ctx, req)
	if err != nil {
		return nil, err
	}
	var all []CancelledMove
	for _, m := range moves {
		if r := answers[m.Topic][m.Partition]; !errors.Is(r.Err, kerr.NoReassignmentInProgress) {
			all = append(all, CancelledMove{m.Topic, m.Partition, Explain(r.Err, r.ErrMessage)})
		}
	}
	return all, nil
}
