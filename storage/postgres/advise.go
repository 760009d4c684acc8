package postgres

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// Stable reasons of [Advice].
const (
	AdviceIndexMissing = "INDEX_MISSING" // an index of the schema was dropped, or its build did not finish
	AdviceIndexUnused  = "INDEX_UNUSED"  // a manually added index slows writes and is never read
	AdviceBloated      = "TABLE_BLOATED" // dead rows are not vacuumed in time
	AdviceScanned      = "TABLE_SCANNED" // a large table is scanned sequentially too often
)

// Advice is a recommendation for the database's operator.
type Advice struct {
	Reason    string
	Subject   string // the index or table
	Figure    string // the statistics behind the advice
	Message   string // what it means, and what to do
	Statement string // SQL that applies the advice
}

// Thresholds for advice. Small tables cost little, and autovacuum by default waits until a fifth of a table's
// rows are dead.
const (
	manyDead   = 10_000
	deadShare  = .4
	manyRows   = 50_000
	manyScans  = 1_000
	scanShare  = .05    // sequential scans as a share of all scans
	manyWrites = 10_000 // writes that maintained an unused index
)

var (
	createIndexPattern = regexp.MustCompile(`(?m)^CREATE INDEX (\w+) (ON [^;]+);`)
	dropIndexPattern   = regexp.MustCompile(`(?m)^DROP INDEX (\w+);`)
	createTablePattern = regexp.MustCompile(`(?m)^CREATE TABLE (\w+) \(`)
)

// migratedObjects returns the tables that the migrations create, and their indexes with definitions.
func migratedObjects() (tables []string, indexes map[string]string, err error) {
	indexes = make(map[string]string)
	err = fs.WalkDir(migrations, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := migrations.ReadFile(path)
		for _, m := range createIndexPattern.FindAllStringSubmatch(string(text), -1) {
			indexes[m[1]] = strings.Join(strings.Fields(m[2]), " ")
		}
		for _, m := range dropIndexPattern.FindAllStringSubmatch(string(text), -1) {
			delete(indexes, m[1])
		}
		for _, m := range createTablePattern.FindAllStringSubmatch(string(text), -1) {
			tables = append(tables, m[1])
		}
		return err
	})
	return tables, indexes, err
}

// Advise returns tuning advice based on the server's statistics, and the number of connections that the server
// allows to non-superusers.
func (s *Store) Advise(ctx context.Context) (out []Advice, connections int, err error) {
	tables, indexes, err := migratedObjects()
	if err != nil {
		return nil, 0, err
	}
	err = s.crossTenant(forHealth).read(ctx, func(ctx context.Context, q querier) error {
		out = nil
		found, err := adviseIndexes(ctx, q, tables, maps.Clone(indexes))
		if err != nil {
			return err
		}
		out = append(out, found...)
		if found, err = adviseTables(ctx, q, tables); err != nil {
			return err
		}
		out = append(out, found...)
		return q.QueryRow(
			ctx,
			`SELECT current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int`,
		).Scan(
			&connections,
		)
	})
	if err != nil {
		return nil, 0, err
	}
	replication, err := s.AdviseReplication(ctx)
	return append(replication, out...), connections, err
}

// indexRow holds the usage statistics of an index on one of the store's tables.
type indexRow struct {
	name, table     string
	valid, enforces bool
	reads, writes   int64
	bytes           int64
}

