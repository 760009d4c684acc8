// Package pdf extracts the text of PDFs and images. It runs OCR on scanned pages.
//
// A PDF stores positioned glyphs, not paragraphs, so the structure is inferred. Each page goes through these
// steps:
//
//  1. Characters become words and lines (page.go, spacing.go, bidi.go). Wide gaps split a line into cells
//     (cells.go).
//  2. OCR supplies missing text (textlayer.go), and the values of form fields are inserted (forms.go).
//  3. Aligned cells become tables (table.go, package tables), and lines are put into reading order
//     (readingorder.go).
//
// The remaining steps need all pages, and start in layout.go:
//
//  4. Running headers, page numbers and the table of contents are removed (runningheaders.go, headerfields.go).
//  5. Pictures and drawings become figures, which take their captions and labels out of the lines (figures.go).
//  6. Tables, sentences and words that a page break interrupts are joined (table.go, footnotes.go,
//     hyphenation.go).
//  7. Lines become paragraphs, list items and headings (layout.go, headings.go).
//
// Coordinates are in points, rotated so that text runs to the right, and y grows upwards. Most thresholds are
// in ems, which are multiples of the font size. They are heuristics: their comments say which cases they
// separate, and the golden files in testdata show the effect of a change.
package pdf
