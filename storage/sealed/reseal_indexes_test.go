//go:build unix

package sealed_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/sealed"
	"granary.dev/granary/storage/storagetest"
)

// storedShards is what a grain's shards should hold. A nil value or block must not exist.
type storedShards struct {
	f              storeapi.Fence
	values, blocks map[string][]byte
}

// writeShards stores three values and n blocks.
func writeShards(t testing.TB, s storeapi.Store, f storeapi.Fence, n int) storedShards {
	t.Helper()
	shards := storedShards{
		f: f,
		values: map[string][]byte{
			"head":  bytes.Repeat([]byte("harbour island ferry "), 10_000),
			"page":  noise(150_000),
			"empty": {},
		},
		blocks: storagetest.Blocks("1.", n, 8<<10),
	}
	check(t, s.ChangeIndexShards(t.Context(), f, storeapi.ShardChange{Put: shards.values, PutBlocks: shards.blocks}))
	return shards
}

func (x storedShards) check(ctx context.Context, s storeapi.Store) error {
	for name, want := range x.values {
		got, err := storagetest.ReadIndex(ctx, s, x.f.Identity.Shard(name))
		if want == nil && errors.Is(err, storeapi.ErrNotFound) {
			continue
		}
		if err != nil || want == nil || !bytes.Equal(got, want) {
			return errors.Join(fmt.Errorf("value %s has %d bytes, want %d others", name, len(got), len(want)), err)
		}
	}

	names := slices.Collect(maps.Keys(x.blocks))
	blocks, err := s.ReadIndexBlocks(ctx, x.f.Identity, names)
	for i, got := range blocks {
		if want := x.blocks[names[i]]; !bytes.Equal(got, want) {
			return fmt.Errorf("block %s has %d bytes, want %d others", names[i], len(got), len(want))
		}
	}
	return err
}

// hookedStore calls a function once, before a step of the re-encryption of shards.
type hookedStore struct {
	sealed.Inner
	hooks   map[string]func() // by step: "list", "read" or "put"
	largest int               // the most bytes that one call has stored
}

func (s *hookedStore) before(step string) {
	if hook := s.hooks[step]; hook != nil {
		delete(s.hooks, step)
		hook()
	}
}

func (s *hookedStore) SealedIndexes(
	ctx context.Context,
	tenant string,
	after []string,
	limit int,
) ([]storeapi.SealedRow, error) {
	s.before("list")
	return s.Inner.SealedIndexes(ctx, tenant, after, limit)
}

func (s *hookedStore) SealedShards(ctx context.Context, tenant string, rows []storeapi.SealedRow) ([][]byte, error) {
	s.before("read")
	return s.Inner.SealedShards(ctx, tenant, rows)
}

func (s *hookedStore) PutSealedShards(ctx context.Context, tenant string, rows []storeapi.SealedRow) (int, error) {
	s.before("put")
	size := 0
	for _, row := range rows {
		size += len(row.Data)
	}
	s.largest = max(s.largest, size)
	return s.Inner.PutSealedShards(ctx, tenant, rows)
}

func (w *testEnv) openHooked(t testing.TB) (*sealed.Store, *hookedStore) {
	inner := &hookedStore{Inner: w.inner(t), hooks: map[string]func(){}}
	return w.openOver(t, inner, sealed.Config{SingleNode: true, Settle: time.Millisecond}), inner
}

// rotateAndSettle rotates the tenant's key, so that the next pass destroys the old one.
func rotateAndSettle(t testing.TB, s *sealed.Store, tenant string) {
	t.Helper()
	_, err := s.Rotate(t.Context(), tenant)
	check(t, err)
	time.Sleep(2 * time.Millisecond)
}

func TestI2_ShardsAndBlocksAreReencryptedInPlace(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		s, inner := w.openHooked(t)
		large := writeShards(t, s, acquire(t, s, grain("acme", "large")), 600)
		small := writeShards(t, s, acquire(t, s, grain("acme", "small")), 2)
		other := writeShards(t, s, acquire(t, s, grain("other", "large")), 2)
		first, err := s.Keys(t.Context(), "acme")
		check(t, err)
		rotateAndSettle(t, s, "acme")
		current := writeShards(t, s, acquire(t, s, grain("acme", "current")), 2)

		sum, _ := reencrypt(t, s, "acme", 1)
		if !sum.Complete || sum.Dropped != 1 || sum.Seen != 603+5+5 || sum.Sealed != 603+5 || sum.Broken != 0 {
			t.Errorf("%+v", sum)
		}
		if inner.largest < 1<<20 || inner.largest > 1<<20+200_000 {
			t.Errorf("the largest commit had %d bytes", inner.largest)
		}

		for _, shards := range []storedShards{large, small, other, current} {
			check(t, shards.check(t.Context(), s))
		}
		if w.url != "" && countCiphertexts(t, w.dump(t), first.Primary) != 0 {
			t.Error("values are left under the first key")
		}
	})
}

