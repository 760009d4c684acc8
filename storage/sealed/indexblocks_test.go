//go:build unix

package sealed_test

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/sealed"
	"granary.dev/granary/storage/sealed/sealedtest"
	"granary.dev/granary/storage/storagetest"
)

func putIndexBlocks(t testing.TB, s storeapi.Store, f storeapi.Fence, blocks map[string][]byte) {
	t.Helper()
	check(t, s.ChangeIndexShards(t.Context(), f, storeapi.ShardChange{PutBlocks: blocks}))
}

func readIndexBlock(t testing.TB, s storeapi.Store, id storeapi.Identity, name string) ([]byte, error) {
	blocks, err := s.ReadIndexBlocks(t.Context(), id, []string{name})
	if err != nil {
		return nil, err
	}
	return blocks[0], nil
}

func TestI2_MovedOrChangedBlocksAreCorrupt(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		s := w.open(t)
		f := acquire(t, s, grain("acme", "notes"))
		neighbor, rival := acquire(t, s, grain("acme", "other")), acquire(t, s, grain("rival", "notes"))
		for _, f := range []storeapi.Fence{f, rival} {
			putIndexBlocks(t, s, f, map[string][]byte{"1": noise(100)})
		}
		stored, err := readIndexBlock(t, s.Inner, f.Identity, "1")
		check(t, err)
		flipped := func(at int) []byte {
			b := bytes.Clone(stored)
			b[at] ^= 1
			return b
		}

		for _, forged := range []struct {
			what string
			to   storeapi.Fence
			name string
			data []byte
		}{
			{"another name", f, "2", stored},
			{"another grain", neighbor, "1", stored},
			{"another tenant", rival, "1", stored},
			{"other flags", f, "1", flipped(1)},
			{"other content", f, "1", flipped(50)},
			{"cut off", f, "1", stored[:10]},
			{"only the mark", f, "1", stored[:1]},
			{"plaintext", f, "1", []byte("plain")},
		} {
			putIndexBlocks(t, s.Inner, forged.to, map[string][]byte{forged.name: forged.data})
			if _, err := readIndexBlock(t, s, forged.to.Identity, forged.name); !errors.Is(err, storeapi.ErrCorrupt) {
				t.Errorf("%s: %v", forged.what, err)
			}
		}
	})
}

// I2, I3: tests that search the decrypted store for erased text also see blocks.
func TestI3_BlocksAreEncryptedAndEndWithTheirTenant(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		s := w.openOver(t, w.inner(t), sealed.Config{SingleNode: true})
		f, secret := acquire(t, s, grain("acme", "notes")), secretOf("acme", "block")
		putIndexBlocks(t, s, f, map[string][]byte{"1": secret})

		plain, err := sealedtest.Plaintext(t.Context(), s, "acme")
		check(t, err)
		if !bytes.Contains(plain["indexes"], secret) {
			t.Error("the decrypted store lacks the block")
		}
		if stored, err := readIndexBlock(t, s.Inner, f.Identity, "1"); err != nil || bytes.Contains(stored, secret) {
			t.Errorf("the block is stored in plaintext: %v", err)
		}

		// A tenant's erasure destroys its keys and erases each of its grains.
		check(t, s.Destroy(t.Context(), "acme"))
		if _, err := readIndexBlock(t, s, f.Identity, "1"); !errors.Is(err, storeapi.ErrCorrupt) {
			t.Errorf("a block whose key is destroyed: %v", err)
		}
		check(t, s.Erase(t.Context(), f))
		if rows, err := s.SealedIndexes(t.Context(), "acme", nil, 10); err != nil || len(rows) != 0 {
			t.Errorf("%d rows are left, %v", len(rows), err)
		}
	})
}

// BenchmarkReadIndexBlocks reads batches of 120 random blocks of 8 KB, out of 4,000.
func BenchmarkReadIndexBlocks(b *testing.B) {
	const stored, batch, size = 4000, 120, 8000

	blocks := storagetest.Blocks("0123456789abcdef.00000001.", stored, size)
	names := slices.Collect(maps.Keys(blocks))

	for backend, newEnv := range backends {
		b.Run(backend, func(b *testing.B) {
			s := newEnv(b).open(b)
			f := acquire(b, s, grain("acme", "notes"))
			putIndexBlocks(b, s, f, blocks)

			b.ReportAllocs()
			for b.Loop() {
				_, err := s.ReadIndexBlocks(b.Context(), f.Identity, names[rand.IntN(stored-batch):][:batch])
				check(b, err)
			}
			b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*batch), "µs/block")
		})
	}
}
