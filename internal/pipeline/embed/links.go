package embed

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/mdscan"
)

// shortPassageBytes is the length up to which a passage keeps its addresses. It is cheap to embed, and an address may
// be most of what it says.
const shortPassageBytes = 256

// linkAddress tells the target of a link from the argument in source code such as handlers[i](request).
var linkAddress = lazyregexp.New(`^(https?://|#|\.{0,2}/)|\.(mdx?|html?|pdf|png|jpe?g|gif|svg)([#?]|$)`)

// omitLinkAddresses replaces the Markdown links and images of a passage with their labels, because an address takes
// many tokens and adds little meaning. Addresses that a reader sees remain: bare URLs, and those in code.
func omitLinkAddresses(passage string) string {
	if len(passage) <= shortPassageBytes || !strings.Contains(passage, "](") {
		return passage
	}

	var out strings.Builder
	for part, code := range mdscan.Parts(passage) {
		if code == nil {
			part = replaceLinksWithLabels(part)
		}
		out.WriteString(part)
	}
	return out.String()
}

func replaceLinksWithLabels(line string) string {
	type span struct{ start, end int }
	var cuts []span
	for _, in := range mdscan.Inlines(line) {
		// Without a label, only the address says what a link is about.
		if in.Kind != mdscan.Link || isBlank(in.Label) || !linkAddress.MatchString(in.URL) {
			continue
		}
		label := in.Start + strings.IndexByte(line[in.Start:], '[') + 1
		cuts = append(cuts, span{in.Start, label}, span{label + len(in.Label), in.End})
	}

	// An image within a label is listed before its link.
	slices.SortFunc(cuts, func(a, b span) int { return a.start - b.start })

	var out strings.Builder
	end := 0
	for _, cut := range cuts {
		out.WriteString(line[end:max(end, cut.start)])
		end = max(end, cut.end)
	}
	return out.String() + line[end:]
}
