// Package chunk cuts a parsed document into the pieces that are embedded,
// indexed and cited.
//
// It follows the document's structure: a heading opens a chunk, paragraphs are
// joined up to the target size and cut between sentences, tables and code stay
// whole when they fit and are cut between rows or statements when they do not;
// later parts of a table repeat its header, and code keeps its white space. Inside
// a section a chunk begins with the last sentence of the one before it, so that
// an answer that straddles a cut is still found. A figure shares its chunk with
// the text next to it, and with no other figure.
//
// Invariants, each held by a property test and a fuzz target:
//
//   - Chunk.Text ends with Parsed.Text[Chunk.Start:Chunk.End], cut at rune
//     boundaries; only rows of a table have anything before that, and all that is
//     repeated so is at most four times as long as the document's text;
//   - a chunk lies on one page, slide or sheet;
//   - starts and ends rise strictly, ordinals count from 0;
//   - every byte outside all chunks is white space, so no text is lost;
//   - Words(Chunk.Text) ≤ Options.MaxBlockWords, and ≤ MaxWords for anything but
//     a table, a row, a figure or code kept whole. A figure with a generated
//     description may be longer;
//   - time and memory are linear in the length of the text.
//
// The package is pure: no clock, no store, no state.
package chunk
