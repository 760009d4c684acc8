package textdoc

import (
	"cmp"
	"strings"
	"unicode"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// ParseMarkup reads Org, reStructuredText, AsciiDoc and LaTeX for their headings, lists and code. What
// is not known stays in the text as it is written.
func ParseMarkup(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	m := &markupReader{b: j.NewBuilder(), rest: t.Text, meta: map[string]string{}}
	mediaType := markupType(j)
	var read func(line string)
	switch mediaType {
	case core.TypeOrg:
		read = m.org
	case core.TypeRST:
		read = newRSTReader(m).read
	case core.TypeAsciiDoc:
		read = (&asciiDocReader{markupReader: m}).read
	default:
		read = newTeXReader(m).read
	}
	for count := 1; m.rest != "" && m.err == nil; count++ {
		read(m.next())
		if count%4096 == 0 && m.err == nil {
			m.err = j.CheckContext()
		}
	}
	m.flush()
	if m.err != nil {
		return nil, m.err
	}
	if m.comments {
		t.Warnings = append(t.Warnings, "comments in the source were skipped")
	}
	out := m.b.DoneText(mediaType, t, cmp.Or(m.meta["title"], m.firstHeading))
	out.Metadata = m.meta
	out.Language = cmp.Or(core.LanguageTag(m.meta["language"]), core.LanguageTag(m.meta["lang"]), out.Language)
	return out, nil
}

func markupType(j *core.Job) string {
	switch declared := j.MediaType(); {
	case declared == core.TypeOrg || declared == core.TypeRST || declared == core.TypeAsciiDoc:
		return declared
	case j.KindOfMediaType(declared) == core.KindMarkup:
		return core.TypeTeX
	}
	return cmp.Or(
		map[string]string{".org": core.TypeOrg, ".rst": core.TypeRST, ".adoc": core.TypeAsciiDoc, ".asciidoc": core.TypeAsciiDoc}[j.Extension()],
		core.TypeTeX,
	)
}

// markupReader is what the readers of these languages share: the lines to come, and the block that is
// open. Its first error stays, and nothing is written after it.
type markupReader struct {
	b    *core.Builder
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
	return strings.TrimRightFunc(line, unicode.IsSpace)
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
		m.err = m.b.Add(kind, 0, m.plain(text))
	}
}

func (m *markupReader) plain(text string) string {
	if m.inline == nil {
		return text
	}
	return m.inline(text)
}

func (m *markupReader) heading(level int, text string) {
	m.flush()
	if m.err == nil {
		text = m.plain(text)
		m.firstHeading = cmp.Or(m.firstHeading, text)
		m.err = m.b.Heading(level, text)
	}
}

func (m *markupReader) code(text string) {
	m.flush()
	if m.err == nil {
		m.err = m.b.Add(pipeline.BlockCode, 0, text)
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
			row[i] = core.Collapse(m.plain(row[i]))
		}
	}
	m.flush()
	if m.err == nil {
		m.err = m.b.Table(rows, heads)
	}
}

// property keeps what a document says of itself.
func (m *markupReader) property(key, value string) {
	if key = strings.ToLower(key); len(m.meta) < core.MaxMetadata && m.meta[key] == "" {
		core.SetMeta(m.meta, key, m.plain(value))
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
