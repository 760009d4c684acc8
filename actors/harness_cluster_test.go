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

const leaseTTL = 3 * time.Second

// testCluster holds what several peers share: one store, and the view and leases from which the protocol
// decides who may acquire a grain.
type testCluster struct {
	store       *embedded.Store
	points      *storagetest.Memory
	newVectors  string      // the vector store of new knowledge bases
	firstFormat atomic.Bool // nodes write the format of the first release
	newModel    bool        // nodes that start from now on have a new model and the legacy one

	mu     sync.Mutex
	view   placementView
	leases map[protocol.NodeID]protocol.LeaseRow
}

// placementView is an immutable view with an explicit placement of grains.
type placementView struct {
	protocol.View
	defaultOwner string                       // owns the grains that are not in owners
	owners       map[storeapi.Identity]string // node names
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

// place assigns a grain to a node.
func (tc *testCluster) place(id storeapi.Identity, node string) {
	tc.changeView(func(v *placementView) { v.owners[id] = node })
}

// renew renews a node's lease and returns the current view, as the store's lease statement does.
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

// evict marks members with an expired lease as dead, and moves their grains to the node by.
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

// join replaces a member with its next incarnation.
func (tc *testCluster) join(id protocol.NodeID) {
	tc.changeView(func(v *placementView) {
		for i := range v.Members {
			if v.Members[i].Name == id.Name {
				v.Members[i] = protocol.Member{NodeID: id, State: protocol.Live}
			}
		}
	})
}

// nodeStore is one node's access to the shared store. It adds a cluster's placement and fencing checks.
type nodeStore struct {
	storeapi.Store
	storeapi.ChunkStore
	tc *testCluster
}

// Acquire applies the cluster protocol's rules before it acquires the grain.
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

// fenced verifies the fence and runs do atomically.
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

// ownerRow reads the owner row of a knowledge base.
func ownerRow(t *testing.T, tc *testCluster, id string) storeapi.Owner {
	t.Helper()
	o, err := tc.store.Owner(t.Context(), identity(id))
	if err != nil {
		t.Fatal(err)
	}
	return o
}
