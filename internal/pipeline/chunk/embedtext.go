package chunk

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// maxHeading is the maximum length in bytes of a title or heading that is prepended for embedding.
// Longer ones would dominate the text.
const maxHeading = 200

// EmbedText returns the text to embed for c: the document title and the chunk's headings, unless
// it already contains them, followed by its text.
func EmbedText(c pipeline.Chunk, docTitle string) string {
	return strings.Join(append(contextLines(c, docTitle), c.Text), "\n")
}

// Context returns the document title and the chunk's headings, one per line.
func Context(c pipeline.Chunk, docTitle string) string {
	return strings.Join(contextLines(pipeline.Chunk{Headings: c.Headings}, docTitle), "\n")
}

// contextLines returns the title and headings that the chunk's text does not contain.
func contextLines(c pipeline.Chunk, docTitle string) (lines []string) {
	for _, h := range append([]string{docTitle}, c.Headings...) {
		if h != "" && len(h) <= maxHeading && !strings.Contains(c.Text, h) && !slices.Contains(lines, h) {
			lines = append(lines, h)
		}
	}
	return lines
}

// Hash identifies what is embedded: the SHA-256, in hex, of the chunk's language,
// its [EmbedText] and any supplied vector. Equal hashes may share one embedding of one model.
func Hash(c pipeline.Chunk, docTitle string) string {
	h := sha256.New()
	h.Write([]byte(c.Language))
	h.Write([]byte{0})
	h.Write([]byte(EmbedText(c, docTitle)))
	if c.Vector != nil {
		h.Write([]byte{0xff}) // occurs in no text
		_ = binary.Write(h, binary.LittleEndian, c.Vector)
	}
	return hex.EncodeToString(h.Sum(nil))
}
