//go:build unix

package postgres

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/outage"
	"granary.dev/granary/storage/pgtest"
)

// blockedAppend is an append that waits for an owner row that another session has locked.
type blockedAppend struct {
	s      *Store
	f      storeapi.Fence
	holder *pgx.Conn
	pid    int32 // of the session that waits
	cancel context.CancelFunc
	result chan error
}

func blockAppend(t *testing.T) *blockedAppend {
	t.Helper()
	url := shared.Database(t)
	b := &blockedAppend{s: openAt(t, url), result: make(chan error, 1)}
	id := storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "k"}
	var err error
	b.f, _, err = b.s.Acquire(t.Context(), id, storeapi.Claim{Node: "n"})
	check(t, err)
	b.holder, err = pgx.Connect(t.Context(), url)
	check(t, err)
	t.Cleanup(func() { _ = b.holder.Close(context.Background()) })
	_, err = b.holder.Exec(t.Context(), "BEGIN; SELECT 1 FROM owner FOR UPDATE")
	check(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	b.cancel = cancel
	t.Cleanup(cancel)
	go func() {
		b.result <- b.s.Append(ctx, b.f, storeapi.Batch{Events: testEvents(0, 1, "e")})
	}()
	for b.pid == 0 {
		err := b.holder.QueryRow(t.Context(), `
			SELECT coalesce(max(pid), 0) FROM pg_stat_activity
			WHERE datname = current_database() AND pg_backend_pid() = ANY (pg_blocking_pids(pid))`).Scan(&b.pid)
		check(t, err)
	}
	return b
}

func (b *blockedAppend) wantEvents(t *testing.T, n int) {
	t.Helper()
	list, err := b.s.Events(t.Context(), b.f.Identity, 0, 10)
	if check(t, err); len(list) != n {
		t.Fatalf("%d events, want %d", len(list), n)
	}
}

func TestINV7_AppendWhoseConnectionIsLostIsInDoubt(t *testing.T) {
	b := blockAppend(t)
	_, err := b.holder.Exec(t.Context(), "SELECT pg_terminate_backend($1)", b.pid)
	check(t, err)
	if err := <-b.result; !errors.Is(err, storeapi.ErrInDoubt) || errors.Is(err, storeapi.ErrUnavailable) {
		t.Fatalf("got %v, want only in doubt", err)
	}
	_, err = b.holder.Exec(t.Context(), "ROLLBACK")
	check(t, err)
	b.wantEvents(t, 0)
	check(t, b.s.Append(t.Context(), b.f, storeapi.Batch{Events: testEvents(0, 1, "e")}))
	st := b.s.Stats()
	if st.Commits.Resets != 1 {
		t.Fatalf("stats are %+v", st)
	}
}

func TestINV7_AppendThatWaitsTooLongForTheRowIsUnavailableAndWritesNothing(t *testing.T) {
	b := blockAppend(t)
	// The SQLSTATE shows that lock_timeout ended it, not one of the longer timeouts.
	if err := <-b.result; !errors.Is(err, storeapi.ErrUnavailable) || errors.Is(err, storeapi.ErrInDoubt) ||
		sqlState(err) != codeLockWait {
		t.Fatalf("got %v, want only unavailable, for the lock", err)
	}
	_, err := b.holder.Exec(t.Context(), "ROLLBACK")
	check(t, err)
	b.wantEvents(t, 0)
}

func TestINV4_CommitRunsOnWhenItsCallerIsGone(t *testing.T) {
	b := blockAppend(t)
	b.cancel()
	_, err := b.holder.Exec(t.Context(), "ROLLBACK")
	check(t, err, <-b.result)
	b.wantEvents(t, 1)
}

func TestDatabaseThatIsDownIsUnavailableAndComesBack(t *testing.T) {
	srv := dedicatedServer(t, pgtest.Options{})
	s := openAt(t, srv.URL("postgres"))
	id := storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "k"}
	f, _, err := s.Acquire(t.Context(), id, storeapi.Claim{Node: "n"})
	check(t, err)
	url := srv.URL("postgres")
	check(t, srv.Pause())
	for range 40 { // use up the broken connections, whose failures are in doubt
		err = s.Append(t.Context(), f, storeapi.Batch{Events: testEvents(0, 1, "e")})
		if err == nil {
			t.Fatal("appended to a server that is down")
		}
	}
	if !errors.Is(err, storeapi.ErrUnavailable) || errors.Is(err, storeapi.ErrInDoubt) {
		t.Fatalf("append: %v", err)
	}
	_, err = s.Events(t.Context(), id, 0, 1)
	if !errors.Is(err, storeapi.ErrUnavailable) {
		t.Fatalf("events: %v", err)
	}
	if _, err = Open(t.Context(), Config{URL: Secret(url)}); !errors.Is(err, storeapi.ErrUnavailable) {
		t.Fatalf("open: %v", err)
	}
	check(t, srv.Resume(t.Context()), s.Append(t.Context(), f, storeapi.Batch{Events: testEvents(0, 1, "e")}))
}

