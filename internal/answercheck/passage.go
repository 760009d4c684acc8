package answercheck

import (
	"regexp"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/lazyregexp"
)

// MaxTitleBytes is how much of a title the model reads.
const MaxTitleBytes = 300

// Passage is a piece of a document.
type Passage struct {
	Document string // its resource name, or the id of an attachment; empty for the result of a tool
	Title    string // document title and the passage's headings
	Text     string
	URL      string    // the document's origin, if it is a URL
	Date     time.Time // the document's date, if it has one
	Page     int       // counted from 1; 0 if the format has no pages
	ID       string    // by which tools read on; may be empty

	FromTool   bool // it is a count or a list, and no piece of a document
	IsFigure   bool // it has a picture
	IsVerified bool // it is a verified answer
	IsAttached bool // it is from a file that the user has attached
	IsEarlier  bool // that file came with an earlier question, and the latest has its own

	Position int // in the reading order of the prompt
	// Continuation replaces Text, which may overlap the passage at the previous position, if the prompt has that one too.
	// It is empty unless the two are adjacent in their document.
	Continuation string
}

// In returns the passage with the date that a user in zone sees. Midnight UTC stands for a date without a time,
// which is the same everywhere.
func (p Passage) In(zone *time.Location) Passage {
	if p.Date = p.Date.UTC(); !p.Date.Equal(p.Date.Truncate(24 * time.Hour)) {
		p.Date = p.Date.In(zone)
	}
	return p
}

// generatedText matches a description in a passage.
var generatedText = lazyregexp.New(regexp.QuoteMeta(kb.DescriptionMark) + `.*`)

// ownText returns what the document itself says in a passage.
func (p Passage) ownText() string { return generatedText.ReplaceAllString(p.Text, "") }

// HasDescription reports whether the passage has the generated description of a picture.
func (p Passage) HasDescription() bool { return strings.Contains(p.Text, kb.DescriptionMark) }
