// Package attachment has the files that users attach to questions, and keeps them for follow-ups.
//
// Invariants:
//   - The extracted text is stored in the TTL store, and so are spreadsheets and pictures, which their text cannot
//     replace. Nothing of it reaches a journal, a blob or an index.
//   - Its keys contain the key of its question, so whatever erases a user's questions finds their files.
//
// Authority: none over access. The caller decides whose question it is.
package attachment

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/apierror"
)

// Limits of one question.
const (
	MaxFiles       = 20
	MaxUploadBytes = 20 << 20
	// MaxTextBytes is about 1,200 pages, as [File.TextSize] counts.
	MaxTextBytes = 4 << 20
	// MaxKeptContentBytes is for the spreadsheets and pictures that are kept for follow-ups.
	MaxKeptContentBytes = 8 << 20
)

// TooLargeError returns the refusal of a question whose files exceed the limits.
func TooLargeError() *apierror.Error {
	return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonAttachmentTooLarge,
		"A question can have up to %d attachments with %d MiB in all.", MaxFiles, MaxUploadBytes>>20).
		With("limit", fmt.Sprint(MaxUploadBytes))
}

// Upload is a file to parse.
type Upload struct {
	Name      string
	MediaType string // may be empty
	Content   []byte

	Tenant   string
	MaxSlots int // the tenant's limit of concurrent processing

	ImageSize int // the longest side of the pictures that the LLM gets, or 0 if it cannot see
}

// File is a parsed attachment. Its JSON form is stored.
type File struct {
	ID        string   `json:"id"` // equal for the same name and content
	Name      string   `json:"name"`
	MediaType string   `json:"media_type,omitempty"`
	Warnings  []string `json:"warnings,omitempty"` // about what the text lacks
	Chunks    []Chunk  `json:"chunks"`

	// IsExcerpts means that a front end has chosen the chunks, and may have left out others.
	IsExcerpts bool `json:"is_excerpts,omitempty"`

	Table *Table `json:"table,omitempty"`
	Image *Image `json:"image,omitempty"`
	// KeepsOnlyText means that Table and Image serve this question, and are not stored.
	KeepsOnlyText bool `json:"-"`

	parsedChunks int // how many it had before it was truncated, or 0
}

// Table is a spreadsheet as it was attached. SQL reads its cells, of which the text may have only some.
type Table struct {
	MediaType string `json:"media_type"` // with the charset, if the user has named one
	Data      []byte `json:"data"`
}

// Image is a picture as the LLM gets it: scaled down, and without metadata.
type Image struct {
	MediaType string `json:"media_type"`
	Data      []byte `json:"data"`
	Width     int    `json:"width"`
	Height    int    `json:"height"`
}

// Content returns the bytes of a spreadsheet or a picture, or nil.
func (f *File) Content() []byte {
	switch {
	case f.Table != nil:
		return f.Table.Data
	case f.Image != nil:
		return f.Image.Data
	}
	return nil
}

// AsKept returns some files as follow-ups get them.
func AsKept(files []*File) (kept []*File) {
	for _, f := range files {
		copied := *f
		if f.KeepsOnlyText {
			copied.Table, copied.Image = nil, nil
		}
		kept = append(kept, &copied)
	}
	return kept
}

// Chunk is a passage of a file. The chunks of a file do not overlap.
type Chunk struct {
	Text     string   `json:"text"`
	Headings []string `json:"headings,omitempty"`
	Page     int32    `json:"page,omitempty"`
	Start    int64    `json:"start"`
	End      int64    `json:"end"`
}

func (c Chunk) size() int {
	const otherFields = 64

	size := otherFields + len(c.Text)
	for _, heading := range c.Headings {
		size += len(heading)
	}
	return size
}

// TextSize estimates the bytes that the text of a file takes, in memory or in the store.
func (f *File) TextSize() (size int) {
	for _, c := range f.Chunks {
		size += c.size()
	}
	return size
}

// TotalSize estimates the bytes that some files take in the store, which is a little more than in memory.
func TotalSize(files []*File) (size int) {
	for _, f := range files {
		size += f.TextSize() + base64.StdEncoding.EncodedLen(len(f.Content()))
	}
	return size
}

// TruncateAll shares maxBytes among the texts of some files. What a short one does not need goes to the longer ones.
func TruncateAll(files []*File, maxBytes int) {
	bySize := func(a, b *File) int { return a.TextSize() - b.TextSize() }
	for i, f := range slices.SortedStableFunc(slices.Values(files), bySize) {
		f.Truncate(maxBytes / (len(files) - i))
		maxBytes -= f.TextSize()
	}
}

const tooLong = "it is too long, so"

// IsTruncation reports whether a warning is that of [File.Truncate].
func IsTruncation(warning string) bool { return strings.HasPrefix(warning, tooLong) }

// Truncate drops the chunks beyond maxBytes, except the first, and adds a warning about them.
func (f *File) Truncate(maxBytes int) {
	for i, c := range f.Chunks {
		if maxBytes -= c.size(); maxBytes >= 0 || i == 0 {
			continue
		}

		if f.parsedChunks == 0 {
			f.parsedChunks = len(f.Chunks)
		} else {
			f.Warnings = f.Warnings[:len(f.Warnings)-1] // that of the previous cut
		}
		warning := fmt.Sprintf("%s the last %d%% of it was left out", tooLong, 100-100*i/f.parsedChunks)
		if c.Page > 0 {
			warning += fmt.Sprintf(", starting on page %d", c.Page)
		}
		f.Warnings = append(f.Warnings, warning)

		// Copies free the parser's text, of which the chunks are slices.
		kept := make([]Chunk, i)
		for at := range kept {
			kept[at] = f.Chunks[at]
			kept[at].Text = strings.Clone(kept[at].Text)
		}
		f.Chunks = kept
		return
	}
}

// Text returns the text of all chunks.
func (f *File) Text() string {
	texts := make([]string, len(f.Chunks))
	for i, c := range f.Chunks {
		texts[i] = c.Text
	}
	return strings.Join(texts, "\n\n")
}
