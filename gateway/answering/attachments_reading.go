package answering

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"
	"unicode"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/answering/prompts"
	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/domain/attachment"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// The shares of attachments in the room of a prompt. The knowledge base gets the rest.
const (
	singlePercent = 75 // if they then fit into one prompt
	partPercent   = 60
	resultPercent = 40 // at most, for the result of a query over them
	smallShare    = 5  // files with 1/smallShare in all are in every part, like a checklist beside a long contract
)

// maxShrinkage bounds the extra calls that make up for smaller prompts after an overflow.
const maxShrinkage = 4

// reading is which passages of the attachments the LLM reads.
type reading struct {
	parts    [][]*v1.Hit // one for each call
	gaps     []string
	isLookup bool // it has only the best matches, although more could be read

	isAbridged bool // it has only some rows of a table that was calculated
}

type readingOptions struct {
	room      int // bytes for passages in one prompt
	queries   []string
	page      int32 // that the question names, or 0
	isLookup  bool  // one part is enough
	shrinkage int   // how many times smaller than configured the prompts are, or 0

	calculated calculation
}

// chooseReading divides some files into parts. If they are too long for that, it keeps what matches the queries best.
func chooseReading(files []*attachment.File, o readingOptions) (out reading) {
	var result []*v1.Hit
	if o.calculated.hit != nil {
		result = []*v1.Hit{fitResult(o.calculated.hit, o.room*resultPercent/100, &out)}
	}

	var small, long, calculated []*v1.Hit
	for _, f := range files {
		switch hits := hitsOf(f); {
		case promptBytesOf(small...)+promptBytesOf(hits...) <= o.room/smallShare:
			small = append(small, hits...)
		case slices.Contains(o.calculated.read, f):
			calculated = append(calculated, hits...)
		default:
			long = append(long, hits...)
		}
	}
	small = slices.Concat(result, small)

	// The result stands for the rows that do not fit. If they were read in parts, each part would answer again.
	singleBytes := o.room * singlePercent / 100
	left := singleBytes - promptBytesOf(small...) - promptBytesOf(long...)
	if promptBytesOf(calculated...) > max(left, 0) {
		calculated, out.isAbridged = firstThatFit(rankPassages(calculated, o), min(left, o.room/smallShare)), true
	}
	if all := slices.Concat(small, calculated, long); len(long) == 0 || promptBytesOf(all...) <= singleBytes {
		out.parts = [][]*v1.Hit{all}
		return out
	}

	partBytes, maxParts := max(o.room*partPercent/100-promptBytesOf(small...), o.room/smallShare), prompts.MaxParts
	maxParts *= min(max(o.shrinkage, 1), maxShrinkage)
	if out.isLookup = o.isLookup; o.isLookup {
		maxParts = 1
	}

	parts := divide(long, partBytes)
	if len(parts) > maxParts {
		best := rankPassages(long, o)

		// No passage is cut, so how many of them fit shows only when they are divided.
		count := sort.Search(len(best), func(last int) bool { return len(divide(best[:last+1], partBytes)) > maxParts })
		parts = divide(best[:count], partBytes)
		out.gaps = append(out.gaps, describeOmissions(files, best[count:], !o.isLookup)...)
	}

	for _, part := range parts {
		out.parts = append(out.parts, slices.Concat(small, part))
	}
	return out
}

// fitResult cuts a long result between its rows, so that it leaves room for the files.
func fitResult(result *v1.Hit, maxBytes int, out *reading) *v1.Hit {
	if len(result.GetText()) <= maxBytes {
		return result
	}
	out.gaps = append(out.gaps, "Only the beginning of a long calculation was read.")

	text := clip.Bytes(result.GetText(), maxBytes)
	result = proto.CloneOf(result)
	result.Text = text[:strings.LastIndexByte(text, '\n')+1] + "[The rest is not shown.]"
	return result
}

func firstThatFit(hits []*v1.Hit, maxBytes int) []*v1.Hit {
	for i, h := range hits {
		if maxBytes -= promptBytesOf(h); maxBytes < 0 {
			return hits[:i]
		}
	}
	return hits
}

func hitsOf(f *attachment.File) []*v1.Hit {
	hits := make([]*v1.Hit, len(f.Chunks))
	for i, c := range f.Chunks {
		hits[i] = &v1.Hit{
			Attachment:  f.ID,
			DisplayName: f.Name,
			MediaType:   f.MediaType,
			ChunkCount:  int32(len(f.Chunks)),

			Chunk:    int32(i),
			Text:     c.Text,
			Headings: c.Headings,
			Page:     c.Page,
			Start:    c.Start,
			End:      c.End,
		}
	}
	return hits
}

