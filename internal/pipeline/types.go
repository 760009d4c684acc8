// Package pipeline defines the types shared by the ingestion steps: source validation → fetch →
// parse → chunk → embed. Each step is a plain function (ctx, in) → out in its own subpackage, with
// no knowledge of actors, stores or transports. The supervised actor that runs them is under
// actors/.
package pipeline

import (
	"errors"
	"fmt"

	"granary.dev/granary/internal/domain/kb"
)

// BlockKind is the type of a [Block], which lets the chunker preserve structure.
type BlockKind uint8

// The kinds of block a parser emits.
const (
	BlockParagraph BlockKind = iota // running text
	BlockHeading                    // Level 1..6; opens a section
	BlockListItem                   // one item of a list
	BlockTable                      // kept whole when it fits, else split by rows
	BlockCode                       // kept whole when it fits, else split by lines
	BlockQuote                      // quotation, split like a paragraph
	BlockFigure                     // a figure's caption, labels and nearby text
)

// Block is one structural piece of [Parsed].Text.
// Blocks are in order, do not overlap, and what lies between them is white space.
type Block struct {
	Kind  BlockKind
	Level int // heading level 1..6, else 0
	Start int // byte offset into Parsed.Text, inclusive
	End   int // byte offset into Parsed.Text, exclusive
	Page  int // 1-based page, slide or sheet; 0 when the format has none

	// Header is the byte offset into Parsed.Text at which a table's header lines end, or 0 if it
	// has none. A list that names the columns in each row has only its titles there.
	Header int

	// Cells says where a table's cells are, in the encoding of package grid, with offsets from Start. It is empty in
	// PDFs, whose pipes show that, and in Markdown.
	Cells string `json:",omitempty"`

	Figure *Figure    `json:",omitempty"` // of a BlockFigure
	Time   *TimeRange `json:",omitempty"` // when the text is spoken; nil unless it is a transcript or subtitles

	Links []Link `json:",omitempty"` // in order, with offsets from Start
}

// Parsed is a parser's output.
type Parsed struct {
	MediaType string            // the type that was parsed, e.g. "application/pdf"
	Charset   string            // charset the source was decoded from; "" for binary formats
	Language  string            // ISO 639-1 code; "" if unknown
	Title     string            // best title found, "" when none
	Text      string            // extracted text, valid UTF-8, NFC not forced; offsets point into it
	Blocks    []Block           // structure over Text
	Pages     int               // number of pages, slides or sheets; 0 when the format has none
	Metadata  map[string]string // the file's own metadata (author, created …)
	Warnings  []string          // what was skipped and why

	// ScanPart replaces the text if the [ScanPlan] has ended the parse early.
	ScanPart *ScanPart `json:",omitempty"`
	// OCRResults has what the engine has read for this parse.
	OCRResults OCRResults `json:"-"`
	// LacksOCR reports that a picture that may show text was not read, because OCR is missing or has failed.
	LacksOCR bool `json:",omitempty"`

	// HardPages has the pages of a PDF or image file whose text layer lacks what they show, in ascending order.
	HardPages []HardPage `json:",omitempty"`
	// PageWarnings has those of Warnings again that say why the text of some pages is missing or unreliable.
	PageWarnings []PageWarning `json:",omitempty"`

	// MetadataLiterals has those values of Metadata again that the file does not mean as text. Each is a
	// JSON array of scalars, a number, a boolean, a day or an RFC 3339 time.
	MetadataLiterals map[string]string `json:",omitempty"`

	// Anchors has the URL fragment of each heading of a web page that has one, by the heading's Block.Start.
	Anchors map[int]string `json:",omitempty"`

	// ChunkHeadings is nil unless the caller has supplied the chunks. Each block is then one chunk,
	// and has its heading path here.
	ChunkHeadings [][]string `json:"-"`
	// HasVectors reports that such chunks came with vectors, which the parser does not read.
	HasVectors bool `json:",omitempty"`

	// Fields has the values of a record that the index treats specially, in order.
	Fields []FieldSpan `json:"-"`
	// FieldUse says how the text of a record was made.
	FieldUse kb.FieldUse `json:"-"`
}

// FieldSpan is the value of a record's field, as a range of bytes in a text.
type FieldSpan struct {
	Start, End int
	Weight     int  // how many times its words count; 0 for the name of a field
	IsID       bool // a query that equals the value asks for this record
}

// Chunk is one piece of a parsed document, ready to be embedded and indexed. Text ends with
// Parsed.Text[Start:End]. Anything before that is the repeated header of a table that the chunk
// continues. Consecutive chunks may overlap by whole sentences, and only white space lies between
// them.
type Chunk struct {
	Ordinal  int      // 0-based position in the document
	Text     string   // a table's repeated title, unit and header, if any, and Parsed.Text[Start:End]
	Start    int      // byte offset into Parsed.Text, inclusive
	End      int      // byte offset into Parsed.Text, exclusive
	Page     int      // the page that it lies on, 0 when the format has none
	Headings []string // heading path from the outermost in
	Language string   // ISO 639-1 code of this chunk, "" when unknown
	Kind     BlockKind
	Layout   string // where its blocks begin, for package markdown; "" when unknown

	// Figure and Time are set during ingestion. A stored chunk has them in its Layout; see markdown.SetMedia.
	Figure *Figure
	Time   *TimeRange

	Vector []float32 // supplied with the chunk, or nil
}

// Space names a vector space. Vectors of different spaces are never compared.
type Space uint8

// The built-in spaces. Remote models use SpaceModel.
const (
	SpaceModel     Space = 0 // the configured model (built-in: Universal Sentence Encoder Multilingual)
	SpaceNGrams    Space = 1 // hashed character n-grams, for languages that the model does not support
	SpaceRescoring Space = 2 // the rescoring model, applied to the top candidates
	SpaceLocal     Space = 3 // a downloaded model that runs in this process
)

// Embedding is what an embedder makes of one chunk: one unit-length vector per
// window, all in one space. It is never empty for a chunk with text.
type Embedding struct {
	Space   Space
	Vectors [][]float32 // windows × dims, each L2-normalised; in SpaceLocal slightly shorter
}

// QueryVector is a query embedded in one space.
type QueryVector struct {
	Space  Space
	Vector []float32 // dims, L2-normalised
}

// CosineScale is the typical cosine of a question with an unrelated passage, and with its answer.
type CosineScale struct{ Unrelated, Related float64 }

// Error is a failure of a pipeline step with a reason that stays stable across
// releases (UPPER_SNAKE), shown to the document's owner.
type Error struct {
	Stage     string // "fetch", "parse", "chunk", "embed", "index"
	Reason    string // e.g. "ENCRYPTED_PDF", "ARCHIVE_TOO_LARGE", "ADDRESS_NOT_ALLOWED"
	Message   string // user-facing; never a secret or a driver's message
	Retryable bool   // the same input may succeed later
	Err       error  // cause, for logs only
}

// Error implements error.
func (e *Error) Error() string {
	if e.Err != nil {
		return fmt.Sprintf("%s: %s: %s: %v", e.Stage, e.Reason, e.Message, e.Err)
	}
	return fmt.Sprintf("%s: %s: %s", e.Stage, e.Reason, e.Message)
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// ReasonOf returns the stable reason of err, or "INTERNAL".
func ReasonOf(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Reason
	}
	return "INTERNAL"
}

// FailureOf is like [ReasonOf], but returns "" for a nil error.
func FailureOf(err error) string {
	if err == nil {
		return ""
	}
	return ReasonOf(err)
}
