package chunk

import (
	"strings"
	"unicode"

	"granary.dev/granary/internal/pipeline"
)

// How much a cut before a line of code takes apart, in one depth of indentation
// from least to most. Indentation counts first: statements are told by it in
// all languages that people lay out.
const (
	cutAfterBlank = iota
	cutAfterEnd   // of a statement: ; or }
	cutPlain
	cutAfterComma
	cutAfterRemark  // a comment or decorator belongs to what follows
	cutAfterOpening // the line before announces this one
	cutBeforeClosing
	cutRanks
)

// insideQuote is added where a string or comment of several lines is open.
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
		depth := s.next(text[line.start:line.end])
		if size := cost(text[line.start:line.end]); size <= p.maxPlain {
			p.addUnit(b, line, size, false).depth = depth
			continue
		}
		for i, piece := range pieces(text, line, p.maxPlain, nil) {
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

// betweenStatements moves the end of a chunk of that size, which cuts code, to
// where it takes the least apart; at least half of the target size stays.
func (p *packer) betweenStatements(fresh, end, size int) int {
	best := end
	for i := end; i > fresh && i < len(p.units); i-- {
		if p.units[i].kind != pipeline.BlockCode || p.units[i-1].kind != pipeline.BlockCode {
			break
		}
		if p.units[i].depth < p.units[best].depth {
			best = i
		}
		if size -= p.units[i-1].cost; size < p.target/2 {
			break
		}
	}
	return best
}

// codeScan reads code line by line.
type codeScan struct {
	before string // the line before, without indentation
	indent int    // of the line before
	blank  bool   // an empty line stands between
	quote  string // what ends the string or comment that is open
}

// next returns how much a cut before line takes apart; 0 for the first one.
func (s *codeScan) next(line string) int {
	code := strings.TrimLeft(line, " \t")
	indent := columns(line[:len(line)-len(code)])
	depth := 0
	if s.before != "" {
		rank := s.rank(code)
		depth = indent*cutRanks + rank
		if rank == cutBeforeClosing {
			depth = max(indent, s.indent)*cutRanks + rank // as deep as what it closes
		}
		if s.quote != "" {
			depth += insideQuote
		}
	}
	s.follow(code)
	s.before, s.indent, s.blank = code, indent, false
	return depth
}

// rank judges the cut between the line before and this one by how they look.
func (s *codeScan) rank(code string) int {
	last := s.before[len(s.before)-1]
	switch {
	case isClosing(code):
		return cutBeforeClosing
	case strings.IndexByte(`{([:\=`, last) >= 0, isFence(s.before):
		return cutAfterOpening
	case s.blank:
		return cutAfterBlank
	case isRemark(s.before):
		return cutAfterRemark
	case last == ';' || last == '}':
		return cutAfterEnd
	case last == ',':
		return cutAfterComma
	}
	return cutPlain
}

// follow keeps track of strings and comments that go over several lines.
func (s *codeScan) follow(code string) {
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

// isClosing tells lines that end or go on with what the lines before began.
func isClosing(code string) bool {
	if strings.IndexByte("})]", code[0]) >= 0 || code == "{" || strings.HasPrefix(code, "</") || isFence(code) {
		return true
	}
	word := code
	if end := strings.IndexFunc(code, func(r rune) bool { return !unicode.IsLetter(r) }); end >= 0 {
		word = code[:end]
	}
	switch strings.ToLower(word) {
	case "end", "else", "elif", "elsif", "elseif", "except", "catch", "finally", "rescue", "ensure", "then", "fi", "done", "esac":
		return true
	}
	return false
}

// isRemark tells comments and decorators, which belong to what follows them.
func isRemark(code string) bool {
	for _, mark := range []string{"//", "#", "--", "@"} {
		if strings.HasPrefix(code, mark) {
			return true
		}
	}
	return strings.HasSuffix(code, "*/")
}

// isFence tells the lines around code in Markdown.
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
