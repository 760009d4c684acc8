package kb

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"
)

func TestAPackedDocumentKeepsEveryField_INV12(t *testing.T) {
	full := new(Document)
	fillFields(reflect.ValueOf(full).Elem(), new(0), 0)
	full.Rule = ""
	var reused scratch
	for _, d := range []*Document{full, {}, {Live: &Live{}}, {Source: Source{SHA256: "00ff"}}, {Source: Source{SHA256: "00FF"}}, {Source: Source{SHA256: "0ff"}},
		readyKB(t, 1).Documents.table.pages[0].open[0]} {
		for _, into := range []*scratch{nil, &reused} {
			if got := into.decode(d.shape(nil), string(d.appendRecord(nil))); !reflect.DeepEqual(got, d) {
				t.Errorf("read\n%+v\nwant\n%+v", got, d)
			}
		}
	}
}

// pagedCopy goes through a paged snapshot, and returns how many parts the store lacked.
func pagedCopy(t *testing.T, k *KB, store map[string][]byte) (restored *KB, written int) {
	t.Helper()
	encode, parts := k.FreezePaged(false)
	for _, p := range parts {
		if store[p.Name] == nil {
			store[p.Name], written = encoded(t, p.Encode), written+1
		}
	}
	restored, err := RestorePaged("docs", encoded(t, encode), func(name string) ([]byte, error) {
		return store[name], nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return restored, written
}

func checkView(t *testing.T, v View, want []*Document) {
	t.Helper()
	same := func(a, b *Document) bool { return reflect.DeepEqual(a, b) }
	if !slices.EqualFunc(slices.Collect(v.All), want, same) || v.Len() != len(want) {
		t.Fatal("the view has other documents")
	}
	match := func(d *Document) bool { return d.Batch == "b1" && d.Access() != nil }
	matching := slices.DeleteFunc(slices.Clone(want), func(d *Document) bool { return !match(d) })
	if !slices.EqualFunc(slices.Collect(v.Where(match)), matching, same) || v.Count(match) != len(matching) {
		t.Fatal("Where or Count is wrong")
	}
	if part := want[300:1400]; !slices.EqualFunc(
		slices.Collect(v.Between(part[0].CreatedSeq, part[1099].CreatedSeq).All),
		part,
		same,
	) {
		t.Fatal("Between is wrong")
	}
	cursor := v.Cursor()
	for i, d := range want {
		if i%7 != 0 && !same(cursor.Get(d.ID), d) || d.Origin != "" && v.find(keyOrigin, d.Origin).ID != d.ID {
			t.Fatalf("%s is not found", d.ID)
		}
	}
}

func TestALargeTableBehavesLikeAList_N5_INV12(t *testing.T) {
	k, r, store := readyKB(t, largeTable+pageRows), rand.New(rand.NewPCG(1, 2)), make(map[string][]byte)
	want := slices.Collect(k.Documents.All)
	for round := range 6 {
		before, wantBefore := k.Documents.View(), slices.Clone(want)
		for range 1500 {
			k.revision++
			at := r.IntN(len(want) >> (round % 3))
			old, d := k.Document(want[at].ID), want[at].clone()
			d.Batch = fmt.Sprint("b", r.IntN(3))
			d.Origin = fmt.Sprint("o", k.revision)
			d.State = []DocumentState{StateReady, StateFailed, StateQueued}[r.IntN(3)]
			d.Metadata, d.Source.Size = map[string]string{"n": fmt.Sprint(r.Int())}, r.Int64N(999)
			k.Access.assign(d, []*AccessRule{nil, {ID: "hr"}, {ID: "ops"}}[r.IntN(3)])
			switch r.IntN(4) {
			case 0:
				want, d = slices.Delete(want, at, at+1), nil
			case 1:
				d.ID, d.CreatedSeq = fmt.Sprint("new", k.revision), k.revision
				want, old = append(want, d), nil
			default:
				want[at] = d
			}
			if k.put(old, d); d == nil && k.Document(old.ID) != nil {
				t.Fatal("a removed document is found")
			}
		}
		checkView(t, before, wantBefore)
		totals := func(k *KB) string {
			return fmt.Sprint(
				k.Documents.counts,
				len(k.Documents.unindexed),
				k.Documents.bytes,
				k.Documents.chunks,
				k.Documents.batches["b1"].counts,
				k.Access.state.inUse["hr"].documents,
			)
		}
		restored, _ := pagedCopy(t, k, store)
		if checkView(t, restored.Documents.View(), want); totals(restored) != totals(k) {
			t.Fatalf("totals %s, want %s", totals(restored), totals(k))
		}
		if round%2 == 1 {
			k = restored
		}
	}
}

func TestASnapshotWritesOnlyThePagesThatChanged_N5(t *testing.T) {
	store := make(map[string][]byte)
	k, _ := pagedCopy(t, readyKB(t, largeTable+pageRows), store)
	if last := k.Documents.table.pages[largeTable/pageRows]; len(last.open) >= packAfter || len(last.groups) != 1 {
		t.Errorf("the last page has %d open documents and %d groups", len(last.open), len(last.groups))
	}
	if err := k.Apply(
		k.revision+1,
		time.Now(),
		&DocumentDeleteRequested{ID: fmt.Sprintf("%036d", largeTable+5)},
	); err != nil {
		t.Fatal(err)
	}
	if k, written := pagedCopy(t, k, store); written != 1 || k.Documents.Count(StateDeleting) != 1 {
		t.Errorf("%d parts were written", written)
	}
}

func TestADamagedPageCausesNoPanic(t *testing.T) {
	p, r, refused := readyKB(t, 20).Documents.table.pages[0], rand.New(rand.NewPCG(3, 4)), 0
	p.pack()
	for range 2000 {
		k, data := New("docs"), encoded(t, p.encode)
		if data[r.IntN(600)] = byte(r.Int()); k.restorePage(data, 1) != nil {
			refused++
		}
		_ = slices.Collect(k.Documents.All)
	}
	if refused == 0 {
		t.Error("no page was refused")
	}
}

func TestATableThatGrowsLargePacksItsFirstPagesToo_P25(t *testing.T) {
	k := readyKB(t, largeTable-1)
	before := slices.Collect(k.Documents.View().All)
	if first := k.Documents.table.pages[0]; len(first.open) != len(first.rows) {
		t.Fatal("a small table has packed documents")
	}

	if err := k.Apply(k.revision+1, time.Now().UTC(), &DocumentAdded{ID: "last", Version: 1}); err != nil {
		t.Fatal(err)
	}
	if open := len(k.Documents.table.pages[0].open); open > 0 {
		t.Errorf("the first page has %d documents that are not packed", open)
	}
	if after := slices.Collect(k.Documents.View().All); !reflect.DeepEqual(after[:len(before)], before) {
		t.Error("packing has changed the documents")
	}
}
