package embedded

import (
	"fmt"
	"testing"

	"granary.dev/granary/internal/domain/storeapi"
)

// numberedAttempts returns attempts of one chunk, whose text is the attempt's id.
func numberedAttempts(prefix string, n int) []storeapi.AttemptChunks {
	attempts := make([]storeapi.AttemptChunks, n)
	for i := range attempts {
		id := fmt.Sprint(prefix, "-", i)
		attempts[i] = storeapi.AttemptChunks{ID: id, Document: id, Chunks: []storeapi.Chunk{{Hash: id, Text: id}}}
	}
	return attempts
}

func TestP15_MultiRowInsertsStoreEachRow(t *testing.T) {
	s := openAt(t, t.TempDir(), nil)
	f := acquireFence(t, s)

	for _, n := range []int{1, rowsPerInsert - 1, rowsPerInsert, rowsPerInsert + 1, 2*rowsPerInsert + 3} {
		attempts := numberedAttempts(fmt.Sprint("of", n), n)
		check(t, s.AddAttempts(t.Context(), f, recordScope, attempts))

		for _, a := range attempts {
			chunks, err := s.Chunks(t.Context(), recordScope, a.ID, -1, 10)
			if err != nil || len(chunks) != 1 || chunks[0].Text != a.ID {
				t.Fatalf("attempt %s has %v, %v", a.ID, chunks, err)
			}
		}
	}
}

// INSERT OR FAIL keeps the rows before the one that fails, so the operation's rollback must remove them.
func TestP15_AFailedMultiRowInsertLeavesNoRow(t *testing.T) {
	s := openAt(t, t.TempDir(), nil)
	f := acquireFence(t, s)

	attempts := numberedAttempts("a", 2*rowsPerInsert)
	attempts[rowsPerInsert+5].ID = attempts[0].ID
	if err := s.AddAttempts(t.Context(), f, recordScope, attempts); err == nil {
		t.Fatal("an attempt was stored twice")
	}

	for _, table := range []string{"attempts", "chunks", "chunk_hashes"} {
		if n := count(t, s, `SELECT count(*) FROM `+table); n != 0 {
			t.Errorf("%d rows are left in %s", n, table)
		}
	}
}
