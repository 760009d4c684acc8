package pipeline

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// HardPage is a page whose text layer lacks what it shows, such as a scan.
type HardPage struct {
	Number int      `json:"n"`
	Text   PageText `json:"t"`
}

// PageText says how far the text that was extracted from a page can be trusted.
type PageText uint8

// The kinds of text.
const (
	TextComplete   PageText = iota // from a text layer that has all that the page shows
	TextRecognized                 // from OCR, so that single words may be wrong or missing
	TextPartial                    // right, but the page shows more
	TextUnreliable                 // much of it is garbled or misread
)

// PageWarning is a warning about some pages, whose numbers stand between two texts.
type PageWarning struct {
	Before, After string
	Pages         []int
}

// String returns the text of the warning.
func (w PageWarning) String() string { return w.Before + PageNumbers(w.Pages) + w.After }

// WarnOfPages adds a warning that the text of some pages is missing or unreliable, unless there are none.
func (p *Parsed) WarnOfPages(before string, pages []int, after string) {
	if len(pages) > 0 {
		w := PageWarning{Before: before, After: after, Pages: slices.Compact(slices.Clone(pages))}
		p.Warnings = append(p.Warnings, w.String())
		p.PageWarnings = append(p.PageWarnings, w)
	}
}

// DropPageWarnings removes the pages that have been read in another way from the warnings.
func (p *Parsed) DropPageWarnings(isRead func(page int) bool) {
	before := p.PageWarnings
	p.PageWarnings = nil
	for _, w := range before {
		text := w.String()
		p.Warnings = slices.DeleteFunc(p.Warnings, func(other string) bool { return other == text })
		p.WarnOfPages(w.Before, slices.DeleteFunc(w.Pages, isRead), w.After)
	}
}

// PageNumbers writes ascending numbers as "page 3" or "pages 1-4, 7".
func PageNumbers(pages []int) string {
	if pages = slices.Compact(slices.Clone(pages)); len(pages) == 1 {
		return "page " + strconv.Itoa(pages[0])
	}
	const maxRanges = 30
	var runs []string
	for i := 0; i < len(pages); i++ {
		if len(runs) == maxRanges {
			return fmt.Sprintf("pages %s and %d more", strings.Join(runs, ", "), len(pages)-i)
		}
		from := i
		for i+1 < len(pages) && pages[i+1] == pages[i]+1 {
			i++
		}
		run := strconv.Itoa(pages[from])
		if i > from {
			run += "-" + strconv.Itoa(pages[i])
		}
		runs = append(runs, run)
	}
	return "pages " + strings.Join(runs, ", ")
}
