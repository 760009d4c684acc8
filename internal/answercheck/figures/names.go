package figures

import (
	"strings"

	"granary.dev/granary/internal/lazyregexp"
)

var (
	compactDate  = lazyregexp.New(`(^|\D)((?:19|20)\d\d)([01]\d)([0-3]\d)(?:\d{4}|\d{6})?(\D|$)`)
	yearAndMonth = lazyregexp.New(`(?:^|\D)((?:19|20)\d\d)-(0[1-9]|1[0-2])(?:\D|$)`)
	letterDigit  = lazyregexp.New(`(\pL)(\d)|(\d)(\pL{3})`)
)

// AddName adds the dates in the name of the passage's document, such as minutes_20240310.md,
// 2024_03_report.pdf and march-2024.txt.
func (s *Source) AddName(name string) {
	dashed := compactDate.ReplaceAllString(strings.ReplaceAll(name, "_", "-"), "$1$2-$3-$4$5")
	dashed = letterDigit.ReplaceAllString(dashed, "$1$3-$2$4")

	found, _ := cutDates(dashed + "\n" + strings.ReplaceAll(dashed, "-", " "))
	for _, m := range yearAndMonth.FindAllStringSubmatch(dashed, -1) {
		found = append(found, figure{text: m[0], dates: []date{readDate("ym", m[1:])}})
	}
	if found != nil {
		s.rows = append(s.rows, row{figures: found, columns: make([]int, len(found))})
	}
}
