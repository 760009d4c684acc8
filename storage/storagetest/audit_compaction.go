package storagetest

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// compact moves the records of a stream in [from, to) into a block. The stream starts at list[0].
func (s *suite) compact(list []storeapi.Access, from, to int) error {
	var prev []byte
	if from > 0 {
		prev = list[from-1].Hash
	}
	return s.Audit.CompactAccesses(s.ctx, prev, list[from:to])
}

// irregularAccesses returns a stream whose times repeat and are out of order by up to 12 hours.
func irregularAccesses(r *rand.Rand, tenant, stream string, n int) []storeapi.Access {
	list := accesses(tenant, stream, 0, nil, n)
	var prev []byte
	for i := range list {
		a := &list[i]
		a.Time = at(time.Duration(i-r.IntN(13)) * time.Hour)
		a.Principal = fmt.Sprint("u", r.IntN(3))
		a.Method = fmt.Sprint("m", r.IntN(2))
		a.Hash = storeapi.LinkAccess(prev, *a)
		prev = a.Hash
	}
	return list
}

func compactedAccessesAreListed(t *testing.T, s *suite) {
	r := rand.New(rand.NewPCG(1, 2))
	stored := map[string][]storeapi.Access{}
	for _, tenant := range []string{"", "acme"} {
		for _, stream := range []string{"n1#a", "n2#b"} {
			list := irregularAccesses(r, tenant, stream, 40)
			must(t, s.Audit.PutAccesses(s.ctx, list))
			for from, n := 0, 0; from < 25; from += n {
				n = 1 + r.IntN(12)
				must(t, s.compact(list, from, from+n))
			}
			s.wantStream(t, tenant, stream, list)
			stored[tenant] = append(stored[tenant], list...)
		}
	}
	for i := range 32 {
		q := storeapi.AccessQuery{
			Tenant:      []string{"", "acme"}[r.IntN(2)],
			NewestFirst: i%2 == 0,
			Limit:       10 + r.IntN(40),
		}
		if i&2 != 0 {
			q.Principal = "u1"
		}
		if i&4 != 0 {
			q.Method = "m0"
		}
		if i&8 != 0 {
			q.From = at(time.Duration(r.IntN(15)) * time.Hour)
		}
		if i&16 != 0 {
			q.To = at(time.Duration(15+r.IntN(15)) * time.Hour)
		}
		if got, want := s.listAll(t, q), selectAccesses(stored[q.Tenant], q); !reflect.DeepEqual(got, want) {
			t.Fatalf("%+v lists\n%+v, want\n%+v", q, got, want)
		}
	}
}

func (s *suite) listAll(t *testing.T, q storeapi.AccessQuery) (all []storeapi.Access) {
	for {
		page, err := s.Audit.Accesses(s.ctx, q)
		must(t, err)
		if all = append(all, page...); len(page) != q.Limit {
			return all
		}
		last := page[len(page)-1]
		q.After = storeapi.AccessPosition{Time: last.Time, Stream: last.Stream, Seq: last.Seq}
	}
}

// selectAccesses returns all pages of a query.
func selectAccesses(all []storeapi.Access, q storeapi.AccessQuery) (out []storeapi.Access) {
	for _, a := range all {
		if !a.Time.Before(q.From) && (q.To.IsZero() || a.Time.Before(q.To)) &&
			cmp.Or(q.Principal, a.Principal) == a.Principal &&
			cmp.Or(q.Method, a.Method) == a.Method {
			out = append(out, a)
		}
	}
	slices.SortFunc(out, func(a, b storeapi.Access) int {
		return cmp.Or(a.Time.Compare(b.Time), strings.Compare(a.Stream, b.Stream), cmp.Compare(a.Seq, b.Seq))
	})
	if q.NewestFirst {
		slices.Reverse(out)
	}
	return out
}