func TestClosedStoreIsUnavailable(t *testing.T) {
	s := openAt(t, shared.Database(t))
	id := storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "k"}
	f, _, err := s.Acquire(t.Context(), id, storeapi.Claim{Node: "n"})
	check(t, err, s.Close(), s.Close())
	if err := s.Append(t.Context(), f, storeapi.Batch{}); !errors.Is(err, storeapi.ErrUnavailable) {
		t.Fatal(err)
	}
	if _, err := s.LoadSnapshot(t.Context(), id); !errors.Is(err, storeapi.ErrUnavailable) {
		t.Fatal(err)
	}
}

func TestWriteErrorsAreClassified(t *testing.T) {
	pg := func(severity, code string) error {
		return &pgconn.PgError{Severity: severity, SeverityUnlocalized: severity, Code: code}
	}
	for _, c := range []struct {
		err  error
		want error
	}{
		{pg("ERROR", "40001"), storeapi.ErrUnavailable}, {pg("ERROR", "40P01"), storeapi.ErrUnavailable},
		{pg("ERROR", "57014"), storeapi.ErrUnavailable}, {pg("ERROR", codeReadOnly), storeapi.ErrUnavailable},
		{pg("ERROR", codeBlob), storeapi.ErrNotFound}, {pg("ERROR", codeKey), storeapi.ErrFenced},
		{pg("ERROR", "22021"), ErrInvalid}, {pg("ERROR", "XX001"), storeapi.ErrCorrupt},
		{pg("FATAL", "57P01"), storeapi.ErrInDoubt}, {pg("PANIC", "XX000"), storeapi.ErrInDoubt},
		{errors.New("connection reset"), storeapi.ErrInDoubt}, {context.DeadlineExceeded, storeapi.ErrInDoubt},
	} {
		if got := writeError(c.err); !errors.Is(got, c.want) {
			t.Errorf("%v: got %v, want %v", c.err, got, c.want)
		}
	}
}

var emptyServer pgtest.Template

// dedicatedServer starts a server that the test may stop.
func dedicatedServer(t *testing.T, opts pgtest.Options) *pgtest.Server {
	t.Helper()
	opts.Home = emptyServer.Copy(t)
	srv, err := pgtest.Start(t.Context(), opts)
	pgtest.SkipWithout(t, err)
	t.Cleanup(func() {
		if err := srv.Stop(); err != nil {
			t.Error(err)
		}
	})
	return srv
}

func TestAnUploadWaitsThroughTheLossOfItsConnection_H3(t *testing.T) {
	url := shared.Database(t)
	s := openAt(t, url)
	holder, err := pgx.Connect(t.Context(), url)
	check(t, err)
	t.Cleanup(func() { _ = holder.Close(context.Background()) })

	admit := func(context.Context, string) (func(), bool) { return func() {}, true }
	outages := outage.New(outage.Config{Wait: time.Minute, DatabaseDownFor: func() time.Duration { return 0 }}, admit)
	ctx := outages.In(t.Context())

	// The first statement to be cut off is the commit of a small blob, or a part of a large one.
	for _, size := range []int{10, blobPart + 10} {
		_, err = holder.Exec(t.Context(), "BEGIN; LOCK blob_parts")
		check(t, err)

		var info storeapi.BlobInfo
		result := make(chan error, 1)
		go func() {
			w, err := s.CreateBlob(ctx, "acme")
			if err == nil {
				_, _ = w.Write(make([]byte, size)) // the commit repeats its error
				info, err = w.Commit(ctx)
			}
			result <- err
		}()

		for isCut := false; !isCut; {
			check(t, holder.QueryRow(t.Context(), `
				SELECT count(pg_terminate_backend(pid)) > 0 FROM pg_locks
				WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid))`).Scan(&isCut))
		}
		_, err = holder.Exec(t.Context(), "ROLLBACK")
		check(t, err)
		check(t, <-result)

		var stored int
		const sum = "SELECT sum(length(data)) FROM blob_parts WHERE id = $1"
		if check(t, holder.QueryRow(t.Context(), sum, info.ID).Scan(&stored)); stored != size {
			t.Errorf("%d of %d bytes are stored", stored, size)
		}
	}
}
