//go:build unix

package sealed_test

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/sealed"
)

var blocksScope = storeapi.Scope{Tenant: "acme", UID: shortKeysUID}

// putBlocks stores attempts a and b with a block at every eighth ordinal. Chunk 20 is too long for its block.
func putBlocks(t *testing.T, w *testEnv) (*sealed.Store, []storeapi.Chunk) {
	s := w.openOver(t, w.inner(t), sealed.Config{Settle: time.Millisecond})
	chunks, _ := passages(0, 35)
	chunks[20].Text = strings.Repeat("tide ", 8000)
	chunks[5].Text, chunks[5].Headings = "", nil
	for i := range chunks {
		chunks[i].Layout, chunks[i].Start, chunks[i].Page = fmt.Sprint("p", i), 800*i, i
	}
	f := acquire(t, s, grain("acme", "kb"))
	for _, id := range []string{"a", "b"} {
		check(t, s.PutChunks(t.Context(), f, storeapi.Attempt{Scope: blocksScope, Document: id, ID: id}, chunks))
	}
	return s, chunks
}

func wantChunks(t *testing.T, s *sealed.Store, want []storeapi.Chunk) {
	t.Helper()
	for _, after := range []int{-1, 0, 14, 15, 19, 33} {
		got, err := s.Chunks(t.Context(), blocksScope, "a", after, 18)
		if err != nil || !reflect.DeepEqual(got, want[after+1:min(after+19, len(want))]) {
			t.Errorf("after %d: got %d other chunks, %v", after, len(got), err)
		}
	}
	refs := []storeapi.ChunkRef{{Attempt: "a", Ordinal: 35}, {Attempt: "unknown", Ordinal: 1}}
	for _, ordinal := range []int{3, 5, 3, 16, 20, 21, 34} {
		refs = append(refs, storeapi.ChunkRef{Attempt: "b", Ordinal: ordinal})
	}
	got, err := s.ChunksByRef(t.Context(), blocksScope, refs)
	for _, ref := range refs[2:] {
		if err != nil || len(got) != 6 || !reflect.DeepEqual(got[ref], want[ref.Ordinal]) {
			t.Fatalf("%v of %d: got %+v, %v", ref, len(got), got[ref], err)
		}
	}
}

// A backup of a cluster can be restored to a single node, which writes no blocks.
func TestO3_ChunksInBlocksAreReadAsWrittenAlsoAfterReencryption(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		s, chunks := putBlocks(t, w)
		var withoutText int
		check(t, w.db(t).QueryRow("SELECT count(*) FROM chunks WHERE octet_length(text) = 0").Scan(&withoutText))
		if withoutText != 2*(7+7+3+7+2) {
			t.Errorf("%d chunks are in another row's block", withoutText)
		}
		wantChunks(t, s, chunks)

		_, err := s.Rotate(t.Context(), "acme")
		check(t, err)
		time.Sleep(2 * time.Millisecond) // Settle
		if sum, _ := reencrypt(t, s, "acme", 0); sum.Dropped != 1 || sum.Broken != 0 {
			t.Errorf("re-encryption: %+v", sum)
		}
		check(t, s.Close())
		wantChunks(t, w.openOver(t, w.inner(t), sealed.Config{SingleNode: true}), chunks)
	})
}

func TestO3_AForgedBlockIsCorrupt_INV15(t *testing.T) {
	const textOf = "(SELECT text FROM chunks WHERE attempt = '%s' AND ordinal = %d)"
	for name, forged := range map[string]struct {
		row, read int
		text      string
	}{
		"from another attempt":      {0, 3, fmt.Sprintf(textOf, "b", 0)},
		"from another ordinal":      {0, 1, fmt.Sprintf(textOf, "a", 32)},
		"emptied":                   {0, 0, "''"},
		"in the row of a member":    {3, 3, fmt.Sprintf(textOf, "a", 0)},
		"a chunk beyond it emptied": {21, 21, "''"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newPostgresEnv(t)
			s, _ := putBlocks(t, w)
			w.exec(t, fmt.Sprintf("UPDATE chunks SET text = %s WHERE attempt = 'a' AND ordinal = %d",
				forged.text, forged.row))
			if _, err := s.ChunksByRef(
				t.Context(),
				blocksScope,
				[]storeapi.ChunkRef{{Attempt: "a", Ordinal: forged.read}},
			); !errors.Is(
				err,
				storeapi.ErrCorrupt,
			) {
				t.Errorf("got %v", err)
			}
		})
	}
}

// An attempt is deleted in batches, concurrently with reads.
func TestO3_ChunksOfADeletedBlockAreGone(t *testing.T) {
	w := newPostgresEnv(t)
	s, chunks := putBlocks(t, w)
	w.exec(t, "DELETE FROM chunks WHERE ordinal = 0")
	if got, err := s.Chunks(t.Context(), blocksScope, "a", -1, 100); err != nil || !reflect.DeepEqual(got, chunks[8:]) {
		t.Errorf("got %d chunks, %v", len(got), err)
	}
}

func TestO3_ListedVectorsAreStepsAndForgedOnesAreSkipped(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		s := w.open(t)
		_, vectors := passages(0, 2)
		vectors[1].Space = 1
		check(t, s.PutVectors(t.Context(), acquire(t, s, grain("acme", "kb")), blocksScope, "m", vectors))
		w.exec(t, "UPDATE vectors SET space = 2 WHERE space = 1")
		page, next, err := s.ListVectors(t.Context(), blocksScope, "m", "", 10)
		if err != nil || next != "" || len(page) != 1 {
			t.Fatalf("%d vectors, next %q, %v", len(page), next, err)
		}
		want := vectors[0].Data[0]
		step := max(slices.Max(want), -slices.Min(want)) / 127
		if !slices.EqualFunc(page[0].Steps, want, func(b byte, x float32) bool { return float32(int8(b))*step == x }) {
			t.Errorf("got %v", page[0])
		}
	})
}
