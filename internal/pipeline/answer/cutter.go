package answer

import (
	"regexp"
	"strings"
	"unicode"

	"granary.dev/granary/internal/pipeline/chunk"
)

// longestStatement is where a statement ends in any case.
const longestStatement = 16 << 10

// citations are the marks that the model writes for passages: [1], [1, 2], [passage 1], 【1】.
var citations = regexp.MustCompile(`(?i)\[(?:passages? )?\d{1,3}(?:[,;] ?\d{1,3})*\]|【\d{1,3}[^】\n]{0,20}】`)

var (
	unfinished = regexp.MustCompile(`(?i)^(?:\[(?:p[a-z]{0,7} ?)?[\d,; ]{0,40}|【[^】\n]{0,23})$`) // may become a citation
	listItem   = regexp.MustCompile(`^(?:[-*+•]|\d{1,3}[.)])[ \t]+`)
	closing    = regexp.MustCompile("(?m)^[ \t]*(?:`{3,}|~{3,})[ \t\r]*(?:\n|\\z)")
)

// cutter cuts a text that comes in pieces into statements: sentences, each with the citations
// behind it, tables, and blocks of code. What only leads to something, such as a heading or
// what ends in a colon, goes with that. The pieces have no influence on where it cuts.
type cutter struct{ rest string }

// add takes a piece, and returns the statements that are whole by now.
func (c *cutter) add(piece string) []string {
	c.rest += piece
	return c.cut(false)
}

// end returns what is left.
func (c *cutter) end() []string { return c.cut(true) }

func (c *cutter) cut(last bool) (out []string) {
	for c.rest != "" {
		n := first(c.rest, last)
		if n == 0 && len(c.rest) > longestStatement {
			n = len(c.rest)
		}
		if n == 0 {
			break
		}
		out = append(out, c.rest[:n])
		c.rest = c.rest[n:]
	}
	return out
}

// first is the length of the first statement of text, 0 while that cannot be known. Last tells
// that no more text comes.
func first(text string, last bool) int {
	masked := text
	if strings.ContainsAny(text, "[【") {
		masked = citations.ReplaceAllStringFunc(text, func(c string) string { return strings.Repeat(" ", len(c)) })
	}
	for at := 0; ; {
		at += space(masked[at:])
		end, whole := len(text), false
		if n := strings.IndexByte(masked[at:], '\n'); n >= 0 {
			end, whole = at+n, true
		}
		line := masked[at:end]
		if !whole && !last && (line == "" || structured(line)) {
			return 0
		}
		switch {
		case fenced(line):
			var behind []int
			if strings.Contains(masked[end:], "```") || strings.Contains(masked[end:], "~~~") {
				behind = closing.FindStringIndex(masked[end:])
			}
			if !whole || behind == nil {
				return unless(!last, len(text))
			}
			return rest(text, masked, end+behind[1], last)
		case strings.HasPrefix(line, "|"):
			if !whole || end+1 == len(text) && !last {
				return unless(!last, len(text))
			}
			if strings.HasPrefix(masked[end+1:], "|") {
				at = end + 1
				continue
			}
			return rest(text, masked, end, last)
		}
		if n := sentence(line); n > 0 {
			return rest(text, masked, at+n, last)
		}
		if !whole {
			return unless(!last, len(text))
		}
		if !leads(line) {
			return rest(text, masked, end, last)
		}
		at = end
	}
}

// structured tells whether a line, of which more may come, is more than text, or may become so.
func structured(line string) bool {
	return line[0] == '#' || line[0] == '|' || fenced(line) || len(line) < 3 && strings.Trim(line, line[:1]) == "" && strings.ContainsAny(line[:1], "`~")
}

// fenced tells whether a line begins a block of code.
func fenced(line string) bool {
	return strings.HasPrefix(line, "~~~") || strings.HasPrefix(line, "```") && !strings.Contains(strings.TrimLeft(line, "`"), "`")
}

// leads tells whether a line says nothing by itself, but leads to what comes.
func leads(line string) bool {
	line = strings.TrimRight(line, " \t\r")
	title := strings.HasPrefix(line, "#") || len(line) > 4 && strings.HasPrefix(line, "**") && strings.Index(line[2:], "**") == len(line)-4
	line = strings.TrimRight(line, "*_")
	return title || strings.HasSuffix(line, ":") || strings.HasSuffix(line, "：") || !strings.ContainsFunc(line, wordy)
}

func wordy(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }

// sentence is where the first sentence of a line ends, if another one begins there.
func sentence(line string) int {
	from := len(listItem.FindString(line))
	end, n := 0, 0
	chunk.Sentences(line[from:], func(_, to int) {
		if n++; n == 1 {
			end = from + to
		}
	})
	if n < 2 {
		return 0
	}
	return end
}

// rest is where a statement ends whose words end at some place: behind the citations that
// follow, and the white space. The indentation of the next line belongs to that.
func rest(text, masked string, at int, last bool) int {
	next := at + space(masked[at:])
	if !last && (next == len(text) || unfinished.MatchString(text[next:])) {
		return 0
	}
	if !last && !strings.ContainsFunc(masked[next:], wordy) && len(masked)-next < 16 {
		return 0 // whether a sentence ended depends on how the next one begins
	}
	cited := at
	for _, c := range citations.FindAllStringIndex(text[at:next], -1) {
		cited = at + c[1]
	}
	if n := strings.LastIndexByte(text[cited:next], '\n'); n >= 0 {
		return cited + n + 1
	}
	return next
}

func space(s string) int { return len(s) - len(strings.TrimLeftFunc(s, unicode.IsSpace)) }

// unless is n, or 0 if that cannot be known yet.
func unless(unknown bool, n int) int {
	if unknown {
		return 0
	}
	return n
}
