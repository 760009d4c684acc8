//go:build unix

package postgres

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
)

// acquireFence returns the fence of a grain that is never taken over.
func acquireFence(t testing.TB, s storeapi.Store) storeapi.Fence {
	t.Helper()
	f, _, err := s.Acquire(
		t.Context(),
		storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "writer"},
		storeapi.Claim{Node: "n"},
	)
	check(t, err)
	return f
}

func testChunks(n, from int) []storeapi.Chunk {
	out := make([]storeapi.Chunk, n)
	for i := range out {
		out[i] = storeapi.Chunk{
			Ordinal:  i,
			Text:     "text \x00 with NUL",
			Headings: []string{"h\x00"},
			Hash:     fmt.Sprint("h", from+i),
		}
	}
	return out
}

func TestC4_TextOfAnyBytesComesBack(t *testing.T) {
	s := openAt(t, shared.Database(t))
	sc := storeapi.Scope{Tenant: "acme", UID: "u"}
	for _, n := range []int{1, partRows + 1} { // one statement, and a transaction
		a := storeapi.Attempt{Scope: sc, Document: "d", ID: fmt.Sprint(n)}
		check(t, s.PutChunks(t.Context(), acquireFence(t, s), a, testChunks(n, 0)))
		got, err := s.Chunks(t.Context(), sc, a.ID, -1, 1)
		if check(t, err); len(got) != 1 || got[0].Text != "text \x00 with NUL" || got[0].Headings[0] != "h\x00" {
			t.Fatalf("got %+v", got)
		}
	}
}

func TestC4_ReplacedChunksTakeTheirVectorsWithThem(t *testing.T) {
	s := openAt(t, shared.Database(t))
	sc := storeapi.Scope{Tenant: "acme", UID: "u"}
	a := storeapi.Attempt{Scope: sc, Document: "d", ID: "a"}
	f := acquireFence(t, s)
	check(t, s.PutChunks(t.Context(), f, a, testChunks(10, 0)), putTestVectors(t.Context(), s, f, sc, 0, 15))
	check(t, s.PutChunks(t.Context(), f, a, testChunks(10, 5)))
	if n := count(t, s, `SELECT count(*) FROM vectors`); n != 10 {
		t.Fatalf("%d vectors, want those of the 10 chunks there are", n)
	}
}

func putTestVectors(ctx context.Context, s *Store, f storeapi.Fence, sc storeapi.Scope, from, n int) error {
	v := make([]storeapi.Vectors, n)
	for i := range v {
		v[i] = storeapi.Vectors{Hash: fmt.Sprint("h", from+i), Data: [][]float32{{1, 2}}}
	}
	return s.PutVectors(ctx, f, sc, "m", v)
}

// The vectors of a committed chunk survive the concurrent deletion of another attempt with the same text.
func TestINV9_ConcurrentDeletionKeepsVectorsInUse(t *testing.T) {
	s := openAt(t, shared.Database(t))
	sc := storeapi.Scope{Tenant: "acme", UID: "u"}
	var wg sync.WaitGroup
	errs := make([]error, 4)
	f := acquireFence(t, s)
	for w := range errs {
		wg.Go(func() {
			for i := range 40 {
				a := storeapi.Attempt{Scope: sc, Document: "d", ID: fmt.Sprintf("%d-%d", w, i)}
				err := errors.Join(
					s.PutChunks(t.Context(), f, a, testChunks(20, 0)),
					putTestVectors(t.Context(), s, f, sc, 0, 20),
				)
				for range 3 {
					chunks, embedded, countErr := s.CountChunks(t.Context(), sc, a.ID, "m")
					if err = errors.Join(err, countErr); err == nil && (chunks != 20 || embedded != 20) {
						err = fmt.Errorf("%d chunks, %d embedded", chunks, embedded)
					}
				}
				if _, delErr := s.DeleteAttempts(t.Context(), sc, []string{a.ID}); err != nil || delErr != nil {
					errs[w] = errors.Join(err, delErr)
					return
				}
			}
		})
	}
	wg.Wait()
	check(t, errors.Join(errs...))
	if n := count(t, s, `SELECT count(*) FROM vectors`); n != 0 {
		t.Fatalf("%d vectors that nothing refers to", n)
	}
}

