//go:build unix

package postgres

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/pgtest"
)

// E1: while the server is stopped, the breaker rejects tenants' calls, but leases and fencing still try. A
// probe detects when the server is back.
func TestE1_OpenBreakerRejectsAllButLeasesAndFencing(t *testing.T) {
	srv := dedicatedServer(t, pgtest.Options{})
	set := breaker.New(breaker.Config{Logger: testLogger(t)})
	defer set.Close()
	s := openAt(t, srv.URL("postgres"), func(c *Config) { c.Breakers = set })
	id := storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "handbook"}
	f, _, err := s.Acquire(t.Context(), id, storeapi.Claim{Node: "n"})
	check(t, err)
	commits, bulk := set.For(breaker.Database, "commits"), set.For(breaker.Database, "bulk")

	for round := range 3 {
		check(t, srv.Pause())
		for commits.State().Phase != breaker.Open {
			if _, err := s.Owner(t.Context(), id); !errors.Is(err, storeapi.ErrUnavailable) {
				t.Fatalf("a read without a server: %v", err)
			}
		}
		before := commits.State()
		for what, err := range map[string]error{"a write": s.Append(t.Context(), f, storeapi.Batch{Head: int64(round), Events: event(round + 1)}), "a read": s.Verify(t.Context(), f)} {
			if !errors.Is(err, storeapi.ErrUnavailable) || !breaker.IsRejected(err) {
				t.Errorf("%s is not refused at once: %v", what, err)
			}
		}
		if after := commits.State(); after.RejectedOpen != before.RejectedOpen+2 || after.Kind == "" {
			t.Errorf("%+v", after)
		}
		if state := bulk.State(); state.Phase != breaker.Closed {
			t.Errorf("nobody asked for bulk data: %+v", state)
		}
		_, _, renewed := s.Renew(t.Context(), renewal("n"))
		_, _, acquired := s.Acquire(t.Context(), id, storeapi.Claim{Node: "n"})
		for what, err := range map[string]error{"renew": renewed, "acquire": acquired, "release": s.Release(t.Context(), f)} {
			if err == nil || breaker.IsRejected(err) {
				t.Errorf("%s is held back: %v", what, err)
			}
		}
		check(t, srv.Resume(t.Context()))
		for commits.State().Phase != breaker.Closed {
			if err := t.Context().Err(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Millisecond) // no calls: only the probe can close the breaker
		}
		check(t, s.Append(t.Context(), f, storeapi.Batch{Head: int64(round), Events: event(round + 1)}))
	}
}

func event(seq int) []storeapi.Event {
	return []storeapi.Event{{Seq: int64(seq), Time: time.Now(), Type: "added", Data: []byte("x")}}
}

// E1: a failed statement does not count as a server failure.
func TestE1_OnlyAnUnavailableServerCountsAsDown(t *testing.T) {
	server := func(code string) error { return serverError(&pgconn.PgError{Code: code, Severity: "ERROR"}) }
	for _, err := range []error{nil, storeapi.ErrNotFound, storeapi.ErrFenced, ErrInvalid, protocol.ErrConflict, server("57014"), server(codeLockWait),
		server("53100"), server("22P05"), server("XX001"), server("42P01"), context.Canceled, serverError(pgx.ErrNoRows)} {
		if isServerDown(err) {
			t.Errorf("%v counts", err)
		}
	}
	for _, err := range []error{server("57P01"), server("57P03"), server("08006"), server(codeTooMany), server(codeReadOnly),
		writeError(connLostError{io.ErrUnexpectedEOF})} {
		if !isServerDown(err) {
			t.Errorf("%v does not count", err)
		}
	}
}
