package parse

import (
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"
)

// maxTeXArgument is how far the closing brace of a command is looked for.
const maxTeXArgument = 2048

// texReader reads LaTeX. It runs no macro: commands that it does not know, and formulas, stay as written.
type texReader struct {
	*markupReader
	sections []string // the commands, from the highest that the document uses
	preamble bool
	symbols  map[string]string
	accents  map[string]string
}

func newTeXReader(m *markupReader) *texReader {
	r := &texReader{markupReader: m, preamble: strings.Contains(m.rest, "\n\\begin{document}") && strings.Contains(m.rest, `\documentclass`)}
	r.sections = []string{"part", "chapter", "section", "subsection", "subsubsection", "paragraph", "subparagraph"}
	for r.sections[0] != "section" && !slices.ContainsFunc([]string{"{", "*", "["}, func(s string) bool { return strings.Contains(m.rest, `\`+r.sections[0]+s) }) {
		r.sections = r.sections[1:]
	}
	r.symbols = map[string]string{
		"%": "%", "&": "&", "$": "$", "#": "#", "_": "_", "-": "", " ": " ", ",": " ", "/": "", "ss": "ß", "o": "ø", "O": "Ø", "l": "ł", "L": "Ł", "aa": "å",
		"AA": "Å", "ae": "æ", "AE": "Æ", "oe": "œ", "OE": "Œ", "i": "ı", "ldots": "…", "dots": "…", "LaTeX": "LaTeX", "TeX": "TeX",
		"maketitle": "", "tableofcontents": "", "noindent": "", "centering": "", "newpage": "", "clearpage": "", "and": ", ",
	}
	r.accents = map[string]string{
		"`": "\u0300", "'": "\u0301", "^": "\u0302", "~": "\u0303", "=": "\u0304", "u": "\u0306", ".": "\u0307", `"`: "\u0308",
		"r": "\u030A", "H": "\u030B", "v": "\u030C", "c": "\u0327", "k": "\u0328",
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

// command reads what a line begins with, and returns what is left of the line.
func (r *texReader) command(line string) string {
	name, rest := texCommand(line)
	switch level := slices.Index(r.sections, name) + 1; {
	case name == "title" || name == "author" || name == "date" || !r.preamble && (level > 0 || name == "frametitle"):
		text, after, ok := r.argument(rest)
		if !ok {
			break
		}
		if level > 0 || name == "frametitle" {
			r.heading(orDefault(level, slices.Index(r.sections, "subsubsection")+1), strings.ReplaceAll(text, `\\`, " "))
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
	if !r.preamble || strings.Count(line, " ") > 4 { // settings are short; an abstract or a definition is not
		r.text(line)
	}
	return ""
}

// environment reads the begin or end of one that gives structure. after is the rest of its line.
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

// argument reads the argument that rest begins with, which may go on in the next lines.
func (r *texReader) argument(rest string) (text, after string, ok bool) {
	saved := r.rest
	for range 12 {
		if text, after, ok = texGroup(texWithoutOption(strings.TrimSpace(strings.TrimPrefix(rest, "*"))), '{', '}'); ok {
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

// uncommented cuts a line at its comment. A per cent sign in an address or in code is none.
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
	if len(s) <= n || !strings.HasPrefix(s, `\verb`) || !strings.Contains(`|+!"'/=#@:;`, s[n-1:n]) {
		return 0
	}
	if end := strings.IndexByte(s[n:min(len(s), maxTeXArgument)], s[n-1]); end >= 0 {
		return n + end + 1
	}
	return 0
}

// words makes letters of accents, and takes text out of the commands that only set its type.
func (r *texReader) words(s string, depth int) string {
	var out strings.Builder
	for {
		at := strings.IndexAny(s, `\~{`)
		if at < 0 || depth > 4 {
			return out.String() + s
		}
		out.WriteString(s[:at])
		text, rest := r.word(s[at:], depth)
		out.WriteString(text)
		s = rest
	}
}

// word reads the command, tie or brace that s begins with.
func (r *texReader) word(s string, depth int) (text, rest string) {
	if s[0] == '~' {
		return " ", s[1:]
	}
	if s[0] == '{' {
		if inner, after, ok := texGroup(s[:min(len(s), len(`{\c{c}}`))], '{', '}'); ok && strings.HasPrefix(inner, `\`) {
			if letter := r.words(inner, depth+1); !strings.Contains(letter, `\`) { // M{\"u}ller
				return letter, s[min(len(s), len(`{\c{c}}`))-len(after):]
			}
		}
		return "{", s[1:]
	}
	if n := texVerbLen(s); n > 0 {
		return s[len(`\verb|`) : n-1], s[n:]
	}
	name, rest := texCommand(s)
	if symbol, ok := r.symbols[name]; ok {
		if len(symbol) == 2 { // a letter, whose word goes on behind the space that ends its command
			rest = strings.TrimPrefix(rest, " ")
		}
		return symbol, strings.TrimPrefix(rest, "{}")
	}
	if mark := r.accents[name]; mark != "" {
		if letter, after := texAccented(rest); letter != "" {
			return norm.NFC.String(letter + mark), after
		}
	}
	if format := texFormat(name); format != "" {
		if inner, after, ok := texGroup(rest, '{', '}'); ok {
			if name != "url" {
				inner = r.words(inner, depth+1)
			}
			return strings.Replace(strings.TrimPrefix(format, "-"), "*", inner, 1), after
		}
	}
	return s[:len(s)-len(rest)], rest
}

// texFormat is how the argument of a command is written: where the star is, or not at all.
func texFormat(name string) string {
	switch name {
	case "emph", "textbf", "textit", "texttt", "textsc", "textsf", "textrm", "textsl", "underline", "mbox", "url", "caption", "enquote":
		return "*"
	case "footnote", "thanks":
		return " (*)"
	case "label", "index", "vspace", "hspace":
		return "-"
	}
	return ""
}

// texAccented reads the letter behind an accent: e, {e}, \i or {\i}.
func texAccented(s string) (letter, rest string) {
	s = strings.TrimPrefix(s, " ")
	rest, braced := strings.CutPrefix(s, "{")
	if after, ok := strings.CutPrefix(rest, `\i`); ok {
		letter, rest = "i", strings.TrimPrefix(strings.TrimPrefix(after, " "), "{}")
	} else if rest != "" && isTeXLetter(rest[0]) {
		letter, rest = rest[:1], rest[1:]
	}
	if braced && !strings.HasPrefix(rest, "}") {
		return "", s
	}
	if braced {
		rest = rest[1:]
	}
	return letter, rest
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
			if depth--; depth == 0 {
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
