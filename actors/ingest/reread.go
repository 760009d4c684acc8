package ingest

import (
	"context"
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// A reindex and a [kb.Reread] parse the source of a searchable version again. This file compares the two results.

// The reasons why a document keeps its chunks although its source parses.
const (
	reasonNoText      = "NO_TEXT"
	reasonOCRRequired = "OCR_REQUIRED"
)

func (j *Job) liveChunks(ctx context.Context) ([]storeapi.Chunk, error) {
	return storeio.ReadChunks(ctx, j.Pipeline.Chunks, j.Scope, j.Doc.Live.Attempt)
}

// checkLoss fails if a new parse must not replace the searchable version.
func (j *Job) checkLoss(ctx context.Context, parsed *pipeline.Parsed, chunks []pipeline.Chunk) error {
	if j.Doc.Live.Chunks == 0 {
		return nil
	}

	// Releases up to 0.7.0 did not record whether a text came from OCR, so the texts are compared.
	if parsed.LacksOCR && mayHaveOCR(j.Doc.Live.Content) {
		old, err := j.liveChunks(ctx)
		if err != nil {
			return err
		}

		// Without a warning, OCR has missed no more than a logo, which must not keep wrong digits from being corrected.
		withNumbers := warnsOf(parsed.Warnings, "OCR")
		if losesWords(textOf(old), parsed.Text, withNumbers) {
			return core.Failf(reasonOCRRequired, "text in scans or pictures would be lost, because OCR is missing or "+
				"has failed; ask an operator to set it up, or reprocess this document by name to accept the loss")
		}
	}

	if len(chunks) == 0 {
		return core.Failf(reasonNoText, "no text was found when the source was parsed again")
	}
	return nil
}

// mayHaveOCR is false for a text that a server without OCR has read, and that had no stored results either.
func mayHaveOCR(c kb.Content) bool {
	// All releases have this part of [core.NeedsOCR] in common.
	const advice = "install tesseract (Debian: tesseract-ocr) or set ocr.url"

	return c.HasOCR || !warnsOf(c.Warnings, advice)
}

func warnsOf(warnings []string, text string) bool {
	return slices.ContainsFunc(warnings, func(w string) bool { return strings.Contains(w, text) })
}

// losesWords reports whether a word of one text is missing in another. Words may move, and be joined or split.
func losesWords(before, after string, withNumbers bool) bool {
	// Each search reads the whole text. So many new boundaries of words are no longer a detail.
	const maxSearches = 1000

	wordsOf := func(text string) []string {
		return strings.FieldsFunc(strings.ToLower(text), func(r rune) bool {
			return !unicode.IsLetter(r) && (!withNumbers || !unicode.IsDigit(r))
		})
	}

	words := wordsOf(pipeline.FigureMarker + after)
	joined, known := strings.Join(words, ""), make(map[string]bool)
	for _, word := range words {
		known[word] = true
	}

	searches := 0
	for line := range strings.Lines(before) {
		line, _, _ = strings.Cut(line, kb.DescriptionMark) // it is not from OCR, and may have been turned off
		for _, word := range wordsOf(line) {
			if known[word] {
				continue
			}
			if searches++; searches > maxSearches || !strings.Contains(joined, word) {
				return true
			}
			known[word] = true
		}
	}
	return false
}

// textOf joins chunks to the text that they were cut from, with line feeds for the white space between them.
func textOf(rows []storeapi.Chunk) string {
	var text strings.Builder
	end := 0
	for _, row := range rows {
		if row.Start > end {
			text.WriteByte('\n')
		}

		// A chunk may begin with a repeated header, or with the end of the one before.
		if fresh := row.End - max(row.Start, end); fresh > 0 {
			text.WriteString(row.Text[max(0, len(row.Text)-fresh):])
			end = row.End
		}
	}
	return text.String()
}

// changesText reports whether new chunks have other text than the searchable version, however it is cut or spaced.
func (j *Job) changesText(ctx context.Context, rows []storeapi.Chunk) (bool, error) {
	old, err := j.liveChunks(ctx)
	return !slices.Equal(strings.Fields(textOf(old)), strings.Fields(textOf(rows))), err
}

// repeatsLive reports whether a parse has given all that the index has already, so that nothing needs to be stored.
func (j *Job) repeatsLive(ctx context.Context, input runInput) (bool, error) {
	live, now := j.Doc.Live, input.content
	hasSameFields := live.MediaType == now.MediaType && live.Title == now.Title && live.Language == now.Language &&
		live.Date.Equal(now.Date)

	// Embedding adds warnings too, which only a whole run gives again.
	if !hasSameFields || live.Chunks != len(input.chunks) || warnsOf(live.Warnings, refusedChunks) {
		return false, nil
	}

	old, err := j.liveChunks(ctx)
	if err != nil {
		return false, err
	}
	return slices.EqualFunc(old, chunkRows(input.chunks, now.Title, ""), isSameChunk), nil
}

func isSameChunk(a, b storeapi.Chunk) bool {
	hasSameText := a.Text == b.Text && a.Hash == b.Hash && a.Language == b.Language
	hasSamePlace := a.Start == b.Start && a.End == b.End && a.Page == b.Page && slices.Equal(a.Headings, b.Headings)
	return hasSameText && hasSamePlace && a.Kind == b.Kind && a.Layout == b.Layout
}
