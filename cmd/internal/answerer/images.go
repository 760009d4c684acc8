package answerer

import (
	"context"

	"granary.dev/granary/gateway/evidence"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/answer"
)

// figuresOf offers the figures among the hits to the LLM.
func figuresOf(e *evidence.Evidence) answer.Figures {
	load := func(ctx context.Context, hit int) (pipeline.Image, error) {
		image, err := e.Image(ctx, hit, answer.ImageSize)
		return pipeline.Image{
			Data:      image.GetData(),
			MediaType: image.GetMediaType(),
			Width:     int(image.GetWidth()),
			Height:    int(image.GetHeight()),
		}, err
	}
	return answer.Figures{Passages: e.Figures(), Load: load}
}
