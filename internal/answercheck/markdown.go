package answercheck

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/mdscan"
)

var (
	// ends matches what may follow a citation without a space.
	ends       = lazyregexp.New(`^[.,;:!?…'"”’*_)]*(?:[\s。，、；：！？）」』।॥،؛؟۔]|$)`)
	spacedWord = lazyregexp.New(`^ \pL`)
	// entityStart matches an entity, and what may become one when a citation or a link is removed.
	entityStart = lazyregexp.New(`^&(?:#|\w*(?:[;\[!(【［]|$))`)
	mathStart   = lazyregexp.New(`\$|\\[(\[]|\\begin`)

	// Parsers disagree on whether these end a line.
	lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\u2028", "\n", "\u2029", "\n")
	// Clients drop these, which would join the text around them after it was checked.
	unprintable = lazyregexp.New(`[\x00-\x08\x0B\x0C\x0E-\x1F\x{FDD0}-\x{FDEF}]`)
)

// checker sanitizes the model's output for display.
type checker struct {
	passages  []string        // as the model has read them
	texts     []string        // of the passages, without spaces
	addresses map[string]bool // URLs that occur in the passages
	origins   map[string]bool // their schemes and hosts

	read, sent  string // the end of the model's output so far, and of the answer
	mayHaveMath bool   // a client may read a backslash as LaTeX
	brackets    int    // that are open in the current paragraph
	table       tableState
	outline     outline
}

func newChecker(passages []Passage) *checker {
	c := &checker{addresses: make(map[string]bool), origins: make(map[string]bool)}
	for _, p := range passages {
		text := Sanitize(p.Text)
		c.passages = append(c.passages, text)
		c.texts = append(c.texts, strings.ReplaceAll(p.Text, " ", ""))

		c.learnAddresses(Unescape(text) + "\n" + p.URL)
		c.addresses[p.URL] = p.URL != ""
	}
	return c
}

// statement sanitizes one statement of the model. After the earlier statements, the resulting Markdown has no HTML,
// images or links to unknown URLs. Citations of nonexistent passages are dropped. A list item or a code block without
// a citation gets that of the line above it.
func (c *checker) statement(written string) Statement {
	written = unprintable.ReplaceAllString(lineEnds.Replace(written), "")
	c.mayHaveMath = c.mayHaveMath || mathStart.MatchString(Unescape(written))
	table, brackets := c.table, c.brackets

	r := markdownRewriter{checker: c}
	if last := r.lastByte(); last > ' ' && last < utf8.RuneSelf { // a citation separated the two statements
		r.out = append(r.out, ' ')
	}

	var passages []int
	masked := maskFormulas(written, true) // a display formula counts as one line
	for at := 0; at < len(written); {
		end := len(written)
		if block := c.codeBlockAt(written[at:]); block != nil {
			end = at + block.Len
			r.codeBlock(block)
			c.outline.addCode()
		} else {
			if n := strings.IndexByte(masked[at:], '\n'); n >= 0 {
				end = at + n + 1
			}
			passages = Union(passages, r.prose(written[at:end]))
		}

		c.read = mdscan.Context(c.read) + written[at:end]
		at = end
	}

	text := r.text()
	if strings.TrimSpace(text) == "" { // no client gets it
		c.table, c.brackets = table, brackets
		return Statement{}
	}
	c.sent = mdscan.Context(c.sent) + text

	if len(passages) == 0 {
		passages = c.outline.inherited()
	}
	return Statement{Text: text, Passages: passages, rows: r.rows}
}

// prose rewrites a line, or the part of it that belongs to the statement, and returns the passages that it cites.
func (r *markdownRewriter) prose(written string) []int {
	if footnote.MatchString(written) {
		return nil
	}
	line, endsLine := strings.CutSuffix(written, "\n")
	if strings.Contains(line, tokenEscape) {
		line = mdscan.Map(line, func(s string) string { return strings.ReplaceAll(s, tokenEscape, "") }, Unescape)
	}

	isRow := strings.HasPrefix(strings.TrimSpace(line), "|")
	mayHideRows := strings.Contains(line, "\n") && strings.Contains(line, "|") // in what looks like a formula
	r.table.isOpen = r.table.isOpen || isRow || mayHideRows
	from, startsLine := len(r.out), r.lastByte() == '\n'

	r.cited = nil
	r.line(line)
	r.endLine(min(from, len(r.out)), startsLine && endsLine)

	if isRow && len(r.cited) > 0 {
		r.rows = append(r.rows, citedRow{
			line:     int32(bytes.Count(r.out, []byte("\n"))) + 1,
			text:     string(r.out[bytes.LastIndexByte(r.out, '\n')+1:]),
			passages: r.cited,
		})
	}
	if endsLine {
		r.out = append(r.out, '\n')
	}
	r.outline.add(line, r.cited, endsLine)
	return r.cited
}

// markdownRewriter rewrites one statement. Markdown parsers differ, and an injected prompt may
// make the model exploit the differences. So all significant syntax is re-emitted in a form that
// every parser reads alike, or is escaped.
type markdownRewriter struct {
	*checker
	out     []byte
	checked int   // length of the prefix of out that is free of unknown URLs
	cited   []int // by the current line
	rows    []citedRow
	inLabel bool // of a link
}