func compactionIsAtomic(t *testing.T, s *suite) {
	list := accesses("acme", "n1#a", 0, nil, 12)
	must(t, s.Audit.PutAccesses(s.ctx, list[:9]))
	forged := slices.Clone(list)
	forged[2].Principal = "mallory"
	wantErr(t, "a forged record", s.compact(forged, 0, 4), storeapi.ErrChain)
	wantErr(t, "records that are not stored", s.compact(list, 0, 12), storeapi.ErrCompacted)
	must(t, s.compact(list, 0, 4))
	wantErr(t, "the same block again", s.compact(list, 0, 4), storeapi.ErrCompacted)
	wantErr(t, "an overlapping block", s.compact(list, 3, 8), storeapi.ErrCompacted)
	must(t, s.Audit.PutAccesses(s.ctx, forged)) // the first copy of each record stays
	s.checkDurable(t, func(s *suite) { s.wantStream(t, "acme", "n1#a", list) })
	s.wantStreams(t, "acme", storeapi.StreamHead{Stream: "n1#a", Seq: 12, Hash: list[11].Hash, Compacted: 4})
}

func compactionIsConcurrent(t *testing.T, s *suite) {
	const n, step = 48, 6
	list := accesses("acme", "n1#a", 0, nil, n)
	var prev []byte
	for i := range list {
		list[i].Phase = storeapi.PhaseCall // so that usage counts it
		prev = storeapi.LinkAccess(prev, list[i])
		list[i].Hash = prev
	}
	must(t, s.Audit.PutAccesses(s.ctx, list))
	compact := func(from int) error {
		if err := s.compact(list, from, from+step); !errors.Is(err, storeapi.ErrCompacted) {
			return err
		}
		return nil
	}
	ship := func(int) error { return s.Audit.PutAccesses(s.ctx, list) }
	read := func(int) error {
		bySeq, err1 := s.Audit.StreamAccesses(s.ctx, "acme", "n1#a", 0, 2*n)
		byTime, err2 := s.Audit.Accesses(s.ctx, storeapi.AccessQuery{Tenant: "acme", Limit: 2 * n})
		if !reflect.DeepEqual(bySeq, list) || !reflect.DeepEqual(byTime, list) {
			return errors.Join(fmt.Errorf("read %d and %d of %d records", len(bySeq), len(byTime), n), err1, err2)
		}
		return nil
	}
	for from := 0; from < n; from += step {
		var all sync.WaitGroup
		for _, do := range []func(int) error{compact, compact, ship, read} {
			all.Go(func() {
				if err := do(from); err != nil && !errors.Is(err, storeapi.ErrUnavailable) { // a lock timed out
					t.Error(err)
				}
			})
		}
		all.Wait()
		must(t, compact(from))
	}
	s.wantStreams(t, "acme", storeapi.StreamHead{Stream: "n1#a", Seq: n, Hash: list[n-1].Hash, Compacted: n})
	day := storeapi.DayOf(list[0].Time)
	usage, err := s.Usage.Usage(s.ctx, "acme", day, day)
	must(t, err)
	if len(usage) != 1 || usage[0].Calls != n {
		t.Fatalf("usage is %+v, want %d calls", usage, n)
	}
}

func compactedAccessesAreRetired(t *testing.T, s *suite) {
	list, other := accesses("acme", "n1#a", 0, nil, 15), accesses("other", "n1#a", 0, nil, 4)
	must(t, s.Audit.PutAccesses(s.ctx, slices.Concat(list, other)))
	must(
		t,
		errors.Join(
			s.compact(other, 0, 4),
			s.compact(list, 1, 3),
			s.compact(list, 3, 5),
			s.compact(list, 5, 10),
			s.compact(list, 10, 13),
		),
	)
	for _, upTo := range []int{7, 7, 10, 14, 15} {
		for left := true; left; {
			var err error
			left, err = s.Audit.RetireAccesses(s.ctx, "acme", "n1#a", int64(upTo), 1)
			must(t, err)
		}
		if got := s.listAll(
			t,
			storeapi.AccessQuery{Tenant: "acme", Limit: 20},
		); !reflect.DeepEqual(
			got,
			append([]storeapi.Access(nil), list[upTo:]...),
		) {
			t.Fatalf("up to %d: %+v is left", upTo, got)
		}
	}
	s.wantStream(t, "other", "n1#a", other)
}
