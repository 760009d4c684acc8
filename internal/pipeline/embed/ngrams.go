package embed

import (
	"math"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// ngramDims is the length of an n-gram vector, that of the model's, so that one
// index layout serves both spaces.
const ngramDims = 512

const (
	minGram, maxGram = 2, 4 // characters, for alphabets
	minHan, maxHan   = 1, 2 // characters, for scripts whose letters are words or syllables

	// Many n-grams collide in 512 buckets, so long passages are split into windows. On German
	// passages of 500 characters, nDCG@10 was 0.88 without windows and 0.93 with these; on Chinese
	// passages of 180, it was 0.93 and 0.98.
	ngramWindow = 300 // characters
	ngramStride = 225
	syllabic    = 3 // weight of one syllabic character, in characters
)

// ngramWindows returns the vectors of a passage, one for each window.
func ngramWindows(text string) [][]float32 {
	runes := []rune(text)
	var out [][]float32
	for start := 0; ; start = advance(runes, start, ngramStride) {
		end := advance(runes, start, ngramWindow)
		if part := string(runes[start:end]); !isBlank(part) {
			out = append(out, ngramVector(part))
		}
		if end == len(runes) {
			return out
		}
	}
}

// advance moves length characters forward, and then to the next space if one is within a word's length.
func advance(runes []rune, from, length int) int {
	const word = 24
	at := from
	for ; at < len(runes) && length > 0; at++ {
		length--
		if isSyllabic(runes[at]) {
			length -= syllabic - 1
		}
	}
	for i := at; i < min(at+word, len(runes)); i++ {
		if unicode.IsSpace(runes[i]) {
			return i
		}
	}
	return at
}

// ngramVector hashes the character n-grams of text to a unit vector. The hash gives each n-gram a
// bucket and a sign, so collisions cancel on average. The weight is 1 + ln(count), so frequent
// suffixes do not dominate the stems.
func ngramVector(text string) []float32 {
	counts := countGrams(text)
	sums := make([]float64, ngramDims)
	for hash, n := range counts {
		// Weights are summed in random map order. Rounding them to 2⁻²⁰ makes the sum exact and
		// the vector reproducible.
		weight := math.Round((1+math.Log(float64(n)))*(1<<20)) / (1 << 20)
		if hash>>63 == 1 {
			weight = -weight
		}
		sums[hash%ngramDims] += weight
	}
	out := make([]float32, ngramDims)
	total := 0.0
	for _, v := range sums {
		total += v * v
	}
	if total == 0 { // everything cancelled; any unit vector will do
		out[0] = 1
		return out
	}
	for i, v := range sums {
		out[i] = float32(v / math.Sqrt(total))
	}
	return out
}

// countGrams counts the n-grams of the words of text by their hash, or of
// everything but spaces when there is no word.
func countGrams(text string) map[uint64]int {
	text = strings.ToLower(norm.NFKC.String(strings.ToValidUTF8(text, "\uFFFD")))
	counts := map[uint64]int{}
	eachRun(text, isWordRune, func(run []rune) { addGrams(counts, run) })
	if len(counts) == 0 {
		notSpace := func(r rune) bool { return !unicode.IsSpace(r) }
		eachRun(text, notSpace, func(run []rune) { addGrams(counts, run) })
	}
	return counts
}

func isWordRune(r rune) bool {
	return unicode.IsLetter(r) || unicode.IsNumber(r) || unicode.IsMark(r)
}

// eachRun calls f with each longest run of wanted characters that are all
// syllabic or all not, with a space at both ends of the latter. f must not keep
// the run.
func eachRun(text string, wanted func(rune) bool, f func([]rune)) {
	run := []rune{' '}
	flush := func() {
		if len(run) > 1 {
			f(append(run, ' '))
		}
		run = run[:1]
	}
	for _, r := range text {
		if !wanted(r) {
			flush()
			continue
		}
		if len(run) > 1 && isSyllabic(r) != isSyllabic(run[len(run)-1]) {
			flush()
		}
		run = append(run, r)
	}
	flush()
}

func isSyllabic(r rune) bool {
	return unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul)
}

func addGrams(counts map[uint64]int, run []rune) {
	shortest, longest := minGram, maxGram
	if isSyllabic(run[1]) {
		shortest, longest = minHan, maxHan
		run = run[1 : len(run)-1]
	}
	for start := range run {
		hash := uint64(fnvOffset)
		for n, r := range run[start:min(start+longest, len(run))] {
			hash = (hash ^ uint64(r)) * fnvPrime
			if n+1 >= shortest {
				counts[mix(hash)]++
			}
		}
	}
}

// FNV-1a over code points; the numbers are those of its 64-bit definition.
const (
	fnvOffset = 14695981039346656037
	fnvPrime  = 1099511628211
)

// mix is MurmurHash3's finalizer. It spreads entropy over all bits, because bucket and sign are
// taken from opposite ends.
func mix(h uint64) uint64 {
	h ^= h >> 33
	h *= 0xff51afd7ed558ccd
	h ^= h >> 33
	h *= 0xc4ceb9fe1a85ec53
	return h ^ h>>33
}
