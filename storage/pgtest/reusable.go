//go:build unix

package pgtest

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
)

// ReusableDatabase is like Database, for subtests that run one after another and share their connections. A new
// database and its first connections cost more than most of them. reset empties the tables that began empty.
func (h *Harness) ReusableDatabase(t testing.TB) (url string, reset func(testing.TB)) {
	t.Helper()
	url = h.Database(t)
	conn, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) }) // the database is dropped anyway
	var deletes string
	err = conn.QueryRow(t.Context(), `
		SELECT string_agg(format('DELETE FROM %s', oid::regclass), ';') FROM pg_class
		WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace AND pg_relation_size(oid) = 0`).Scan(&deletes)
	if err != nil {
		t.Fatal(err)
	}
	return url, func(t testing.TB) {
		t.Helper()
		// As a replica, the session fires no triggers and checks no foreign keys.
		if _, err := conn.Exec(t.Context(), "SET session_replication_role = replica;"+deletes); err != nil {
			t.Fatal(err)
		}
	}
}
