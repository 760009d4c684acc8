//go:build unix

package auditchain_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/auditchain"
	"granary.dev/granary/internal/domain/storeapi"
)

// compactAll lets a day pass, and compacts all records that a checkpoint covers.
func (env *testEnv) compactAll() error {
	env.clock = env.clock.Add(storeapi.AccessBlockSpan)
	return env.maker.Compact(env.Context(), "acme")
}

func (env *testEnv) wantCounts(rows, blocks int) {
	env.Helper()
	if r, b := env.count("accesses"), env.count("access_blocks"); r != rows || b != blocks {
		env.Fatalf("%d rows and %d blocks, want %d and %d", r, b, rows, blocks)
	}
}

// exportedItems returns an export without its header, which has the time.
func (env *testEnv) exportedItems() []byte {
	_, items, _ := bytes.Cut(env.export(true), []byte("\n"))
	return items
}

func TestO3_CompactionChangesNoExport(t *testing.T) {
	each(t, func(env *testEnv) {
		env.fill()
		env.clock = env.clock.Add(storeapi.AccessBlockSpan) // too late for the first block of n#1
		env.accesses("n#1", 2)
		env.checkpoint()
		env.accesses("n#1", 1) // no checkpoint covers it
		before := env.exportedItems()
		check(env, env.maker.Compact(env.Context(), "acme"))
		env.wantCounts(3, 2)
		check(env, env.compactAll())
		env.wantCounts(1, 3)
		if !bytes.Equal(env.exportedItems(), before) {
			env.Fatal("the export has changed")
		}
		env.checkpoint()
		env.wantGood()
	})
}

func TestO3_RecentRecordsAreCompactedInFullBlocks(t *testing.T) {
	each(t, func(env *testEnv) {
		env.clock = time.Now().Add(-time.Hour)
		list := make([]storeapi.Access, storeapi.AccessBlockRecords+7)
		var prev []byte
		for i := range list {
			list[i] = storeapi.Access{Tenant: "acme", Stream: "n#1", Seq: int64(i + 1), Time: env.now(), Count: 1}
			prev = storeapi.LinkAccess(prev, list[i])
			list[i].Hash = prev
		}
		check(env, env.PutAccesses(env.Context(), list))
		env.checkpoint()
		allowed := false
		service := &auditchain.Service{
			Store:      env,
			Signer:     env.signer,
			Logger:     slog.New(slog.DiscardHandler),
			MayCompact: func() bool { return allowed },
		}
		service.CompactAll(env.Context())
		env.wantCounts(len(list), 0)
		allowed = true
		service.CompactAll(env.Context())
		env.wantCounts(7, 1)
	})
}

func TestINV16_ForgedRecordsAreNotCompacted(t *testing.T) {
	each(t, func(env *testEnv) {
		env.fill()
		env.save()
		const stream = "tenant = 'acme' AND stream = 'n#1'"
		for what, forge := range map[string]func(){
			"modified": func() { env.exec("UPDATE accesses SET principal = 'eve' WHERE seq = 2 AND " + stream) },
			"removed":  func() { env.exec("DELETE FROM accesses WHERE seq = 1 AND " + stream) },
			"rehashed": func() {
				list, err := env.StreamAccesses(env.Context(), "acme", "n#1", 0, 10)
				check(env, err)
				var hash []byte
				for _, a := range list {
					a.Principal = "eve"
					hash = storeapi.LinkAccess(hash, a)
					env.forge("UPDATE accesses SET principal = 'eve', hash = $1 WHERE seq = $2 AND "+stream, hash, a.Seq)
				}
				env.forge("UPDATE audit_streams SET hash = $1 WHERE "+stream, hash)
			},
		} {
			forge()
			rows, before := env.count("accesses"), env.verify().Problems
			if err := env.compactAll(); !errors.Is(err, storeapi.ErrChain) {
				env.Fatalf("%s: %v", what, err)
			}
			env.wantCounts(rows-3, 1) // the other stream
			if after := env.verify().Problems; len(after) == 0 || !reflect.DeepEqual(after, before) {
				env.Fatalf("%s: %v, and before compaction %v", what, after, before)
			}
			env.restore()
		}
	})
}

func TestINV16_ChangedBlocksAreNamed(t *testing.T) {
	each(t, func(env *testEnv) {
		env.fill()
		env.exec("CREATE TABLE forged AS SELECT * FROM accesses")
		for range 2 {
			check(env, env.compactAll())
			env.accesses("n#1", 3)
			env.checkpoint()
		}
		env.save()
		const block = " WHERE tenant = 'acme' AND stream = 'n#1' AND first_seq = "
		changes := []string{
			"DELETE FROM access_blocks" + block + "1",
			"DELETE FROM access_blocks" + block + "6",
			"UPDATE forged SET principal = 'eve'; INSERT INTO accesses SELECT * FROM forged WHERE stream = 'n#1' AND seq = 5",
		}
		for _, col := range env.columns("access_blocks") {
			changes = append(changes, fmt.Sprintf("UPDATE access_blocks SET %s = %s%s6",
				col.name, env.changed(col.name, col.kind), block))
		}
		for _, change := range changes {
			env.restore()
			env.exec(change)
			if r := env.verify(); !names(r, "accesses/n#1") {
				env.Errorf("%s: %v", change, r.Problems)
			}
		}
		// The last change damaged a block's data. The records around it are still verified.
		if r := env.verify(); len(r.Problems) != 1 || r.Problems[0].Seq != 8 || r.Accesses != 5+3+3 {
			env.Errorf("%+v", r)
		}
		_, listing := env.Accesses(env.Context(), storeapi.AccessQuery{Tenant: "acme", Limit: 100})
		_, retiring := env.maker.Retire(env.Context(), "acme", env.now())
		if !errors.Is(listing, storeapi.ErrChain) || !errors.Is(retiring, storeapi.ErrChain) {
			env.Errorf("listing: %v; retiring: %v", listing, retiring)
		}
	})
}

func TestI1_RetentionAndCompactionTakeTurns(t *testing.T) {
	each(t, func(env *testEnv) {
		env.accesses("n#1", 3)
		first := env.now()
		env.accesses("n#1", 3)
		second := env.now()
		env.accesses("n#1", 3)
		env.checkpoint()
		env.retire(first)
		check(env, env.compactAll())
		env.wantCounts(3, 1) // retired rows are not compacted
		for i, before := range []time.Time{first, second, env.now()} {
			env.retire(before)
			env.clock = env.clock.Add(2 * time.Hour)
			env.retire(before)
			left, err := env.Accesses(env.Context(), storeapi.AccessQuery{Tenant: "acme", Limit: 100})
			check(env, err, env.compactAll())
			if r, want := env.wantGood(), 6-3*i; len(left) != want || int(r.Accesses) != want {
				env.Fatalf("%d records are listed, want %d: %+v", len(left), want, r)
			}
		}
		env.wantCounts(0, 0)
	})
}
