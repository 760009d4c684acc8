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
func (w *world) compactAll() error {
	w.clock = w.clock.Add(storeapi.AccessBlockSpan)
	return w.maker.Compact(w.Context(), "acme")
}

func (w *world) wantCounts(rows, blocks int) {
	w.Helper()
	if r, b := w.count("accesses"), w.count("access_blocks"); r != rows || b != blocks {
		w.Fatalf("%d rows and %d blocks, want %d and %d", r, b, rows, blocks)
	}
}

// exportedItems returns an export without its header, which has the time.
func (w *world) exportedItems() []byte {
	_, items, _ := bytes.Cut(w.export(true), []byte("\n"))
	return items
}

func TestO3_CompactionChangesNoExport(t *testing.T) {
	each(t, func(w *world) {
		w.fill()
		w.clock = w.clock.Add(storeapi.AccessBlockSpan) // too late for the first block of n#1
		w.accesses("n#1", 2)
		w.checkpoint()
		w.accesses("n#1", 1) // no checkpoint covers it
		before := w.exportedItems()
		check(w, w.maker.Compact(w.Context(), "acme"))
		w.wantCounts(3, 2)
		check(w, w.compactAll())
		w.wantCounts(1, 3)
		if !bytes.Equal(w.exportedItems(), before) {
			w.Fatal("the export has changed")
		}
		w.checkpoint()
		w.wantGood()
	})
}

func TestO3_RecentRecordsAreCompactedInFullBlocks(t *testing.T) {
	each(t, func(w *world) {
		w.clock = time.Now().Add(-time.Hour)
		list := make([]storeapi.Access, storeapi.AccessBlockRecords+7)
		var prev []byte
		for i := range list {
			list[i] = storeapi.Access{Tenant: "acme", Stream: "n#1", Seq: int64(i + 1), Time: w.now(), Count: 1}
			prev = storeapi.LinkAccess(prev, list[i])
			list[i].Hash = prev
		}
		check(w, w.PutAccesses(w.Context(), list))
		w.checkpoint()
		allowed := false
		service := &auditchain.Service{
			Store:      w,
			Signer:     w.signer,
			Logger:     slog.New(slog.DiscardHandler),
			MayCompact: func() bool { return allowed },
		}
		service.CompactAll(w.Context())
		w.wantCounts(len(list), 0)
		allowed = true
		service.CompactAll(w.Context())
		w.wantCounts(7, 1)
	})
}

func TestINV16_ForgedRecordsAreNotCompacted(t *testing.T) {
	each(t, func(w *world) {
		w.fill()
		w.save()
		const stream = "tenant = 'acme' AND stream = 'n#1'"
		for what, forge := range map[string]func(){
			"modified": func() { w.exec("UPDATE accesses SET principal = 'eve' WHERE seq = 2 AND " + stream) },
			"removed":  func() { w.exec("DELETE FROM accesses WHERE seq = 1 AND " + stream) },
			"rehashed": func() {
				list, err := w.StreamAccesses(w.Context(), "acme", "n#1", 0, 10)
				check(w, err)
				var hash []byte
				for _, a := range list {
					a.Principal = "eve"
					hash = storeapi.LinkAccess(hash, a)
					w.forge("UPDATE accesses SET principal = 'eve', hash = $1 WHERE seq = $2 AND "+stream, hash, a.Seq)
				}
				w.forge("UPDATE audit_streams SET hash = $1 WHERE "+stream, hash)
			},
		} {
			forge()
			rows, before := w.count("accesses"), w.verify().Problems
			if err := w.compactAll(); !errors.Is(err, storeapi.ErrChain) {
				w.Fatalf("%s: %v", what, err)
			}
			w.wantCounts(rows-3, 1) // the other stream
			if after := w.verify().Problems; len(after) == 0 || !reflect.DeepEqual(after, before) {
				w.Fatalf("%s: %v, and before compaction %v", what, after, before)
			}
			w.restore()
		}
	})
}

func TestINV16_ChangedBlocksAreNamed(t *testing.T) {
	each(t, func(w *world) {
		w.fill()
		w.exec("CREATE TABLE forged AS SELECT * FROM accesses")
		for range 2 {
			check(w, w.compactAll())
			w.accesses("n#1", 3)
			w.checkpoint()
		}
		w.save()
		const block = " WHERE tenant = 'acme' AND stream = 'n#1' AND first_seq = "
		changes := []string{
			"DELETE FROM access_blocks" + block + "1",
			"DELETE FROM access_blocks" + block + "6",
			"UPDATE forged SET principal = 'eve'; INSERT INTO accesses SELECT * FROM forged WHERE stream = 'n#1' AND seq = 5",
		}
		for _, col := range w.columns("access_blocks") {
			changes = append(changes, fmt.Sprintf("UPDATE access_blocks SET %s = %s%s6",
				col.name, w.changed(col.name, col.kind), block))
		}
		for _, change := range changes {
			w.restore()
			w.exec(change)
			if r := w.verify(); !names(r, "accesses/n#1") {
				w.Errorf("%s: %v", change, r.Problems)
			}
		}
		// The last change damaged a block's data. The records around it are still verified.
		if r := w.verify(); len(r.Problems) != 1 || r.Problems[0].Seq != 8 || r.Accesses != 5+3+3 {
			w.Errorf("%+v", r)
		}
		_, listing := w.Accesses(w.Context(), storeapi.AccessQuery{Tenant: "acme", Limit: 100})
		_, retiring := w.maker.Retire(w.Context(), "acme", w.now())
		if !errors.Is(listing, storeapi.ErrChain) || !errors.Is(retiring, storeapi.ErrChain) {
			w.Errorf("listing: %v; retiring: %v", listing, retiring)
		}
	})
}

func TestI1_RetentionAndCompactionTakeTurns(t *testing.T) {
	each(t, func(w *world) {
		w.accesses("n#1", 3)
		first := w.now()
		w.accesses("n#1", 3)
		second := w.now()
		w.accesses("n#1", 3)
		w.checkpoint()
		w.retire(first)
		check(w, w.compactAll())
		w.wantCounts(3, 1) // retired rows are not compacted
		for i, before := range []time.Time{first, second, w.now()} {
			w.retire(before)
			w.clock = w.clock.Add(2 * time.Hour)
			w.retire(before)
			left, err := w.Accesses(w.Context(), storeapi.AccessQuery{Tenant: "acme", Limit: 100})
			check(w, err, w.compactAll())
			if r, want := w.wantGood(), 6-3*i; len(left) != want || int(r.Accesses) != want {
				w.Fatalf("%d records are listed, want %d: %+v", len(left), want, r)
			}
		}
		w.wantCounts(0, 0)
	})
}
