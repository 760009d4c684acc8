package actors_test

import (
	"errors"
	"testing"

	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A5: reads run outside the mailbox, where the supervisor does not see a panic.
func TestPanickingReadFailsOnlyItsCall_A5(t *testing.T) {
	t.Parallel()
	bubble(t, setup{}, func(t *testing.T, w *world) {
		c := w.created("notes")
		c.mustAdd("doc", page("alpha", 1))
		d := c.ready("doc")
		for step, call := range map[string]*nodev1.KnowledgeBaseCall{
			"ChunksByRef": searchCall("alpha", 0),
			"Chunks":      {Operation: &nodev1.KnowledgeBaseCall_ListChunks{ListChunks: &granaryv1.ListChunksRequest{Parent: d.GetName()}}},
		} {
			w.faults.on(step, func(op, func() error) error { panic("a bug") })
			_, err := c.call(call)
			if e, ok := errors.AsType[*kb.Error](err); !ok || e.Reason != kb.ReasonInternal {
				t.Errorf("%s panics: %v, want INTERNAL", step, err)
			}
			w.faults.on(step, nil)
			if _, err := c.call(call); err != nil {
				t.Errorf("after %s panicked: %v", step, err)
			}
		}
	})
}
