//go:build unix

package postgres

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/fstest"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/schema"
	"granary.dev/granary/storage/pgtest"
)

// migrateTo applies the real migrations and some later ones, as a future version would.
func migrateTo(ctx context.Context, t *testing.T, url string, later map[string]string) error {
	t.Helper()
	files := fstest.MapFS{}
	own, err := fs.Sub(migrations, "migrations")
	check(t, err)
	names, err := fs.Glob(own, "*.sql")
	check(t, err)
	for _, name := range names {
		data, err := fs.ReadFile(own, name)
		check(t, err)
		files[name] = &fstest.MapFile{Data: data}
	}
	for name, sql := range later {
		files[name] = &fstest.MapFile{Data: []byte("-- +goose Up\n" + sql)}
	}
	pc, err := Config{URL: Secret(url)}.parse()
	check(t, err)
	setTimeouts(pc, migrationLockTimeout, 0)
	db := stdlib.OpenDB(*pc.ConnConfig)
	defer db.Close()
	return (&migrator{db: db, files: files, log: slog.New(slog.NewTextHandler(t.Output(), nil))}).run(ctx)
}

func TestNodesThatStartAtOnceMigrateOnce(t *testing.T) {
	url := shared.EmptyDatabase(t)
	var wg sync.WaitGroup
	errs := make([]error, 4)
	for i := range errs {
		wg.Go(func() {
			s, err := Open(t.Context(), Config{URL: Secret(url)})
			if errs[i] = err; err == nil {
				errs[i] = s.Close()
			}
		})
	}
	wg.Wait()
	check(t, errors.Join(errs...))
	s := openAt(t, url)
	_, _, err := s.Acquire(t.Context(), storeapi.Identity{Kind: "kb", Tenant: "a", ID: "k"}, storeapi.Claim{Node: "n"})
	check(t, err)
}

// H3: a node keeps working while a node of the next version migrates, and can restart on the new schema.
func TestH3_RollingUpgradeDoesNotStopTheNodesOfTheVersionBefore(t *testing.T) {
	url := shared.Database(t)
	s := openAt(t, url)
	id := storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "k"}
	f, _, err := s.Acquire(t.Context(), id, storeapi.Claim{Node: "old version"})
	check(t, err)
	// A session with an open transaction makes the migration wait, and try again.
	slow, err := pgx.Connect(t.Context(), url)
	check(t, err)
	defer slow.Close(context.Background())
	_, err = slow.Exec(t.Context(), "BEGIN; SELECT count(*) FROM owner")
	check(t, err)

	const next = `
			ALTER TABLE owner ADD COLUMN shard integer NOT NULL DEFAULT 0;
			ALTER TABLE events ADD COLUMN trace text NOT NULL DEFAULT '';
			CREATE TABLE of_the_next (node text PRIMARY KEY);`
	migrated := make(chan error, 1)
	go func() {
		migrated <- migrateTo(t.Context(), t, url, map[string]string{"00098_next.sql": next})
	}()
	head := int64(0)
	for waiting := true; waiting; { // append until the migration has been blocked and has then finished
		check(t, s.Append(t.Context(), f, storeapi.Batch{Head: head, Events: testEvents(head, 1, "e")}))
		head++
		select {
		case err := <-migrated:
			check(t, err)
			waiting = false
		default:
		}
		var blocked bool
		err := queryRowOn(t.Context(), superuserPool(t, s.commits), `SELECT EXISTS (SELECT 1 FROM pg_stat_activity
			WHERE datname = current_database() AND wait_event_type = 'Lock' AND query LIKE '%ADD COLUMN shard%')`, nil, &blocked)
		if check(t, err); blocked {
			check(t, s.Append(t.Context(), f, storeapi.Batch{
				Head:   head,
				Events: testEvents(head, 1, "behind the migration"),
			}))
			head++
			if !slow.PgConn().IsClosed() {
				check(t, slow.Close(t.Context()))
			}
		}
	}
	check(t, s.SaveSnapshot(t.Context(), f, storeapi.Snapshot{Seq: head, State: []byte("s")}))
	again := openAt(t, url) // this version, restarted on the newer schema
	list, err := again.Events(t.Context(), id, 0, 100_000)
	if check(t, err); int64(len(list)) != head {
		t.Fatalf("%d events of %d", len(list), head)
	}
	check(t, again.Append(t.Context(), f, storeapi.Batch{Head: head, Events: testEvents(head, 1, "e")}))

	// A still later version raises the schema floor above this binary.
	check(t, migrateTo(t.Context(), t, url, map[string]string{
		"00098_next.sql": next, "00099_floor.sql": "UPDATE schema_floor SET version = 98;",
	}))
	if _, err := Open(t.Context(), Config{URL: Secret(url)}); !errors.Is(err, ErrNewerSchema) {
		t.Fatalf("got %v, want ErrNewerSchema", err)
	}
}

func TestINV13_EveryTableBeginsItsKeyWithTheTenant(t *testing.T) {
	s := openAt(t, shared.Database(t))
	bad, err := collect(t.Context(), superuserPool(t, s.commits), `
		SELECT c.relname::text FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
		WHERE n.nspname = 'public' AND c.relkind = 'r' AND c.relname NOT IN ('schema_version', 'schema_floor', 'schema_sums', 'data_format', 'usage_lives', 'usage_batches', 'node_lease', 'cluster_view', 'cluster_secret',
		    'cluster_pause', 'restore_revival', 'cluster_home', 'node_heartbeat', 'rewind_reports', 'object_namespaces')
		  AND NOT EXISTS (SELECT 1 FROM pg_index i JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum = i.indkey[0]
		                  WHERE i.indrelid = c.oid AND i.indisprimary AND a.attname = 'tenant')`, nil, pgx.RowTo[string])
	if check(t, err); len(bad) > 0 {
		t.Fatalf("tables %v", bad)
	}
}

