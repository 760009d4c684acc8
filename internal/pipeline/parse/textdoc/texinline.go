package textdoc

import (
	"strings"

	"golang.org/x/text/unicode/norm"
)

// words converts inline LaTeX to text. It composes accents, and unwraps formatting commands.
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
		if inner, after, ok := texGroup(
			s[:min(len(s), len(`{\c{c}}`))],
			'{',
			'}',
		); ok &&
			strings.HasPrefix(inner, `\`) {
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
		if len(symbol) == 2 { // a letter: the space that ends the command is not a word break
			rest = strings.TrimPrefix(rest, " ")
		}
		return symbol, strings.TrimPrefix(rest, "{}")
	}
	if mark := r.accents[name]; mark != "" {
		if letter, after := texAccented(rest); letter != "" {
			return norm.NFC.String(letter + mark), after
		}
	}
	if first, after, ok := texGroup(rest, '{', '}'); ok && (name == "href" || name == "texorpdfstring") {
		if second, after, ok := texGroup(after, '{', '}'); ok && name == "href" {
			return r.words(second, depth+1) + " (" + first + ")", after
		} else if ok {
			return r.words(second, depth+1), after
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

// texFormat returns the template for a command's argument. "*" stands for the argument, "-" drops it, and ""
// means that the command is unknown.
func texFormat(name string) string {
	switch name {
	case "emph", "textbf", "textit", "texttt", "textsc", "textsf", "textrm", "textsl", "underline", "mbox",
		"url", "caption", "enquote":
		return "*"
	case "footnote", "thanks":
		return " (*)"
	case "label", "index", "vspace", "hspace", "cline", "noalign":
		return "-"
	}
	return ""
}

// texAccented reads the letter after an accent: e, {e}, \i or {\i}.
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
