//go:build unix

package postgres

import (
	"context"
	"log/slog"
	"testing"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/storage/pgtest"
)

// fillScope adds chunks and vectors to a knowledge base, ten for each attempt. Its keys are as long as real ones.
const fillScope = `WITH n AS (SELECT i, encode(sha256(i::text::bytea), 'hex') AS hash FROM generate_series(1, $3::int) AS i), c AS (
	INSERT INTO chunks SELECT $1, $2, md5((i / 10)::text), i % 10, hash, '', 0, 0, 0, 0, '', '', 'text' FROM n)
	INSERT INTO vectors SELECT $1, $2, hash, 'm', 0, '' FROM n`

func TestO3_ChunkStatementsReadFewPagesWhateverTheStatistics(t *testing.T) {
	harness := pgtest.New(pgtest.Options{Settings: []string{"shared_preload_libraries=pg_stat_statements", "autovacuum=off"},
		Migrate: func(ctx context.Context, url string) error {
			_, err := migrate(ctx, Config{URL: Secret(url)}, slog.New(slog.DiscardHandler))
			return err
		}})
	t.Cleanup(func() { check(t, harness.Close()) })
	s := openAt(t, harness.Database(t))
	run := func(sql string, args ...any) {
		t.Helper()
		_, err := root(t, s.bulk).Exec(t.Context(), sql, args...)
		check(t, err)
	}
	run(`CREATE EXTENSION pg_stat_statements`)
	measure := func(statistics string, sc journal.Scope) {
		run(`SELECT pg_stat_statements_reset()`)
		for range 7 { // PostgreSQL considers a generic plan from the sixth execution on
			useSmallDocument(t, s, sc)
		}
		var query string
		var pages float64
		check(t, root(t, s.bulk).QueryRow(t.Context(), `
			SELECT query, (shared_blks_hit + shared_blks_read)::float8 / calls FROM pg_stat_statements
			WHERE query ~ '\m(chunks|vectors)\M' ORDER BY 2 DESC LIMIT 1`).Scan(&query, &pages))
		if pages > 100 { // the smallest index of the knowledge base has more
			t.Errorf("%s: %.0f pages for two chunks:\n%s", statistics, pages, query)
		}
	}
	run(fillScope, "acme", "old", 10_000)
	measure("no statistics", journal.Scope{Tenant: "acme", UID: "old"})
	run(`ANALYZE chunks, vectors`)
	run(fillScope, "acme", "new", 10_000)
	measure("unknown knowledge base", journal.Scope{Tenant: "acme", UID: "new"})
	run(fillScope, "other", "new", 10_000)
	measure("unknown tenant", journal.Scope{Tenant: "other", UID: "new"})
}

// useSmallDocument writes, replaces, reads, counts and deletes a document of two chunks.
func useSmallDocument(t *testing.T, s *Store, sc journal.Scope) {
	t.Helper()
	ctx, a := t.Context(), journal.Attempt{Scope: sc, Document: "d", ID: "small"}
	f, _, err := s.Acquire(ctx, journal.Identity{Kind: "kb", Tenant: sc.Tenant, ID: sc.UID}, journal.Claim{Node: "n"})
	check(t, err, s.PutChunks(ctx, f, a, testChunks(2, 5)), s.PutChunks(ctx, f, a, testChunks(2, 0)), putTestVectors(ctx, s, f, sc, 0, 2))
	listed, err1 := s.Chunks(ctx, sc, a.ID, -1, 100)
	found, err2 := s.ChunksByRef(ctx, sc, []journal.ChunkRef{{Attempt: a.ID}, {Attempt: a.ID, Ordinal: 1}})
	vectors, err3 := s.VectorsByHash(ctx, sc, "m", []string{"h0", "h1"})
	_, embedded, err4 := s.CountChunks(ctx, sc, a.ID, "m")
	_, unshared, err5 := s.CountAttempts(ctx, sc, []string{a.ID})
	deleted, err6 := s.DeleteAttempts(ctx, sc, []string{a.ID})
	check(t, err1, err2, err3, err4, err5, err6, s.Release(ctx, f))
	if got := [...]int{len(listed), len(found), len(vectors), embedded, unshared, deleted}; got != [...]int{2, 2, 2, 2, 2, 2} {
		t.Fatalf("got %v, want two of each", got)
	}
}
