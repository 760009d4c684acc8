package records

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/domain/dotted"
	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/sheet"
)

// As a price, 1.10 is 1.1. As a version or a section it is not, and a filter for the one would admit the other.

var (
	twoParts     = lazyregexp.New(`^\d+\.\d+$`)
	furtherParts = lazyregexp.New(`^\d+\.\d{1,2}(\.(\d{1,2}|x)\b|-?(alpha|beta|rc|dev|pre))|^v\d+\.\d`)
	paddedPart   = lazyregexp.New(`^\d+\.0\d+$`) // as in 3.05 or 3.00
	trailingZero = lazyregexp.New(`^-?\d+\.\d*0$`)
	shortPart    = lazyregexp.New(`^\d+\.\d$`)
	roundPart    = lazyregexp.New(`^\d+\.([3-9]0|75|95|99)$`)
)

// findVersion returns a cell which shows that a column of numbers has versions, or "".
func findVersion(name string, cells []sheet.Cell) string {
	first := func(pattern *lazyregexp.Regexp) string {
		isMatch := func(c sheet.Cell) bool { return c.Type != sheet.Number && pattern.MatchString(c.Text) }
		if at := slices.IndexFunc(cells, isMatch); at >= 0 {
			return cells[at].Text
		}
		return ""
	}

	switch name = fold(name); {
	case first(twoParts) == "" || dotted.NamesAmount(name):
		return ""
	case dotted.NamesVersion(name):
		return first(twoParts)
	case first(paddedPart) != "":
		return ""
	case first(furtherParts) != "":
		return first(furtherParts)
	}

	return findUnevenZero(cells)
}

// findUnevenZero returns a cell such as 3.10 in a column that also has 3.8. A program would write 3.80 or 3.1. People
// are less consistent, so it returns "" if another cell looks like an amount.
func findUnevenZero(cells []sheet.Cell) (version string) {
	written, hasShortPart := make(map[string]bool, len(cells)), false
	for _, c := range cells {
		written[c.Text] = true
		hasShortPart = hasShortPart || shortPart.MatchString(c.Text)
	}

	for _, c := range cells {
		hasTwin := hasTrailingZero(c) && written[strings.TrimRight(c.Text, "0")]
		isCounted := written[previousVersion(c.Text)] // 2.50 is a likely version only after 2.49
		switch {
		case hasTwin, hasShortPart && hasTrailingZero(c) && (isCounted || strings.HasSuffix(c.Text, ".10")):
			version = cmp.Or(version, c.Text)
		case roundPart.MatchString(c.Text) && !isCounted:
			return ""
		}
	}
	return version
}

// previousVersion returns 2.49 for 2.50.
func previousVersion(text string) string {
	major, minor, _ := strings.Cut(text, ".")
	n, _ := strconv.Atoi(minor)
	return major + "." + strconv.Itoa(n-1)
}

func hasTrailingZero(c sheet.Cell) bool { return trailingZero.MatchString(c.Text) }
