package kbread

import (
	"fmt"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/filter"
)

// FilterWarning returns a warning if some of the documents that a filter has selected match it only loosely, or "".
// Releases differ in those, so a script may delete more than it used to.
func FilterWarning(expression string, selected []*kb.Document) string {
	strict, err := filter.ParseRestriction(expression)
	if err != nil || strict == nil {
		return ""
	}

	for _, d := range selected {
		if !MatchesFilter(strict, d) {
			return fmt.Sprintf(`The filter matches some documents only loosely, such as %q. type = "text/plain" `+
				`includes records, unlike type IS "text/plain", and values also match in other notations, `+
				`as "5 years" does for >= 3.`, d.ID)
		}
	}
	return ""
}
