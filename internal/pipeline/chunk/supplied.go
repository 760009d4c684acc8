package chunk

import "granary.dev/granary/internal/pipeline"

// supplied returns the chunks of a document that its caller has chunked: one for each block.
func supplied(doc *pipeline.Parsed, blocks []pipeline.Block) ([]pipeline.Chunk, error) {
	if len(blocks) != len(doc.ChunkHeadings) {
		return nil, failure(ReasonInvalidBlocks, "the blocks of the parsed document do not match its chunks", nil)
	}
	chunks := make([]pipeline.Chunk, len(blocks))
	for i, b := range blocks {
		chunks[i] = pipeline.Chunk{
			Ordinal:  i,
			Text:     doc.Text[b.Start:b.End],
			Start:    b.Start,
			End:      b.End,
			Page:     b.Page,
			Headings: doc.ChunkHeadings[i],
			Language: doc.Language,
			Kind:     b.Kind,
		}
	}
	return chunks, nil
}
