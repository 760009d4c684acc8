package blocks_test

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"testing"

	"granary.dev/granary/internal/search/blocks"
)

const blockBytes = 1000

// store counts its calls, and reports some blocks as damaged.
type store struct {
	blocks  map[string][]byte
	damaged map[string]bool
	calls   int
}

func newStore() *store {
	return &store{blocks: make(map[string][]byte), damaged: make(map[string]bool)}
}

func (s *store) ReadBlocks(_ context.Context, names []string) (found [][]byte, err error) {
	s.calls++
	for _, name := range names {
		if s.damaged[name] {
			return nil, blocks.ErrDamaged
		}
		found = append(found, s.blocks[name])
	}
	return found, nil
}

func content(n int) []byte { return bytes.Repeat([]byte{byte(n)}, blockBytes)[:blockBytes:blockBytes] }

// file stores n blocks for a tenant, and returns them in a set of their own.
func (s *store) file(t *testing.T, cache *blocks.Cache, tenant string, n int) (*blocks.Set, *blocks.File) {
	var all [][]byte
	for i := range n {
		all = append(all, content(i))
	}

	w := blocks.NewWriter(tenant, func(some map[string][]byte) error {
		maps.Copy(s.blocks, some)
		return nil
	})
	written := w.Write(all)
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}

	set := blocks.NewSet(blocks.Origin{Source: s, Prefix: tenant, Cache: cache, Tenant: tenant})
	return set, set.AddFile(written.ID(), written.Len())
}

func readAll(t *testing.T, r *blocks.Reader, f *blocks.File) {
	t.Helper()
	r.WantRange(f, 0, f.Len())
	for n := range f.Len() {
		if !bytes.Equal(r.Get(f, n), content(n)) {
			t.Fatalf("block %d differs, %v", n, r.Err())
		}
	}
}

func cacheOf(bytes int64) *blocks.Cache { return blocks.NewCache(func() int64 { return bytes }) }

func TestWantedBlocksAreReadInOneCallAndThenCached_D5(t *testing.T) {
	s, cache := newStore(), cacheOf(1<<20)
	_, f := s.file(t, cache, "a", 100)

	readAll(t, blocks.NewReader(t.Context()), f)
	readAll(t, blocks.NewReader(t.Context()), f)
	if hits, misses := cache.Counts(); s.calls != 1 || hits != 100 || misses != 100 {
		t.Errorf("%d calls, %d hits, %d misses", s.calls, hits, misses)
	}
}

func TestARequestWorksWithoutRoomInTheCache_N8(t *testing.T) {
	s, cache := newStore(), cacheOf(0)
	_, f := s.file(t, cache, "a", 100)

	if readAll(t, blocks.NewReader(t.Context()), f); s.calls != 1 || cache.Bytes() != 0 {
		t.Errorf("%d calls, %d bytes cached", s.calls, cache.Bytes())
	}
}

func TestATenantThatReadsMuchKeepsOthersInTheCache_N8(t *testing.T) {
	const capacity = 100 * blockBytes
	s, cache := newStore(), cacheOf(capacity)
	small, few := s.file(t, cache, "small", 10)
	_, many := s.file(t, cache, "large", 2000)

	readAll(t, blocks.NewReader(t.Context()), few)
	before := small.CachedBytes()
	readAll(t, blocks.NewReader(t.Context()), many)

	if small.CachedBytes() != before || before == 0 || cache.Bytes() > capacity {
		t.Errorf("it has %d of its %d bytes, and the cache %d", small.CachedBytes(), before, cache.Bytes())
	}
}

func TestNeitherBulkReadsNorClosedSetsAreCached_I3(t *testing.T) {
	s, cache := newStore(), cacheOf(1<<20)
	set, f := s.file(t, cache, "a", 10)

	if readAll(t, blocks.NewBulkReader(t.Context()), f); cache.Bytes() != 0 {
		t.Errorf("a bulk read has cached %d bytes", cache.Bytes())
	}

	readAll(t, blocks.NewReader(t.Context()), f)
	set.Close()
	if readAll(t, blocks.NewReader(t.Context()), f); cache.Bytes() != 0 {
		t.Errorf("a closed set has %d bytes in the cache", cache.Bytes())
	}
}

func TestABadBlockFailsItsReaderAndBreaksOnlyItsSet_D5(t *testing.T) {
	for _, want := range []error{blocks.ErrMissing, blocks.ErrDamaged} {
		s := newStore()
		intact, good := s.file(t, nil, "a", 10)
		broken, bad := s.file(t, nil, "b", 10)

		name := bad.Prefix() + "1003"
		delete(s.blocks, name)
		s.damaged[name] = errors.Is(want, blocks.ErrDamaged)

		r := blocks.NewReader(t.Context())
		r.WantRange(good, 0, 10)
		r.WantRange(bad, 0, 10)
		if r.Get(good, 0) != nil || !errors.Is(r.Err(), want) || intact.IsBroken() || !broken.IsBroken() {
			t.Errorf("%v, want %v; broken: %t and %t", r.Err(), want, intact.IsBroken(), broken.IsBroken())
		}
	}
}
