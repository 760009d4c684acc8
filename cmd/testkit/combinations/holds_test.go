package combinations

import (
	"context"
	"slices"
	"sync"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// holdPoint is a place at which background work can be held.
type holdPoint string

const (
	countingChunks  holdPoint = "counting chunks"           // an erasure has removed nothing yet
	purging         holdPoint = "purging deleted bytes"     // an erasure lacks only its receipt
	deletingKBData  holdPoint = "deleting all chunks"       // of a knowledge base
	storingChunks   holdPoint = "storing chunks"            // an import or a reindex
	readingTenant   holdPoint = "reading the tenant"        // a restore has read the receipts
	creatingKB      holdPoint = "creating a knowledge base" // a restore has copied nothing yet
	publishingKB    holdPoint = "publishing a knowledge base"
	streamingBackup holdPoint = "streaming a backup"
)

// hold blocks the first call of a tenant that reaches a point. Later calls pass.
type hold struct {
	point    holdPoint
	tenant   string
	reached  chan struct{}
	released chan struct{}
	once     sync.Once
}

func (h *hold) release() { h.once.Do(func() { close(h.released) }) }

// holds are those of a server that no call has reached yet.
type holds struct {
	mu    sync.Mutex
	armed []*hold
}

// pass waits if a hold is armed at the point, until it is released or the caller gives up.
func (hs *holds) pass(ctx context.Context, point holdPoint, tenant string) error {
	hs.mu.Lock()
	i := slices.IndexFunc(hs.armed, func(h *hold) bool { return h.point == point && h.tenant == tenant })
	if i < 0 {
		hs.mu.Unlock()
		return nil
	}
	h := hs.armed[i]
	hs.armed = slices.Delete(hs.armed, i, i+1)
	hs.mu.Unlock()

	close(h.reached)
	select {
	case <-h.released:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// holdAt calls start, and returns once the work that it has started is held at a point.
func (env *testEnv) holdAt(point holdPoint, start func()) *hold {
	env.Helper()
	return env.holdTenantAt(env.tenant, point, start)
}

func (env *testEnv) holdTenantAt(tenant string, point holdPoint, start func()) *hold {
	env.Helper()
	h := &hold{point: point, tenant: tenant, reached: make(chan struct{}), released: make(chan struct{})}
	env.Cleanup(h.release)

	hs := &env.server.holds
	hs.mu.Lock()
	hs.armed = append(hs.armed, h)
	hs.mu.Unlock()

	start()
	select {
	case <-h.reached:
	case <-time.After(time.Minute):
		env.Fatalf("the work never got to %s", point)
	}
	return h
}

// holdingStore passes the calls of background work through the holds.
type holdingStore struct {
	node.Store
	holds *holds
}

func (s holdingStore) CountAttempts(
	ctx context.Context,
	scope storeapi.Scope,
	ids []string,
) ([]storeapi.RowCounts, error) {
	if err := s.holds.pass(ctx, countingChunks, scope.Tenant); err != nil {
		return nil, err
	}
	return s.Store.CountAttempts(ctx, scope, ids)
}

func (s holdingStore) CountScope(ctx context.Context, scope storeapi.Scope) (storeapi.RowCounts, error) {
	if err := s.holds.pass(ctx, countingChunks, scope.Tenant); err != nil {
		return storeapi.RowCounts{}, err
	}
	return s.Store.CountScope(ctx, scope)
}

func (s holdingStore) PurgeDeleted(ctx context.Context, id storeapi.Identity) error {
	if err := s.holds.pass(ctx, purging, id.Tenant); err != nil {
		return err
	}
	return s.Store.PurgeDeleted(ctx, id)
}

func (s holdingStore) DeleteScope(ctx context.Context, scope storeapi.Scope) (int, int, error) {
	if err := s.holds.pass(ctx, deletingKBData, scope.Tenant); err != nil {
		return 0, 0, err
	}
	return s.Store.DeleteScope(ctx, scope)
}

func (s holdingStore) PutChunks(ctx context.Context, f storeapi.Fence, a storeapi.Attempt, c []storeapi.Chunk) error {
	if err := s.holds.pass(ctx, storingChunks, f.Identity.Tenant); err != nil {
		return err
	}
	return s.Store.PutChunks(ctx, f, a, c)
}

func (s holdingStore) AddAttempts(
	ctx context.Context,
	f storeapi.Fence,
	scope storeapi.Scope,
	list []storeapi.AttemptChunks,
) error {
	if err := s.holds.pass(ctx, storingChunks, scope.Tenant); err != nil {
		return err
	}
	return s.Store.AddAttempts(ctx, f, scope, list)
}

func (s holdingStore) Events(ctx context.Context, id storeapi.Identity, after int64, n int) ([]storeapi.Event, error) {
	if id.Kind == grain.KindTenant {
		if err := s.holds.pass(ctx, readingTenant, id.Tenant); err != nil {
			return nil, err
		}
	}
	return s.Store.Events(ctx, id, after, n)
}

// eventPoints are the points before the commits of some events, by their type.
var eventPoints = map[string]holdPoint{
	new(kb.Created).Type():  creatingKB,
	new(kb.Imported).Type(): publishingKB,
}

func (s holdingStore) Append(ctx context.Context, f storeapi.Fence, b storeapi.Batch) error {
	for _, e := range b.Events {
		if point, ok := eventPoints[e.Type]; ok {
			if err := s.holds.pass(ctx, point, f.Identity.Tenant); err != nil {
				return err
			}
		}
	}
	return s.Store.Append(ctx, f, b)
}
