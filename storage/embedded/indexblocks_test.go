package embedded

import (
	"database/sql"
	"errors"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/storagetest"
)

func TestO3_StatementsOnBlocksSeekToTheirRows(t *testing.T) {
	s := openAt(t, t.TempDir(), nil)
	for query, want := range map[string]string{
		listShards:       "(tenant=? AND kind=? AND id<?)",
		readBlocks:       "(tenant=? AND kind=? AND id=?)",
		deleteBlockList:  "(tenant=? AND kind=? AND id=?)",
		listBlockSizes:   "(tenant=? AND kind=? AND id>? AND id<?)",
		deleteBlockRange: "(tenant=? AND kind=? AND id>? AND id<?)",
	} {
		var plan string
		args := []any{"", "", "[]", "", 1}[:strings.Count(query, "?")]
		check(t, s.read.each(t.Context(), "EXPLAIN QUERY PLAN "+query, args, func(rows *sql.Rows) error {
			var step string
			err := rows.Scan(new(int), new(int), new(int), &step)
			plan += step + "\n"
			return err
		}))
		if !strings.Contains(plan, want) || strings.Contains(plan, "TEMP B-TREE") {
			t.Errorf("%s:\n%s", query, plan)
		}
	}
}

func TestDamagedBlockIsCorrupt(t *testing.T) {
	s := openAt(t, t.TempDir(), nil)
	f := acquireFence(t, s)
	check(t, s.ChangeIndexShards(t.Context(), f, storeapi.ShardChange{PutBlocks: storagetest.Blocks("", 1, 10)}))

	for _, damaged := range []string{"x'01'", "x''"} {
		change(t, s, `UPDATE indexes SET data = `+damaged)
		if _, err := s.ReadIndexBlocks(
			t.Context(),
			f.Identity,
			[]string{"0000"},
		); !errors.Is(
			err,
			storeapi.ErrCorrupt,
		) {
			t.Errorf("%s: %v", damaged, err)
		}
	}
}
