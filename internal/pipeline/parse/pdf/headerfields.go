package pdf

import (
	"cmp"
	"slices"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
)

// A running header often has fields, of which only some repeat: the book's title on the left, and the current
// section or a serial number on the right. A row of a form looks alike, but its value needs its label.

const (
	// maxHeaderFields is the number of fields above which a line is a row of data.
	maxHeaderFields = 4
	// minFieldGap is the distance in ems that separates the fields of a header. A value is nearer to its label.
	minFieldGap = 10
	// maxPartialSize is the largest font of a header that repeats in part, relative to the body. A larger line
	// is a heading with a page number or a logo's text beside it.
	maxPartialSize = 1.1
)

var (
	fieldSeparator = lazyregexp.New(` [|·•] `)
	// batesNumber matches the serial number that is stamped on each page of legal and archived documents.
	batesNumber = lazyregexp.New(`^([A-Z][A-Z_ .-]{0,20})?0\d{4,}$|^[A-Z][A-Z_.-]{1,20}\d{6,}$`)
	amount      = lazyregexp.New(`^[-(]?(\p{Sc} ?|[A-Z]{3} )?(0|[1-9]\d*)([.,' ]\d+)* ?(\p{Sc}|%|\pL{1,3})?\)?$`)
)

// fieldsOf splits a line at wide gaps and at separators such as "|". The fields of one cell have its position.
func fieldsOf(l *pdfLine) (fields []*pdfLine) {
	for _, c := range l.allCells() {
		for _, text := range fieldSeparator.Split(c.text, maxHeaderFields+1) {
			if len(fields) > maxHeaderFields {
				return fields
			}
			fields = append(
				fields,
				&pdfLine{text: text, left: c.left, right: c.right, base: l.base, scanned: l.scanned},
			)
		}
	}
	return fields
}

// repeatsInPart reports whether a line is in a row of a margin of which some fields repeat. Text that was
// stamped on the page later is a line of its own in that row.
func (h *runningHeaders) repeatsInPart(l *pdfLine, margin []*pdfLine) bool {
	if l.level > 0 || l.size > maxPartialSize*h.bodySize {
		return false
	}

	var row []*pdfLine
	for _, other := range margin {
		if other.table == nil && distance(other.base, l.base) <= maxFragmentShift*l.size {
			row = append(row, fieldsOf(other)...)
		}
	}
	if len(row) > maxHeaderFields || !slices.ContainsFunc(row, h.repeats) {
		return false
	}

	slices.SortStableFunc(row, func(a, b *pdfLine) int { return cmp.Compare(a.left, b.left) })
	if l.rtl {
		slices.Reverse(row)
	}
	for i := 1; i < len(row); i++ {
		if h.repeats(row[i-1]) && !h.repeats(row[i]) && isLabelOf(row[i-1], row[i], l.size) {
			return false
		}
	}
	return true
}

// isLabelOf reports whether a field names the value that follows it, as in "Customer: Ann" or "Total 12.50".
func isLabelOf(label, value *pdfLine, size float32) bool {
	inOneCell := label.left == value.left
	gap := max(value.left-label.right, label.left-value.right)
	isNear := !inOneCell && gap < minFieldGap*size
	return isNear || strings.HasSuffix(label.text, ":") || amount.MatchString(value.text)
}

var (
	// price matches an amount with a currency, or one that ends a labeled line.
	price = lazyregexp.New(
		`\p{Sc} ?\d|\d ?\p{Sc}|\d[.,]\d\d [A-Z]{3}\b|` +
			`(\b[A-Z]{3}|:|(?i:total|sum|balance|due)\pL*) -?[\d.,' ]*\d[.,]\d\d$`,
	)
	leadingLabel = lazyregexp.New(`^\pL[\pL .#]{0,24}:`)
)

// labelKey identifies the label that a line begins with. Its text is empty if there is none.
func labelKey(l *pdfLine) marginKey {
	return marginKey{leadingLabel.FindString(l.text), heightKey(l)}
}

// addLabels counts the labels in the margins of one page.
func (c marginCounts) addLabels(m pageMargins) {
	onPage := map[marginKey]bool{}
	for _, l := range slices.Concat(m.top, m.bottom) {
		if key := labelKey(l); key.text != "" && l.table == nil && !onPage[key] {
			onPage[key] = true
			c[key]++
		}
	}
}

// isData reports whether a repeated line says something about its own page, as in a batch of invoices: it has a
// price, or a label that has another value on other pages.
func (h *runningHeaders) isData(l *pdfLine) bool {
	key := h.counts.bestKey(l, h.page)
	return price.MatchString(l.text) || h.repeats(l) && h.labels[labelKey(l)] > h.counts[key]
}