// divide fills parts in reading order. All files advance at the same pace, so that the corresponding sections of two
// versions of a contract meet in one part.
func divide(hits []*v1.Hit, partBytes int) (parts [][]*v1.Hit) {
	left := 0
	for _, h := range slices.SortedStableFunc(slices.Values(hits), byProgress) {
		size := promptBytesOf(h)
		if size > left {
			parts, left = append(parts, nil), partBytes
		}
		parts[len(parts)-1] = append(parts[len(parts)-1], h)
		left -= size
	}
	return parts
}

func byProgress(a, b *v1.Hit) int {
	progress := func(h *v1.Hit) float64 { return float64(h.GetChunk()) / float64(h.GetChunkCount()) }
	return cmp.Or(cmp.Compare(progress(a), progress(b)), cmp.Compare(a.GetAttachment(), b.GetAttachment()))
}

// rankPassages orders passages by BM25, without normalizing their similar lengths. A named page comes first, and then
// the beginning of each file, which says what it is.
func rankPassages(hits []*v1.Hit, o readingOptions) []*v1.Hit {
	const k1 = 1.2

	texts := make([]string, len(hits))
	for i, h := range hits {
		texts[i] = strings.ToLower(strings.Join(h.GetHeadings(), " ") + " " + h.GetText())
	}

	scores := make(map[*v1.Hit]float64, len(hits))
	counts := make([]float64, len(hits))
	for _, term := range termsOf(strings.Join(o.queries, " ")) {
		var matching float64
		for i, text := range texts {
			counts[i] = float64(strings.Count(text, term))
			matching += min(counts[i], 1)
		}

		idf := math.Log(1 + (float64(len(hits))-matching+0.5)/(matching+0.5))
		for i, h := range hits {
			scores[h] += idf * counts[i] / (counts[i] + k1)
		}
	}

	for _, h := range hits {
		switch {
		case o.page > 0 && h.GetPage() == o.page:
			scores[h] = math.Inf(1)
		case h.GetChunk() == 0 && !o.isLookup:
			scores[h] = math.MaxFloat64
		}
	}

	return slices.SortedFunc(slices.Values(hits), func(a, b *v1.Hit) int {
		return cmp.Or(cmp.Compare(scores[b], scores[a]), byProgress(a, b))
	})
}

// termsOf returns what to look for in a file, which has no index: the beginnings of words, which also match their
// other forms, and pairs of characters in scripts without spaces.
func termsOf(query string) (terms []string) {
	const stemRunes, maxTerms = 6, 64

	add := func(term string) {
		if len(terms) < maxTerms && !slices.Contains(terms, term) {
			terms = append(terms, term)
		}
	}
	isUnspaced := func(r rune) bool { return unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Thai) }

	for _, word := range wordsOf(query) {
		switch runes := []rune(word); {
		case len(runes) > 1 && slices.ContainsFunc(runes, isUnspaced):
			for at := range len(runes) - 1 {
				add(string(runes[at : at+2]))
			}
		case slices.ContainsFunc(runes, unicode.IsDigit):
			add(word)
		default:
			add(string(runes[:min(len(runes), stemRunes)]))
		}
	}
	return terms
}

// describeOmissions tells the reader which passages the LLM has not read.
func describeOmissions(files []*attachment.File, omitted []*v1.Hit, namesPages bool) (gaps []string) {
	for _, f := range files {
		var pages []int32
		for _, h := range omitted {
			if h.GetAttachment() == f.ID {
				pages = append(pages, h.GetPage())
			}
		}
		if len(pages) == 0 {
			continue
		}

		gap := fmt.Sprintf("Of the attachment %q, only the %d best-matching of %d passages were read.",
			f.Name, len(f.Chunks)-len(pages), len(f.Chunks))
		if slices.Sort(pages); namesPages && pages[0] > 0 {
			gap += " Text was left out on these pages: " + pageRanges(slices.Compact(pages)) + "."
		}
		gaps = append(gaps, gap)
	}
	return gaps
}

// pageRanges writes sorted pages like "2, 5–9".
func pageRanges(pages []int32) string {
	const maxBytes = 200

	var ranges []string
	for first := 0; first < len(pages); {
		last := first
		for last+1 < len(pages) && pages[last+1] == pages[last]+1 {
			last++
		}

		text := fmt.Sprint(pages[first])
		if last > first {
			text += fmt.Sprintf("–%d", pages[last])
		}
		ranges, first = append(ranges, text), last+1
	}
	return clip.Middle(strings.Join(ranges, ", "), maxBytes, " … ")
}
