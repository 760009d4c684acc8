package tables

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// A field is a label with a value to its right. Report generators and filled forms draw the two at different times,
// so only their positions tell that they belong together.

// Distances in font sizes.
const (
	// maxMarkGap is the widest gap between a tick and the option that it selects.
	maxMarkGap = 2
	// minBlockGap is the gap from which the text beside a label may be a block of its own.
	minBlockGap = 6
	// maxExactShift is the largest shift between baselines that were meant to be the same.
	maxExactShift = 0.15
)

// maxLabelWords is the length above which a text is rather a sentence than a label.
const maxLabelWords = 6

// Field is a label and its values, given as indexes of fragments.
type Field struct {
	Row     []int // the label comes first
	Wrapped []int // the further lines of the last value
}

var money = regexp.MustCompile(
	`^[-+−(]?(\p{Sc} ?[-(]?\.?\d|([A-Z]{3} )?(\d[\d.,' ]*)?[.,]\d\d[-)*]? ?(\p{Sc}|[A-Z]{2,3})?$|\d[\d.,' ]*\p{Sc}$)`,
)

// IsTick reports whether text is a mark with which an option is selected.
func IsTick(text string) bool {
	return slices.Contains([]string{"X", "x", "✓", "✔", "✗", "✘"}, text)
}

func (f *piece) isMoney() bool  { return f.hasDigit() && money.MatchString(f.Text) }
func (f *piece) hasDigit() bool { return strings.ContainsAny(f.Text, "0123456789") }

// isLabel reports whether a piece ends with a colon. A form may print the currency after it.
func (f *piece) isLabel() bool {
	text := strings.TrimRight(f.Text, " $€£")
	return strings.HasSuffix(text, ":") || strings.HasSuffix(text, "：")
}

// hasLabel reports whether a piece is a label, or begins with one.
func (f *piece) hasLabel() bool {
	const maxWords = 4

	label, _, found := strings.Cut(f.Text, ": ")
	return f.isLabel() || found && strings.Count(label, " ") < maxWords
}

// opensField reports whether a piece is a label with a colon and a value.
func (f *piece) opensField() bool { return f.value != nil && f.isLabel() }

func (f *piece) inField() bool { return f.opensField() || f.label != nil && f.label.isLabel() }

func (f *piece) isLong() bool { return f.words() >= 5 }

// inSentence reports whether a sentence runs on from the line above, or to the line below.
func (f *piece) inSentence() bool {
	runsOn := func(a, b *piece) bool { return a != nil && b != nil && a.isLong() && StartsMidSentence(b.Text) }
	return runsOn(f.above, f) || runsOn(f, f.below)
}

func (f *piece) isExactlyLevel(o *piece) bool { return abs(f.Base-o.Base) <= maxExactShift*f.Size }

// bind makes the right neighbor of a piece its value.
func (f *piece) bind() { f.value, f.right.label = f.right, f }

// bindFields connects labels with their values.
func (p *page) bindFields() {
	pieces := slices.DeleteFunc(slices.Clone(p.pieces), func(f *piece) bool { return f.taken })
	slices.SortStableFunc(pieces, func(a, b *piece) int { return cmp.Compare(b.Base, a.Base) })
	findNeighbors(pieces)
	separateColumns(pieces)

	pieces = slices.DeleteFunc(pieces, func(f *piece) bool { return f.right == nil })
	for _, f := range pieces {
		isFilledIn := f.namesNeighbor() && !p.rules.encloseGap(f, f.right)
		if isFilledIn || f.namesAmount() || f.namesNumber() || f.selectsNeighbor() {
			f.bindNumbers()
		}
	}
	for _, list := range alignedPairs(pieces) {
		if areLabels(list) {
			for _, f := range list {
				f.bindNumbers()
			}
		}
	}
	bindEntries(pieces)

	for _, f := range pieces {
		f.bindLineOfValue()
	}

	// A value that was typed a little above or below its label must not end up in another row.
	for _, f := range pieces {
		for v := f.value; f.label == nil && v != nil; v = v.value {
			v.Base = f.Base
		}
	}
}

