package textdoc

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/pipeline"
)

// asciiDocReader reads AsciiDoc.
type asciiDocReader struct {
	*markupReader
	source bool // the previous line declared a source block
}

func (r *asciiDocReader) read(line string) {
	source, run := r.source, leadingRunLength(line)
	r.source = false
	switch {
	case line == "" || line == "+":
		r.flush()
	case r.delimited(line):
	case strings.HasPrefix(line, "//"):
		r.comments = true
	case r.open.Len() == 0 && r.blockStart(line):
		r.source = r.source || source && line[0] != '='
	case source && r.open.Len() == 0:
		r.code(line + "\n" + r.while(func(l string) bool { return l != "" }))
	case strings.ContainsAny(line[:1], "*.-") && strings.HasPrefix(line[run:],
		" ") && (r.open.Len() == 0 || r.kind == pipeline.BlockListItem):
		r.item(line[run:])
	default:
		r.prose(line)
	}
}

func (r *asciiDocReader) prose(line string) {
	switch item, isItem := markupItem(line, "*-"); {
	case isItem && (r.open.Len() == 0 || r.kind == pipeline.BlockListItem):
		r.item(item)
	case r.open.Len() == 0 && markupIndent(line) > 0:
		r.code(line + "\n" + r.while(func(l string) bool { return l != "" }))
	case line[0] == '[' && strings.HasSuffix(line, "]") && r.kind == pipeline.BlockListItem:
		r.flush()
		r.blockStart(line)
	default:
		r.text(line)
	}
}

// delimited reads a line that opens or closes a block.
func (r *asciiDocReader) delimited(line string) bool {
	closes := func(l string) bool { return l == line }
	switch {
	case strings.HasPrefix(line, "```"):
		r.code(r.until(func(l string) bool { return l == "```" }))
	case strings.HasPrefix(line, "|==="):
		r.cells(r.until(closes))
	case line == "--" || line == "<<<" || line == "'''":
		r.flush()
	case len(line) < 4 || leadingRunLength(line) < len(line):
		return false
	case strings.ContainsAny(line[:1], "-.+"):
		r.code(r.until(closes))
	case line[0] == '/':
		r.until(closes)
		r.comments = true
	case strings.ContainsAny(line[:1], "=*_"):
		r.flush()
		r.quoted = r.quoted != (line[0] == '_')
	default:
		return false
	}
	return true
}

// cells reads a table. Cells may continue across lines, and the first line determines the number of columns. A
// table with spans, or whose cells do not fill whole rows, is kept as written.
func (r *asciiDocReader) cells(text string) {
	if len(text) > maxMarkupTable {
		r.asWritten(text)
		return
	}
	text = strings.ReplaceAll(strings.TrimSpace(text), `\|`, "¦")
	first, after, _ := strings.Cut(text, "\n")
	width, cells := strings.Count(first, "|"), strings.Split(text, "|")
	joins := func(cell string) bool { // "2+" or "3*" precedes the next pipe
		n := len(cell)
		return n > 1 && strings.ContainsAny(cell[n-1:], "+*") && cell[n-2] >= '0' && cell[n-2] <= '9'
	}
	if width < 2 || cells[0] != "" || (len(cells)-1)%width != 0 || slices.ContainsFunc(cells, joins) {
		r.asWritten(strings.ReplaceAll(text, "¦", "|"))
		return
	}
	heads := 0
	if strings.HasPrefix(after, "\n") {
		heads = 1
	}
	for i := range cells {
		cells[i] = strings.ReplaceAll(cells[i], "¦", "|")
	}
	r.table(slices.Collect(slices.Chunk(cells[1:], width)), heads)
}

// blockStart reads a line that can only precede a block: a heading, an attribute or a caption.
func (r *asciiDocReader) blockStart(line string) bool {
	run, next := leadingRunLength(line), r.peek(0)
	first, _ := utf8.DecodeRuneInString(line)
	switch {
	case (first == '=' || first == '#') && run <= 6 && strings.HasPrefix(line[run:], " "):
		r.heading(run, strings.TrimSuffix(line[run:], " "+line[:run]))
	case first == '[' && strings.HasSuffix(line, "]"):
		r.source = strings.HasPrefix(line, "[source") || strings.HasPrefix(line, "[,") || line == "[listing]" ||
			line == "[literal]"
		if strings.HasPrefix(line, "[quote,") || strings.HasPrefix(line, "[verse,") ||
			line == strings.ToUpper(line) && line[1] != '[' {
			r.text(line) // an attribution, or an admonition such as NOTE
			r.flush()
		}
	case first == '.' && run == 1 && len(line) > 1 && line[1] != ' ':
		r.text(line[1:])
		r.flush()
	case first == ':':
		key, value, ok := strings.Cut(line[1:]+" ", ": ")
		if !ok || strings.Contains(key, " ") {
			return false
		}
		r.property(key, value)
		if strings.TrimSpace(value) != "" { // the text refers to it by its name
			r.text(key + ": " + value)
			r.flush()
		}
	case (unicode.IsLetter(first) || unicode.IsDigit(first)) && len(next) > 1 && leadingRunLength(next) == len(next) &&
		strings.ContainsAny(next[:1], "=-~^+") && max(len(next)-utf8.RuneCountInString(line), utf8.RuneCountInString(line)-len(next)) < 2:
		r.heading(strings.Index("=-~^+", r.next()[:1])+1, line) // the legacy underlined form
	default:
		return false
	}
	return true
}
