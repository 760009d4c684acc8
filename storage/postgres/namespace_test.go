//go:build unix

package postgres

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/pgtest"
)

// neighbor is another application in Granary's database. Both use one login, which is no superuser.
type neighbor struct {
	*testing.T
	url  string
	conn *pgx.Conn
}

const neighborTables = `
	CREATE TABLE invoices (id serial, tenant text);
	INSERT INTO invoices (tenant) VALUES ('a'), ('b');
	CREATE TABLE "Price List" (price int);
	CREATE VIEW totals AS SELECT count(*) FROM invoices;
	CREATE TABLE guarded (tenant text);
	CREATE POLICY mine ON guarded USING (tenant = 'a');
	ALTER TABLE guarded ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY`

func newNeighbor(t *testing.T, srv *pgtest.Server, database string) neighbor {
	check(t, srv.Do(t.Context(), "postgres", `CREATE DATABASE `+database+` OWNER app`))
	url := strings.Replace(srv.URL(database), "granary:"+srv.Password(), "app:app", 1)
	conn, err := pgx.Connect(t.Context(), url)
	check(t, err)
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return neighbor{t, url, conn}
}

func (n neighbor) do(statements string) {
	n.Helper()
	_, err := n.conn.Exec(n.Context(), statements)
	check(n.T, err)
}

func (n neighbor) expect(query, want string) {
	n.Helper()
	var got string
	check(n.T, n.conn.QueryRow(n.Context(), `SELECT coalesce((`+query+`)::text, '')`).Scan(&got))
	if got != want {
		n.Errorf("%s: %q, want %q", query, got, want)
	}
}

// expectWorksIn starts Granary, writes as a tenant, and checks which schema has the tables.
func (n neighbor) expectWorksIn(schema string) {
	n.Helper()
	s := openAt(n.T, n.url)
	check(n.T, s.PutEntry(n.Context(), "acme", "key", []byte("value"), bulkTimeout), s.Close())
	n.expect(`SELECT schemaname FROM pg_tables WHERE tablename = 'tenant_keys'`, schema)
}

func (n neighbor) changedTables() []ForeignTable {
	in, err := Inspect(n.Context(), Config{URL: Secret(n.url)})
	check(n.T, err)
	return in.ForeignTables
}

func (n neighbor) expectUntouched() {
	n.Helper()
	n.expect(`SELECT count(*) FROM invoices`, "2")
	n.expect(`SELECT row_security_active('guarded')`, "true")
	n.expect(`SELECT has_table_privilege('app_system', '"Price List"', 'SELECT')`, "false")
	if changed := n.changedTables(); len(changed) > 0 {
		n.Errorf("changed tables: %v", changed)
	}
}

func TestGranaryTouchesOnlyItsOwnTables_O1(t *testing.T) {
	srv := dedicatedServer(t, pgtest.Options{})
	check(t, srv.Do(t.Context(), "postgres", `CREATE ROLE app LOGIN PASSWORD 'app' CREATEROLE`))

	for name, test := range map[string]func(neighbor){
		"granary_comes_second": testGranaryComesSecond,
		"granary_comes_first":  testGranaryComesFirst,
		"schema_in_url":        testSchemaInURL,
		"schema_of_login":      func(n neighbor) { n.do(`CREATE SCHEMA app`); n.expectWorksIn("app") },
		"repair":               testRepair,
		"failed_migration":     testFailedMigration,
	} {
		t.Run(name, func(t *testing.T) { test(newNeighbor(t, srv, name)) })
	}
}

func testGranaryComesSecond(n neighbor) {
	n.do(neighborTables + `; CREATE TABLE events (tenant uuid); CREATE TABLE schema_version (version text)`)
	n.changedTables()
	n.expect(`SELECT to_regnamespace('granary')`, "")

	var nodes sync.WaitGroup
	for range 3 {
		nodes.Go(func() {
			if s, err := Open(n.Context(), Config{URL: Secret(n.url)}); err != nil || s.Close() != nil {
				n.Errorf("one of several nodes failed: %v", err)
			}
		})
	}
	nodes.Wait()
	n.expectWorksIn("granary")
	n.expectUntouched()

	// The data is still found after the other application has left.
	n.do(`DROP SCHEMA public CASCADE; CREATE SCHEMA public`)
	n.expectWorksIn("granary")
}

func testGranaryComesFirst(n neighbor) {
	n.expectWorksIn("public")
	n.do(neighborTables + `; CREATE TABLE carts (tenant uuid); REVOKE ALL ON shelf FROM app_tenant`)
	n.expectWorksIn("public")
	n.expectUntouched()
}

func testSchemaInURL(n neighbor) {
	n.do(neighborTables + `; CREATE TABLE files (name text)`)
	for path, want := range map[string]string{"public": "(files)", "search": "no usable schema"} {
		_, err := Open(n.Context(), Config{URL: Secret(n.url + "&search_path=" + path)})
		if err == nil || errors.Is(err, storeapi.ErrUnavailable) || !strings.Contains(err.Error(), want) {
			n.Errorf("%s: %v", path, err)
		}
	}
	n.expect(`SELECT to_regclass('schema_version')`, "")

	n.do(`CREATE SCHEMA search`)
	n.url += "&search_path=search"
	n.expectWorksIn("search")
	n.expectUntouched()
}

func testRepair(n neighbor) {
	n.expectWorksIn("public")
	n.do(neighborTables + `; SELECT granary_isolate_v2('app_tenant', 'app_system')`) // as a start of 0.6.0 does
	n.expect(`SELECT count(*) FROM invoices`, "0")

	n.do(`INSERT INTO schema_version (version_id, is_applied) VALUES (999, true)`)
	if changed := n.changedTables(); len(changed) > 0 {
		n.Errorf("these could be a newer release's tables: %v", changed)
	}
	n.do(`DELETE FROM schema_version WHERE version_id = 999`)

	changed := n.changedTables()
	if len(changed) != 5 {
		n.Errorf("want three tables, a view and a sequence: %v", changed)
	}
	for _, table := range changed {
		n.do(table.Repair())
	}
	n.expectWorksIn("public")
	n.expectUntouched()
}

func testFailedMigration(n neighbor) {
	n.expectWorksIn("public")
	n.do(neighborTables)

	err := migrateTo(n.Context(), n.T, n.url, map[string]string{"00098_next.sql": "CREATE TABLE invoices (x int);"})
	if err == nil || errors.Is(err, storeapi.ErrUnavailable) {
		n.Errorf("an SQL error must end the start: %v", err)
	}
}
