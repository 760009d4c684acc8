package codes

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"granary.dev/granary/internal/search/simd"
)

func never() bool { return false }

// drawn returns n random rows, clustered around topics and sorted by topic.
func drawn(n, width, topics int) Rows {
	random := rand.NewPCG(uint64(n), uint64(width))
	draw := func() int8 { return int8(random.Uint64()%101) - 50 }
	values, topic := make([]int8, n*width), make([]int8, width)
	for i := range values {
		if i/width%(n/topics) == 0 {
			topic[i%width] = draw()
		}
		values[i] = topic[i%width] + draw()
	}
	return Rows{
		Width:  width,
		Scales: slices.Repeat([]float32{1.0 / 512}, n),
		Read:   func(from, to int) []int8 { return values[from*width : to*width] },
	}
}

func queryOf(rows Rows, i int) *Query {
	values := make([]int16, rows.Width)
	for j, v := range rows.Read(i, i+1) {
		values[j] = int16(v)
	}
	return NewQuery(values, rows.Scales[i])
}

func shortlist(t testing.TB, q *Query, set *Set, n int) Shortlist {
	t.Helper()
	list, err := q.Search(t.Context(), []Part{{Set: set, Allowed: set.rows.len()}}, n)
	if err != nil {
		t.Fatal(err)
	}
	return list
}

func TestP4_ARotationKeepsLengthsAndSpreadsValuesAtEveryWidth(t *testing.T) {
	for width := 64; width <= 4096; width += simd.Lanes {
		one := make([]int8, width)
		one[width/3] = 1
		var square, sum float32
		for _, f := range rotate(newRotation(width), one, 1) {
			square, sum = square+f*f, sum+abs(f)
		}
		// The cosine of a random direction and its signs is 0.8.
		if cosine := sum / sqrt(float32(width)); abs(square-1) > 1e-4 || cosine < 0.7 {
			t.Errorf("width %d: square of the length %v, cosine with the signs %v", width, square, cosine)
		}
	}
}

func TestP4_EachRowIsFoundByItsCode(t *testing.T) {
	for _, width := range []int{96, 384, 800, 4096} {
		rows := drawn(301, width, 7)
		set := Build(rows, never)
		for i := 0; i < 301; i += 20 {
			if got := shortlist(t, queryOf(rows, i), set, 5).Candidates; int(got[0].Row) != i {
				t.Errorf("width %d: row %d finds %v", width, i, got)
			}
		}
		all := shortlist(t, queryOf(rows, 0), set, 400).Candidates
		slices.SortFunc(all, func(a, b Candidate) int { return int(a.Row - b.Row) })
		if len(all) != 301 || len(slices.Compact(all)) != 301 {
			t.Errorf("width %d: not each row once: %v", width, all)
		}
	}
}

func TestP4_ASearchReadsMoreWhereClustersSayLess(t *testing.T) {
	const n = 26_000 // enough for groups of centres; twice that is too many to read all
	read := func(topics int) int {
		rows := drawn(n, 128, topics)
		q, set := queryOf(rows, 77), Build(rows, never)
		if got := shortlist(t, q, set, 100).Read; got != n {
			t.Errorf("%d of only %d codes were read", got, n)
		}
		list, err := q.Search(t.Context(), slices.Repeat([]Part{{Set: set, Allowed: n}}, 2), 200)
		if err != nil {
			t.Fatal(err)
		}
		return list.Read
	}
	if clustered, scattered := read(100), read(n); clustered > n || scattered < 2*clustered {
		t.Errorf("of %d codes, %d were read with topics and %d without", 2*n, clustered, scattered)
	}
}