func TestI2_ReencryptionContinuesAPageOfLargeValues(t *testing.T) {
	s, _ := newEmbeddedEnv(t).openHooked(t)
	shards := storedShards{f: acquire(t, s, grain("acme", "notes")), values: storagetest.Blocks("", 34, 1<<20)}
	check(t, s.ChangeIndexShards(t.Context(), shards.f, storeapi.ShardChange{Put: shards.values}))
	rotateAndSettle(t, s, "acme")

	if sum, _ := reencrypt(t, s, "acme", 1); sum.Dropped != 1 || sum.Seen != 34 || sum.Sealed != 34 {
		t.Errorf("%+v", sum)
	}
	check(t, shards.check(t.Context(), s))
}

func TestI2_I3_ReencryptionBringsBackNothingThatWasReplacedOrDeleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		s, inner := w.openHooked(t)
		for _, step := range []string{"read", "put"} {
			tenant := "before-" + step
			changed := writeShards(t, s, acquire(t, s, grain(tenant, "changed")), 3)
			erased := writeShards(t, s, acquire(t, s, grain(tenant, "erased")), 3)
			rotateAndSettle(t, s, tenant)

			redacted := []byte("redacted")
			inner.hooks[step] = func() {
				check(
					t,
					s.Erase(t.Context(), erased.f),
					s.ChangeIndexShards(t.Context(), changed.f, storeapi.ShardChange{
						Remove:       []string{"page"},
						Put:          map[string][]byte{"head": redacted},
						RemoveBlocks: []string{"1.0000"},
						PutBlocks:    map[string][]byte{"1.0001": redacted},
					}),
				)
			}
			if sum, _ := reencrypt(t, s, tenant, 0); sum.Dropped != 1 || sum.Seen != 12 || sum.Sealed != 2 {
				t.Errorf("%s: %+v", tenant, sum)
			}

			changed.values["page"], changed.values["head"] = nil, redacted
			changed.blocks["1.0000"], changed.blocks["1.0001"] = nil, redacted
			check(t, changed.check(t.Context(), s))
			if rows, err := s.SealedIndexes(t.Context(), tenant, nil, 100); err != nil || len(rows) != 4 {
				t.Errorf("%s: %d rows are left, %v", tenant, len(rows), err)
			}
		}
	})
}

func TestI2_ReencryptionKeepsShardsThatHaveANewerKeyThanThePass(t *testing.T) {
	s, inner := newEmbeddedEnv(t).openHooked(t)
	shards := writeShards(t, s, acquire(t, s, grain("acme", "notes")), 3)
	rotateAndSettle(t, s, "acme")
	inner.hooks["list"] = func() {
		rotateAndSettle(t, s, "acme")
		writeShards(t, s, shards.f, 3)
	}

	reencrypt(t, s, "acme", 0)
	check(t, shards.check(t.Context(), s))
}

func TestI2_ReencryptionDropsShardsAndBlocksThatCannotBeDecrypted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		s, _ := w.openHooked(t)
		shards := writeShards(t, s, acquire(t, s, grain("acme", "notes")), 3)
		w.exec(t, `UPDATE indexes SET data = (SELECT data FROM indexes WHERE id = 'head') WHERE id = 'page';
			UPDATE indexes SET data = (SELECT data FROM indexes WHERE id = '~1.0000') WHERE id = '~1.0001'`)
		rotateAndSettle(t, s, "acme")

		if sum, _ := reencrypt(t, s, "acme", 0); sum.Dropped != 1 || sum.Sealed != 6 || s.Stats().Tampered != 2 {
			t.Errorf("%+v, %+v", sum, s.Stats())
		}
		shards.values["page"], shards.blocks["1.0001"] = nil, nil
		check(t, shards.check(t.Context(), s))
	})
}

// The owner's transaction locks the last block first. It would deadlock with a batch that waited for that block.
func TestI2_ReencryptionWaitsForALockedBlockWithoutHoldingOthers(t *testing.T) {
	w := newPostgresEnv(t)
	s, inner := w.openHooked(t)
	db := w.db(t)

	for _, end := range []string{"commit", "rollback"} {
		shards := writeShards(t, s, acquire(t, s, grain(end, "notes")), 3)
		rotateAndSettle(t, s, end)
		tx, err := db.BeginTx(t.Context(), nil)
		check(t, err)
		const remove = `DELETE FROM indexes WHERE tenant = $1 AND id = $2`

		ended := make(chan error, 1)
		inner.hooks["put"] = func() {
			_, err := tx.Exec(remove, end, "~1.0002")
			check(t, err)
			go func() {
				var err error
				for isWaiting := false; !isWaiting && err == nil; time.Sleep(time.Millisecond) {
					err = db.QueryRowContext(t.Context(), `SELECT count(*) > 0 FROM pg_stat_activity
						WHERE datname = current_database() AND wait_event_type = 'Lock'`).Scan(&isWaiting)
				}
				_, removeErr := tx.Exec(remove, end, "~1.0000")
				finish := map[string]func() error{"commit": tx.Commit, "rollback": tx.Rollback}[end]
				ended <- errors.Join(err, removeErr, finish())
			}()
		}
		if sum, _ := reencrypt(t, s, end, 0); sum.Dropped != 1 {
			t.Errorf("%s: %+v", end, sum)
		}
		check(t, <-ended)

		if end == "commit" {
			shards.blocks["1.0000"], shards.blocks["1.0002"] = nil, nil
		}
		check(t, shards.check(t.Context(), s))
	}
}
