package pdf

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	marginLines = 3 // looked at, at the top and at the bottom of a page
	minRunning  = 3 // pages that a running header is on
)

var (
	numerals   = regexp.MustCompile(`\d+`)
	pageNumber = regexp.MustCompile(
		`^(?i)[-–— ]*((page|seite|p\.|página|pagina) ?)?\d+( ?(of|von|de|di|sur|/) ?\d+)?[-–— ]*$`,
	)
	pageLabel = regexp.MustCompile(`(?i)\b(page|seite|p\.|página|pagina) $`)
	pageTotal = regexp.MustCompile(`^(?i) ?(of|von|de|di|sur|/) ?\d+( |$)`)
	unitWords = regexp.MustCompile(`(?i)thousands|millions|billions`)
)

// marginKey is the same for the occurrences of a running header.
type marginKey struct {
	text   string
	height int
}

// keysOf returns the keys under which a line may repeat: its text, and its text with each possible page
// number replaced by its offset from the page's position in the file.
func keysOf(l *pdfLine, page int) []marginKey {
	const maxOffset, maxNumerals = 40, 16
	text, height := l.text, int(l.base/8)
	if l.scanned {
		height = 0 // no two sheets lie alike
	}
	keys := []marginKey{{text, height}}
	for i, at := range numerals.FindAllStringIndex(text, maxNumerals) {
		before, number, after := text[:at[0]], text[at[0]:at[1]], text[at[1]:]
		n, err := strconv.Atoi(number)
		if err != nil || max(n-page, page-n) > maxOffset && (n >= 1000 || !pageNumber.MatchString(text)) {
			continue
		}
		outer := before == "" || after == "" && (len(l.cells) > 1 || strings.ContainsAny(text, "|·•")) ||
			i == 0 && pageNumber.MatchString(text)
		isCell := slices.ContainsFunc(l.cells, func(c pdfCell) bool {
			return strings.Contains(c.text, number) && pageNumber.MatchString(c.text)
		})
		if outer || isCell || pageLabel.MatchString(before[max(0, len(before)-12):]) ||
			pageTotal.MatchString(after) && strings.HasSuffix(before, " ") {
			keys = append(keys, marginKey{before + "#" + strconv.Itoa(n-page) + after, height})
		}
	}
	return keys
}

// margins returns the outermost lines of a page, from the top and from the bottom.
func margins(lines []pdfLine) (sides [2][]*pdfLine) {
	var all []*pdfLine
	for i := range lines {
		if lines[i].hasPosition() || lines[i].scanned && !lines[i].notHeading {
			all = append(all, &lines[i])
		}
	}
	slices.SortStableFunc(all, func(a, b *pdfLine) int { return cmp.Compare(b.base, a.base) })
	sides[0] = slices.Clone(all[:min(len(all), marginLines+1)])
	slices.SortStableFunc(all, func(a, b *pdfLine) int { return cmp.Compare(a.lastBase, b.lastBase) })
	sides[1] = all[:min(len(all), marginLines+1)]
	return sides
}

// dropRunningHeaders removes page numbers, and running headers and footers after their first
// occurrence. They repeat at the same height on several pages, and are set off from the body.
func dropRunningHeaders(pages [][]pdfLine) {
	counts, sides := map[marginKey]int{}, make([][2][]*pdfLine, len(pages))
	for i, lines := range pages {
		sides[i] = margins(lines)
		for k, l := range slices.Concat(sides[i][0], sides[i][1]) {
			if l.table == nil && (k < len(sides[i][0]) || !slices.Contains(sides[i][0], l)) {
				for _, key := range keysOf(l, i) {
					counts[key]++
				}
			}
		}
	}
	keyOf := func(l *pdfLine, page int) marginKey {
		return slices.MaxFunc(keysOf(l, page), func(a, b marginKey) int { return counts[a] - counts[b] })
	}
	body, seen := rankFontSizes(pages).body, map[marginKey]bool{}
	for i := range pages {
		var running []*pdfLine
		for _, side := range sides[i] {
			running = append(running, separatedFromBody(side, func(l *pdfLine) bool {
				large := !l.scanned && l.size > 1.3*body // a title that several pages share
				return l.table == nil && !large && !unitWords.MatchString(l.text) &&
					counts[keyOf(l, i)] >= max(minRunning, min(len(pages)/4, 6))
			})...)
		}
		for _, l := range running {
			key := keyOf(l, i)
			if l.notHeading = true; seen[key] || pageNumber.MatchString(l.text) {
				l.text, l.cells = "", nil
			}
			seen[key] = true
		}
		pages[i] = slices.DeleteFunc(pages[i], func(l pdfLine) bool { return l.text == "" })
	}
}

// separatedFromBody returns the first lines of a margin that repeat, and have a gap between them and the rest.
func separatedFromBody(side []*pdfLine, repeats func(*pdfLine) bool) (out []*pdfLine) {
	for i := 0; i+1 < len(side) && repeats(side[i]); i++ {
		if l, next := side[i], side[i+1]; max(l.lastBase-next.base, next.lastBase-l.base) > 1.7*l.size {
			out = side[:i+1]
		}
	}
	return out
}

// dropTableOfContents removes the entries of a table of contents whose titles are elsewhere in the
// document. They would match a search for a section as well as the section does.
func dropTableOfContents(pages [][]pdfLine) {
	isContents := func(l pdfLine) bool { return l.leader && (l.table == nil || len(l.table.edges) <= 3) }
	if !slices.ContainsFunc(pages, func(lines []pdfLine) bool { return slices.ContainsFunc(lines, isContents) }) {
		return
	}
	titles := map[string]bool{}
	for _, lines := range pages {
		for i, l := range lines {
			if !l.leader && l.table == nil && len(l.text) < maxHeading {
				titles[onlyLetters(l.text)] = true
				titles[onlyLetters(l.text+lines[min(i+1, len(lines)-1)].text)] = true
			}
		}
	}
	isEntry := func(cells []string) bool {
		fields := strings.Fields(strings.Join(cells, " "))
		if len(fields) < 2 {
			return false
		}
		page, err := strconv.Atoi(fields[len(fields)-1])
		title := onlyLetters(strings.Join(fields, ""))
		return err == nil && page <= len(pages) && title != "" && titles[title]
	}
	for _, lines := range pages {
		for i, l := range lines {
			if !isContents(l) || l.table == nil {
				continue
			}
			if rest := slices.DeleteFunc(slices.Clone(l.table.rows), isEntry); len(rest) <= len(l.table.rows)/2 {
				if l.table.rows, l.table.header = rest, 0; len(rest) == 0 {
					lines[i].text = ""
				}
			}
		}
	}
}