// bindNumbers binds the value of a label, and any numbers that continue the row.
func (f *piece) bindNumbers() {
	f.bind()
	for f = f.right; f.right != nil && f.value == nil && f.kind != kindText && f.right.kind != kindText; f = f.right {
		f.bind()
	}
}

// bindLineOfValue extends a field to the cells around it that were drawn in one line with its value, so that
// moving the value does not tear a row apart.
func (f *piece) bindLineOfValue() {
	v := f.value
	if v == nil || v.Line == f.Line {
		return
	}

	for l := f.left; l != nil && l.right != nil && l.label == nil && l.Line == v.Line; l = l.left {
		l.bind()
	}
	for ; v.right != nil && v.right.Line == v.Line && !v.right.hasLabel(); v = v.right {
		v.bind()
	}
}

// isName reports whether a piece could be a label without a colon.
func (f *piece) isName() bool {
	startsWithLetter := strings.IndexFunc(f.Text, unicode.IsLetter) == 0
	return startsWithLetter && !f.startsLower() && !f.hasDigit() && f.words() <= maxLabelWords
}

// namesNumber reports whether a piece is a bold name, closely followed by a number or a date in plain type.
func (f *piece) namesNumber() bool {
	v := f.right
	isClose := v.Left-f.Right < minBlockGap*f.Size && f.isExactlyLevel(v)
	return f.Bold && !v.Bold && v.kind != kindText && v.hasDigit() && isClose && f.isName()
}

// amountsBeside counts the amounts of money among the numbers that follow a piece.
func (f *piece) amountsBeside() (n int) {
	for v := f.right; v != nil; v = v.right {
		if v.isMoney() {
			n++
		}
		if v.kind == kindText {
			break
		}
	}
	return n
}

// selectsNeighbor reports whether a piece is a tick before an option.
func (f *piece) selectsNeighbor() bool {
	v := f.right
	return IsTick(f.Text) && len(v.Text) > 1 && v.startsUpper() && v.Left-f.Right < maxMarkGap*f.Size
}

// namesAmount reports whether a piece is the text before an amount of money. Running text may be level with the
// numbers of a table or a chart by chance.
func (f *piece) namesAmount() bool {
	if f.kind != kindText || f.amountsBeside() == 0 || f.right.isLong() && f.right.inSentence() {
		return false
	}
	if f.prose {
		return !f.inSentence() && f.isExactlyLevel(f.right)
	}
	mayBeAxis := strings.HasPrefix(f.right.Text, "0.") && f.right.right == nil
	return !f.inSentence() && !mayBeAxis || f.isExactlyLevel(f.right)
}

// namesNeighbor reports whether a piece is a label with a colon, and the text to its right is its value.
func (f *piece) namesNeighbor() bool {
	v := f.right
	if strings.HasPrefix(v.Text+" ", ": ") {
		return true
	}
	if !f.isLabel() || v.hasLabel() || f.kind == kindNumber {
		return false
	}

	// In two columns of running text, a colon leads to the line below.
	isText := v.prose || v.inSentence()
	inBlock := v.above != nil && v.above.label == nil
	inParagraph := isText && inBlock && v.above.isLong() && (v.startsLower() || !f.isExactlyLevel(v))
	endsParagraph := f.prose && (f.below == nil || !f.below.hasLabel()) || f.inSentence() || f.words() > maxLabelWords
	if inParagraph || endsParagraph && (isText || inBlock || v.isLong() || !f.isExactlyLevel(v)) {
		return false
	}

	// So does the caption of a block that stands beside another, such as "Ship to:".
	inList := f.above != nil && f.above.value != nil
	headsBlock := f.below != nil && !f.below.hasLabel() && (f.below.below == nil || !f.below.below.isLabel())
	besideBlock := v.kind == kindText && v.Left-f.Right > minBlockGap*f.Size && (v.below != nil || v.above != nil)
	return inList || !headsBlock || !besideBlock
}

