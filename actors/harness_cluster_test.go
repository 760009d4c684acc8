package actors_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/storagetest"
)

// leaseTTL is how long a lease lasts.
const leaseTTL = 3 * time.Second

// testCluster is what several nodes share: one store, and beside it the view and the
// leases by which the protocol decides who may take a grain over.
type testCluster struct {
	store       *embedded.Store
	points      *storagetest.Memory
	newVectors  string      // where new knowledge bases have them
	firstFormat atomic.Bool // nodes write what those of the first release can read
	newModel    bool        // nodes that start from now on have a newer model beside the usual one

	mu     sync.Mutex
	view   placementView
	leases map[protocol.NodeID]protocol.LeaseRow
}

// placementView is a view and whom it gives each grain to. It never changes.
type placementView struct {
	protocol.View
	defaultOwner string                       // node of the grains not named
	owners       map[storeapi.Identity]string // of the others
}

func (v placementView) owner(id storeapi.Identity) string {
	if name, ok := v.owners[id]; ok {
		return name
	}
	return v.defaultOwner
}

func (v placementView) nodeID(name string) protocol.NodeID {
	m, _ := v.Named(name)
	return m.NodeID
}

func newTestCluster(disk *embedded.Store, home string, members ...protocol.NodeID) *testCluster {
	tc := &testCluster{
		store:  disk,
		points: storagetest.NewMemory(),
		leases: make(map[protocol.NodeID]protocol.LeaseRow),
	}
	tc.view = placementView{defaultOwner: home, View: protocol.View{Version: 1, CommittedAt: time.Now()}}
	for _, m := range members {
		tc.view.Members = append(tc.view.Members, protocol.Member{NodeID: m, State: protocol.Live})
	}
	slices.SortFunc(tc.view.Members, func(a, b protocol.Member) int { return strings.Compare(a.Name, b.Name) })
	return tc
}

// changeView commits the next view.
func (tc *testCluster) changeView(edit func(*placementView)) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	tc.changeViewLocked(edit)
}

func (tc *testCluster) changeViewLocked(edit func(*placementView)) {
	next := tc.view
	next.Version++
	next.CommittedAt = time.Now()
	next.Members, next.owners = slices.Clone(next.Members), maps.Clone(next.owners)
	if next.owners == nil {
		next.owners = make(map[storeapi.Identity]string)
	}
	edit(&next)
	tc.view = next
}

// place gives a grain to a node.
func (tc *testCluster) place(id storeapi.Identity, node string) {
	tc.changeView(func(v *placementView) { v.owners[id] = node })
}

// renew is the statement of a lease; the reply carries the view.
func (tc *testCluster) renew(req protocol.RenewRequest) (placementView, error) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	var old *protocol.LeaseRow
	if row, ok := tc.leases[req.Node]; ok {
		old = &row
	}
	row, err := protocol.Renew(old, req, time.Now(), leaseTTL)
	if err != nil {
		return placementView{}, err
	}
	tc.leases[req.Node] = row
	tc.evict(req.Node)
	return tc.view, nil
}

// evict gives up a member whose lease has run out, and its grains to the others.
func (tc *testCluster) evict(by protocol.NodeID) {
	for i, m := range tc.view.Members {
		row, ok := tc.leases[m.NodeID]
		if m.NodeID == by || !m.State.Active() || !ok || row.Expires.After(time.Now()) {
			continue
		}
		row.Final = protocol.Dead
		tc.leases[m.NodeID] = row
		tc.changeViewLocked(func(v *placementView) {
			v.Members[i].State = protocol.Dead
			v.defaultOwner = by.Name
			for id, name := range v.owners {
				if name == m.Name {
					v.owners[id] = by.Name
				}
			}
		})
	}
}

// join takes the next boot of a node in.
func (tc *testCluster) join(id protocol.NodeID) {
	tc.changeView(func(v *placementView) {
		for i := range v.Members {
			if v.Members[i].Name == id.Name {
				v.Members[i] = protocol.Member{NodeID: id, State: protocol.Live}
			}
		}
	})
}

// nodeStore is the shared store as one node sees it.
type nodeStore struct {
	storeapi.Store
	storeapi.ChunkStore
	tc *testCluster
}

// Acquire is the protocol's.
func (g nodeStore) Acquire(ctx context.Context, id storeapi.Identity, c storeapi.Claim) (storeapi.Fence, int64, error) {
	g.tc.mu.Lock()
	defer g.tc.mu.Unlock()
	node, err := protocol.ParseNodeID(c.Node)
	if err != nil {
		return storeapi.Fence{}, 0, err
	}
	v := g.tc.view
	if c.View != v.Version {
		return storeapi.Fence{}, 0, storeapi.ErrNotPlaced
	}
	var row protocol.OwnerRow
	if o, err := g.tc.store.Owner(ctx, id); err == nil {
		row.Fence = protocol.Fence{Epoch: o.Epoch, Activation: o.Activation}
		row.Head, row.Released = o.Head, o.Released
		row.Node, _ = protocol.ParseNodeID(o.Node)
	} else if !errors.Is(err, storeapi.ErrNotFound) {
		return storeapi.Fence{}, 0, err
	}
	req := protocol.AcquireRequest{
		Node:   node,
		Tenure: protocol.Tenure{Version: c.Since, CommittedAt: c.SinceTime, Through: c.View},
	}
	_, err = protocol.Acquire(v.View, v.nodeID(v.owner(id)), row, g.tc.leases[row.Node], req, time.Now(), leaseTTL)
	if held, ok := errors.AsType[*protocol.HeldError](err); ok {
		return storeapi.Fence{}, 0, &storeapi.HeldError{By: held.By.String(), RetryAfter: held.RetryAfter}
	}
	if err != nil {
		return storeapi.Fence{}, 0, fmt.Errorf("%w: %w", storeapi.ErrNotPlaced, err)
	}
	return g.tc.store.Acquire(ctx, id, storeapi.Claim{Node: c.Node})
}

// fenced runs do in one transaction with the check of the fence.
func (g nodeStore) fenced(ctx context.Context, f storeapi.Fence, do func() error) error {
	g.tc.mu.Lock()
	defer g.tc.mu.Unlock()
	if err := g.tc.store.Verify(ctx, f); err != nil {
		return err
	}
	return do()
}

func (g nodeStore) FindIdempotency(
	ctx context.Context,
	f storeapi.Fence,
	key storeapi.IdempotencyKey,
) (rec storeapi.Idempotency, ok bool, err error) {
	err = g.fenced(ctx, f, func() (e error) { rec, ok, e = g.tc.store.FindIdempotency(ctx, f, key); return e })
	return rec, ok, err
}

func (g nodeStore) PutChunks(ctx context.Context, f storeapi.Fence, a storeapi.Attempt, rows []storeapi.Chunk) error {
	return g.fenced(ctx, f, func() error { return g.tc.store.PutChunks(ctx, f, a, rows) })
}

func (g nodeStore) PutVectors(
	ctx context.Context,
	f storeapi.Fence,
	s storeapi.Scope,
	model string,
	v []storeapi.Vectors,
) error {
	return g.fenced(ctx, f, func() error { return g.tc.store.PutVectors(ctx, f, s, model, v) })
}

// ownerRow reads an owner row.
func ownerRow(t *testing.T, tc *testCluster, id string) storeapi.Owner {
	t.Helper()
	o, err := tc.store.Owner(t.Context(), identity(id))
	if err != nil {
		t.Fatal(err)
	}
	return o
}
