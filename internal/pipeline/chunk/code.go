package chunk

import (
	"strings"
	"unicode"

	"granary.dev/granary/internal/pipeline"
)

// Penalties for a cut before a line of code at one indentation level, lowest first. Indentation
// takes precedence, because it marks statements in any formatted language.
const (
	cutAfterBlank = iota
	cutAfterEnd   // end of a statement: ; or }
	cutPlain
	cutAfterComma
	cutAfterComment // a comment or decorator belongs to what follows
	cutAfterOpening // the previous line opens this one
	cutBeforeClosing
	cutRanks
)

// insideQuote is the penalty added inside a multi-line string or comment.
const insideQuote = 1 << 20

const tabWidth = 4

// addCode adds code that does not fit whole, line by line with indentation.
func (p *packer) addCode(b pipeline.Block) {
	text := p.doc.Text
	var s codeScan
	for at := b.Start; at < b.End; {
		end := b.End
		if n := strings.IndexByte(text[at:b.End], '\n'); n >= 0 {
			end = at + n
		}
		line := trim(text, span{at, end})
		if line.start < line.end {
			line.start = withIndentation(text, at, line.start)
		}
		at = end + 1
		if line.start == line.end {
			s.blank = true
			continue
		}

		// A line keeps its trailing blanks and the empty lines below it, so a cut takes out only one line end.
		if s.prev != "" {
			previous := &p.units[len(p.units)-1]
			previous.end += strings.LastIndexByte(text[previous.end:line.start], '\n')
		}

		depth := s.next(text[line.start:line.end])
		if size := cost(text[line.start:line.end]); size <= p.maxPlain {
			p.addUnit(b, line, size, false).depth = depth
			continue
		}
		for i, piece := range pieces(text, trim(text, line), p.maxPlain, nil) {
			if i == 0 {
				piece.start = line.start
			}
			u := p.addUnit(b, piece, cost(text[piece.start:piece.end]), false)
			if u.depth = depth; i > 0 {
				u.depth = 2 * insideQuote
			}
		}
	}
}

// withIndentation moves start back over the blanks before it, at most to from.
func withIndentation(text string, from, start int) int {
	for start > from && (text[start-1] == ' ' || text[start-1] == '\t') {
		start--
	}
	return start
}

// bestCodeCut moves the end of a chunk that splits code to the cut with the lowest penalty,
// keeping at least half of the target size.
func (p *packer) bestCodeCut(fresh, end, size int) int {
	best := end
	for i := end; i > fresh && i < len(p.units); i-- {
		if p.units[i].kind != pipeline.BlockCode || p.units[i-1].kind != pipeline.BlockCode {
			break
		}
		if p.units[i].depth < p.units[best].depth {
			best = i
		}
		size -= p.units[i-1].cost
		if size < p.target/2 {
			break
		}
	}
	return best
}

// codeScan reads code line by line.
type codeScan struct {
	prev   string // previous line, without indentation
	indent int    // indentation of the previous line
	blank  bool   // a blank line follows the previous line
	quote  string // terminator of the open string or comment
}

// next returns the penalty for a cut before line; 0 for the first line.
func (s *codeScan) next(line string) int {
	code := strings.TrimLeft(line, " \t")
	indent := columns(line[:len(line)-len(code)])
	depth := 0
	if s.prev != "" {
		rank := s.rank(code)
		depth = indent*cutRanks + rank
		if rank == cutBeforeClosing {
			depth = max(indent, s.indent)*cutRanks + rank // as deep as what it closes
		}
		if s.quote != "" {
			depth += insideQuote
		}
	}
	s.trackQuotes(code)
	s.prev, s.indent, s.blank = code, indent, false
	return depth
}

// rank classifies the cut between the previous line and this one.
func (s *codeScan) rank(code string) int {
	last := s.prev[len(s.prev)-1]
	switch {
	case isClosing(code):
		return cutBeforeClosing
	case strings.IndexByte(`{([:\=`, last) >= 0, isFence(s.prev):
		return cutAfterOpening
	case s.blank:
		return cutAfterBlank
	case isComment(s.prev):
		return cutAfterComment
	case last == ';' || last == '}':
		return cutAfterEnd
	case last == ',':
		return cutAfterComma
	}
	return cutPlain
}

// trackQuotes tracks multi-line strings and comments.
func (s *codeScan) trackQuotes(code string) {
	switch {
	case s.quote != "":
		if strings.Count(code, s.quote)%2 == 1 {
			s.quote = ""
		}
	case isFence(code):
	case strings.HasPrefix(code, "/*"):
		if !strings.Contains(code, "*/") {
			s.quote = "*/"
		}
	default:
		for _, quote := range []string{`"""`, "'''", "`"} {
			if strings.Count(code, quote)%2 == 1 {
				s.quote = quote
				return
			}
		}
	}
}

// isClosing reports whether a line closes or continues an earlier construct.
func isClosing(code string) bool {
	if strings.IndexByte("})]", code[0]) >= 0 || code == "{" || strings.HasPrefix(code, "</") || isFence(code) {
		return true
	}
	word := code
	if end := strings.IndexFunc(code, func(r rune) bool { return !unicode.IsLetter(r) }); end >= 0 {
		word = code[:end]
	}
	switch strings.ToLower(word) {
	case "end", "else", "elif", "elsif", "elseif", "except", "catch", "finally", "rescue", "ensure", "then",
		"fi", "done", "esac":
		return true
	}
	return false
}

// isComment reports whether a line is a comment or decorator, which belongs to what follows.
func isComment(code string) bool {
	for _, mark := range []string{"//", "#", "--", "@"} {
		if strings.HasPrefix(code, mark) {
			return true
		}
	}
	return strings.HasSuffix(code, "*/")
}

// isFence reports whether a line is a Markdown code fence.
func isFence(code string) bool {
	return strings.HasPrefix(code, "```") || strings.HasPrefix(code, "~~~")
}

// columns is the width of white space.
func columns(blanks string) int {
	n := 0
	for _, r := range blanks {
		if r == '\t' {
			n += tabWidth - n%tabWidth
		} else {
			n++
		}
	}
	return n
}
