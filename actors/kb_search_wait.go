package actors

import (
	"context"
	"time"

	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// minRevision is a search that waits for a revision still to come.
type minRevision struct {
	revision int64
	call     call
	request  *granaryv1.SearchRequest
	stop     func() bool
}

// awaitRevision keeps a search until its revision is committed or its caller gives up.
func (g *kbGrain) awaitRevision(c call, r *granaryv1.SearchRequest) {
	m := &minRevision{revision: r.GetMinRevision(), call: c, request: r}
	m.stop = context.AfterFunc(c.Context(), func() { g.tell(m) })
	// Leave the caller time to hear why: answer a moment before its deadline.
	if at, ok := c.Context().Deadline(); ok {
		t := time.AfterFunc(max(0, time.Until(at)-revisionMargin), func() { g.tell(m) })
		stop := m.stop
		m.stop = func() bool { t.Stop(); return stop() }
	}
	w := g.busy()
	w.revisionWaiters = append(w.revisionWaiters, m)
}

const revisionMargin = 100 * time.Millisecond

// dropWaiting answers a search whose revision did not come in time.
func (g *kbGrain) dropWaiting(m *minRevision) {
	w := g.busy()
	for i, o := range w.revisionWaiters {
		if o == m {
			w.revisionWaiters = append(w.revisionWaiters[:i:i], w.revisionWaiters[i+1:]...)
			m.stop()
			m.call.Reply(errorReply(kb.Errorf(kb.CodeFailedPrecondition, kb.ReasonRevisionNotReached,
				"revision %d is not reached, the knowledge base is at %d", m.revision, g.committed).
				With("revision", itoa(g.committed))), nil)
			return
		}
	}
}
