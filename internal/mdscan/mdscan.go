// Package mdscan locates code and links in fragments of Markdown, such as a passage or a statement of an answer, so
// that callers can change the text around them.
//
// goldmark parses inline syntax, indented code and the nesting of lists. Fences are read more leniently than CommonMark
// does, because a fragment lacks the list that explains its indentation, and LLMs often indent only the fence.
package mdscan

import (
	"iter"
	"strings"
)

// Parts yields each fenced code block of text, and each other line with a nil block.
func Parts(text string) iter.Seq2[string, *Block] {
	return func(yield func(string, *Block) bool) {
		for rest := text; rest != ""; {
			part, block := firstLine(rest), fenced(rest)
			if block != nil {
				part = rest[:block.Len]
			}

			if !yield(part, block) {
				return
			}
			rest = rest[len(part):]
		}
	}
}

// Map replaces the fenced blocks and code spans of text with the results of code, and the rest with those of prose.
func Map(text string, prose, code func(string) string) string {
	var out strings.Builder
	for part, block := range Parts(text) {
		if block != nil {
			out.WriteString(code(part))
			continue
		}

		end := 0
		if strings.Contains(part, "`") {
			for _, in := range Inlines(part) {
				if in.Kind == CodeSpan {
					out.WriteString(prose(part[end:in.Start]) + code(part[in.Start:in.End]))
					end = in.End
				}
			}
		}
		out.WriteString(prose(part[end:]))
	}
	return out.String()
}

// EndsInCode reports whether text ends within a fenced block.
func EndsInCode(text string) (isOpen bool) {
	for _, block := range Parts(text) {
		isOpen = block != nil && !block.Closed
	}
	return isOpen
}

// firstLine includes the line's end.
func firstLine(text string) string {
	if end := strings.IndexByte(text, '\n'); end >= 0 {
		return text[:end+1]
	}
	return text
}

func isBlank(text string) bool { return strings.Trim(text, " \t\r\n") == "" }

func indentOf(line string) string { return line[:len(line)-len(strings.TrimLeft(line, " \t"))] }

func width(indent string) int { return len(indent) + (codeIndent-1)*strings.Count(indent, "\t") }
