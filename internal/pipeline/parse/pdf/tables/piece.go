package tables

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

type kind uint8

const (
	kindText   kind = iota
	kindNumber      // also with a short unit
	kindBlank       // stands for a missing number: a dash, "n/a"
	kindPeriod      // a year or a date, which may name a column
)

// piece is a fragment, or the part of one that lies in one cell.
type piece struct {
	Fragment
	kind     kind
	ids      []int     // the fragments that its text comes from
	siblings *[]*piece // pieces that share a fragment, and so must be in the same table
	flow     int       // increases where drawing goes back up the page
	prose    bool      // a line in a column of running text
	taken    bool
	from, to int // its first and last column

	neighbors
	label, value *piece // its left and right neighbor, if they are in a field with it
}

func (f *piece) middle() float32 { return (f.Left + f.Right) / 2 }
func (f *piece) y() float32      { return f.Base + 0.3*f.Size }
func (f *piece) isValue() bool   { return f.kind == kindNumber || f.kind == kindBlank }
func (f *piece) words() int      { return max(strings.Count(f.Text, " ")+1, len(f.Text)/12) }

// isAmount reports whether a piece is a number, and not the end of a wrapped date such as "30,".
func (f *piece) isAmount() bool { return f.kind == kindNumber && !strings.HasSuffix(f.Text, ",") }

func (f *piece) isUnderlinedBy(h Box) bool {
	return abs(h.Left-f.Left) < 1 && abs(h.Right-f.Right) < 1 && h.Top < f.Base && h.Top > f.Base-0.3*f.Size
}

// endsMidPhrase reports whether a text ends in the middle of a phrase.
func (f *piece) endsMidPhrase() bool {
	last := f.Text[strings.LastIndexByte(f.Text, ' ')+1:]
	return len(f.Text) > 8 && strings.ContainsAny(f.Text[len(f.Text)-1:], ",-&/") ||
		slices.Contains([]string{"and", "or", "of", "the", "to", "in", "for", "from", "by", "on", "with"}, last)
}

func (f *piece) startsUpper() bool {
	r, _ := utf8.DecodeRuneInString(f.Text)
	return unicode.IsUpper(r)
}

func (f *piece) startsLower() bool {
	r, _ := utf8.DecodeRuneInString(f.Text)
	return unicode.IsLower(r)
}

var (
	period = regexp.MustCompile(
		`^(\d\d?[./] ?\d\d?[./] ?)?(19|20)\d\d( ?[-–/] ?\d{2,4}){0,2}( (to|vs\.?) [-–/\d]+)? ?(\^.*|\(.*|\*+|[A-Za-z]{1,2})?$`,
	)
	quarter      = regexp.MustCompile(`^[1-4][QH] ?['’]?(20)?\d\d$`)
	endsWithYear = regexp.MustCompile(`(19|20)\d\d\W*$`)
	caption      = regexp.MustCompile(
		`^(?i:table|tabelle|tableau|tabla|exhibit|figure|fig\.) [A-Z]{0,2}[-.]?\d|^(Sources?|Notes?|SOURCES?|NOTES?) ?:`,
	)
	marker = regexp.MustCompile(
		`^(\(?(\d{1,3}|[a-zA-Z]|[ivx]+)[.)]|\[\w{1,6}\]|\d{1,2}(\.\d{1,2})+\.?|[^\pL\d]{1,3}|o)$`,
	)
)

func kindOf(text string) kind {
	digits, letters := 0, 0
	for _, r := range text {
		switch {
		case unicode.IsDigit(r):
			digits++
		case unicode.IsLetter(r):
			letters++
			if letters > 3 || digits == 0 && len(text) > 4 {
				return kindText
			}
		}
	}
	switch first, _ := utf8.DecodeRuneInString(text); {
	case digits == 0 && letters == 0 && strings.ContainsAny(text, "-–—−.*†‡#:…"),
		slices.Contains([]string{"n/a", "na", "n.a.", "nm", "n/m"}, strings.ToLower(text)):
		return kindBlank
	case digits == 0, unicode.IsLetter(first), digits == 3 && strings.Contains(text, "000"), strings.Contains(text,
		" vs") && digits < 8: // "$000", "22 vs. 21"
		return kindText
	case digits >= 4 && period.MatchString(text), letters == 1 && quarter.MatchString(text):
		return kindPeriod
	}
	return kindNumber
}

// IsListMarker reports whether text is a bullet, or the number or letter of a list item.
func IsListMarker(text string) bool { return marker.MatchString(text) }

func isCurrency(s string) bool {
	r, n := utf8.DecodeRuneInString(s)
	return n == len(s) && unicode.Is(unicode.Sc, r)
}

func isBullet(s string) bool {
	r, n := utf8.DecodeRuneInString(s)
	return n == len(s) && (strings.ContainsRune("•▪●◦‣·○■➢☐☒", r) || unicode.Is(unicode.Co, r))
}

