package embedded

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"os"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/storeapi"
)

// importRecords stores a batch of one-chunk documents, with keys and sizes as encryption leaves them.
func importRecords(t testing.TB, s *Store, f storeapi.Fence, from, n int) {
	t.Helper()
	attempts, vectors := make([]storeapi.AttemptChunks, n), make([]storeapi.Vectors, n)
	for i := range n {
		id := fmt.Sprintf("%011d", from+i)
		sum := sha256.Sum256([]byte(id))
		hash := base64.RawURLEncoding.EncodeToString(sum[:])[:15]
		attempts[i] = storeapi.AttemptChunks{
			ID:       id,
			Document: id,
			Chunks:   []storeapi.Chunk{{Hash: hash, Text: strings.Repeat("x", 380)}},
		}
		vectors[i] = storeapi.Vectors{Hash: hash, Sealed: []byte(strings.Repeat("\xf5", 420))}
	}
	check(
		t,
		s.AddAttempts(t.Context(), f, recordScope, attempts),
		s.PutVectors(t.Context(), f, recordScope, "m", vectors),
	)
}

var recordScope = storeapi.Scope{Tenant: "acme", UID: "u"}

// splitHashLevels makes even a few rows spread over both levels of the hash indexes.
func splitHashLevels(s *Store) *Store {
	s.writer.chunkHashes.capacity, s.writer.vectorHashes.capacity = 3, 3
	return s
}

func TestP15_RecentHashesStayFewAndGoWithTheirRows(t *testing.T) {
	s := splitHashLevels(openAt(t, t.TempDir(), nil))
	f, tables := acquireFence(t, s), []string{"chunk_hashes", "vector_hashes"}
	for from := 0; from < 200; from += 5 {
		importRecords(t, s, f, from, 5)
	}
	for _, table := range tables {
		if recent, all := count(
			t,
			s,
			`SELECT count(*) FROM `+table+` WHERE level = 0`,
		), count(
			t,
			s,
			`SELECT count(*) FROM `+table,
		); recent == 0 || recent > 25 ||
			all != 200 {
			t.Errorf("%s has %d entries, %d of them recent", table, all, recent)
		}
	}
	_, _, err := s.DeleteScope(t.Context(), recordScope)
	check(t, err)
	for _, table := range tables {
		if n := count(t, s, `SELECT count(*) FROM `+table); n != 0 {
			t.Errorf("%d entries are left in %s", n, table)
		}
	}
}

// BenchmarkImportAtAMillion reports what the chunk and the vector of one more document write.
func BenchmarkImportAtAMillion(b *testing.B) {
	const batch = 500
	written := func() (n float64) {
		counters, _ := os.ReadFile("/proc/self/io")
		if _, err := fmt.Sscanf(string(counters), "rchar: %g\nwchar: %g", &n, &n); err != nil {
			b.Skip("this system does not count the bytes written")
		}
		return n
	}
	s := openAt(b, b.TempDir(), nil)
	f, next := acquireFence(b, s), 0
	for ; next < 2*recentHashes; next += batch {
		importRecords(b, s, f, next, batch)
	}
	// Only the indexes are filled, because rows are appended. The keys are spread evenly over the letters of base64.
	check(b, s.write(b.Context(), "", stepCost, func(t *txn) error {
		return t.exec(`
			WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n LIMIT 1 << 20)
			INSERT INTO vector_hashes SELECT 1, 1, substr(a, 1 + (i >> 14), 1) || substr(a, 1 + (i >> 8 & 63), 1) || substr(a, 1 + (i >> 2 & 63), 1) || '------------', -i, 2
			FROM n, (SELECT '-0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz' AS a);
			INSERT INTO chunk_hashes SELECT 1, 1, substr(hash, 1, 6), row FROM vector_hashes WHERE row < 0`)
	}), s.writer.checkpointer.truncate(b.Context()))
	before := written()
	for ; b.Loop(); next += batch {
		importRecords(b, s, f, next, batch)
	}
	b.ReportMetric((written()-before)/float64(b.N*batch), "B-written/document")
}