// waitsFor blocks until a store operation either waits for the session of tx or ends, and reports which.
func waitsFor(t *testing.T, s *Store, tx pgx.Tx, ended <-chan error) (waits bool, err error) {
	t.Helper()
	return waitsForSession(t, s, int32(tx.Conn().PgConn().PID()), ended)
}

func waitsForSession(t *testing.T, s *Store, session int32, ended <-chan error) (waits bool, err error) {
	t.Helper()
	for {
		select {
		case err := <-ended:
			return false, err
		default:
		}
		var blocked bool
		check(t, queryRowOn(t.Context(), superuserPool(t, s.commits), `SELECT EXISTS (SELECT 1 FROM pg_stat_activity
			WHERE datname = current_database() AND $1 = ANY (pg_blocking_pids(pid)))`, []any{session}, &blocked))
		if blocked {
			return true, nil
		}
	}
}

// A deletion and a write of the same text are tested in both orders.
func TestINV9_WriterAndDeletionOfTheSameTextWaitForEachOther(t *testing.T) {
	for _, n := range []int{20, partRows + 20} { // one statement, and a transaction
		s := openAt(t, shared.Database(t))
		sc := storeapi.Scope{Tenant: "acme", UID: "u"}
		f := acquireFence(t, s)
		begin := func(id string) (storeapi.Attempt, pgx.Tx) {
			a := storeapi.Attempt{Scope: sc, Document: "d", ID: id}
			check(t, s.PutChunks(t.Context(), f, a, testChunks(n, 0)), putTestVectors(t.Context(), s, f, sc, 0, n))
			c, err := superuserPool(t, s.bulk).conn(t.Context())
			check(t, err)
			t.Cleanup(c.Release)
			tx, err := c.Begin(t.Context())
			check(t, err)
			return a, tx
		}
		ended := make(chan error, 1)

		// The deletion is uncommitted: the writer waits, and then finds no vectors.
		old, tx := begin("old")
		_, err := deleteAttemptsOn(t.Context(), tx, sc, old.ID)
		check(t, err)
		next := storeapi.Attempt{Scope: sc, Document: "d", ID: "next"}
		go func() { ended <- s.PutChunks(context.WithoutCancel(t.Context()), f, next, testChunks(n, 0)) }()
		if waits, err := waitsFor(t, s, tx, ended); !waits {
			t.Fatalf("chunks were written (%v) while their vectors were being deleted", err)
		}
		check(t, tx.Commit(t.Context()), <-ended)
		if _, embedded, err := s.CountChunks(t.Context(), sc, "next", "m"); err != nil || embedded != 0 {
			t.Fatalf("%d embedded, %v", embedded, err)
		}

		// The write is uncommitted: the deletion waits, and keeps the vectors.
		check(t, putTestVectors(t.Context(), s, f, sc, 0, n))
		second, tx := begin("second")
		last := storeapi.Attempt{Scope: sc, Document: "d", ID: "last"}
		rows := testChunks(n, 0)
		err = checkAttempt(f, last, rows)
		check(t, err)
		if n <= partRows {
			_, err = putNewChunksOn(t.Context(), tx, f, last, rows)
		} else {
			err = replaceChunks(t.Context(), tx, f, last, rows)
		}
		check(t, err)
		go func() {
			_, err := s.DeleteAttempts(context.WithoutCancel(t.Context()), sc, []string{second.ID, next.ID})
			ended <- err
		}()
		if waits, err := waitsFor(t, s, tx, ended); !waits {
			t.Fatalf("vectors were deleted (%v) while chunks that need them were being written", err)
		}
		check(t, tx.Commit(t.Context()), <-ended)
		if chunks, embedded, err := s.CountChunks(
			t.Context(),
			sc,
			"last",
			"m",
		); err != nil || chunks != n ||
			embedded != n {
			t.Fatalf("%d chunks, %d embedded, %v", chunks, embedded, err)
		}
	}
}
