// Package charsetguess detects the legacy (pre-Unicode) charset of a text.
//
// Authority: none. The words that contain non-ASCII bytes are decoded in every candidate charset. Each decoding
// gets a cost in bits, from letter bigram models of the languages that use the charset, and the lowest cost
// wins. All decodings cover the same bytes, so the margin over the runner-up measures the confidence.
//
// Invariants: a guess is a pure function of the bytes, and takes one pass over them besides a bounded
// amount of work.
package charsetguess

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"
)

// Result is a detected charset. Names are those of WHATWG, or of IANA for DOS code pages.
type Result struct {
	Charset string
	Next    string // the most likely charset that decodes to a different text
	Sure    bool   // Next is far less likely, and the text fits a language
}

// bits is the cost of one bit. Costs are integers, in quarters of a bit.
const bits = 4

const (
	sureMargin    = 14 * bits     // margin for Sure: the runner-up is 16,000 times less likely
	sureFit       = 13 * bits / 2 // maximum cost of a byte for Sure; prose costs four to five bits
	abandonMargin = 100 * bits    // scoring stops for a decoding this far behind the best
	foreignWord   = 8 * bits      // penalty for a name or quotation from another language of the charset
	maxContext    = 16 * bits     // maximum penalty that ASCII words can give a language
)

// candidate is a charset with the languages that were written in it.
type candidate struct {
	name      string
	encoding  encoding.Encoding
	rarity    int // prior cost in bits, relative to windows-1252
	languages string
}

func candidates() []candidate {
	const (
		western  = "en ca da de es fi fr is it nb nl pt sq sv"
		central  = "cs de hr hu pl ro sk sl"
		cyrillic = "be bg mk ru sr uk"
	)
	return []candidate{
		{"windows-1252", charmap.Windows1252, 0, western + " et"},
		{"windows-1250", charmap.Windows1250, 3, central},
		{"windows-1251", charmap.Windows1251, 2, cyrillic},
		{"windows-1253", charmap.Windows1253, 5, "el"},
		{"windows-1254", charmap.Windows1254, 4, "tr"},
		{"windows-1255", charmap.Windows1255, 5, "he"},
		{"windows-1256", charmap.Windows1256, 5, "ar fa fr"},
		{"windows-1257", charmap.Windows1257, 6, "et lt lv"},
		{"windows-874", charmap.Windows874, 5, "th"},
		{"iso-8859-2", charmap.ISO8859_2, 5, central},
		{"iso-8859-5", charmap.ISO8859_5, 8, cyrillic},
		{"iso-8859-6", charmap.ISO8859_6, 9, "ar"},
		{"iso-8859-7", charmap.ISO8859_7, 6, "el"},
		{"iso-8859-13", charmap.ISO8859_13, 10, "et lt lv"},
		{"iso-8859-15", charmap.ISO8859_15, 6, western + " et"},
		{"koi8-r", charmap.KOI8R, 5, "bg ru"},
		{"koi8-u", charmap.KOI8U, 8, "uk"},
		{"ibm437", charmap.CodePage437, 7, western},
		{"ibm850", charmap.CodePage850, 6, western},
		{"ibm852", charmap.CodePage852, 8, central},
		{"ibm855", charmap.CodePage855, 12, cyrillic},
		{"ibm866", charmap.CodePage866, 6, "be bg ru uk"},
		{"macintosh", charmap.Macintosh, 6, western},
		{"x-mac-cyrillic", charmap.MacintoshCyrillic, 10, cyrillic},
		{"shift_jis", japanese.ShiftJIS, 3, "ja"},
		{"euc-jp", japanese.EUCJP, 5, "ja"},
		{"euc-kr", korean.EUCKR, 4, "ko"},
		{"gb18030", simplifiedchinese.GB18030, 2, "zh tw"},
		{"big5", traditionalchinese.Big5, 4, "tw"},
	}
}

// decoding is the sample decoded in one charset.
type decoding struct {
	charset string
	words   [][]rune
	cost    int
	fits    bool
}

