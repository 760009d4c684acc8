package markdown

import (
	"fmt"
	"net/url"
	"sort"
	"strconv"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/internal/pipeline"
)

const (
	// linksPrefix precedes "START:END:URL" for each link, separated by commas. Offsets count bytes of the chunk's text.
	// The URL is escaped, because "#", "|" and spaces have a meaning in a layout.
	linksPrefix = " l="

	// The bounds of that annotation, for one chunk and for all of a document, whose relative URLs grow by their base.
	maxChunkLinkBytes    = 16 << 10
	maxDocumentLinkBytes = 2 * pipeline.MaxLinksBytes
)

var linkEscaper = strings.NewReplacer("%", "%25", ",", "%2C", "#", "%23", "|", "%7C", " ", "%20")

// SetLinks records in each chunk's layout the links that start in it. resolve returns the URL to store, or "" to drop a
// link. It belongs to storage format 7.
func SetLinks(blocks []pipeline.Block, chunks []pipeline.Chunk, resolve func(reference string) string) {
	var links []pipeline.Link
	for _, b := range blocks {
		for _, l := range b.Links {
			links = append(links, pipeline.Link{Start: b.Start + l.Start, End: b.Start + l.End, URL: l.URL})
		}
	}

	room := maxDocumentLinkBytes
	for i := range chunks {
		c := &chunks[i]
		first := sort.Search(len(links), func(i int) bool { return links[i].Start >= c.Start })

		var list []byte
		for _, l := range links[first:] {
			if l.Start >= c.End || len(list) >= min(room, maxChunkLinkBytes) {
				break
			}
			if target := resolve(l.URL); target != "" {
				start, end := offsetIn(c, l.Start), offsetIn(c, min(l.End, c.End))
				list = fmt.Appendf(list, ",%d:%d:%s", start, end, linkEscaper.Replace(target))
			}
		}

		if len(list) > 0 {
			c.Layout += linksPrefix + string(list[1:])
			room -= len(list)
		}
	}
}

// LinksOf returns the links that [SetLinks] has recorded in the layout of a chunk, with offsets into its text.
func LinksOf(layout, text string) (links []pipeline.Link) {
	for _, value := range annotation(layout, linksPrefix) {
		start, rest, _ := strings.Cut(value, ":")
		end, escaped, _ := strings.Cut(rest, ":")

		var l pipeline.Link
		l.Start, _ = strconv.Atoi(start)
		l.End, _ = strconv.Atoi(end)
		l.URL, _ = url.PathUnescape(escaped)
		if 0 <= l.Start && l.Start < l.End && l.End <= len(text) && utf8.ValidString(text[l.Start:l.End]) {
			links = append(links, l)
		}
	}
	return links
}
