package parse

import (
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// parseMarkup reads Org, reStructuredText, AsciiDoc and LaTeX for their headings, lists and code. What
// is not known stays in the text as it is written.
func (j *job) parseMarkup(t decoded) (*pipeline.Parsed, error) {
	m := &markupReader{b: j.newBuilder(), rest: t.text, meta: map[string]string{}}
	mediaType := j.markupType()
	var read func(line string)
	switch mediaType {
	case typeOrg:
		read = m.org
	case typeRST:
		read = newRSTReader(m).read
	case typeAsciiDoc:
		read = (&asciiDocReader{markupReader: m}).read
	default:
		read = newTeXReader(m).read
	}
	for count := 1; m.rest != "" && m.err == nil; count++ {
		if read(m.next()); count%4096 == 0 && m.err == nil {
			m.err = j.alive()
		}
	}
	if m.flush(); m.err != nil {
		return nil, m.err
	}
	if m.comments {
		t.warnings = append(t.warnings, "comments in the source were skipped")
	}
	out := m.b.doneText(mediaType, t, firstOf(m.meta["title"], m.firstHeading))
	out.Metadata = m.meta
	out.Language = firstOf(languageTag(m.meta["language"]), languageTag(m.meta["lang"]), out.Language)
	return out, nil
}

func (j *job) markupType() string {
	switch declared := j.mediaType(); {
	case declared == typeOrg || declared == typeRST || declared == typeAsciiDoc:
		return declared
	case kindOfMediaType(declared) == kindMarkup:
		return typeTeX
	}
	return firstOf(map[string]string{".org": typeOrg, ".rst": typeRST, ".adoc": typeAsciiDoc, ".asciidoc": typeAsciiDoc}[j.extension()], typeTeX)
}

// markupReader is what the readers of these languages share: the lines to come, and the block that is
// open. Its first error stays, and nothing is written after it.
type markupReader struct {
	b    *builder
	rest string
	err  error

	open   strings.Builder
	kind   pipeline.BlockKind // of the open block
	quoted bool
	inline func(string) string // makes text of a block's markup; may be nil

	meta         map[string]string
	firstHeading string
	comments     bool
}

// next takes a line, without the white space at its end.
func (m *markupReader) next() string {
	line, rest, _ := strings.Cut(m.rest, "\n")
	m.rest = rest
	return strings.TrimRightFunc(line, isSpace)
}

// peek is the line that comes after n others.
func (m *markupReader) peek(n int) string {
	rest := m.rest
	defer func() { m.rest = rest }()
	for range n {
		m.next()
	}
	return m.next()
}

// while takes the lines for which ok holds.
func (m *markupReader) while(ok func(line string) bool) string {
	from := m.rest
	for m.rest != "" && ok(m.peek(0)) {
		m.next()
	}
	return strings.ReplaceAll(from[:len(from)-len(m.rest)], "\r", "")
}

// until takes the lines up to one that ends them, and that one.
func (m *markupReader) until(ends func(line string) bool) string {
	text := m.while(func(line string) bool { return !ends(line) })
	m.next()
	return text
}

// text adds a line to the open block; an empty one ends it.
func (m *markupReader) text(line string) {
	if line = strings.TrimSpace(line); line == "" {
		m.flush()
		return
	}
	if m.open.Len() > 0 {
		m.open.WriteByte('\n')
	}
	m.open.WriteString(line)
}

// item begins an item of a list.
func (m *markupReader) item(line string) {
	m.flush()
	m.kind = pipeline.BlockListItem
	if line = strings.TrimSpace(line); line != "" {
		m.text(line)
	}
}

func (m *markupReader) flush() {
	text, kind := m.open.String(), m.kind
	m.open.Reset()
	m.kind = pipeline.BlockParagraph
	if m.quoted && kind == pipeline.BlockParagraph {
		kind = pipeline.BlockQuote
	}
	if m.err == nil && text != "" {
		m.err = m.b.add(kind, 0, m.plain(text))
	}
}

func (m *markupReader) plain(text string) string {
	if m.inline == nil {
		return text
	}
	return m.inline(text)
}

func (m *markupReader) heading(level int, text string) {
	if m.flush(); m.err == nil {
		text = m.plain(text)
		m.firstHeading = firstOf(m.firstHeading, text)
		m.err = m.b.heading(level, text)
	}
}

func (m *markupReader) code(text string) {
	if m.flush(); m.err == nil {
		m.err = m.b.add(pipeline.BlockCode, 0, text)
	}
}

// maxMarkupTable is the size of a table that is taken apart: empty cells need many times their room.
const maxMarkupTable = 1 << 20

// asWritten adds a paragraph.
func (m *markupReader) asWritten(text string) {
	m.flush()
	m.text(text)
	m.flush()
}

// table writes rows; heads is as for [builder.table].
func (m *markupReader) table(rows [][]string, heads int) {
	for _, row := range rows {
		for i := range row {
			row[i] = collapse(m.plain(row[i]))
		}
	}
	if m.flush(); m.err == nil {
		m.err = m.b.table(rows, heads)
	}
}

// property keeps what a document says of itself.
func (m *markupReader) property(key, value string) {
	if key = strings.ToLower(key); len(m.meta) < maxMetadata && m.meta[key] == "" {
		setMeta(m.meta, key, m.plain(value))
	}
}

// markupItem is the text of a line that begins with one of the bullets, or with a number, which stays.
func markupItem(line, bullets string) (string, bool) {
	mark, text, ok := strings.Cut(strings.TrimSpace(line), " ")
	switch number := strings.TrimRight(mark, ".)"); {
	case !ok:
		return "", false
	case len(mark) == 1 && strings.Contains(bullets, mark):
		return text, true
	case len(number) == len(mark)-1 && number != "" && len(number) < 4 && strings.Trim(number, "0123456789") == "":
		return line, true
	}
	return "", false
}

func markupIndent(line string) int {
	space := line[:len(line)-len(strings.TrimLeft(line, " \t"))]
	return len(space) + 7*strings.Count(space, "\t")
}

// markupRun is how often a line's first byte stands at its start.
func markupRun(line string) int {
	n := 0
	for n < len(line) && line[n] == line[0] {
		n++
	}
	return n
}
