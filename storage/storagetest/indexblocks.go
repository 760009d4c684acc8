package storagetest

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"granary.dev/granary/internal/domain/storeapi"
)

// Blocks returns n incompressible index blocks of the given size, whose names start with prefix.
func Blocks(prefix string, n, size int) map[string][]byte {
	blocks := make(map[string][]byte, n)
	for i := range n {
		blocks[fmt.Sprintf("%s%04x", prefix, i)] = noise(uint64(i), size)
	}
	return blocks
}

func (s *suite) putBlocks(t *testing.T, f storeapi.Fence, blocks map[string][]byte) {
	t.Helper()
	must(t, s.Journal.ChangeIndexShards(s.ctx, f, storeapi.ShardChange{PutBlocks: blocks}))
}

// wantBlocks checks the blocks of the given names. A nil block must not exist.
func (s *suite) wantBlocks(t *testing.T, id storeapi.Identity, want map[string][]byte) {
	t.Helper()
	names := slices.Collect(maps.Keys(want))
	got, err := s.Journal.ReadIndexBlocks(s.ctx, id, names)
	must(t, err)

	for i, name := range names {
		if !bytes.Equal(got[i], want[name]) || (got[i] == nil) != (want[name] == nil) {
			t.Fatalf("block %s of %s: got %d bytes, want %d others", name, id, len(got[i]), len(want[name]))
		}
	}
}

// absent returns the names of the blocks, each without a block.
func absent(blocks map[string][]byte) map[string][]byte {
	none := make(map[string][]byte, len(blocks))
	for name := range blocks {
		none[name] = nil
	}
	return none
}

func blocksRoundTrip(t *testing.T, s *suite) {
	id := grain("acme", "notes")
	f, _ := s.acquire(t, id)
	blocks := Blocks("1.", 70, 8<<10)
	blocks["tiny"], blocks["large"] = []byte{0}, noise(1, 100<<10)
	blocks["terms"], blocks["few terms"] = bytes.Repeat([]byte("ferry "), 1500), bytes.Repeat([]byte("ferry "), 30)
	s.putBlocks(t, f, blocks)

	names := []string{"terms", "missing", "large", "1.0001", "tiny", "1.0001", "few terms", "1.0002"}
	got, err := s.Journal.ReadIndexBlocks(s.ctx, id, names)
	must(t, err)

	// A later read, or a write to one of the slices, must not change the others.
	s.wantBlocks(t, id, blocks)
	for i, name := range names {
		if !bytes.Equal(got[i], blocks[name]) {
			t.Errorf("block %d, %s, came back changed", i, name)
		}
		if spare := cap(got[i]) - len(got[i]); spare > 128 {
			t.Errorf("block %s has %d bytes of spare capacity", name, spare)
		}
		clear(got[i][:cap(got[i])])
	}

	if got, err := s.Journal.ReadIndexBlocks(s.ctx, id, nil); err != nil || len(got) != 0 {
		t.Errorf("no names: %d blocks, %v", len(got), err)
	}
	s.wantBlocks(t, grain("other", "notes"), absent(blocks))
	s.wantBlocks(t, grain("acme", "note"), absent(blocks))
	s.checkDurable(t, func(s *suite) { s.wantBlocks(t, id, blocks) })
}

func blocksChange(t *testing.T, s *suite) {
	id, old, fresh := grain("acme", "notes"), []byte("old"), []byte("fresh")
	stale, _ := s.acquire(t, id)
	f, _ := s.acquire(t, id)
	before := map[string][]byte{"1": old, "1.": old, "1.a": old, "1.b": old, "10.a": old, "2.a": old}
	s.putBlocks(t, f, before)

	// A shard and a block may have the same name.
	change := storeapi.ShardChange{
		Remove:       []string{"10.a"},
		Put:          map[string][]byte{"1": fresh},
		RemoveBlocks: []string{"1.", "3."},
		PutBlocks:    map[string][]byte{"1.b": fresh, "2.a": fresh},
	}
	wantErr(t, "a previous owner's blocks", s.Journal.ChangeIndexShards(s.ctx, stale, change), storeapi.ErrFenced)
	s.wantBlocks(t, id, before)

	must(t, s.Journal.ChangeIndexShards(s.ctx, f, change))
	s.wantBlocks(t, id, map[string][]byte{"1": old, "1.": nil, "1.a": nil, "1.b": fresh, "10.a": old, "2.a": fresh})
	s.wantIndex(t, id.Shard("1"), fresh)
	if names, err := s.Journal.IndexShards(s.ctx, id); err != nil || !slices.Equal(names, []string{"1"}) {
		t.Errorf("shards: %v, %v", names, err)
	}
}

func blocksDeleted(t *testing.T, s *suite) {
	id := grain("acme", "notes")
	stale, _ := s.acquire(t, id)
	f, _ := s.acquire(t, id)
	neighbor, _ := s.acquire(t, grain("acme", "other"))

	// Both the size and the number of these blocks need several commits.
	doomed, kept := Blocks("1.a", 50, 100<<10), Blocks("10.", 3, 10)
	maps.Copy(doomed, Blocks("1.b", 1100, 10))
	s.putBlocks(t, f, doomed)
	s.putBlocks(t, neighbor, Blocks("1.b", 3, 10))
	must(t, s.Journal.ChangeIndexShards(s.ctx, f, storeapi.ShardChange{
		Put:       map[string][]byte{"1.head": []byte("head")},
		PutBlocks: kept,
	}))

	for _, prefix := range []string{"1.", "none"} {
		wantErr(t, "a previous owner's deletion", s.Journal.DeleteIndexBlocks(s.ctx, stale, prefix), storeapi.ErrFenced)
	}
	s.wantBlocks(t, id, doomed)

	must(t, s.Journal.DeleteIndexBlocks(s.ctx, f, "1."))
	s.wantBlocks(t, id, absent(doomed))
	s.wantBlocks(t, id, kept)

	must(t, s.Journal.DeleteIndexBlocks(s.ctx, f, ""))
	s.wantBlocks(t, id, absent(kept))
	s.wantIndex(t, id.Shard("1.head"), []byte("head"))
	s.wantBlocks(t, neighbor.Identity, Blocks("1.b", 3, 10))
}

func blocksErased(t *testing.T, s *suite) {
	blocks := Blocks("1.", 3, 8<<10)
	f, _ := s.acquire(t, grain("acme", "notes"))
	neighbor, _ := s.acquire(t, grain("acme", "other"))
	s.putBlocks(t, f, blocks)
	s.putBlocks(t, neighbor, blocks)

	must(t, s.Journal.Erase(s.ctx, f))
	s.wantBlocks(t, f.Identity, absent(blocks))
	s.wantBlocks(t, neighbor.Identity, blocks)
}

func invalidShardChanges(t *testing.T, s *suite) {
	f, _ := s.acquire(t, grain("acme", "notes"))
	for what, c := range map[string]storeapi.ShardChange{
		"a shard among the blocks":      {Put: map[string][]byte{"~1": {1}}},
		"an empty block":                {PutBlocks: map[string][]byte{"1": {}}},
		"a name that no prefix removes": {PutBlocks: map[string][]byte{"1é": {1}}},
	} {
		if err := s.Journal.ChangeIndexShards(s.ctx, f, c); err == nil {
			t.Errorf("%s was stored", what)
		}
	}
}
