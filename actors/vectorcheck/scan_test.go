package vectorcheck

import (
	"context"
	"errors"
	"testing"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/storagetest"
)

// INV8: a previous owner does not know which models the next owner has begun to use.
func TestFencedScanKeepsVectorsOfOtherModels_INV8(t *testing.T) {
	var fenced error
	store := storagetest.NewMemory()
	scan := Scan{Vectors: store, Scope: storeapi.Scope{Tenant: "acme", UID: "kb"}, Models: []string{"old"},
		VerifyFence: func(context.Context, storeapi.Fence) error { return fenced }}
	if err := scan.List(t.Context()); err != nil {
		t.Fatal(err)
	}

	fenced = storeapi.ErrFenced
	attempt := storeapi.Attempt{Scope: scan.Scope, Document: "doc", ID: "attempt"}
	if err := store.PutPoints(
		t.Context(),
		attempt,
		"new",
		[]storeapi.Point{{Vectors: [][]float32{{1, 0}}}},
	); err != nil {
		t.Fatal(err)
	}
	if err := scan.Remove(t.Context()); !errors.Is(err, storeapi.ErrFenced) || store.Len() != 1 {
		t.Errorf("Remove: %v, %d points left; want ErrFenced and 1 point", err, store.Len())
	}
}
