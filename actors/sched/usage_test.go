package sched

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/fair"
)

func TestIngestionLeavesACoreToANeighborAndIsCharged_B6_B7(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cores = 4
		s, queues := NewSlots("", cores), &Queues{Gate: fair.NewGate(cores)}
		s.ComputeOn(queues)
		var computing atomic.Int32
		queues.Notice("quiet")

		for range 40 * cores {
			go func() {
				slot := s.New(t.Context(), Work{Tenant: "noisy", KB: "kb", Limit: 100, Priority: PriorityKeywords})
				defer slot.Release()
				_ = slot.Take()

				computing.Add(1)
				defer computing.Add(-1)
				time.Sleep(time.Second)
			}()
		}
		synctest.Wait()
		if n := computing.Load(); n != cores-1 {
			t.Errorf("%d cores with a neighbor", n)
		}

		time.Sleep(35*time.Second + time.Millisecond)
		used := queues.Usage.Cores()[KnowledgeBase{"noisy", "kb"}]
		if n := computing.Load(); n != cores || used < 0.9*cores || used > 1.1*cores {
			t.Errorf("alone: %d cores, and a usage of %.2f cores", n, used)
		}

		time.Sleep(time.Minute)
		if rest := queues.Usage.Cores(); len(rest) != 0 {
			t.Errorf("when idle: %v", rest)
		}
	})
}

func TestASmallUploadFindsASlotBesideBulkLoads_B6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSlots("", 2)
		s.ComputeOn(&Queues{Gate: fair.NewGate(2)})
		takes := func(tenant string, p Priority) bool {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			return s.New(ctx, Work{Tenant: tenant, Limit: 9, Priority: p}).Take() == nil
		}

		got := fmt.Sprint(
			takes("a", PriorityEmbedding), takes("a", PriorityEmbedding), takes("b", PriorityKeywords),
			takes("c", PriorityKeywords),
			takes("a", PrioritySmallUpload), takes("a", PrioritySmallUpload), takes("c", PrioritySmallUpload),
		)
		if got != "true true true false true false true" {
			t.Errorf("slots were granted so: %s", got)
		}
	})
}
