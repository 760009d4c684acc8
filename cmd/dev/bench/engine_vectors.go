package main

import (
	"encoding/json"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// latentDims is the intrinsic dimension of the synthetic vectors. That of real embeddings is low too.
const latentDims = 48

// syntheticEmbedder embeds the texts of a corpus in microseconds. A text is a point in a low-dimensional space: the
// sum of the directions of its fields, topics and words. That point is projected to the full dimension, and
// noise is added. So the vectors form nested clusters, and texts with the same words are close.
//
// A direction is packed into 16-bit lanes, with 1 for positive and 0 for negative, so that one addition sums
// four dimensions.
type syntheticEmbedder struct {
	directions [1 << 12][latentDims / 4]uint64
	axes       [latentDims][dims / 4]uint64
	onRequest  func(texts []string) // optional
	admits     func(texts int) bool // nil: no rate limit
}

const eachLane = 0x0001_0001_0001_0001

func newSyntheticEmbedder() *syntheticEmbedder {
	g, r := new(syntheticEmbedder), rand.New(rand.NewPCG(1, 5))
	fill := func(lanes []uint64) {
		for i := range lanes {
			lanes[i] = r.Uint64() & eachLane
		}
	}
	for i := range g.directions {
		fill(g.directions[i][:])
	}
	for i := range g.axes {
		fill(g.axes[i][:])
	}
	return g
}

// directionSum accumulates the directions of words.
type directionSum struct {
	lanes [latentDims / 4]uint64
	n     int
}

func (s *directionSum) add(g *syntheticEmbedder, word string) {
	h := uint64(0)
	for i := range len(word) {
		h = (h ^ uint64(word[i]|0x20)) * 0x9E3779B97F4A7C15
	}
	for i, lanes := range &g.directions[h>>52] {
		s.lanes[i] += lanes
	}
	s.n++
}

func (s *directionSum) unit() (z [latentDims]float64) {
	squares := 1.0
	for i := range z {
		z[i] = float64(2*int(uint16(s.lanes[i/4]>>(i%4*16))) - s.n)
		squares += z[i] * z[i]
	}
	scale := 1 / math.Sqrt(squares)
	for i := range z {
		z[i] *= scale
	}
	return z
}

// of returns the vector of text, as integers, which are fast to format and parse. It ignores short words and
// numbers, and therefore headings and document names.
func (g *syntheticEmbedder) of(text string) (v [dims]int32) {
	var topics, words directionSum
	for word := range strings.FieldsSeq(text) {
		if word = strings.TrimSuffix(word, "."); len(word) < 5 || word[len(word)-1] <= '9' {
			continue
		}
		words.add(g, word)
		if len(word) == 3*syllable+len(topicEnding) {
			topics.add(g, word[:syllable])
			topics.add(g, word[:2*syllable])
		}
	}
	var sum [dims / 4]uint64
	topicPart, wordPart, total := topics.unit(), words.unit(), int32(0)
	for j := range g.axes {
		z := int32(math.Round(60 * (topicPart[j] + 0.7*wordPart[j]) / math.Sqrt(1+float64(j)/4)))
		for i, lanes := range &g.axes[j] {
			sum[i] += lanes * uint64(z)
		}
		total += z
	}
	const middle = 1 << 15 // a bias for each lane, so that negative sums do not borrow from the next lane
	noise := words.lanes[0] ^ words.lanes[1]<<8
	for i := range v {
		noise = noise*6364136223846793005 + 1
		v[i] = 2*(int32(uint16((sum[i/4]+middle*eachLane)>>(i%4*16)))-middle) - total + int32(noise>>60) - 8
		v[i] = min(max(v[i], -99), 99)
	}
	return v
}

// appendVector appends v as a JSON array. Its values must be within ±99. It avoids branching on their signs.
func appendVector(b []byte, v [dims]int32) []byte {
	b = append(b, '[')
	for _, x := range v {
		size := max(x, -x)
		n := len(b)
		b = append(b, '-')[:n+int(uint32(x)>>31)]
		n = len(b)
		b = append(b, byte('0'+size/10))[:n+int(uint32(9-size)>>31)]
		b = append(b, byte('0'+size%10), ',')
	}
	return append(b[:len(b)-1], ']')
}

// ServeHTTP implements OpenAI's embeddings API.
func (g *syntheticEmbedder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var asked struct{ Input []string }
	if err := json.NewDecoder(r.Body).Decode(&asked); err != nil || len(asked.Input) == 0 {
		http.Error(w, "no texts", http.StatusBadRequest)
		return
	}
	if g.admits != nil && !g.admits(len(asked.Input)) {
		w.Header().Set("Retry-After", "1")
		http.Error(w, "rate limit exceeded", http.StatusTooManyRequests)
		return
	}
	if g.onRequest != nil {
		g.onRequest(asked.Input)
	}
	b := append(make([]byte, 0, len(asked.Input)*dims*4), `{"data":[`...)
	for i, text := range asked.Input {
		b = append(b, `{"index":`+strconv.Itoa(i)+`,"embedding":`...)
		b = append(appendVector(b, g.of(text)), "},"...)
	}
	b = append(b[:len(b)-1], "]}"...)
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(b)))
	_, _ = w.Write(b)
}

func product(a, b *[dims]int32) float64 {
	var sum int32
	for i, x := range a {
		sum += x * b[i]
	}
	return float64(sum)
}

// groundTruth is the ground truth for recall: the ten highest similarities for each of some queries.
type groundTruth struct {
	synthetic *syntheticEmbedder
	questions []string
	vectors   [][dims]int32
	nearest   [][10]float64 // ascending
}

// newGroundTruth compares each question with all visible passages.
func newGroundTruth(g *syntheticEmbedder, c *corpus, chunks int, visible func(passage int) bool) *groundTruth {
	const questions = 30
	t := &groundTruth{synthetic: g, nearest: make([][10]float64, questions)}
	for i := range questions {
		t.questions = append(t.questions, c.question(-1-i, chunks))
		t.vectors = append(t.vectors, g.of(t.questions[i]))
	}
	for n := range chunks {
		if !visible(n) {
			continue
		}
		v := g.of(c.passage(n))
		length := math.Sqrt(product(&v, &v))
		for i := range t.vectors {
			if near, best := product(&v, &t.vectors[i])/length, t.nearest[i][:]; near > best[0] {
				best[0] = near
				slices.Sort(best)
			}
		}
	}
	return t
}

// recall returns the recall@10 of find.
func (t *groundTruth) recall(find func(question string) ([]string, error)) (float64, error) {
	right := 0
	for i, q := range t.questions {
		texts, err := find(q)
		if err != nil {
			return 0, err
		}
		for _, text := range texts {
			if v := t.synthetic.of(text); product(&v, &t.vectors[i])/math.Sqrt(product(&v, &v)) >= t.nearest[i][0] {
				right++
			}
		}
	}
	return float64(right) / float64(10*len(t.questions)), nil
}
