// Package pdf extracts the text of PDFs and images. It runs OCR on scanned pages.
//
// A PDF stores positioned glyphs, not paragraphs, so the structure is inferred. Each page goes through these
// steps:
//
//  1. Hidden text is removed (visibility.go), and glyphs that pdfium cannot read get their letters (glyphnames.go,
//     numberedglyphs.go, accents.go).
//  2. Characters become words and lines (page.go, spacing.go, bidi.go). Wide gaps split a line into cells
//     (cells.go). Watermarks and stamps are set aside (stamps.go).
//  3. OCR supplies missing or poor text (textlayer.go, scanlayer.go), and the values of form fields are inserted
//     (forms.go). So are the ticks and typed values of a printed form (checkboxes.go, blanks.go).
//  4. Line numbers and stretched spaces are removed (linenumbers.go, justified.go). Aligned cells become tables
//     (table.go, turnednames.go, package tables), values join their labels (fields.go), and lines are put into
//     reading order (readingorder.go, columns.go).
//
// The remaining steps need all pages, and start in layout.go:
//
//  5. Running headers, page numbers and the table of contents are removed (runningheaders.go, headerfields.go).
//  6. Pictures and drawings become figures, which take their captions and labels out of the lines (figures.go,
//     captions.go).
//  7. Tables, sentences and words that a page break interrupts are joined (table.go, footnotes.go,
//     hyphenation.go).
//  8. Lines become paragraphs, list items and headings (layout.go, headings.go, sections.go).
//
// Coordinates are in points, rotated so that text runs to the right, and y grows upwards. Most thresholds are
// in ems, which are multiples of the font size. They are heuristics: their comments say which cases they
// separate, and "make parsing" shows the effect of a change on public data sets.
package pdf
