package transport

import (
	"context"
	"time"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/fair"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// queuedCall is the place of a large request in the queue for memory. The request itself cannot wait here, because the
// peer's other calls are behind it on the stream. So its parts are discarded, and the peer sends it again once the
// memory is reserved.
type queuedCall struct {
	memory     *fair.Reservation
	isReserved bool // guarded by the session's lock
	leave      context.CancelFunc
}

// reserve takes the memory for a large request before its parts are read. The caller holds the lock.
func (s *session) reserve(c *incomingCall, call *nodev1.Call, size int64) bool {
	if size <= partBytes {
		return true
	}

	c.memory = s.server.memory.Open(call.GetTenant())
	if q := s.queued[call.GetReservedBy()]; q != nil && q.isReserved {
		c.memory = q.memory
		delete(s.queued, call.GetReservedBy())
		q.leave()
	}

	if c.memory.TryGrow(requestCopies*size, requestCopies*size) {
		return true
	}
	c.memory.Release()
	return false
}

// queueForMemory answers a call when it has got its memory, or has waited too long. The caller holds the lock.
func (s *session) queueForMemory(c *incomingCall, call *nodev1.Call, size int64) {
	if !call.GetMayQueue() || len(s.queued) >= s.server.cfg.MaxInFlight {
		s.send(c.id, memoryReply(false))
		return
	}

	// Clients retry a refusal, but not a deadline that has passed.
	limit := maxMemoryWait
	if deadline, ok := c.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}

	ctx, leave := context.WithCancel(s.ctx)
	q := &queuedCall{memory: c.memory, leave: leave}
	s.queued[c.id] = q

	s.server.tasks.Go(func() {
		defer s.dequeue(c.id, q)

		wait, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		isReserved := q.memory.Grow(wait, requestCopies*size, requestCopies*size) == nil

		s.mu.Lock()
		q.isReserved = isReserved
		if ctx.Err() == nil && !s.over {
			s.send(c.id, memoryReply(isReserved))
		}
		s.mu.Unlock()

		if isReserved {
			_ = ctxtime.Sleep(ctx, resendTime) // the call's return ends it early
		}
	})
}

// dequeue frees the memory of a queued call, unless the call has returned and taken it over.
func (s *session) dequeue(id uint64, q *queuedCall) {
	s.mu.Lock()
	defer s.mu.Unlock()

	q.leave()
	if s.queued[id] == q {
		delete(s.queued, id)
		q.memory.Release()
	}
}

func memoryReply(isReserved bool) *nodev1.Reply {
	return &nodev1.Reply{
		Outcome:          nodev1.Outcome_OUTCOME_BUSY,
		RetryAfterMicros: memoryRetry.Microseconds(),
		MemoryReserved:   isReserved,
	}
}

// callWithQueueing is [link.call], and sends a request again that has had to queue for the peer's memory.
func (l *link) callWithQueueing(ctx context.Context, call *nodev1.Call) (reply *nodev1.Reply, sent bool, err error) {
	call.RemainingMicros = remaining(ctx)
	call.MayQueue, call.ReservedBy = len(call.GetRequest()) > partBytes, 0
	reply, sent, err = l.call(ctx, call)
	if !reply.GetMemoryReserved() {
		return reply, sent, err
	}

	call.RemainingMicros = remaining(ctx)
	call.MayQueue, call.ReservedBy = false, reply.GetId()
	return l.call(ctx, call)
}
