package answers

import (
	"context"
	"strconv"
	"sync"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/waits"
)

const (
	// How many questions of a tenant and of one end user may wait, on one node.
	maxWaiting        = 100
	maxWaitingPerUser = 10
	// How long a question waits if its caller is told the position, and if not.
	reportedWait = 5 * time.Minute
	silentWait   = 30 * time.Second
	// queueHeartbeat repeats the position, because proxies close idle connections.
	queueHeartbeat = 15 * time.Second
	// positionInterval is how often a question looks whether it has moved up.
	positionInterval = 250 * time.Millisecond

	// answerBytes estimates the memory of an answer: its hits, its prompt and the request to the LLM.
	answerBytes = 512 << 10
)

// answerQueue limits the concurrent answers of each tenant, and admits waiting questions in their order. One end user
// gets at most half of the slots. It is safe for concurrent use.
type answerQueue struct {
	slots int // per tenant; 0: no limit

	mu      sync.Mutex
	tenants map[string]*fair.Queue // each is shared by end users, and by all other callers as ""
}

// acquire waits for a slot, which is held until release is called. report may be nil.
func (q *answerQueue) acquire(
	ctx context.Context,
	tenant, user string,
	report func(position int) error,
) (release func(), err error) {
	if q.slots <= 0 {
		return func() {}, nil
	}

	turn, granted, err := q.join(ctx, tenant, user)
	if err != nil {
		return nil, err
	}

	release = func() { q.leave(tenant, turn) }
	if err := q.await(turn, granted, report); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

func (q *answerQueue) await(turn *fair.Turn, granted <-chan struct{}, report func(int) error) error {
	if granted != nil {
		defer waits.Answers.Record(turn, time.Now())
	}

	limit := reportedWait
	if report == nil {
		limit, report = silentWait, func(int) error { return nil }
	}

	timeout := time.After(limit)
	reported, reportedAt := 0, time.Now()
	for position := turn.Position(); position > 0; position = turn.Position() {
		if position != reported || time.Since(reportedAt) >= queueHeartbeat {
			if err := report(position); err != nil {
				return err
			}
			reported, reportedAt = position, time.Now()
		}

		select {
		case <-granted:
		case <-time.After(positionInterval):
		case <-timeout:
			return q.busyError("the question has waited for " + limit.String())
		case <-turn.Done():
			return turn.Err()
		}
	}
	return nil
}

func (q *answerQueue) busyError(why string) error {
	return apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonAnswersBusy,
		"Too many answers are being written, and %s. Retry later.", why).
		With("limit", strconv.Itoa(q.slots)).After(time.Second)
}

// join adds a question, unless too many wait. The channel is that of [fair.Turn.Join].
func (q *answerQueue) join(ctx context.Context, tenant, user string) (*fair.Turn, <-chan struct{}, error) {
	q.mu.Lock()
	defer q.mu.Unlock()

	queue := q.tenants[tenant]
	if queue == nil {
		queue = fair.New(fair.Config{Slots: q.slots, MaxHolding: q.slotsOf, ByArrival: true})
		if q.tenants == nil {
			q.tenants = make(map[string]*fair.Queue)
		}
		q.tenants[tenant] = queue
	}

	if queue.Stats().Waiting >= maxWaiting || user != "" && queue.Waiting(user) >= maxWaitingPerUser {
		return nil, nil, q.busyError("the queue is full")
	}

	turn, err := queue.Enter(ctx, user)
	if err != nil {
		return nil, nil, err
	}
	return turn, turn.Join(), nil
}

func (q *answerQueue) slotsOf(user string) int {
	if user == "" {
		return q.slots
	}
	return (q.slots + 1) / 2
}

func (q *answerQueue) leave(tenant string, turn *fair.Turn) {
	q.mu.Lock()
	defer q.mu.Unlock()

	turn.End()
	if queue := q.tenants[tenant]; queue != nil && queue.Stats().Holding == 0 {
		delete(q.tenants, tenant)
	}
}
