//go:build unix

package postgres

import (
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/kb"
)

func schemaFloor(t *testing.T, db *pgx.Conn) (version int) {
	t.Helper()
	check(t, db.QueryRow(t.Context(), `SELECT version FROM schema_floor`).Scan(&version))
	return version
}

// H3: a new database has nothing to roll back to.
func TestH3_ANewDatabaseHasTheNewestFormat(t *testing.T) {
	url := shared.Database(t)
	f, err := openAt(t, url).Format(t.Context())
	check(t, err)
	db, err := pgx.Connect(t.Context(), url)
	check(t, err)
	defer db.Close(t.Context())
	if floor := schemaFloor(t, db); f.Version != kb.FormatNewest || floor != formatFloors[kb.FormatNewest] {
		t.Errorf("%+v, floor %d", f, floor)
	}
}

// H3: the database of an earlier release keeps its format until all nodes are upgraded and the
// rollback window has passed. Then that release cannot start on it any more.
func TestH3_AnUpgradedDatabaseKeepsItsFormatForTheRollbackWindow(t *testing.T) {
	for format, undo := range map[int]string{
		kb.FormatFirst: `DROP TABLE data_format, shelf, usage_days, usage_users, usage_ended, usage_lives, files, file_uses;
			UPDATE schema_floor SET version = 1;
			DELETE FROM schema_version WHERE version_id BETWEEN 13 AND 17 OR version_id IN (29, 31, 32, 34, 38, 39); DELETE FROM schema_sums WHERE version >= 13`,
		// This database was upgraded from the first release a month ago.
		kb.FormatSecond: `UPDATE data_format SET version = 2, ready = now() - interval '30 days', closed = now() - interval '29 days';
			UPDATE schema_floor SET version = 14;
			DELETE FROM schema_version WHERE version_id IN (17, 29, 31, 32, 34, 38, 39); DELETE FROM schema_sums WHERE version IN (17, 29, 31, 32, 34, 38, 39)`,
		kb.FormatThird: `UPDATE data_format SET version = 3; UPDATE schema_floor SET version = 17;
			DELETE FROM schema_version WHERE version_id IN (29, 31, 32, 34, 38, 39); DELETE FROM schema_sums WHERE version IN (29, 31, 32, 34, 38, 39)`,
		kb.FormatFourth: `UPDATE data_format SET version = 4; UPDATE schema_floor SET version = 29;
			DELETE FROM schema_version WHERE version_id IN (31, 32, 34, 38, 39); DELETE FROM schema_sums WHERE version IN (31, 32, 34, 38, 39)`,
		kb.FormatFifth: `UPDATE data_format SET version = 5; UPDATE schema_floor SET version = 31;
			DELETE FROM schema_version WHERE version_id IN (32, 34, 38, 39); DELETE FROM schema_sums WHERE version IN (32, 34, 38, 39)`,
		kb.FormatSixth: `UPDATE data_format SET version = 6; UPDATE schema_floor SET version = 32;
			DELETE FROM schema_version WHERE version_id IN (34, 38, 39); DELETE FROM schema_sums WHERE version IN (34, 38, 39)`,
		kb.FormatSeventh: `UPDATE data_format SET version = 7; UPDATE schema_floor SET version = 34;
			DELETE FROM schema_version WHERE version_id IN (38, 39); DELETE FROM schema_sums WHERE version IN (38, 39)`,
		kb.FormatEighth: `UPDATE data_format SET version = 8; UPDATE schema_floor SET version = 38;
			DELETE FROM schema_version WHERE version_id = 39; DELETE FROM schema_sums WHERE version = 39`,
	} {
		t.Run(fmt.Sprint("from format ", format), func(t *testing.T) { checkUpgrade(t, format, undo) })
	}
}

func checkUpgrade(t *testing.T, from int, undo string) {
	url := shared.Database(t)
	openAt(t, url)
	db, err := pgx.Connect(t.Context(), url)
	check(t, err)
	defer db.Close(t.Context())
	_, err = db.Exec(t.Context(), undo)
	check(t, err)
	s := openAt(t, url)
	const keep = time.Hour
	step := func(all bool, version int, ready, closed bool) {
		t.Helper()
		floor := formatFloors[from]
		if closed {
			floor = formatFloors[kb.FormatNewest]
		}
		for range 2 { // the second time nothing is due
			f, err := s.StepFormat(t.Context(), kb.FormatNewest, all, keep)
			if got := schemaFloor(t, db); err != nil || f.Version != version || f.Ready.IsZero() == ready ||
				f.Closed.IsZero() == closed || got != floor {
				t.Fatalf("%+v, floor %d, %v; want version %d, ready %v, closed %v, floor %d",
					f, got, err, version, ready, closed, floor)
			}
		}
	}
	later := func(column, by string) {
		t.Helper()
		_, err := db.Exec(t.Context(), `UPDATE data_format SET `+column+` = `+column+` - $1::interval`, by)
		check(t, err)
	}
	step(true, from, true, false)
	step(false, from, false, false) // a node was rolled back
	step(true, from, true, false)
	later("ready", "2 hours")
	step(true, from, true, true)
	step(false, from, false, false) // an older node was already starting
	step(true, from, true, false)
	later("ready", "2 hours")
	step(true, from, true, true)
	later("closed", "1 minute")
	step(true, kb.FormatNewest, true, true)
	step(false, kb.FormatNewest, true, true)
}
