package qdrant_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/qdrant"
	"granary.dev/granary/storage/qdranttest"
)

// replicaOutage fails the reads that need all replicas: until the first deletion, from then on, or both.
func replicaOutage(before, after bool) qdranttest.Hook {
	var deleted atomic.Bool
	return func(_ context.Context, method string, request any) error {
		if method == "Delete" {
			deleted.Store(true)
		}

		count, _ := request.(*qd.CountPoints)
		isDown := before && !deleted.Load() || after && deleted.Load()
		if c := count.GetReadConsistency(); isDown && c != nil && c.GetType() == qd.ReadConsistencyType_All {
			return status.Error(codes.DeadlineExceeded, "a replica does not respond")
		}
		return nil
	}
}

func TestOnlyErasuresNeedAllReplicas_A9_M4(t *testing.T) {
	server, breakers := qdranttest.New(t, ""), breaker.New(breaker.Config{})
	defer breakers.Close()
	s := open(t, qdrant.Config{Address: server.Addr(), Timeout: time.Minute, Breakers: breakers})
	ctx, a := t.Context(), attempt()

	for name, erase := range map[string]func() error{
		"document":       func() error { return s.EraseDocumentPoints(ctx, a.Scope, []string{a.Document}) },
		"knowledge base": func() error { return s.EraseScopePoints(ctx, a.Scope) },
		"tenant":         func() error { return s.EraseTenantPoints(ctx, a.Tenant) },
	} {
		t.Run(name, func(t *testing.T) {
			for _, down := range [][2]bool{{true, false}, {false, true}, {true, true}} {
				server.On(replicaOutage(down[0], down[1]))
				must(t, s.PutPoints(ctx, a, "m", twoPoints))
				wantReason(t, erase(), storeapi.ReasonVectorsUnavailable)
				if n := server.Points(); n > 0 {
					t.Errorf("the available replica still has %d points", n)
				}
			}

			must(t, s.DeletePoints(ctx, a.Scope, []string{a.ID}))
			must(t, s.DeleteScopePoints(ctx, a.Scope))
			if outage := s.Outage(); outage != (storeapi.VectorOutage{}) {
				t.Errorf("one replica caused an outage: %+v", outage)
			}

			server.On(nil)
			must(t, erase())
		})
	}
}