// Changing the rotation or layout needs a new snapshot version. Changing the clustering only needs new
// checksums here.
func TestP4_CodesAndAnswersAreTheSameOnEveryProcessor(t *testing.T) {
	rows := drawn(2000, 160, 10)
	set := Build(rows, never)
	answer := fmt.Append(nil, shortlist(t, queryOf(rows, 3), set, 300).Candidates)
	if got := fmt.Sprintf("%08x %08x",
		crc32.ChecksumIEEE(set.Bytes()), crc32.ChecksumIEEE(answer)); got != "01385635 c911ba4b" {
		t.Errorf("%s has the sums %s", simd.Name(), got)
	}
}

// pieces are the clusters of a set that was split.
type pieces [][]byte

func (pieces) Want(int) {}

func (p pieces) Read(cluster int) []byte { return p[cluster] }

// Shards of format 9 have these pieces, so changing their layout needs another mark of the root.
func TestD5_ASetInPiecesGivesTheSameAnswers(t *testing.T) {
	rows := drawn(8000, 160, 40)
	set := Build(rows, never)
	head, clusters := set.Split(rows.Width)
	opened, err := OpenHead(head, 8000, rows.Width)
	if err != nil {
		t.Fatal(err)
	}

	q := queryOf(rows, 3)
	got, err := q.Search(t.Context(), []Part{{Set: opened, Clusters: pieces(clusters), Allowed: 8000}}, 20)
	if err != nil || !slices.Equal(got.Candidates, shortlist(t, q, set, 20).Candidates) {
		t.Errorf("found %v, %v", got.Candidates, err)
	}

	if sum := crc32.ChecksumIEEE(append(slices.Concat(clusters...), head...)); sum != 0xc10fa9a0 {
		t.Errorf("the pieces have the sum %08x", sum)
	}
	if _, err := OpenHead(head[1:], 8000, rows.Width); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a truncated head gives %v", err)
	}
}

func TestP4_RowsThatAreAllEqualOrZeroAreFound(t *testing.T) {
	for _, value := range []int8{0, 127} {
		rows := drawn(600, 64, 1)
		copy(rows.Read(0, 600), slices.Repeat([]int8{value}, 600*64))
		if got := shortlist(t, queryOf(rows, 0), Build(rows, never), 50).Candidates; len(got) != 50 {
			t.Errorf("rows of %d: %d candidates", value, len(got))
		}
	}
}

func TestP4_BuildingAndSearchingStopWhenTold(t *testing.T) {
	rows, asked := drawn(600, 64, 3), 0
	set := Build(rows, func() bool { asked++; return false })
	for left := range asked {
		if Build(rows, func() bool { left--; return left < 0 }) != nil {
			t.Fatal("a set that was stopped is returned")
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := queryOf(rows, 0).Search(ctx, []Part{{Set: set}}, 1); asked == 0 || !errors.Is(err, context.Canceled) {
		t.Errorf("asked %d times, search: %v", asked, err)
	}
}

func FuzzOpen(f *testing.F) {
	const n, width = 300, 32
	rows := drawn(n, width, 3)
	whole := Build(rows, never).Bytes()
	f.Add(whole)
	f.Add(whole[1:])
	f.Add([]byte{})
	for _, fromEnd := range []int{1, 2, n + 2, n + 3, n + 4, n + 5, n + 7} { // one of each kind of word
		damaged := words(slices.Clone(whole))
		damaged.put(damaged.len()-fromEnd, math.MaxInt32)
		f.Add([]byte(damaged))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		set, err := Open(data, n, width)
		if err != nil {
			if slices.Equal(data, whole) {
				t.Fatal(err)
			}
			return
		}
		for _, c := range shortlist(t, queryOf(rows, 0), set, n).Candidates {
			if c.Row < 0 || c.Row >= n {
				t.Fatalf("row %d", c.Row)
			}
		}
	})
}

// BenchmarkBuild covers the segment sizes that successive merges produce.
func BenchmarkBuild(b *testing.B) {
	for _, n := range []int{2560, 20_480, 163_840} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			rows := drawn(n, 384, 64)
			for b.Loop() {
				Build(rows, never)
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*n), "ns/vector")
		})
	}
}
