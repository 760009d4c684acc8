package node_test

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/storeapi"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// interruptedStore calls a function before each read of index blocks, once it is set.
type interruptedStore struct {
	node.Store
	beforeRead *atomic.Pointer[func()]
}

func (s interruptedStore) ReadIndexBlocks(ctx context.Context, id storeapi.Identity, names []string) ([][]byte, error) {
	if f := s.beforeRead.Load(); f != nil {
		(*f)()
	}
	return s.Store.ReadIndexBlocks(ctx, id, names)
}

// blockHeads returns the first stored bytes of each block, which name its key, by the id of its row.
func blockHeads(t *testing.T, s *nodetest.Server) map[string][]byte {
	t.Helper()
	heads := make(map[string][]byte)
	for _, row := range ok(s.Store().SealedIndexes(t.Context(), "dev", nil, 1000))(t) {
		if strings.HasPrefix(row.At[1], "~") {
			heads[row.At[1]] = row.Data
		}
	}
	return heads
}

func TestReencryptionKeepsBlocksAndFailsNoSearchThatReadsThem_N9_INV15(t *testing.T) {
	t.Parallel()
	var beforeRead atomic.Pointer[func()]
	s := nodetest.StartWithDoubles(t, func(d *node.Doubles) {
		d.LargeIndex = 4
		d.WrapStore = func(store node.Store) node.Store { return interruptedStore{store, &beforeRead} }
	})

	s.CreateKB(t, "zoo")
	for n := range 12 {
		s.Settle(t, s.AddText(t, "zoo", fmt.Sprint(n, ".md"), fmt.Sprintf("The quokka of day%dx.", n)).GetName())
	}
	search(t, s, "zoo", "quokka") // an index that is still loading is not saved
	s.Restart()
	before := blockHeads(t, s)

	var passes atomic.Int64
	reencrypt := func() {
		_, err := s.Operator.Keys.RotateKey(t.Context(), &granaryv1.RotateKeyRequest{Tenant: "dev"})
		if err == nil {
			_, err = s.Operator.Keys.ReencryptTenant(t.Context(), &granaryv1.ReencryptTenantRequest{Tenant: "dev"})
		}
		if passes.Add(1); err != nil {
			t.Error(err)
		}
	}
	beforeRead.Store(&reencrypt)
	hits := search(t, s, "zoo", "day7x").GetHits()
	beforeRead.Store(nil)

	if len(hits) == 0 || hits[0].GetDisplayName() != "7.md" || passes.Load() < 2 {
		t.Errorf("during %d passes, the search found %v", passes.Load(), hits)
	}

	after := blockHeads(t, s)
	for id, head := range before {
		if after[id] == nil || bytes.Equal(after[id], head) {
			t.Errorf("block %s is gone, or still has its old key", id)
		}
	}
}