// A4: a missing migration is applied even if higher numbers are present, by one of the nodes that start
// together. A migration that changed after it was applied is rejected. A database without recorded checksums is
// accepted.
func TestMigrationsApplyOutOfOrderAndAreChecksummed(t *testing.T) {
	url := shared.Database(t)
	db, err := pgx.Connect(t.Context(), url)
	check(t, err)
	defer db.Close(context.Background())
	do := func(statement string) {
		t.Helper()
		_, err := db.Exec(t.Context(), statement)
		check(t, err)
	}
	late := map[string]string{"00098_late.sql": "CREATE TABLE late (x integer);"}
	check(t, migrateTo(t.Context(), t, url, late))
	both := map[string]string{
		"00097_between.sql": "CREATE TABLE between_ (x integer);",
		"00098_late.sql":    late["00098_late.sql"],
	}
	errs := make([]error, 4)
	var wg sync.WaitGroup
	for i := range errs {
		wg.Go(func() { errs[i] = migrateTo(t.Context(), t, url, both) })
	}
	wg.Wait()
	check(t, errors.Join(errs...))
	do(`INSERT INTO between_ VALUES (1)`)
	check(t, migrateTo(t.Context(), t, url, late)) // a node of the previous version
	check(t, migrateTo(t.Context(), t, url, nil))

	changed := map[string]string{
		"00097_between.sql": "CREATE TABLE between_ (x integer, y integer);",
		"00098_late.sql":    late["00098_late.sql"],
	}
	err = migrateTo(t.Context(), t, url, changed)
	if !errors.Is(err, schema.ErrChanged) || !strings.Contains(err.Error(), "00097_between.sql") {
		t.Errorf("a migration that was changed: %v", err)
	}
	do(`DELETE FROM schema_sums WHERE version = 97`) // as if it was applied before checksums existed
	check(t, migrateTo(t.Context(), t, url, changed))
	if err := migrateTo(t.Context(), t, url, both); !errors.Is(err, schema.ErrChanged) {
		t.Errorf("after it was noted: %v", err)
	}
	// Simulate a database from before the checksum table existed.
	do(
		`DROP TABLE schema_sums; DELETE FROM schema_version WHERE version_id IN (11, 97); DROP FUNCTION granary_isolate_v2; DROP TABLE between_`,
	)
	check(t, migrateTo(t.Context(), t, url, both))
	var n int
	check(t, db.QueryRow(t.Context(),
		`SELECT count(*) FROM schema_sums s JOIN schema_version v ON v.version_id = s.version`).Scan(&n))
	var all int
	check(t, db.QueryRow(t.Context(), `SELECT count(*) FROM schema_version WHERE version_id > 0`).Scan(&all))
	if n != all {
		t.Errorf("%d of %d migrations are noted", n, all)
	}
}

// The migration that adds owner.former fills it in for the grains of tenants that were erased earlier.
func TestI1_MigrationRecordsTheHeadsOfErasedTenants(t *testing.T) {
	srv := dedicatedServer(t, pgtest.Options{}) // with the recommended kind of login, which sees no rows
	check(
		t,
		srv.Do(t.Context(), "postgres", `CREATE ROLE app LOGIN PASSWORD 'app' CREATEROLE`),
		srv.Do(t.Context(), "postgres", `CREATE DATABASE kb OWNER app`),
	)
	url := strings.Replace(srv.URL("kb"), "granary:"+srv.Password(), "app:app", 1)
	s := openAt(t, url)
	identity := func(tenant, kind, id string) storeapi.Identity {
		return storeapi.Identity{Tenant: tenant, Kind: kind, ID: id}
	}
	for _, c := range []struct {
		id     storeapi.Identity
		erased bool
	}{
		{identity("twice", "tenant", "twice"), true}, {identity("twice", "kb", "k"), true}, {identity("twice", "kb", "fresh"), false},
		{identity("once", "tenant", "once"), false}, {identity("once", "kb", "k"), true},
	} {
		f, _, err := s.Acquire(t.Context(), c.id, storeapi.Claim{Node: "n"})
		check(t, err)
		check(
			t,
			s.Append(
				t.Context(),
				f,
				storeapi.Batch{Events: []storeapi.Event{{Seq: 1, Type: "x"}, {Seq: 2, Type: "x"}}},
			),
		)
		if c.erased {
			check(t, s.Erase(t.Context(), f))
		}
	}
	check(t, s.Close())
	pc, err := Config{URL: Secret(url)}.parse()
	check(t, err)
	db := stdlib.OpenDB(*pc.ConnConfig)
	for _, query := range []string{`ALTER TABLE owner DROP COLUMN former`, `DELETE FROM schema_version WHERE version_id = 12`, `DELETE FROM schema_sums WHERE version = 12`} {
		_, err := db.ExecContext(t.Context(), query)
		check(t, err)
	}
	check(t, db.Close())
	s = openAt(t, url)
	for id, want := range map[storeapi.Identity]int64{
		identity("twice", "tenant", "twice"): 2, identity("twice", "kb", "k"): 2, identity("twice", "kb", "fresh"): 0,
		identity("once", "tenant", "once"): 0, identity("once", "kb", "k"): 0,
	} {
		if o, err := s.Owner(t.Context(), id); err != nil || o.Former != want {
			t.Errorf("%v: %+v, %v", id, o, err)
		}
	}
}
