package actors_test

import (
	"sync/atomic"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// C4, A5: a full disk never fails a document, however long it lasts.
func TestDocumentsWaitWhileTheDiskIsFullAndThenResume(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	withEnv(t, envOptions{diskFull: full.Load}, func(t *testing.T, env *testEnv) {
		c := env.createKB("handbook")
		env.faults.on("PutChunks", func(op, func() error) error { // the disk fills up during a run
			full.Store(true)
			return storeapi.ErrFull
		})
		c.mustAdd("first", page("alpha", 1))
		c.waitFor("first", func(d *granaryv1.Document) bool {
			return d.GetError().GetReason() == apierror.ReasonStoreFull
		})
		c.mustAdd("second", page("beta", 1))
		time.Sleep(10 * time.Hour)
		for _, id := range []string{"first", "second"} {
			d, err := c.get(id)
			if err != nil || d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_QUEUED ||
				d.GetWaitReason() != apierror.ReasonStoreFull {
				t.Errorf("%v, %v", d, err)
			}
		}
		if n := env.faults.count("PutChunks"); n != 1 {
			t.Errorf("tried %d times on a full disk", n)
		}
		env.faults.on("PutChunks", nil)
		full.Store(false)
		c.ready("first")
		c.ready("second")
	})
}

func TestFullDiskDoesNotExhaustRetries(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("handbook")
		env.faults.on("PutVectors", func(op, func() error) error { return storeapi.ErrFull })
		c.mustAdd("first", page("alpha", 1))
		time.Sleep(5 * time.Minute)
		if n := env.faults.count("PutVectors"); n < 20 {
			t.Errorf("tried %d times only", n)
		}
		env.faults.on("PutVectors", nil)
		c.ready("first")
	})
}
