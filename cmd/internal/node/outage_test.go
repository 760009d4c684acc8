package node_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/caller"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// startBeforeOutage starts a node with one document, whose text no cache has.
func startBeforeOutage(t *testing.T, wait time.Duration) (*nodetest.Cluster, *nodetest.Member) {
	c := nodetest.StartCluster(t, pg.Database(t), 1, func(c *node.Config) { c.Cluster.OutageWait = &wait })
	m := c.Nodes[0]
	m.CreateKB(t, "birds")
	m.CreateKB(t, "notes")
	m.Settle(t, m.AddText(t, "birds", "a.txt", "herons stand in the water").GetName())
	nodetest.Finds(t, m.Clients, "birds", "zebras", "") // waits for the index
	return c, m
}

// requestsInOutage need the database in different steps: in the gateway, in a commit, and in a search.
func requestsInOutage(ctx context.Context, t *testing.T, m *nodetest.Member) map[string]func() error {
	return map[string]func() error{
		"an upload": func() error {
			_, err := m.Documents.CreateDocument(ctx, &granaryv1.CreateDocumentRequest{
				Spec:   &granaryv1.DocumentSpec{KnowledgeBase: "notes", DisplayName: "b.txt", RequestId: "upload"},
				Source: &granaryv1.CreateDocumentRequest_Text{Text: strings.Repeat("Storks nest on roofs. ", 4000)},
			})
			return err
		},
		"a write": func() error { return writeDescription(t, m.Clients, "notes", "during", "", time.Minute) },
		"a search": func() error {
			r, err := m.Search.Search(ctx, &granaryv1.SearchRequest{KnowledgeBase: "birds", Query: "herons"})
			if err == nil && (r.GetStale() || len(r.GetHits()) != 1) {
				return fmt.Errorf("got %v", r)
			}
			return err
		},
	}
}

// loseLease leaves a node without its database until it can no longer check permissions.
func loseLease(c *nodetest.Cluster, m *nodetest.Member) {
	m.Store.Cut()
	c.Advance(nodetest.Lease)
	time.Sleep(caller.AccessTTL)
}

func TestRequestsWaitThroughAShortOutage_E4_E5(t *testing.T) {
	t.Parallel()
	for name, keepsLease := range map[string]bool{"within the lease": true, "beyond the lease": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, m := startBeforeOutage(t, 30*time.Second)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()

			if keepsLease {
				m.Store.Cut()
			} else {
				loseLease(c, m)
				staleAnswer(t, m, "birds")
			}

			var requests sync.WaitGroup
			for what, send := range requestsInOutage(ctx, t, m) {
				requests.Go(func() {
					if err := send(); err != nil {
						t.Errorf("%s: %v", what, err)
					}
				})
			}
			time.Sleep(time.Second) // the rest of the outage
			m.Store.Mend()
			requests.Wait()

			list, err := m.Documents.ListDocuments(ctx, &granaryv1.ListDocumentsRequest{Parent: "notes"})
			if err != nil || len(list.GetDocuments()) != 1 {
				t.Errorf("documents after the outage: %v, %v", list, err)
			}
		})
	}
}

func TestRequestsFailInALongOutage_E4(t *testing.T) {
	t.Parallel()
	c, m := startBeforeOutage(t, time.Second)
	loseLease(c, m)

	for what, send := range requestsInOutage(t.Context(), t, m) {
		if err := send(); connect.CodeOf(err) != connect.CodeUnavailable {
			t.Errorf("%s: %v", what, err)
		}
	}

	m.Store.Mend()
	writeUntilAcknowledged(t, m.Clients, "notes", "after")
}

// The knowledge base and the cache of permissions notice the end of an outage at different times.
func TestStaleSearchesGetThroughTheEndOfAnOutage_E4(t *testing.T) {
	t.Parallel()
	c, m := startBeforeOutage(t, 30*time.Second)
	loseLease(c, m)

	isFresh := func() bool {
		request := &granaryv1.SearchRequest{KnowledgeBase: "birds", Query: "herons", AllowStale: true}
		r, err := m.Search.Search(t.Context(), request)
		if err != nil {
			t.Fatal(err)
		}
		return !r.GetStale()
	}
	if isFresh() {
		t.Fatal("a search without the database is not marked as stale")
	}

	m.Store.Mend()
	nodetest.Await(t, "results are fresh again", isFresh)
}
