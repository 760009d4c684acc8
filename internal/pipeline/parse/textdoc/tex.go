package textdoc

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// maxTeXArgument limits the search for a command's closing brace.
const maxTeXArgument = 2048

// texReader reads LaTeX. It does not expand macros: unknown commands and formulas stay as written.
type texReader struct {
	*markupReader
	sections []string // sectioning commands, from the highest level that the document uses
	preamble bool
	symbols  map[string]string
	accents  map[string]string
}

func newTeXReader(m *markupReader) *texReader {
	r := &texReader{
		markupReader: m,
		preamble:     strings.Contains(m.rest, "\n\\begin{document}") && strings.Contains(m.rest, `\documentclass`),
	}
	r.sections = []string{"part", "chapter", "section", "subsection", "subsubsection", "paragraph", "subparagraph"}
	for r.sections[0] != "section" && !slices.ContainsFunc([]string{"{", "*", "["}, func(s string) bool {
		return strings.Contains(m.rest, `\`+r.sections[0]+s)
	}) {
		r.sections = r.sections[1:]
	}
	r.symbols = map[string]string{
		"%":               "%",
		"&":               "&",
		"$":               "$",
		"#":               "#",
		"_":               "_",
		"-":               "",
		" ":               " ",
		",":               " ",
		"/":               "",
		"ss":              "ß",
		"o":               "ø",
		"O":               "Ø",
		"l":               "ł",
		"L":               "Ł",
		"aa":              "å",
		"AA":              "Å",
		"ae":              "æ",
		"AE":              "Æ",
		"oe":              "œ",
		"OE":              "Œ",
		"i":               "ı",
		"ldots":           "…",
		"dots":            "…",
		"LaTeX":           "LaTeX",
		"TeX":             "TeX",
		"hline":           "",
		"toprule":         "",
		"midrule":         "",
		"bottomrule":      "",
		"endhead":         "",
		"endfirsthead":    "",
		"endfoot":         "",
		"endlastfoot":     "",
		"maketitle":       "",
		"tableofcontents": "",
		"noindent":        "",
		"centering":       "",
		"newpage":         "",
		"clearpage":       "",
		"and":             ", ",
	}
	r.accents = map[string]string{
		"`": "\u0300",
		"'": "\u0301",
		"^": "\u0302",
		"~": "\u0303",
		"=": "\u0304",
		"u": "\u0306",
		".": "\u0307",
		`"`: "\u0308",
		"r": "\u030A",
		"H": "\u030B",
		"v": "\u030C",
		"c": "\u0327",
		"k": "\u0328",
	}
	m.inline = func(s string) string { return r.words(s, 0) }
	return r
}

func (r *texReader) read(raw string) {
	line := strings.TrimSpace(r.uncommented(raw))
	if line == "" && raw != "" {
		return // a comment does not end a paragraph
	}
	for line = r.command(line); line != "" && r.err == nil; {
		line = r.command(strings.TrimSpace(line))
	}
}

// command handles the command or text at the start of a line, and returns the rest.
func (r *texReader) command(line string) string {
	name, rest := texCommand(line)
	switch level := slices.Index(r.sections, name) + 1; {
	case name == "title" || name == "author" || name == "date" || !r.preamble && (level > 0 || name == "frametitle"):
		text, after, ok := r.argument(rest)
		if !ok {
			break
		}
		if level > 0 || name == "frametitle" {
			r.heading(cmp.Or(level, slices.Index(r.sections, "subsubsection")+1), strings.ReplaceAll(text, `\\`, " "))
		} else {
			r.flush()
			r.property(name, strings.ReplaceAll(text, `\\`, " "))
			r.text(strings.ReplaceAll(text, `\\`, " "))
			r.flush()
		}
		return after
	case name == "begin" || name == "end":
		if env, after, ok := texGroup(rest, '{', '}'); ok && r.environment(name == "begin", env, &after) {
			return after
		}
	case name == "item" && !r.preamble:
		r.item(rest)
		return ""
	}
	if !r.preamble || isTeXProse(line) {
		r.text(line)
	}
	return ""
}

// isTeXProse reports whether a line of the preamble is prose, such as an abstract or an address, rather than a
// setting.
func isTeXProse(line string) bool {
	return strings.Count(line, " ") > 1+2*strings.Count(line, `\`) && !strings.ContainsAny(line, "=#") &&
		!strings.HasPrefix(line, `\usepackage`)
}

// environment handles the \begin or \end of a structural environment, and reports whether env is one. after is
// the rest of the line.
func (r *texReader) environment(begins bool, env string, after *string) bool {
	switch env {
	case "document":
		r.preamble = false
	case "verbatim", "verbatim*", "Verbatim", "lstlisting", "minted", "alltt", "comment":
		if !begins {
			break
		}
		end := `\end{` + env + "}"
		code, rest, closed := strings.Cut(*after, end)
		if !closed {
			if strings.HasPrefix(code, "[") || env == "minted" {
				code = ""
			}
			var lines string
			lines, r.rest, _ = strings.Cut(r.rest, end)
			code += "\n" + strings.ReplaceAll(lines, "\r", "")
		}
		if *after, r.comments = rest, r.comments || env == "comment"; env != "comment" {
			r.code(code)
		}
	case "tabular", "tabular*", "tabularx", "longtable":
		if begins {
			*after = r.tabular(env, *after)
		}
	case "quote", "quotation":
		r.flush()
		r.quoted = begins
	case "frame":
		if title, rest, ok := texGroup(texWithoutOption(*after), '{', '}'); ok && begins {
			r.heading(slices.Index(r.sections, "subsubsection")+1, title)
			*after = rest
		}
	case "itemize", "enumerate", "description", "center", "abstract", "figure", "figure*", "table", "table*":
		*after = texWithoutOption(*after)
	default:
		return false
	}
	r.flush()
	return true
}

// argument reads the argument that rest begins with, which may continue in the next lines.
func (r *texReader) argument(rest string) (text, after string, ok bool) {
	saved := r.rest
	for range 12 {
		text, after, ok = texGroup(texWithoutOption(strings.TrimSpace(strings.TrimPrefix(rest, "*"))), '{', '}')
		if ok {
			return text, after, true
		}
		if len(rest) > maxTeXArgument {
			break
		}
		rest += " " + r.uncommented(r.next())
	}
	r.rest = saved
	return "", "", false
}

// uncommented removes the comment from a line. A "%" in a URL or in \verb does not start one.
func (r *texReader) uncommented(line string) string {
	for i := 0; i < len(line); i++ {
		switch rest := line[i:]; {
		case rest[0] == '%':
			r.comments = r.comments || strings.Trim(rest, "% ") != ""
			return line[:i]
		case strings.HasPrefix(rest, `\url{`) || strings.HasPrefix(rest, `\href{`):
			inside, _, _ := strings.Cut(rest, "}")
			i += len(inside)
		case rest[0] == '\\':
			i += max(1, texVerbLen(rest)-1)
		}
	}
	return line
}

// texVerbLen is the length of the \verb|…| that s begins with, 0 if there is none.
func texVerbLen(s string) int {
	const n = len(`\verb|`)
	if len(s) <= n || !strings.HasPrefix(s, `\verb`) || !strings.ContainsAny(s[n-1:n], `|+!"'/=#@:;`) {
		return 0
	}
	if end := strings.IndexByte(s[n:min(len(s), maxTeXArgument)], s[n-1]); end >= 0 {
		return n + end + 1
	}
	return 0
}

// tabular reads a table up to its end, and returns what is left of that line.
func (r *texReader) tabular(env, rest string) string {
	end := `\end{` + env + "}"
	var body strings.Builder
	line, after, closed := strings.Cut(rest, end)
	for body.WriteString(line); !closed && r.rest != ""; body.WriteString(" " + line) {
		line, after, closed = strings.Cut(r.uncommented(r.next()), end)
	}
	_, text, _ := texGroup(texWithoutOption(body.String()), '{', '}') // skip the column specification
	if env == "tabular*" || env == "tabularx" {
		_, text, _ = texGroup(texWithoutOption(text), '{', '}')
	}
	if len(text) > maxMarkupTable {
		r.asWritten(text)
		return after
	}

	var rows [][]string
	var isRuled []bool // whether a rule is above each row
	rowSpans := make(texRowSpans)
	for row := range strings.SplitSeq(strings.NewReplacer(`\tabularnewline`, `\\`, `\\`, `\\`, `\&`, "\x00").Replace(text), `\\`) {
		var cells []string
		for cell := range strings.SplitSeq(row, "&") {
			cell, span := texSpan(strings.ReplaceAll(cell, "\x00", `\&`))
			cells = append(cells, rowSpans.resolve(len(cells), cell, r.plain))
			cells = append(cells, slices.Repeat([]string{core.Spanned}, span-1)...)
		}
		rows = append(rows, cells)
		isRuled = append(isRuled, strings.Contains(row, `\hline`) || strings.Contains(row, `\midrule`))

		// In the first row, \multirow only centers a column's name beside those that take two lines.
		if len(rows) == 1 {
			clear(rowSpans)
		}
	}

	// As in Org, a rule below the first row marks a header, unless all rows have one.
	heads := 0
	if len(rows) > 2 && isRuled[1] && !isRuled[2] {
		heads = 1
	}
	r.table(rows, heads)
	return after
}

// texSpan reads a cell that may be \multicolumn{2}{c}{text}.
func texSpan(cell string) (text string, columns int) {
	before, rest, _ := strings.Cut(cell, `\multicolumn`)
	count, rest, _ := texGroup(rest, '{', '}')
	_, rest, _ = texGroup(rest, '{', '}')
	text, rest, ok := texGroup(rest, '{', '}')
	columns, err := strconv.Atoi(count)
	if !ok || err != nil {
		return cell, 1
	}
	return before + text + rest, min(max(columns, 1), 16)
}

// texRowSpans has, by column, the cells that \multirow merges with those below them.
type texRowSpans map[int]texRowSpan

type texRowSpan struct {
	text string
	rows int // that it has yet to cover
}

// resolve reads a cell that may be \multirow{2}{*}{text}. The source has a blank cell in each further row of such a
// cell, which gets its text. plain removes markup, such as the rule before a row.
func (s texRowSpans) resolve(column int, cell string, plain func(string) string) string {
	const maxRows = 64

	if above := s[column]; above.rows > 0 && !core.HasText(plain(cell)) {
		s[column] = texRowSpan{above.text, above.rows - 1}
		return above.text
	}
	delete(s, column)

	before, rest, found := strings.Cut(cell, `\multirow`)
	if !found {
		return cell
	}
	count, rest, _ := texGroup(texWithoutOption(rest), '{', '}')
	_, rest, _ = texGroup(texWithoutOption(rest), '{', '}') // skip the width
	text, rest, ok := texGroup(texWithoutOption(rest), '{', '}')
	rows, err := strconv.Atoi(count)
	if !ok || err != nil {
		return cell
	}

	s[column] = texRowSpan{text, min(rows, maxRows) - 1}
	return before + text + rest
}

func isTeXLetter(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' }

// texCommand is the name of the command that s begins with, "" if there is none.
func texCommand(s string) (name, rest string) {
	if !strings.HasPrefix(s, `\`) {
		return "", s
	}
	end := 1
	for end < len(s) && isTeXLetter(s[end]) {
		end++
	}
	end = min(max(end, 2), len(s))
	return s[1:end], s[end:]
}

// texGroup reads the group that s begins with.
func texGroup(s string, opens, closes byte) (inner, rest string, ok bool) {
	if s == "" || s[0] != opens {
		return "", s, false
	}
	depth := 0
	for i := 0; i < min(len(s), maxTeXArgument); i++ {
		switch s[i] {
		case '\\':
			i++
		case opens:
			depth++
		case closes:
			depth--
			if depth == 0 {
				return s[1:i], s[i+1:], true
			}
		}
	}
	return "", s, false
}

func texWithoutOption(s string) string {
	_, rest, _ := texGroup(s, '[', ']')
	return rest
}