// text returns the output. URLs are checked last, because rewriting can create them.
func (r *markdownRewriter) text() string {
	r.checkURLs()
	return string(r.out)
}

func (r *markdownRewriter) checkURLs() {
	r.out = append(r.out[:r.checked], r.removeUnknownURLs(string(r.out[r.checked:]))...)
	r.checked = len(r.out)
}

// putChecked writes text whose URLs were already checked.
func (r *markdownRewriter) putChecked(s string) {
	r.checkURLs()
	r.put(s)
	r.checked = len(r.out)
}

// lastByte returns the byte that precedes the next output.
func (r *markdownRewriter) lastByte() byte {
	if n := len(r.out); n > 0 {
		return r.out[n-1]
	}
	if n := len(r.sent); n > 0 {
		return r.sent[n-1]
	}
	return 0
}

// put writes text. It inserts a space where the text would form syntax with the preceding byte.
func (r *markdownRewriter) put(s string) {
	if s != "" {
		switch last, first := r.lastByte(), s[0]; {
		case last == ']' && (first == '(' || first == ':'),
			last == '!' && first == '[',
			first == '~' && bytes.HasSuffix(r.out, []byte("~~")),
			last == '`' && first == '`':
			r.out = append(r.out, ' ')
		}
	}

	if s == "[" {
		r.brackets++
	} else if s == "]" && r.lastByte() != '\\' {
		r.brackets = max(0, r.brackets-1)
	}
	r.out = append(r.out, s...)
}

// line rewrites a line outside code blocks.
func (r *markdownRewriter) line(s string) {
	inlines := make(map[int]mdscan.Inline)
	for _, in := range mdscan.Inlines(s) {
		inlines[in.Start] = in
	}

	for at := 0; at < len(s); {
		in, found := inlines[at]
		switch {
		case !found, strings.Contains(s[at:in.End], "\n"): // only a formula continues on the next line
			at += r.next(s[at:])
		case in.Kind == mdscan.CodeSpan && r.mayCloseLink(s[at:in.End]):
			at += r.next(s[at:])
		case in.Kind == mdscan.CodeSpan:
			r.codeSpan(s[at:in.End])
			at = in.End
		default:
			at += r.link(in, s[at:])
		}
	}
}

// next rewrites the next token and returns its length.
func (r *markdownRewriter) next(s string) int {
	_, size := utf8.DecodeRuneInString(s)
	switch c := s[0]; c {
	case 'h', 'H', 'f', 'F', 'w', 'W':
		if begins.MatchString(s) {
			return r.address(s)
		}
	case '[', '(', "【"[0], "［"[0]:
		if mark := cited.FindString(s); mark != "" && !r.isText(r.out, mark, s[len(mark):]) {
			return r.cite(mark, s[len(mark):])
		}
	case '`': // it starts no code span
		r.put("&#96;")
		return 1
	case '$', '\\':
		if n := r.formula(s); n > 0 {
			return n
		}
		if c == '\\' {
			return r.escape(s)
		}
	case '&':
		if entityStart.MatchString(s) {
			r.put("&amp;")
			return 1
		}
	case '<':
		if !isHarmlessAfterTagStart(s[1:]) {
			r.put("&lt;")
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

// isHarmlessAfterTagStart reports whether s makes neither a tag nor an entity of a preceding < or &.
func isHarmlessAfterTagStart(s string) bool {
	return s != "" && strings.IndexByte(" =0123456789", s[0]) >= 0
}

// escape rewrites a backslash escape.
func (r *markdownRewriter) escape(s string) int {
	if len(s) > 1 {
		if isAlphanumeric(s[1]) && !r.mayHaveMath { // as in C:\Users
			r.put(s[:1])
			return 1
		}

		switch s[1] {
		case '`', '<', '&', '[', ']', '!', '~':
			r.put("&#" + strconv.Itoa(int(s[1])) + ";")
			return 2
		case '*', '_', '#', '(', ')', '|', '-', '+', '{', '}', '>', '$':
			r.put(s[:2])
			return 2
		}
	}
	r.put(`\\`) // also before text that would otherwise be a URL
	return 1
}

// cite records the passages of a citation and omits the citation from the output.
func (r *markdownRewriter) cite(mark, behind string) int {
	for _, n := range CitedNumbers(mark) {
		if n >= 1 && n <= len(r.passages) && !slices.Contains(r.cited, n) {
			r.cited = append(r.cited, n)
		}
	}

	// A citation before the first word takes its space with it.
	if len(r.out) == 0 && r.lastByte() <= ' ' && spacedWord.MatchString(behind) {
		return len(mark) + 1
	}

	r.out = bytes.TrimRight(r.out, " ")
	r.checked = min(r.checked, len(r.out))

	// If the output may end with a URL, even another citation needs the space: it may turn out to be text.
	isApart := ends.MatchString(behind) || cited.MatchString(behind)
	if r.checked == len(r.out) {
		isApart = over.MatchString(behind)
	}
	if !isApart {
		r.put(" ")
	}
	return len(mark)
}
