package answer

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

var (
	address = regexp.MustCompile("(?i)(?:(?:https?|ftp)://|www\\.)[^\\s<>\"`|\\[\\]\\\\]+")
	begins  = regexp.MustCompile(`^(?:` + address.String() + `)`)
	over    = regexp.MustCompile(`^[.,:!?*_)]*(?:\s|$)`)       // behind an address: it has ended
	ends    = regexp.MustCompile(`^[.,;:!?…'"”’*_)]*(?:\s|$)`) // behind a citation: a word has

	link     = regexp.MustCompile(`^!?\[([^\[\]\n]*)\]\([ \t]*<?([^\s<>()\\]*)>?(?:[ \t]+["'][^"'\n]*["'])?[ \t]*\)`)
	cited    = regexp.MustCompile(`^(?:` + citations.String() + `)`)
	number   = regexp.MustCompile(`\d+`)
	language = regexp.MustCompile("^[ \t]*(?:`{3,}|~{3,})[ \t]*([A-Za-z0-9+#_-]{0,20})")
)

// removed stands where the model wrote an address that is in no passage.
const removed = "(link removed)"

// checker makes what a model wrote fit to be shown.
type checker struct {
	passages  int             // that the model was given
	addresses map[string]bool // that stand in them
	last      byte            // of the statement before
}

func newChecker(passages []Passage) *checker {
	c := &checker{passages: len(passages), addresses: make(map[string]bool)}
	for _, p := range passages {
		for _, a := range append(address.FindAllString(p.Text, -1), p.URL) {
			c.addresses[bare(a)] = a != ""
		}
	}
	return c
}

// bare is an address without the punctuation of the sentence that it stands in.
func bare(a string) string {
	for {
		short := strings.TrimRight(a, ".,;:!?'*_~")
		if strings.HasSuffix(short, ")") && strings.Count(short, "(") < strings.Count(short, ")") {
			short = short[:len(short)-1]
		}
		if short == a {
			return a
		}
		a = short
	}
}

// known is text without addresses that are in no passage.
func (c *checker) known(text string) string {
	return address.ReplaceAllStringFunc(text, func(a string) string {
		if short := bare(a); !c.addresses[short] {
			return removed + a[len(short):]
		}
		return a
	})
}

// statement reads what the model wrote. The text is Markdown in which no HTML, no picture and
// no address that is in no passage is left, wherever it is put. Its passages are those that the
// model named, without any that there is not.
func (c *checker) statement(written string) Statement {
	r := reading{checker: c}
	if c.last > ' ' && c.last < utf8.RuneSelf { // a mark stood between the two
		r.out = append(r.out, ' ')
	}
	for rest := written; rest != ""; {
		line, next, whole := strings.Cut(rest, "\n")
		if fenced(strings.TrimLeft(line, " \t")) {
			rest = r.code(line, next)
			continue
		}
		r.line(line)
		if whole {
			r.out = append(r.out, '\n')
		}
		rest = next
	}
	text := r.text()
	if text != "" {
		c.last = text[len(text)-1]
	}
	return Statement{Text: text, Passages: r.passages}
}

// reading is a text that is being read. Markdown has several readers, and a model may be told by
// a document to write what they disagree on. So whatever could mean something is written anew,
// in the one form that all read alike, or as what stands for its characters.
type reading struct {
	*checker
	out      []byte
	checked  int // of out: no address is left in it that is in no passage
	passages []int
}

// text is what was written. Only now is it known what has become an address.
func (r *reading) text() string {
	r.out = append(r.out[:r.checked], r.known(string(r.out[r.checked:]))...)
	r.checked = len(r.out)
	return string(r.out)
}

// whole writes what is checked.
func (r *reading) whole(s string) {
	_ = r.text()
	r.put(s)
	r.checked = len(r.out)
}

// before is the byte that stands before what is written next.
func (r *reading) before() byte {
	if n := len(r.out); n > 0 {
		return r.out[n-1]
	}
	return r.last
}

// put writes a text. A space keeps it from becoming something else by what stands before.
func (r *reading) put(s string) {
	if s != "" {
		switch last, first := r.before(), s[0]; {
		case last == ']' && (first == '(' || first == '[' || first == ':'), last == '!' && first == '[', last == '`' && first == '`':
			r.out = append(r.out, ' ')
		}
	}
	r.out = append(r.out, s...)
}

