package ratelimit_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/actors/ratelimit"
	"granary.dev/granary/internal/domain/tenant"
)

// A node closes its holder before its grains stop, so ingestion may still lease tokens.
func TestB4_LeasesMayBeginWhileTheHolderCloses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := ratelimit.New("n1", newOwner(1000))
		var ingesting sync.WaitGroup
		for i := range 2 {
			ingesting.Go(func() {
				time.Sleep(time.Duration(i) * time.Second)
				if _, err := h.Take(t.Context(), fmt.Sprint("tenant", i), tenant.MeterVectors); err != nil {
					t.Error(err)
				}
			})
		}
		time.Sleep(time.Microsecond) // the first lease is in flight
		h.Close(t.Context())
		ingesting.Wait()
	})
}
