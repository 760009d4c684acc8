package search

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"granary.dev/granary/internal/domain/apierror"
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
)

// answerQueue limits the concurrent answers of each tenant, and admits waiting questions in their order. One end user
// gets at most half of the slots. It is safe for concurrent use.
type answerQueue struct {
	slots int // per tenant; 0: no limit

	mu      sync.Mutex
	tenants map[string][]*ticket // running and waiting, in order of arrival
}

// A ticket is one question's place in the queue.
type ticket struct {
	user     string   // "" unless an end user asks
	position int      // among those that wait, from 1; 0 once it runs
	moved    chan int // holds the latest position that its owner has not seen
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
	t := &ticket{user: user, position: -1, moved: make(chan int, 1)}
	if !q.join(tenant, t) {
		return nil, q.busyError("the queue is full")
	}
	release = func() { q.leave(tenant, t) }
	if err := q.await(ctx, t, report); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

func (q *answerQueue) await(ctx context.Context, t *ticket, report func(int) error) error {
	limit := reportedWait
	if report == nil {
		limit, report = silentWait, func(int) error { return nil }
	}
	for position, timeout := <-t.moved, time.After(limit); position > 0; {
		if err := report(position); err != nil {
			return err
		}
		select {
		case position = <-t.moved:
		case <-time.After(queueHeartbeat):
		case <-timeout:
			return q.busyError("the question has waited for " + limit.String())
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (q *answerQueue) busyError(why string) error {
	return apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonAnswersBusy,
		"Too many answers are being written, and %s. Retry later.", why).
		With("limit", strconv.Itoa(q.slots)).After(time.Second)
}

// join adds a ticket, unless too many wait.
func (q *answerQueue) join(tenant string, t *ticket) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	tickets := q.tenants[tenant]
	if all, own := countTickets(tickets, t.user, false); all >= maxWaiting || own >= maxWaitingPerUser {
		return false
	}
	q.advance(tenant, append(tickets, t))
	return true
}

func (q *answerQueue) leave(tenant string, t *ticket) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.advance(tenant, slices.DeleteFunc(q.tenants[tenant], func(other *ticket) bool { return other == t }))
}

// advance stores a tenant's tickets, starts those that fit, and renumbers the others. The caller holds mu.
func (q *answerQueue) advance(tenant string, tickets []*ticket) {
	if q.tenants == nil {
		q.tenants = make(map[string][]*ticket)
	}
	if q.tenants[tenant] = tickets; len(tickets) == 0 {
		delete(q.tenants, tenant)
	}
	waiting := 0
	for _, t := range tickets {
		if all, own := countTickets(tickets, t.user, true); t.position == 0 || all < q.slots && own < (q.slots+1)/2 {
			t.moveTo(0)
		} else {
			waiting++
			t.moveTo(waiting)
		}
	}
}

// countTickets counts the running or the waiting tickets, and those among them of one end user.
func countTickets(tickets []*ticket, user string, running bool) (all, own int) {
	for _, t := range tickets {
		if (t.position == 0) == running {
			all++
			if user != "" && t.user == user {
				own++
			}
		}
	}
	return all, own
}

func (t *ticket) moveTo(position int) {
	if t.position == position {
		return
	}
	select {
	case <-t.moved:
	default:
	}
	t.position = position
	t.moved <- position
}