// code reads a block of code, and returns what stands behind it.
func (r *reading) code(fence, text string) (behind string) {
	body := text
	if end := closing.FindStringIndex(text); end != nil {
		body, behind = text[:end[0]], text[end[1]:]
	}
	_ = r.text()
	if last := r.before(); last != 0 && last != '\n' {
		r.out = append(r.out, '\n')
	}
	r.out = append(r.out, "```"+language.FindStringSubmatch(fence)[1]+"\n"+r.known(strings.TrimSuffix(body, "\n"))+"\n```\n"...)
	r.checked = len(r.out)
	return behind
}

// line reads a line outside of blocks of code.
func (r *reading) line(s string) {
	for s != "" {
		s = s[r.next(s):]
	}
}

// next reads what comes next, and returns its length.
func (r *reading) next(s string) int {
	_, size := utf8.DecodeRuneInString(s)
	switch c := s[0]; c {
	case 'h', 'H', 'f', 'F', 'w', 'W':
		if a := begins.FindString(s); a != "" {
			return r.address(bare(a), s)
		}
	case '!', '[', "【"[0]:
		if n := r.link(s); n > 0 {
			return n
		}
		if mark := cited.FindString(s); mark != "" {
			return r.cite(mark, s[len(mark):])
		}
	case '`':
		return r.ticks(s)
	case '\\':
		return r.escape(s)
	case '<', '&':
		if len(s) == 1 || strings.IndexByte(" =0123456789", s[1]) < 0 {
			r.put(map[byte]string{'<': "&lt;", '&': "&amp;"}[c])
			return 1
		}
	case '~':
		if strings.HasPrefix(s, "~~~") {
			r.put(`\~`)
			return 1
		}
	}
	r.put(s[:size])
	return size
}

// address writes one, and has it begin and end where it does for us.
func (r *reading) address(a, s string) int {
	if last := r.before(); last != 0 && strings.IndexByte(" \t\n(*\"'", last) < 0 {
		r.put(" ")
	}
	r.whole(r.known(a))
	if !over.MatchString(s[len(a):]) {
		r.put(" ")
	}
	return len(a)
}

// escape reads a backslash.
func (r *reading) escape(s string) int {
	if len(s) > 1 {
		switch s[1] {
		case '`', '<', '&', '[', ']', '!', '~':
			r.put("&#" + strconv.Itoa(int(s[1])) + ";")
			return 2
		case '*', '_', '#', '(', ')', '|', '-', '+', '{', '}', '>', '$':
			r.put(s[:2])
			return 2
		}
	}
	r.put(`\\`) // also before what would be an address without it
	return 1
}

// ticks reads code in a line, which ends with as many ticks as it begins with.
func (r *reading) ticks(s string) int {
	n := len(s) - len(strings.TrimLeft(s, "`"))
	for at := n; at < len(s); {
		from := strings.IndexByte(s[at:], '`')
		if from < 0 {
			break
		}
		from += at
		end := from + len(s[from:]) - len(strings.TrimLeft(s[from:], "`"))
		if end-from == n && !strings.Contains(s[n:from], "|") { // which ends a cell of a table, and what is open in it
			r.whole(r.known(s[:end]))
			return end
		}
		at = end
	}
	r.put(strings.Repeat("&#96;", n))
	return n
}

// link reads a link or a picture, of which a link is left.
func (r *reading) link(s string) int {
	m := link.FindStringSubmatch(s)
	if m == nil {
		return 0
	}
	if mark := "[" + m[1] + "]"; cited.FindString(mark) == mark {
		return r.cite(m[0], s[len(m[0]):])
	}
	text := reading{checker: r.checker}
	text.line(m[1])
	r.passages = append(r.passages, text.passages...)
	if name := text.text(); r.addresses[m[2]] && name != "" {
		r.whole("[" + name + "](" + m[2] + ")")
	} else {
		r.put(name)
	}
	return len(m[0])
}

// cite notes which passages a mark names, and leaves the mark out.
func (r *reading) cite(mark, behind string) int {
	names := mark
	if at := strings.IndexByte(mark, ']'); at >= 0 {
		names = mark[:at] // without an address
	} else if at := strings.Index(mark, "†"); at >= 0 {
		names = mark[:at]
	}
	for _, text := range number.FindAllString(names, -1) {
		if n, err := strconv.Atoi(text); err == nil && n >= 1 && n <= r.checker.passages && !slices.Contains(r.passages, n) {
			r.passages = append(r.passages, n)
		}
	}
	r.out = bytes.TrimRight(r.out, " ")
	r.checked = min(r.checked, len(r.out))
	apart := ends
	if r.checked == len(r.out) { // an address may stand there
		apart = over
	}
	if !apart.MatchString(behind) && !cited.MatchString(behind) {
		r.put(" ")
	}
	return len(mark)
}
