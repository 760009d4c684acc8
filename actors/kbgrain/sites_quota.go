package kbgrain

import (
	"slices"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

// A run deletes last, so at a quota it cannot add what replaces the deleted items. Such a run commits its deletions
// without ending, and starts once more when they are erased, as it would after a crash.

// maxErasureWait keeps a failing erasure from holding up a connector, and with it the changes of permissions.
const maxErasureWait = time.Minute

// secondPass is a run that starts again. It is not stored, so another activation starts the run without waiting.
type secondPass struct {
	run      int64
	deadline time.Time
}

// retryAtQuota takes the events that would end a run, and reports whether the run gets a second pass instead.
func (s *siteSyncs) retryAtQuota(events []kb.Event) bool {
	last := len(events) - 1
	ended, ok := events[last].(*kb.ConnectorRunEnded)
	if !ok || ended.Error == nil || !apierror.IsCapacityReason(ended.Error.Reason) {
		return false
	}

	makesRoom := slices.ContainsFunc(events, func(e kb.Event) bool {
		_, deletes := e.(*kb.DocumentDeleteRequested)
		return deletes
	})
	if !makesRoom || s.secondPasses[ended.Site].run == ended.Run {
		return false
	}

	if s.secondPasses == nil {
		s.secondPasses = make(map[string]secondPass)
	}
	s.secondPasses[ended.Site] = secondPass{run: ended.Run, deadline: s.cfg.Now().Add(maxErasureWait)}
	s.recordInBatches(events[:last])
	return true
}

// waitsForRoom reports whether a second pass must wait, because documents count toward quotas until they are erased.
func (s *siteSyncs) waitsForRoom(site string) bool {
	deadline := s.secondPasses[site].deadline
	if !s.cfg.Now().Before(deadline) || s.kb.Documents.Count(kb.StateDeleting) == 0 {
		return false
	}

	s.tasks.wakeAt(deadline)
	return true
}
