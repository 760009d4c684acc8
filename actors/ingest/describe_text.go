package ingest

import (
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/vision"
)

// distinctFigures returns the indexes of the figure blocks, without those that repeat the id of an earlier one.
func distinctFigures(parsed *pipeline.Parsed) (blocks []int) {
	seen := make(map[string]bool)
	for i, b := range parsed.Blocks {
		if b.Figure != nil && !seen[b.Figure.ID] {
			seen[b.Figure.ID] = true
			blocks = append(blocks, i)
		}
	}
	return blocks
}

// pictureOf returns what the document says about the figure block with an index.
func pictureOf(parsed *pipeline.Parsed, index int) vision.Picture {
	figure := parsed.Blocks[index]
	p := vision.Picture{
		Title:   parsed.Title,
		Caption: strings.TrimPrefix(parsed.Text[figure.Start:figure.End], pipeline.FigureMarker),
		Before:  parsed.Text[:figure.Start],
		After:   parsed.Text[figure.End:],
	}

	for i := index - 1; i >= 0; i-- {
		if b := parsed.Blocks[i]; b.Kind == pipeline.BlockHeading {
			p.Title += "\n" + parsed.Text[b.Start:b.End]
			break
		}
	}
	return p
}

// DescriptionTokens estimates the LLM's input tokens for each figure of a source that may get a description.
func DescriptionTokens(parsed *pipeline.Parsed) (tokens []int32) {
	figures := distinctFigures(parsed)
	for _, block := range figures[:min(len(figures), settings.MaxDescriptions)] {
		tokens = append(tokens, int32(pictureOf(parsed, block).InputTokens()))
	}
	return tokens
}

// insertDescriptions appends each figure's description, unless it is "", to the text of its block, and moves all
// later offsets.
func insertDescriptions(parsed *pipeline.Parsed, descriptionOf func(figureID string) string) {
	const separator = "\n\n"

	var text strings.Builder
	anchors := make(map[int]string, len(parsed.Anchors))
	copied, shift := 0, 0

	for i, original := range parsed.Blocks {
		b := &parsed.Blocks[i]
		b.Start += shift
		b.End += shift
		if b.Header > 0 {
			b.Header += shift
		}
		if anchor, ok := parsed.Anchors[original.Start]; ok {
			anchors[b.Start] = anchor
		}

		if b.Figure == nil {
			continue
		}
		description := descriptionOf(b.Figure.ID)
		if description == "" {
			continue
		}

		addition := separator + kb.DescriptionMark + description
		text.WriteString(parsed.Text[copied:original.End])
		text.WriteString(addition)
		copied = original.End

		figure := *b.Figure
		figure.Described = b.End - b.Start + len(separator)
		b.Figure = &figure
		b.End += len(addition)
		shift += len(addition)
	}

	parsed.Text = text.String() + parsed.Text[copied:]
	parsed.Anchors = anchors
}
