package kbread

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/filter"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

// indexedKB is a knowledge base of random documents, with its index.
type indexedKB struct {
	*kb.KB
	t           *testing.T
	r           *rand.Rand
	index       *search.Index
	uncommitted []*kb.Document
}

func newIndexedKB(t *testing.T) *indexedKB {
	k := &indexedKB{KB: kb.New("kb"), t: t, r: rand.New(rand.NewPCG(1, 2)), index: search.New(search.Options{})}
	t.Cleanup(k.index.Close)
	k.apply(&kb.Created{UID: "u"})
	return k
}

func (k *indexedKB) check(err error) {
	if k.t.Helper(); err != nil {
		k.t.Fatal(err)
	}
}

func (k *indexedKB) apply(e kb.Event) {
	k.check(k.Apply(k.Revision()+1, time.Unix(1.7e9+k.r.Int64N(9), 0), e))
}

// put adds a version, which may stay pending, be empty, or not reach the index.
func (k *indexedKB) put(id string) {
	r, version := k.r, int64(1)
	if d := k.Document(id); d != nil {
		version += d.Version
	}
	text := func() string {
		return pick(r, "", "a", "A", "ä", "a b", "a-b", "Zoo", "жук", "7", "07", "12", "log 2024")
	}
	e := &kb.DocumentAdded{
		ID:        id,
		Version:   version,
		Name:      text(),
		MediaType: "text/html",
		Source:    kb.Source{Size: r.Int64N(5)},
		Metadata:  map[string]string{"team": pick(r, "x", "y"), pick(r, "v", "v", "w"): text()},
		Date:      pick(r, time.Time{}, time.Unix(0, 0), time.Unix(-2e10-r.Int64N(9), 0), time.Unix(1e9, r.Int64N(3))),
	}
	if r.IntN(5) == 0 {
		e.Metadata["v"], e.Types = pick(r, `[]`, `["b",9,"z",30]`, `["a","zz"]`), kb.ValueTypes{"v": kb.ValueList}
	}
	if k.apply(e); r.IntN(10) == 0 {
		return
	}
	k.apply(&kb.DocumentStarted{ID: id, Version: version, Attempt: "a", Stage: kb.StateParsing})
	k.apply(&kb.DocumentIndexed{
		ID:      id,
		Version: version,
		Attempt: "a",
		Chunks:  min(1, r.IntN(20)),
		Content: kb.Content{MediaType: "text/plain", Title: text()},
	})
	switch d := k.Document(id); {
	case r.IntN(20) == 0:
		k.uncommitted = append(k.uncommitted, d)
	case d.Live.Chunks == 0:
		k.check(k.index.Apply(search.Batch{Remove: []string{id}}))
	default:
		s, err := search.BuildSegment(
			[]search.SegmentDoc{storeio.SegmentDoc(d, version, "a", d.Content, []pipeline.Chunk{{Text: "text"}}, nil)},
		)
		k.check(err)
		k.check(k.index.Apply(search.Batch{Add: []*search.Segment{s}}))
	}
}

// list returns a page with and without the index, and how many documents were read with it.
func (k *indexedKB) list(r *granaryv1.ListDocumentsRequest, restricted bool) (indexed, scanned Page, read int) {
	f, err := filter.Parse(r.GetFilter())
	k.check(err)
	q, err := NewQuery(k.KB, r, f)
	k.check(err)
	l := Lister{
		Docs:      k.Documents.View(),
		State:     func(d *kb.Document) kb.DocumentState { return d.State },
		HidesNone: !restricted,
		Hides:     func(d *kb.Document) bool { read++; return restricted && d.Source.Size == 0 },
	}
	scanned = l.List(k.t.Context(), q)
	l.Index = &Index{
		View:        k.index.View(),
		Committed:   k.Document,
		Unindexed:   k.Documents.Unindexed(),
		Uncommitted: k.uncommitted,
	}
	read = 0
	indexed = l.List(k.t.Context(), q)
	return indexed, scanned, read
}

func TestTheIndexGivesThePagesOfAScanAndReadsOnlyThem_L5(t *testing.T) {
	k := newIndexedKB(t)
	for range 300 {
		k.put(fmt.Sprint("d", k.r.IntN(120)))
		r := &granaryv1.ListDocumentsRequest{
			PageSize:     15,
			Skip:         pick[int32](k.r, 0, 2),
			Count:        k.r.IntN(3) == 0,
			NameContains: pick(k.r, "", "", "", "a"),
			Filter: pick(k.r, "", "metadata.team = x",
				`type = "text/html" OR metadata.v > 8`, "version > 1 AND title != a"),
			States: pick(k.r, nil, nil, nil, []granaryv1.DocumentState{granaryv1.DocumentState_DOCUMENT_STATE_QUEUED}),
			OrderBy: pick(k.r, "name", "title", "type", "date", "created", "size", "metadata.v") + pick(k.r, "",
				" desc"),
		}
		mayReadMore := r.GetCount() || r.GetNameContains() != "" || r.GetOrderBy()[0] == 's'
		if k.r.IntN(4) == 0 {
			r.OrderBy, r.Order = "", pick(k.r, 0, granaryv1.ListOrder_LIST_ORDER_NEWEST_FIRST)
		}
		for restricted, more := k.r.IntN(3) == 0, true; more; more = r.GetPageToken() != "" {
			got, want, read := k.list(r, restricted)
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("%v:\ngot  %v\nwant %v", r, got, want)
			}
			if !restricted && !mayReadMore && read > int(r.GetSkip()+r.GetPageSize()+1) {
				t.Fatalf("%v read %d documents", r, read)
			}
			r.PageToken = got.NextPageToken
		}
	}
}

func TestAListIgnoresASortKeyThatChangedAfterItBegan_L5(t *testing.T) {
	k, later := newIndexedKB(t), make(map[string]search.Description)
	for i := range 30 {
		k.put(fmt.Sprint("d", i))
		later[fmt.Sprint("d", i)] = search.Description{Version: 1, Name: fmt.Sprint(-i)}
	}
	k.index.Describe(later)
	got, want, _ := k.list(&granaryv1.ListDocumentsRequest{OrderBy: "name", PageSize: 5}, false)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
