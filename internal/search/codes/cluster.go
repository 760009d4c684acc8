package codes

import (
	"math"
	"math/rand/v2"

	"granary.dev/granary/internal/search/simd"
)

const (
	trainingRounds    = 5
	trainingRows      = 24  // per cluster and round
	minGroupedCentres = 192 // with this many centres, comparing each row with all is too slow
	groupsTried       = 4
)

// centres are the cluster means as rows of int8. A row belongs to the centre with the highest
// cosine, which gives more evenly sized clusters than Euclidean distance does.
type centres struct {
	width   int
	values  []int8
	scales  []float32
	inverse []float32 // 1 / the norm of each row of values

	// groups clusters the centres themselves if there are many. A row is then compared only with
	// the centres of its nearest groups.
	groups     *centres
	members    [][]int
	memberRows [][]int8 // by group, so that one call of the kernel compares a row with all of them

	sums   []float32 // of the rows added since the last recompute
	counts []int
	query  []int16
	dots   []int32
}

func newCentres(n, width int) *centres {
	return &centres{
		width:   width,
		values:  make([]int8, n*width),
		scales:  make([]float32, n),
		inverse: make([]float32, n),
		sums:    make([]float32, n*width),
		counts:  make([]int, n),
		query:   make([]int16, width),
		dots:    make([]int32, n),
	}
}

func (c *centres) rows(from, to int) []int8 { return c.values[from*c.width : to*c.width] }

// train runs k-means with a fresh sample in each round. It returns nil if stop interrupted it.
func train(rows Rows, n int, stop func() bool) *centres {
	c, total := newCentres(n, rows.Width), len(rows.Scales)
	random := rand.New(rand.NewPCG(uint64(total), uint64(n)))
	// draw samples a row from the i-th of equal ranges, because rows are grouped by topic.
	draw := func(i, stretches int) ([]int8, float32) {
		at := int((int64(i)*int64(total) + random.Int64N(int64(total))) / int64(stretches))
		return rows.Read(at, at+1), rows.Scales[at]
	}
	sample := min(total, n*trainingRows)
	for round := 0; ; round++ {
		for i, count := range c.counts {
			if count == 0 {
				row, scale := draw(i, n)
				c.add(i, row, scale)
			}
		}
		c.recompute()
		c.group()
		if round == trainingRounds {
			return c
		}
		for i := range sample {
			if i%readRows == 0 && stop() {
				return nil
			}
			row, scale := draw(i, sample)
			c.add(c.nearest(row), row, scale)
		}
	}
}

func (c *centres) add(centre int, row []int8, scale float32) {
	sum := c.sums[centre*c.width:][:len(row)]
	for i, v := range row {
		sum[i] += float32(float32(v) * scale)
	}
	c.counts[centre]++
}

// recompute moves each centre to the mean of the rows that were added to it.
func (c *centres) recompute() {
	clear(c.values)
	for i, count := range c.counts {
		sum, row := c.sums[i*c.width:][:c.width], c.rows(i, i+1)
		var largest float32
		for _, f := range sum {
			largest = max(largest, abs(f))
		}
		c.scales[i], c.inverse[i] = 0, 0
		if largest == 0 {
			continue
		}
		square := 0
		for j, f := range sum {
			row[j] = int8(math.RoundToEven(float64(f / largest * 127)))
			square += int(row[j]) * int(row[j])
		}
		c.scales[i], c.inverse[i] = largest/127/float32(count), 1/sqrt(float32(square))
	}
	clear(c.sums)
	clear(c.counts)
}

// group clusters the centres, if there are many.
func (c *centres) group() {
	n := len(c.scales)
	if n < minGroupedCentres {
		return
	}
	c.members = make([][]int, int(math.Sqrt(float64(groupsTried*n))))
	c.groups = train(Rows{Width: c.width, Scales: c.inverse, Read: c.rows}, len(c.members), func() bool {
		return false
	})
	c.memberRows = make([][]int8, len(c.members))
	for i := range n {
		g := c.groups.nearest(c.rows(i, i+1))
		c.members[g] = append(c.members[g], i)
		c.memberRows[g] = append(c.memberRows[g], c.rows(i, i+1)...)
	}
}

// nearest returns the centre that a row belongs to.
func (c *centres) nearest(row []int8) int {
	query := c.query[:len(row)]
	for i, v := range row {
		query[i] = int16(v)
	}
	if c.groups == nil {
		simd.Dot(query, c.values, c.dots)
		return c.nearestByDots()[0]
	}
	simd.Dot(query, c.groups.values, c.groups.dots)
	best, highest := 0, float32(-math.MaxFloat32)
	for _, g := range c.groups.nearestByDots() {
		members := c.members[g]
		simd.Dot(query, c.memberRows[g], c.dots[:len(members)])
		for j, i := range members {
			if score := float32(c.dots[j]) * c.inverse[i]; score > highest {
				best, highest = i, score
			}
		}
	}
	return best
}

// nearestByDots returns the centres with the highest cosines according to dots, the nearest first.
func (c *centres) nearestByDots() (best [groupsTried]int) {
	var scores [groupsTried]float32
	for i := range scores {
		scores[i] = -math.MaxFloat32
	}

	for i, dot := range c.dots {
		score, at := float32(dot)*c.inverse[i], groupsTried-1
		if score <= scores[at] {
			continue
		}
		for ; at > 0 && score > scores[at-1]; at-- {
			best[at], scores[at] = best[at-1], scores[at-1]
		}
		best[at], scores[at] = i, score
	}
	return best
}