// Guess detects the charset of raw, which must not be UTF-8 or another Unicode encoding.
func Guess(raw []byte) Result { return guessAmong(raw, candidates()) }

// GuessCodePage detects the encoding of file names in a ZIP archive. Windows writes them in a DOS code page,
// and a few programs use a Windows code page.
func GuessCodePage(names []byte) encoding.Encoding {
	rarity := map[string]int{
		"ibm437":       0,
		"ibm850":       1,
		"ibm852":       4,
		"ibm866":       2,
		"shift_jis":    2,
		"gb18030":      2,
		"big5":         4,
		"euc-kr":       4,
		"windows-874":  6,
		"windows-1252": 6,
		"windows-1251": 8,
	}
	var pages []candidate
	for _, c := range candidates() {
		if r, ok := rarity[c.name]; ok {
			c.rarity = r
			pages = append(pages, c)
		}
	}
	best := guessAmong(names, pages).Charset
	return pages[slices.IndexFunc(pages, func(c candidate) bool { return c.name == best })].encoding
}

func guessAmong(raw []byte, charsets []candidate) Result {
	s, m := sampleOf(raw), loadModel()
	context := m.contextCosts(s.plain)
	var decodings []decoding
	limit := math.MaxInt
	for _, c := range charsets {
		r := decoding{charset: c.name, words: s.decode(c.encoding)}
		m.score(&r, s, strings.Fields(c.languages), context, limit)
		r.cost += c.rarity * bits
		limit = min(limit, r.cost+abandonMargin)
		decodings = append(decodings, r)
	}
	slices.SortStableFunc(decodings, func(a, b decoding) int { return cmp.Compare(a.cost, b.cost) })
	best := decodings[0]
	for _, r := range decodings[1:] {
		if !slices.EqualFunc(r.words, best.words, slices.Equal) {
			return Result{Charset: best.charset, Next: r.charset, Sure: best.fits && r.cost-best.cost >= sureMargin}
		}
	}
	return Result{Charset: best.charset, Sure: true}
}

// contextCosts returns a penalty for each language, from how poorly the ASCII words fit it. English words
// penalize no language, because they occur in markup and in texts of any language.
func (m model) contextCosts(words [][]rune) map[string]int {
	english := make([]int, len(words))
	for i, w := range words {
		english[i] = m.english.wordCost(w, m.english)
	}
	costs, lowest := map[string]int{}, 0
	for name, l := range m.languages {
		sum := 0
		if l.latin {
			for i, w := range words {
				sum += min(0, l.wordCost(w, m.english)+bits-english[i])
			}
		}
		costs[name], lowest = sum, min(lowest, sum)
	}
	for name, sum := range costs {
		costs[name] = min((sum-lowest)/2, maxContext)
	}
	return costs
}

// score sets the cost of r to that in the best-fitting language. It stops early once the cost exceeds limit.
func (m model) score(r *decoding, s sample, languages []string, context map[string]int, limit int) {
	totals, costs := make([]int, len(languages)), make([]int, len(languages))
	spent, size := 0, 0
	for i, w := range r.words {
		for k, name := range languages {
			costs[k] = m.languages[name].wordCost(w, m.english)
		}
		lowest := slices.Min(costs)
		for k, cost := range costs {
			totals[k] += min(cost, lowest+foreignWord)
		}
		// Short words without letters, such as a dash or a pound sign, are costly even when correct, so they do
		// not count toward the fit. The end of any other short word counts as one more byte.
		if n := len(s.words[i]); n > 3 {
			spent, size = spent+lowest, size+n
		} else if slices.ContainsFunc(w, isLetter) {
			spent, size = spent+lowest, size+n+1
		}
		if slices.Min(totals) > limit {
			break
		}
	}
	for k, name := range languages {
		totals[k] += context[name]
	}
	r.cost, r.fits = slices.Min(totals), spent <= size*sureFit
}