// piecesOf converts fragments to pieces. It splits closely spaced numbers, and attaches signs to their numbers.
func piecesOf(fragments []Fragment) []*piece {
	var all []*piece
	flow := 0
	for i, f := range fragments {
		const tallestCell = 14 // font sizes
		if i > 0 && f.Base-fragments[i-1].Base > tallestCell*f.Size {
			flow++
		}
		first := &piece{Fragment: f, ids: []int{i}, flow: flow, kind: kindOf(f.Text)}
		siblings := first.split(func(k int) bool { return splitsNumbers(f.Words, k, f.Size) })
		for _, member := range siblings {
			member.siblings = &siblings
		}
		all = append(all, siblings...)
	}
	markProse(all)
	for _, r := range rowsOf(all) {
		attachSigns(r)
	}
	return slices.DeleteFunc(all, func(f *piece) bool { return f.Text == "" })
}

// split cuts a piece before each word k for which at is true.
func (f *piece) split(at func(k int) bool) (out []*piece) {
	from := 0
	for k := 1; k <= len(f.Words); k++ {
		if k < len(f.Words) && !at(k) || k == len(f.Words) && from == 0 {
			continue
		}
		part := *f
		part.Words = f.Words[from:k]
		texts := make([]string, k-from)
		for i, w := range part.Words {
			texts[i] = w.Text
		}
		part.Text, part.Left, part.Right = strings.Join(texts, " "), f.Words[from].Left, f.Words[k-1].Right
		part.kind = kindOf(part.Text)
		out, from = append(out, &part), k
	}
	if out == nil {
		return []*piece{f}
	}
	return out
}

// splitsNumbers reports whether word k begins another cell in a fragment that ends with numbers.
func splitsNumbers(words []Word, k int, size float32) bool {
	a, b := words[k-1], words[k]
	gap := b.Left - a.Right
	if k == len(words)-1 && k > 3 && isCurrency(b.Text) ||
		len(words) < 8 &&
			!slices.ContainsFunc(words, func(w Word) bool { return len(w.Text) != 4 || kindOf(w.Text) != kindPeriod }) {
		return true
	}
	if gap < 0.45*size && !isCurrency(b.Text) || kindOf(a.Text) == kindText ||
		slices.ContainsFunc(words[k:min(k+8, len(words))], func(w Word) bool {
			return kindOf(w.Text) == kindText && !isCurrency(w.Text)
		}) {
		return false
	}
	digits := func(s string) int { return len(s) - len(strings.TrimLeft(s, "0123456789")) }
	thousands := digits(b.Text) == 3 && digits(a.Text) == len(a.Text) && len(a.Text) <= 3
	return gap > 0.7*size || !thousands
}

// attachSigns joins a currency sign or bullet to what follows, and a closing sign to its number.
func attachSigns(r row) {
	for i, f := range r {
		var host *piece
		switch {
		case i+1 < len(r) && isCurrency(f.Text) && r[i+1].kind != kindText:
			host = r[i+1]
			host.Text, host.Left = f.Text+" "+host.Text, f.Left
		case i+1 < len(r) && isBullet(f.Text) && r[i+1].Left-f.Right < 2.5*f.Size && !isBullet(r[i+1].Text):
			host = r[i+1]
			host.Text, host.Left, host.kind = f.Text+" "+host.Text, f.Left, kindText
		case i > 0 && (f.Text == "%" || f.Text == ")" || f.Text == ")%") && r[i-1].Text != "" && r[i-1].isValue() && f.Left-r[i-1].Right < 2*f.Size:
			host = r[i-1]
			host.Text += f.Text
		default:
			continue
		}
		if host.siblings != f.siblings {
			*host.siblings = append(*host.siblings, *f.siblings...)
			for _, member := range *f.siblings {
				member.siblings = host.siblings
			}
		}
		host.ids, host.Words, f.Text = slices.Concat(host.ids, f.ids), nil, ""
	}
}

// markProse finds runs of lines that fill a column of running text.
func markProse(all []*piece) {
	follows := func(a, b *piece) bool {
		drop := a.Base - b.Base
		return drop > 0.5*b.Size && drop < 2.6*b.Size && a.Left < b.Right && b.Left < a.Right
	}
	for from, i := 0, 1; i <= len(all); i++ {
		if i < len(all) && follows(all[i-1], all[i]) {
			continue
		}
		run := all[from:i]
		from = i
		box := boxOf(run)
		isTallColumn := len(run) >= minTallColumn && isRunningText(run)
		var full []int
		for k, f := range run {
			width := f.Right - f.Left
			if f.words() >= 5 && width > 0.8*(box.Right-box.Left) || isTallColumn && width >= minTextWidth*f.Size {
				full = append(full, k)
			}
		}
		if len(full) < 5 || 2*len(full) < len(run) {
			continue
		}
		end := full[len(full)-1] + 1
		alone := func(k int) bool { return k+1 < len(run) || i == len(all) || all[i].Line != run[k].Line }
		for end < len(run) && run[end-1].Base-run[end].Base < wrapPitch*run[end].Size && run[end].Left < box.Left+2*run[end].Size && alone(end) {
			end++ // the short lines at the end of a column
		}
		for _, f := range run[full[0]:end] {
			f.prose = true
		}
	}
}
