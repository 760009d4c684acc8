package kb

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"
)

func applyAll(t *testing.T, k *KB, prepared *PreparedSwitch, events ...Event) (attempts []string) {
	t.Helper()
	for _, e := range events {
		bulk := &BulkChange{Prepared: prepared}
		if err := k.ApplyToMany(k.revision+1, time.Now().UTC(), e, bulk); err != nil {
			t.Fatal(err)
		}
		for _, g := range bulk.Garbage {
			attempts = append(attempts, g.Attempts...)
		}
	}
	return attempts
}

// reindexAll builds a generation in which the documents have other attempts and sizes, and some are not indexed.
func reindexAll(t *testing.T, k *KB, model string) {
	events, _ := k.Generations.Rebuild(Generation{Model: model}, k.Model())
	applyAll(t, k, nil, events...)
	for d := range k.Documents.Where(func(d *Document) bool { return d.hasVectors() && d.Next == nil }) {
		live := *d.Live
		live.Attempt, live.Model, live.Chunks = model+d.ID, model, 1+int(d.CreatedSeq%7)
		if live.MediaType = "text/plain"; d.CreatedSeq%97 == 0 {
			live.MediaType = ""
		}
		applyAll(t, k, nil, &DocumentBuilt{
			ID:         d.ID,
			Generation: k.Generations.Building().ID,
			From:       d.Live.Attempt,
			Live:       live,
		})
	}
}

func TestAPreparedSwitchEqualsOneByDocument_N1_N5_INV12(t *testing.T) {
	k, r := readyKB(t, (maxUnpreparedPages+4)*pageRows), rand.New(rand.NewPCG(5, 6))
	promote := func() ([]Event, error) { return k.Generations.Promote(time.Now(), true) }
	steps := []func() ([]Event, error){
		func() ([]Event, error) { reindexAll(t, k, "a"); return promote() },
		k.Generations.RollBack,
		promote,
		func() ([]Event, error) { reindexAll(t, k, "b"); return promote() }, // ends the previous generation first
		k.Generations.RollBack,
		func() ([]Event, error) { return k.Generations.CancelBuild(true) },
	}
	for i, step := range steps {
		events, err := step()
		prepare := k.PrepareSwitch(events, nil)
		if err != nil || prepare == nil {
			t.Fatalf("step %d needs no preparation: %v", i, err)
		}
		prepared, id := prepare(t.Context()), func() string { return fmt.Sprintf("%036d", 900*i+r.IntN(400)) }
		applyAll(t, k, nil, &DocumentDeleteRequested{ID: id()}, &DocumentAdded{
			ID:      fmt.Sprintf("%036d", 900*i+600),
			Version: 2,
		})
		if k.PrepareSwitch(events, prepared) != nil {
			t.Errorf("step %d: two changes need another preparation", i)
		}

		before, wantBefore := k.Documents.View(), slices.Collect(k.Documents.All)
		want, wantGarbage := slices.Clone(wantBefore), []string(nil)
		for _, s := range k.Generations.switchesOf(events) {
			for at, d := range want {
				want[at] = s.apply(d)
				want[at].refreshGuards()
				wantGarbage = append(wantGarbage, GarbageBetween(d, want[at]).Attempts...)
			}
		}
		if garbage := applyAll(t, k, prepared, events...); !slices.Equal(garbage, wantGarbage) {
			t.Errorf("step %d: %d attempts are garbage, want %d", i, len(garbage), len(wantGarbage))
		}
		checkView(t, before, wantBefore)
		checkView(t, k.Documents.View(), want)
		checkTotals(t, k, want)

		reused := 0
		for _, p := range prepared.pages {
			if slices.Contains(k.Documents.table.pages, p.page) {
				reused++
			}
		}
		if reused < len(k.Documents.table.pages)-2 {
			t.Errorf("step %d used %d prepared pages", i, reused)
		}
	}
}

func checkTotals(t *testing.T, k *KB, docs []*Document) {
	t.Helper()
	want := New("docs")
	for _, d := range docs {
		want.put(nil, d)
	}
	totals := func(ds *Documents) []any {
		vectors := make(map[VectorTotals]bool)
		for _, v := range ds.vectors {
			vectors[v] = true
		}
		return []any{ds.counts, ds.needs[1:], ds.bytes, ds.chunks, vectors, slices.Sorted(maps.Keys(ds.unindexed))}
	}
	if got, want := totals(&k.Documents), totals(&want.Documents); !reflect.DeepEqual(got, want) {
		t.Errorf("totals\n%v\nwant\n%v", got, want)
	}
}

func TestPagesKnowTheirNextExpiry_I3_N5(t *testing.T) {
	k, r, start := readyKB(t, largeTable+pageRows), rand.New(rand.NewPCG(7, 8)), time.Now().UTC()
	for round := range 30 {
		for range 40 {
			k.revision++
			old := k.Documents.View().At(2 + 4*r.Int64N(int64(largeTable)>>(round%8)))
			if old == nil {
				continue
			}
			d := old.clone()
			switch d.VersionAt = start.Add(time.Duration(r.IntN(100)-50) * time.Hour); r.IntN(4) {
			case 0:
				d = nil
			case 1:
				d.State = StateDeleting
			case 2:
				d.ExpireAt = []time.Time{{}, start.Add(time.Duration(r.IntN(300)) * time.Hour)}[r.IntN(2)]
			}
			k.put(old, d)
		}
		if round%10 == 9 {
			k, _ = pagedCopy(t, k, make(map[string][]byte))
		}
		if round%2 == 0 {
			k.Documents.setRetention(
				[]Retention{{}, {MaxAge: time.Hour}, {MaxAge: 40 * time.Hour, From: FromLastVersion}}[round%3],
			)
		}
		var want time.Time
		for d := range k.Documents.View().Scan {
			if d.State != StateDeleting {
				want = Earliest(want, k.Documents.retention.ExpiryOf(d))
			}
		}
		if got := k.Documents.NextExpiry(); !got.Equal(want) || len(k.Documents.Expire(want, 5)) == 0 ||
			len(k.Documents.Expire(want.Add(-1), 5)) > 0 {
			t.Fatalf("round %d: the next expiry is %s, want %s", round, got, want)
		}
	}
}
