package auditblock

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// stream returns n chained records, one every step.
func stream(n int, step time.Duration) []storeapi.Access {
	list := make([]storeapi.Access, n)
	var prev []byte
	for i := range list {
		a := storeapi.Access{
			Tenant:    "acme",
			Stream:    "n#1",
			Seq:       int64(i + 1),
			Time:      time.Unix(1e9, 0).UTC().Add(time.Duration(i) * step),
			Principal: fmt.Sprint("user", i%3),
			Method:    "m",
			RequestID: fmt.Sprint("r", i),
			Code:      "ok",
			Duration:  time.Duration(i) * time.Millisecond,
			Count:     1,
		}
		a.Hash = storeapi.LinkAccess(prev, a)
		list[i], prev = a, a.Hash
	}
	return list
}

func encode(t testing.TB, list []storeapi.Access, from, to int) Block {
	t.Helper()
	var prev []byte
	if from > 0 {
		prev = list[from-1].Hash
	}
	b, err := Encode(prev, list[from:to])
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// wantSameOrDamaged allows the same records, because DEFLATE ignores its padding bits.
func wantSameOrDamaged(t *testing.T, b Block, want []storeapi.Access) {
	t.Helper()
	if got, err := b.Decode(); !errors.Is(err, storeapi.ErrChain) && !reflect.DeepEqual(got, want) {
		t.Fatalf("decoded %+v, %v", got, err)
	}
}

func TestINV16_NoChangedBlockDecodesToOtherRecords(t *testing.T) {
	list := stream(6, time.Second)
	b := encode(t, list, 1, 6)
	for i := range b.Data {
		changed := b
		changed.Data = slices.Clone(b.Data)
		changed.Data[i] ^= 1 << (i % 8)
		wantSameOrDamaged(t, changed, list[1:])
		changed.Data = b.Data[:i]
		wantSameOrDamaged(t, changed, nil)
	}
}

func FuzzDecode(f *testing.F) {
	list := stream(6, time.Second)
	b := encode(f, list, 1, 6)
	f.Add(b.Data, b.First, b.Last)
	f.Fuzz(func(t *testing.T, data []byte, first, last int64) {
		changed := b
		changed.Data, changed.First, changed.Last = data, first, last
		wantSameOrDamaged(t, changed, list[1:])
	})
}

func TestEncodeRejectsBlocksThatQueriesWouldMiss(t *testing.T) {
	for _, list := range [][]storeapi.Access{nil, stream(storeapi.AccessBlockRecords+1, 0), stream(2, storeapi.AccessBlockSpan+time.Microsecond)} {
		if _, err := Encode(nil, list); err == nil {
			t.Errorf("encoded %d records", len(list))
		}
	}
}

// tables is a Source in memory. It compacts the next block before one of the reads.
type tables struct {
	rows           []storeapi.Access
	blocks         []Block // in the order of both time and sequence
	pending        []Block
	reads, compact int
	fetched        int // blocks
}

func (s *tables) beforeRead() {
	if s.reads++; s.reads == s.compact {
		s.blocks = append(s.blocks, s.pending...)
		s.rows = slices.DeleteFunc(s.rows, func(a storeapi.Access) bool {
			return a.Seq <= s.blocks[len(s.blocks)-1].Last
		})
	}
}

func first[T any](list []T, limit int, keep func(T) bool) []T {
	list = slices.DeleteFunc(slices.Clone(list), func(x T) bool { return !keep(x) })
	return list[:min(limit, len(list))]
}

func (s *tables) RowsByTime(_ context.Context, q storeapi.AccessQuery) ([]storeapi.Access, error) {
	s.beforeRead()
	return first(s.rows, q.Limit, func(storeapi.Access) bool { return true }), nil
}

func (s *tables) RowsBySeq(_ context.Context, _, _ string, after, upTo int64, limit int) ([]storeapi.Access, error) {
	s.beforeRead()
	return first(s.rows, limit, func(a storeapi.Access) bool { return a.Seq > after && a.Seq <= upTo }), nil
}

func (s *tables) BlocksByTime(_ context.Context, q Query) ([]Block, error) {
	s.beforeRead()
	found := first(s.blocks, q.Limit, func(b Block) bool {
		return b.MinTime > q.After.Time && b.MaxTime >= q.From && b.MinTime <= q.To
	})
	s.fetched += len(found)
	return found, nil
}

func (s *tables) BlocksBySeq(_ context.Context, _, _ string, after int64, limit int) ([]Block, error) {
	s.beforeRead()
	return first(s.blocks, limit, func(b Block) bool { return b.Last > after }), nil
}

func TestINV16_CompactionBetweenAnyTwoReadsChangesNoPage(t *testing.T) {
	list := stream(9, time.Second)
	done, pending := encode(t, list, 0, 3), encode(t, list, 3, 6)
	for _, stored := range []int{6, 9} {
		for limit := 1; limit <= stored+1; limit++ {
			for read := 1; read <= 5; read++ {
				source := func() *tables {
					return &tables{
						rows:    slices.Clone(list[3:stored]),
						blocks:  []Block{done},
						pending: []Block{pending},
						compact: read,
					}
				}
				bySeq, err1 := Stream(t.Context(), source(), "acme", "n#1", 0, limit)
				byTime, err2 := List(t.Context(), source(), storeapi.AccessQuery{Tenant: "acme", Limit: limit})
				if want := list[:min(limit, stored)]; !reflect.DeepEqual(bySeq, want) ||
					!reflect.DeepEqual(byTime, want) {
					t.Fatalf("%d of %d, compacted before read %d: got %d and %d records, %v, %v",
						limit, stored, read, len(bySeq), len(byTime), err1, err2)
				}
			}
		}
	}
}

func TestO3_PageReadsOnlyBlocksOfItsTimeRange(t *testing.T) {
	list, s := stream(60, time.Minute), &tables{}
	for from := 0; from < len(list); from += 5 {
		s.blocks = append(s.blocks, encode(t, list, from, from+5))
	}
	page, err := List(t.Context(), s, storeapi.AccessQuery{Tenant: "acme", From: list[22].Time, Limit: 5})
	if err != nil || !reflect.DeepEqual(page, list[22:27]) || s.fetched != 2 {
		t.Fatalf("%d records from %d blocks, %v", len(page), s.fetched, err)
	}
}
