package cache

import (
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

func TestOnlyPiecesOutliveTheTTLWhileTheyAreUsed_D1(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := open(t, 1<<20)
		pieces, results := c.Pieces(Answers, "acme", "notes"), c.Group(Answers, "acme", "notes")
		used, unused := PieceKey{"a", 0}, PieceKey{"a", 1}
		pieces.Put(used, "used", 10, 0)
		pieces.Put(unused, "unused", 10, 0)
		results.Put("result", 10, "query")
		for i := range 3 {
			time.Sleep(keep * 3 / 4)
			if _, found := Find(results, always, "query"); pieces.Get(used) != "used" || found != (i == 0) {
				t.Fatalf("use %d: the piece is %v, and the result is found: %t", i, pieces.Get(used), found)
			}
		}
		if v := pieces.Get(unused); v != nil {
			t.Errorf("%v has not expired", v)
		}
	})
}

func TestRemovedPiecesDoNotComeBack_D1(t *testing.T) {
	c := open(t, 1<<20)
	pieces, other := c.Pieces(Answers, "acme", "notes"), c.Pieces(Answers, "zeta", "notes")
	before := pieces.Version()
	for _, k := range []PieceKey{{"a", 0}, {"a", 1}, {"b", 0}} {
		pieces.Put(k, k.Owner, 10, before)
	}
	pieces.Remove("a", 2)
	pieces.Put(PieceKey{"a", 1}, "read before the removal", 10, before)
	a0, a1, b := pieces.Get(PieceKey{"a", 0}), pieces.Get(PieceKey{"a", 1}), pieces.Get(PieceKey{"b", 0})
	if a0 != nil || a1 != nil || b != "b" {
		t.Errorf("got %v, %v and %v; want only b", a0, a1, b)
	}
	if v := other.Get(PieceKey{"b", 0}); v != nil {
		t.Errorf("another tenant gets %v", v)
	}
	if c.Drop(storeapi.CachePattern{Tenant: "acme"}); !pieces.Dropped() || other.Dropped() || c.Stats().Bytes != 0 {
		t.Errorf("after a drop: %+v", c.Stats())
	}
}

func TestPiecesTakeAQuarterOfTheCache_D1(t *testing.T) {
	const size, piece = 1 << 20, 10_000
	c := open(t, size)
	pieces := c.Pieces(Answers, "acme", "notes")
	for i := range 1000 {
		pieces.Put(PieceKey{"a", i / 2}, "", piece, 0)
		if b := c.Stats().Bytes; b > size/4+2*piece || pieces.HasRoom(size/4) {
			t.Fatalf("after %d pieces the cache has %d bytes", i, b)
		}
	}
	pieces.End()
	pieces = c.Pieces(Answers, "acme", "notes")
	if !pieces.HasRoom(size / 4) {
		t.Error("an empty cache has no room")
	}
	if c.Group(Answers, "zeta", "notes").Put("", size/3, "query"); pieces.HasRoom(size / 4) {
		t.Error("there is room beyond half of the cache")
	}
}
