package sched_test

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

func TestTheBacklogLeavesOutWhatWaitsForItsTenantsLimit_G1(t *testing.T) {
	const documents, runsPerKB = 431, 16
	for name, c := range map[string]struct{ limit, usedElsewhere, want int64 }{
		"at its limit":                  {5, 0, 0},
		"at its limit with other nodes": {100, 90, 0},
		"below its limit":               {100, 0, documents},
	} {
		synctest.Test(t, func(t *testing.T) {
			pool := sched.NewPermitPool(sched.PoolConfig{Logger: slog.Default(),
				Lease: func(_ context.Context, _ string, q *nodev1.LeasePlaces) (*nodev1.PlaceLease, error) {
					free := c.limit - c.usedElsewhere
					return &nodev1.PlaceLease{
						Version: q.GetVersion(),
						Granted: min(q.GetWant(), free),
						Share:   free,
						Limit:   c.limit,
						Ttl:     durationpb.New(time.Minute),
					}, nil
				}})
			defer pool.Close()
			key, demand := pool.Key("acme", "n1"), sched.Demand{kb.PendingKeywordIndex: documents}
			pool.SetDemand(key, sched.Requester{KB: "notes"}, int(min(runsPerKB, c.limit)), demand, func() {})
			if synctest.Wait(); pool.Stats().Backlog != c.want {
				t.Errorf("%s: %+v, want a backlog of %d", name, pool.Stats(), c.want)
			}
		})
	}
}
