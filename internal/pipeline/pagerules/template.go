package pagerules

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/crc32"
	"mime"
	"slices"
	"strings"
)

const (
	// SamplePages is how many pages of a site a [Template] needs at most.
	SamplePages = 12
	// MinPages is the fewest pages that a block of the template is on. They must also be minShare percent of the sample.
	MinPages = 4
	minShare = 75
	// minSpan is the fewest bytes of adjacent blocks that are clutter. Less may be a fact, such as "In stock".
	minSpan = 40
	// A page that shares more prose than this, and has little else, is an edition of one text.
	maxSharedProse = 2000

	// repeatedParameter has a page's checksum and the spans of its repeated blocks, as in 1c291ca3.4-31.80-97.
	repeatedParameter = "repeated"
	maxMediaType      = 255 // bytes; the API's limit
)

// Template is the blocks of text that repeat across the pages of a site. The zero value has none.
type Template struct {
	pages  map[uint64]bool // by the sum of their blocks' hashes, so that copies count once
	blocks map[uint64]occurrence
}

type occurrence struct {
	pages       int
	first, last string // addresses
}

// Learn adds a page to the sample. The first page with a block keeps it, so that the site loses no text.
func (t *Template) Learn(address, mediaType string, page []byte) {
	if kind, _, _ := mime.ParseMediaType(mediaType); !isHTML(kind) {
		return
	}
	if t.pages == nil {
		t.pages, t.blocks = make(map[uint64]bool), make(map[uint64]occurrence)
	}
	blocks, sum := blocksOf(string(page)), uint64(0)
	for _, b := range blocks {
		sum += b.hash
	}
	if len(blocks) == 0 || t.pages[sum] {
		return
	}
	t.pages[sum] = true
	for _, b := range blocks {
		if o := t.blocks[b.hash]; o.last != address {
			t.blocks[b.hash] = occurrence{o.pages + 1, cmp.Or(o.first, address), address}
		}
	}
}

// Mark returns the media type of a page with a parameter that names its repeated blocks, as far as they fit.
// It is safe for concurrent use.
func (t *Template) Mark(address, mediaType string, page []byte) string {
	const escape = 0x1b // ISO 2022 encodes letters with bytes that look like tags
	kind, params, err := mime.ParseMediaType(mediaType)
	if err != nil || !isHTML(kind) || len(t.pages) < MinPages || bytes.IndexByte(page, escape) >= 0 {
		return mediaType
	}
	spans := t.repeatedSpans(address, blocksOf(string(page)))
	slices.SortStableFunc(spans, func(a, b span) int { return b.bytes - a.bytes })
	params[repeatedParameter] = checksum(page)
	for _, s := range spans {
		params[repeatedParameter] += fmt.Sprintf(".%d-%d", s.first, s.last)
		marked := mime.FormatMediaType(kind, params)
		if marked == "" || len(marked) > maxMediaType {
			break
		}
		mediaType = marked
	}
	return mediaType
}

func checksum(page []byte) string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE(page)) }

// span is adjacent blocks, by their numbers.
type span struct{ first, last, bytes int }

func (t *Template) repeatedSpans(address string, blocks []block) (spans []span) {
	own, shared, start := 0, 0, 0
	for i, b := range blocks {
		if o := t.blocks[b.hash]; !b.fixed && o.first != address && o.pages >= MinPages &&
			100*o.pages >= minShare*len(t.pages) {
			shared += b.prose
			continue
		}
		end := i
		for end > start && blocks[end-1].introduces() {
			end--
		}
		spans, own, start = appendSpan(spans, blocks[start:end]), own+b.bytes, i+1
	}
	if own == 0 || shared > maxSharedProse && shared > 4*own {
		return nil
	}
	return appendSpan(spans, blocks[start:])
}

func appendSpan(spans []span, blocks []block) []span {
	size := 0
	for _, b := range blocks {
		size += b.bytes
	}
	if size < minSpan {
		return spans
	}
	return append(spans, span{blocks[0].number, blocks[len(blocks)-1].number, size})
}

// HasRepeated reports whether a media type may name repeated blocks.
func HasRepeated(mediaType string) bool {
	return len(mediaType) <= maxMediaType && strings.Contains(mediaType, repeatedParameter+"=")
}

// DropRepeated returns the decoded source of a page without the text of the blocks that [Template.Mark] has named.
// If the page was fetched again and has changed, they are other blocks, and it drops nothing.
func DropRepeated(mediaType string, page []byte, decoded string) string {
	_, params, _ := mime.ParseMediaType(mediaType) // an invalid type has no parameters
	list, ok := strings.CutPrefix(params[repeatedParameter], checksum(page)+".")
	if !ok {
		return decoded
	}
	var spans []span
	for part := range strings.SplitSeq(list, ".") {
		var s span
		if _, err := fmt.Sscanf(part, "%d-%d", &s.first, &s.last); err != nil {
			return decoded
		}
		spans = append(spans, s)
	}
	var out strings.Builder
	out.Grow(len(decoded))
	eachToken(decoded, func(t token) {
		if !t.visible ||
			!slices.ContainsFunc(spans, func(s span) bool { return s.first <= t.block && t.block <= s.last }) {
			out.WriteString(t.raw)
		}
	})
	return out.String()
}
