package records

import (
	"regexp"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline/sheet"
)

// As a price, 1.10 is 1.1. As a version or a section it is not, and a filter for the one would admit the other.

var (
	twoParts     = regexp.MustCompile(`^\d+\.\d+$`)
	furtherParts = regexp.MustCompile(`^\d+\.\d{1,2}(\.(\d{1,2}|x)\b|-?(alpha|beta|rc|dev|pre))|^v\d+\.\d`)
	paddedPart   = regexp.MustCompile(`^\d+\.0\d+$`) // as in 3.05 or 3.00
	trailingZero = regexp.MustCompile(`^-?\d+\.\d*0$`)

	versionName = regexp.MustCompile(
		`(version|release|revision|firmware|chapter|clause|^section|^ver|^rev)(no|number)?$`,
	)
	amountName = regexp.MustCompile(`price|cost|amount|total|fee|rate|rating|score|weight|conversion`)
)

// findVersion returns a cell which shows that a column of numbers has versions, or "".
func findVersion(name string, cells []sheet.Cell) string {
	first := func(pattern *regexp.Regexp) string {
		isMatch := func(c sheet.Cell) bool { return c.Type != sheet.Number && pattern.MatchString(c.Text) }
		if at := slices.IndexFunc(cells, isMatch); at >= 0 {
			return cells[at].Text
		}
		return ""
	}

	switch name = fold(name); {
	case first(twoParts) == "" || amountName.MatchString(name):
		return ""
	case versionName.MatchString(name):
		return first(twoParts)
	case first(paddedPart) != "":
		return ""
	case first(furtherParts) != "":
		return first(furtherParts)
	}

	// A program writes one number in one way.
	written := make(map[string]bool, len(cells))
	for _, c := range cells {
		written[c.Text] = true
	}
	for _, c := range cells {
		if trailingZero.MatchString(c.Text) && written[strings.TrimRight(c.Text, "0")] {
			return c.Text
		}
	}
	return ""
}

func hasTrailingZero(c sheet.Cell) bool { return trailingZero.MatchString(c.Text) }
