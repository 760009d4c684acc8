//go:build unix

package postgres

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// D3: server statistics produce advice. Each item has a figure, and running its statement resolves it.
func TestD3_AdviceFollowsFromServerStatistics(t *testing.T) {
	url := shared.Database(t)
	s := openAt(t, url)
	advice := func() []Advice {
		t.Helper()
		out, connections, err := s.Advise(t.Context())
		check(t, err)
		if connections < 100 {
			t.Errorf("%d connections", connections)
		}
		return out
	}
	if out := advice(); len(out) > 0 {
		t.Fatalf("a new database: %+v", out)
	}
	login, err := pgx.Connect(t.Context(), url)
	check(t, err)
	defer func() { check(t, login.Close(t.Context())) }()
	for _, statement := range []string{
		`ALTER TABLE wakeups SET (autovacuum_enabled = false)`,
		`CREATE INDEX by_hand ON wakeups (kind)`,
		`CREATE UNIQUE INDEX by_hand_too ON wakeups (tenant, kind, id, key)`, // enforces a constraint, so it is not unused
		`INSERT INTO wakeups (tenant, kind, id, key, due) SELECT 'acme', 'kb', 'k', n::text, now() FROM generate_series(1, 30000) n`,
		`DELETE FROM wakeups WHERE key::int > 5000`,
		`DROP INDEX wakeups_due`,
		`SELECT pg_stat_force_next_flush()`, `SELECT 1`,
	} {
		_, err := login.Exec(t.Context(), statement)
		check(t, err)
	}
	want := []string{AdviceIndexUnused + " by_hand", AdviceIndexMissing + " wakeups_due", AdviceBloated + " wakeups"}
	var out []Advice
	for got := []string(nil); !slices.Equal(got, want); got = nil { // the server updates statistics asynchronously
		check(t, t.Context().Err())
		out = advice()
		for _, a := range out {
			got = append(got, a.Reason+" "+a.Subject)
		}
		if slices.Equal(got, want) {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	for _, a := range out {
		if a.Figure == "" || a.Message == "" {
			t.Errorf("%+v", a)
		}
		_, err := login.Exec(t.Context(), a.Statement)
		check(t, err)
	}
	for len(advice()) > 0 {
		check(t, t.Context().Err())
		time.Sleep(10 * time.Millisecond)
	}
}

func TestO3_CompactedAuditRowsAreBloatOnlyWithoutAutovacuum(t *testing.T) {
	for age, want := range map[time.Duration]int{time.Minute: 0, 2 * time.Hour: 1} {
		out := (tableRow{name: "accesses", live: 500, dead: 60_000, vacuumed: new(time.Now().Add(-age))}).advise()
		if len(out) != want {
			t.Errorf("vacuumed %v ago: %+v", age, out)
		}
	}
}

func TestD3_FrequentSequentialScansAreReported(t *testing.T) {
	large := tableRow{name: "events", live: 100_000, scans: 5_000, scanned: 5_000 * 100_000, byIndex: 10_000}
	if out := large.advise(); len(out) != 1 || out[0].Reason != AdviceScanned || !strings.Contains(out[0].Figure,
		"5000 sequential scans of 100000 rows") {
		t.Errorf("%+v", out)
	}
	for name, edit := range map[string]func(*tableRow){
		"small":               func(r *tableRow) { r.live = 1_000 },
		"seldom":              func(r *tableRow) { r.scans, r.scanned = 500, 500*100_000 },
		"mostly by its index": func(r *tableRow) { r.byIndex = 10_000_000 },
		"only the first rows": func(r *tableRow) { r.scanned = 5_000 * 10 },
	} {
		quiet := large
		edit(&quiet)
		if out := quiet.advise(); len(out) > 0 {
			t.Errorf("%s: %+v", name, out)
		}
	}
}

// The expected tables and indexes are parsed from the migrations.
func TestD3_IndexesOfTheMigrationsAreKnown(t *testing.T) {
	tables, indexes, err := migratedObjects()
	check(t, err)
	if len(tables) < 15 || len(indexes) < 10 || !strings.HasPrefix(indexes["chunks_hash"], "ON chunks (") {
		t.Errorf("%v, %v", tables, indexes)
	}
}
