package node_test

import (
	"context"
	"errors"
	"testing"

	"go.uber.org/goleak"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/tracing/tracingtest"
)

// A8: one slow part can use up the shutdown timeout. The remaining parts must still stop.
func TestShutdownAfterItsDeadlineLeavesNothingAndLosesNothing_A8(t *testing.T) {
	before := goleak.IgnoreCurrent()
	t.Run("node", func(t *testing.T) {
		s := nodetest.Start(t, withTracing(tracingtest.Start(t)))
		s.CreateKB(t, "notes")
		document := s.AddText(t, "notes", "keys.md", rotation).GetName()
		if err := s.Abort(); err != nil && !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		s.Restart()
		s.Settle(t, document)
		if len(search(t, s, "notes", "signing key").GetHits()) == 0 {
			t.Error("the acknowledged document is not found")
		}
	})
	nodetest.Await(t, "all goroutines have ended", func() bool { return goleak.Find(before) == nil })
}
