package textdoc

import (
	"cmp"
	"strings"
	"unicode"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// ParseMarkup reads Org, reStructuredText, AsciiDoc and LaTeX for their headings, lists and code. Unknown
// markup stays in the text as written.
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

// markupReader is the state that the markup readers share: the remaining lines and the open block. Its first
// error is sticky, and nothing is written after it.
type markupReader struct {
	b    *core.Builder
	rest string
	err  error

	open   strings.Builder
	kind   pipeline.BlockKind // of the open block
	quoted bool
	inline func(string) string // converts inline markup to text; may be nil

	meta         map[string]string
	firstHeading string
	comments     bool
}

// next consumes a line, and returns it without trailing white space.
func (m *markupReader) next() string {
	line, rest, _ := strings.Cut(m.rest, "\n")
	m.rest = rest
	return strings.TrimRightFunc(line, unicode.IsSpace)
}

// peek returns the line n lines ahead, without consuming anything.
func (m *markupReader) peek(n int) string {
	rest := m.rest
	defer func() { m.rest = rest }()
	for range n {
		m.next()
	}
	return m.next()
}

// while consumes lines as long as ok is true, and returns them.
func (m *markupReader) while(ok func(line string) bool) string {
	from := m.rest
	for m.rest != "" && ok(m.peek(0)) {
		m.next()
	}
	return strings.ReplaceAll(from[:len(from)-len(m.rest)], "\r", "")
}

// until consumes lines up to and including a terminator, and returns those before it.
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

// maxMarkupTable is the size of the largest table that is split into cells. An empty cell takes many times its
// size in memory.
const maxMarkupTable = 1 << 20

// asWritten adds text as a paragraph of its own, for a table that is not parsed.
func (m *markupReader) asWritten(text string) {
	m.flush()
	m.text(text)
	m.flush()
}

// table adds a table. heads is as for [core.Builder.Table].
func (m *markupReader) table(rows [][]string, heads int) {
	for _, row := range rows {
		for i := range row {
			if row[i] != core.Spanned {
				row[i] = core.Collapse(m.plain(row[i]))
			}
		}
	}
	m.flush()
	if m.err == nil {
		m.err = m.b.Table(rows, heads)
	}
}

// property stores a metadata value, unless its key is already set.
func (m *markupReader) property(key, value string) {
	if key = strings.ToLower(key); len(m.meta) < core.MaxMetadata && m.meta[key] == "" {
		core.SetMeta(m.meta, key, m.plain(value))
	}
}

// markupItem returns the text of a list item that begins with one of the bullets or with a number. A number is
// kept.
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

// leadingRunLength returns how many times a line's first byte is repeated at its start.
func leadingRunLength(line string) int {
	n := 0
	for n < len(line) && line[n] == line[0] {
		n++
	}
	return n
}
