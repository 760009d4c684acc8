package inprocess

import (
	"fmt"
	"strings"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// CorrectionNote tells a reader which words of a query were corrected. It returns "" if none was.
func CorrectionNote(corrections []*v1.Correction) string {
	var pairs []string
	for _, c := range corrections {
		pair := fmt.Sprintf("%q to %q", c.GetOriginal(), c.GetCorrected())
		if c.GetAdditional() {
			pair += " (both were searched)"
		}
		pairs = append(pairs, pair)
	}
	if len(pairs) == 0 {
		return ""
	}
	return "Corrected " + strings.Join(pairs, ", ") + ". Put a word in quotation marks to search for it as typed."
}
