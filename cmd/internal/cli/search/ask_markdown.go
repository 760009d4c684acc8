package search

import (
	"html"
	"regexp"
	"strings"

	"granary.dev/granary/internal/mdscan"
)

// entity matches only complete entities, because a URL may have a parameter such as &copy=1.
var entity = regexp.MustCompile(`&#?\w+;`)

// forTerminal decodes the entities in the prose of a statement. Code stays as it is, but leaves its list's indentation
// behind, so that it can be pasted.
func forTerminal(markdown string) string {
	decode := func(prose string) string { return entity.ReplaceAllStringFunc(prose, html.UnescapeString) }

	return mdscan.Map(markdown, decode, func(code string) string {
		block := mdscan.BlockAt("", code)
		if block == nil || block.Prefix == "" {
			return code
		}

		marker := strings.TrimRight(block.Prefix, " >")
		block.Prefix = ""
		return marker + block.Markdown(marker)
	})
}