func adviseIndexes(ctx context.Context, q querier, tables []string, missing map[string]string) ([]Advice, error) {
	rows, err := q.Query(ctx, `
		SELECT c.relname::text, t.relname::text, i.indisvalid, i.indisunique OR i.indisexclusion, coalesce(x.idx_scan, 0),
			coalesce(u.n_tup_ins + u.n_tup_upd + u.n_tup_del, 0), pg_relation_size(c.oid)
		FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid JOIN pg_class t ON t.oid = i.indrelid
			LEFT JOIN pg_stat_user_indexes x ON x.indexrelid = c.oid LEFT JOIN pg_stat_user_tables u ON u.relid = t.oid
		WHERE t.relnamespace = current_schema()::regnamespace AND t.relname = ANY($1) ORDER BY c.relname`, tables)
	if err != nil {
		return nil, err
	}
	all, err := pgx.CollectRows(rows, func(r pgx.CollectableRow) (x indexRow, err error) {
		return x, r.Scan(&x.name, &x.table, &x.valid, &x.enforces, &x.reads, &x.writes, &x.bytes)
	})
	if err != nil {
		return nil, err
	}
	var out []Advice
	for _, x := range all {
		name := pgx.Identifier{x.name}.Sanitize()
		_, inSchema := missing[x.name]
		delete(missing, x.name)
		switch {
		case !x.valid:
			out = append(
				out,
				Advice{
					AdviceIndexMissing,
					x.name,
					"invalid",
					"The index build did not finish, so queries on " + x.table + " cannot use it. Rebuild it.",
					"REINDEX INDEX CONCURRENTLY " + name,
				},
			)
		case !inSchema && !x.enforces && x.reads == 0 && x.writes >= manyWrites:
			out = append(out, Advice{
				AdviceIndexUnused,
				x.name,
				fmt.Sprintf("0 reads, %s, %d writes to %s",
					formatBytes(x.bytes), x.writes, x.table),
				"This index is not part of Granary's schema, is never read, and slows down writes. Drop it.",
				"DROP INDEX CONCURRENTLY " + name,
			})
		}
	}
	for name, definition := range missing {
		out = append(
			out,
			Advice{
				AdviceIndexMissing,
				name,
				"missing",
				"The index was dropped, so queries scan the whole table. Recreate it.",
				"CREATE INDEX CONCURRENTLY " + name + " " + definition,
			},
		)
	}
	slices.SortFunc(out, func(a, b Advice) int { return strings.Compare(a.Subject, b.Subject) })
	return out, nil
}

// tableRow holds the server's statistics for a table.
type tableRow struct {
	name                           string
	live, dead                     int64
	vacuumed                       *time.Time // the last autovacuum; nil if never
	scans, scanned, byIndex, bytes int64
}

func adviseTables(ctx context.Context, q querier, tables []string) ([]Advice, error) {
	rows, err := q.Query(ctx, `
		SELECT relname::text, n_live_tup, n_dead_tup, last_autovacuum, seq_scan, seq_tup_read, coalesce(idx_scan, 0), pg_total_relation_size(relid)
		FROM pg_stat_user_tables WHERE schemaname = current_schema() AND relname = ANY($1) ORDER BY relname`, tables)
	if err != nil {
		return nil, err
	}
	all, err := pgx.CollectRows(rows, func(r pgx.CollectableRow) (t tableRow, err error) {
		return t, r.Scan(&t.name, &t.live, &t.dead, &t.vacuumed, &t.scans, &t.scanned, &t.byIndex, &t.bytes)
	})
	var out []Advice
	for _, t := range all {
		out = append(out, t.advise()...)
	}
	return out, err
}

func (t tableRow) advise() (out []Advice) {
	// Compaction deletes nearly all rows of accesses. That is harmless while autovacuum keeps up.
	recycled := t.name == "accesses" && t.vacuumed != nil && time.Since(*t.vacuumed) < time.Hour
	if total := t.live + t.dead; !recycled && t.dead >= manyDead && float64(t.dead) > deadShare*float64(total) {
		last := "never"
		if t.vacuumed != nil {
			last = t.vacuumed.UTC().Format(time.RFC3339)
		}
		out = append(
			out,
			Advice{
				AdviceBloated,
				t.name,
				fmt.Sprintf(
					"%d %% of %d rows are dead, %s, last autovacuum: %s",
					100*t.dead/total,
					total,
					formatBytes(t.bytes),
					last,
				),
				"Vacuum the table. If the bloat returns, autovacuum is disabled, too slow, or blocked by a long-running transaction.",
				"VACUUM (ANALYZE) " + t.name,
			},
		)
	}
	if t.live >= manyRows && t.scans >= manyScans && float64(t.scans) > scanShare*float64(t.scans+t.byIndex) &&
		t.scanned/t.scans > t.live/2 {
		out = append(out, Advice{AdviceScanned, t.name, fmt.Sprintf("%d sequential scans of %d rows each",
			t.scans, t.scanned/t.scans),
			"The planner's statistics are stale, or an index is missing. Analyze the table.", "ANALYZE " + t.name})
	}
	return out
}

// formatBytes formats a size in KiB or MiB.
func formatBytes(bytes int64) string {
	if bytes < 1<<20 {
		return fmt.Sprintf("%d KiB", (bytes+1<<10-1)>>10)
	}
	return fmt.Sprintf("%d MiB", bytes>>20)
}