// encloseGap reports whether there is an empty box between two pieces, as in a field that was not filled in.
func (r rules) encloseGap(a, b *piece) bool {
	first, last := b.Left, a.Right
	for _, v := range r.verticals {
		if v.Left > a.Right && v.Left < b.Left && v.Bottom < a.y() && a.y() < v.Top {
			first, last = min(first, v.Left), max(last, v.Left)
		}
	}
	return last-first > 2*a.Size
}

// alignedPairs groups pieces, which are sorted from the top down, into lists in which both the pieces and their
// right neighbors stand below one another.
func alignedPairs(pieces []*piece) (lists [][]*piece) {
	for _, f := range pieces {
		if f.prose || f.isValue() || f.label != nil || abs(f.Base-f.right.Base) > 2*maxExactShift*f.Size {
			continue
		}

		recent := lists[max(len(lists)-maxColumns, 0):]
		at := slices.IndexFunc(recent, func(list []*piece) bool {
			last := list[len(list)-1]
			return last.Base-f.Base < farPitch*f.Size && last.isAlignedWith(f) && last.right.isAlignedWith(f.right)
		})
		if at >= 0 {
			recent[at] = append(recent[at], f)
		} else {
			lists = append(lists, []*piece{f})
		}
	}
	return lists
}

// areLabels reports whether the pieces of a list name their right neighbors, even without colons. The two sides
// must differ in kind, which two addresses or two lists side by side do not.
func areLabels(list []*piece) bool {
	const minRows = 3

	mostly := func(is func(*piece) bool) bool { return 2*count(list, is) > len(list) }
	isUnrelated := func(f *piece) bool { return f.right.hasLabel() || f.right.prose }
	if len(list) < minRows || slices.ContainsFunc(list, isUnrelated) {
		return false
	}

	startsRow := func(f *piece) bool { return f.left == nil && f.right.amountsBeside() > 1 }
	areNames := count(list, (*piece).isName) == len(list) && (list[0].above == nil || !list[0].above.hasDigit())
	differs := func(f *piece) bool { return f.Bold != f.right.Bold || f.right.hasDigit() && !f.right.isLong() }
	return mostly((*piece).opensField) || mostly(startsRow) || areNames && mostly(differs)
}

// wrappedLines returns the further lines of a value.
func (f *piece) wrappedLines() (lines []*piece) {
	for last := f; last.below != nil && f.kind == kindText; last = last.below {
		next := last.below
		hasOwnLabel := next.label != nil || next.left != nil && next.left.Right > f.label.Left
		isApart := last.Base-next.Base > wrapPitch*last.Size || next.Left < f.label.Right
		if next.taken || hasOwnLabel || isApart || next.value != nil || next.isLabel() {
			break
		}
		lines = append(lines, next)
	}
	return lines
}

// fields returns the fields that no table has taken.
func (p *page) fields() (fields []Field) {
	for _, f := range p.pieces {
		if f.taken || f.value == nil || f.value.taken || f.label != nil && !f.label.taken {
			continue
		}

		field := Field{Row: slices.Clone(f.ids)}
		for ; f.value != nil && !f.value.taken; f = f.value {
			field.Row = append(field.Row, f.value.ids...)
		}
		for _, line := range f.wrappedLines() {
			field.Wrapped = append(field.Wrapped, line.ids...)
		}
		fields = append(fields, field)
	}
	return fields
}

// withFields returns pieces together with their free labels and values.
func withFields(pieces []*piece) []*piece {
	seen := make(map[*piece]bool, len(pieces))
	for _, f := range pieces {
		seen[f] = true
	}

	all := slices.Clone(pieces)
	for i := 0; i < len(all); i++ {
		for _, f := range []*piece{all[i].label, all[i].value} {
			if f != nil && !f.taken && !seen[f] {
				seen[f], all = true, append(all, f)
			}
		}
	}
	return withSiblings(all)
}
