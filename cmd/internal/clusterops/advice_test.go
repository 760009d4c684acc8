package clusterops

import (
	"strings"
	"testing"
	"time"

	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// D3, D4: advice comes with its figure, and only where a change is worth it.
func TestNodesAdviseByWhatTheyCounted_D3_D4(t *testing.T) {
	pool := func(acquired, waits int64, seconds float64) []*v1.Advice {
		return advisePool("n1", &nodev1.NodePool{
			Name:        "commits",
			Max:         11,
			Acquired:    acquired,
			Waits:       waits,
			WaitSeconds: seconds,
		})
	}
	reranking := func(searches, changed int64) []*v1.Advice {
		return adviseReranking(&nodev1.NodeReranking{
			Tenant:   "acme",
			Grain:    "handbook",
			Searches: searches,
			Changed:  changed,
			Seconds:  .2 * float64(searches),
		})
	}
	for want, got := range map[string][]*v1.Advice{
		"20 % of operations waited 50ms for one of 11 connections (commits)":                pool(5000, 1000, 50),
		"reranking took 200ms on average over 500 searches and changed the top result in 3": reranking(500, 3),
		"9 nodes can open 20 connections each, but PostgreSQL allows 97":                    adviseConnections(9, 20, 97),
		"the audit log takes 4 MiB, and recorded 100000 requests in the last 7 days":        adviseAudit(0, 4<<20, 100_000),
		"the audit log takes 100 MiB, and recorded 0 requests in the last 7 days":           adviseAudit(0, 100<<20, 0),
	} {
		if len(got) != 1 || got[0].Figure != want || got[0].Reason == "" || got[0].Message == "" ||
			got[0].Command == "" {
			t.Errorf("%q: %+v", want, got)
		}
	}
	for why, got := range map[string][]*v1.Advice{
		"few operations":    pool(500, 400, 50),
		"few waits":         pool(5000, 100, 50),
		"short waits":       pool(5000, 1000, 1),
		"no waits":          pool(5000, 0, 0),
		"few searches":      reranking(99, 0),
		"it helps":          reranking(500, 50),
		"room enough":       adviseConnections(150, 0, 1197),
		"none":              adviseConnections(0, 0, 97),
		"a small audit log": adviseAudit(0, 99<<20, 99_999),
		"audit retention":   adviseAudit(24*time.Hour, 1<<40, 1e9),
	} {
		if len(got) > 0 {
			t.Errorf("%s: %+v", why, got)
		}
	}
	if a := adviseConnections(30, 20, 97); !strings.HasSuffix(a[0].Command, " 620;") {
		t.Errorf("fewer than a node needs: %+v", a)
	}
}
