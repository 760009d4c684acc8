package ingest

import (
	"context"
	"strings"

	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/attachment"
	"granary.dev/granary/internal/pipeline"
)

// isPicture is false for SVG, which is read as text, and for a TIFF of several pages, which is a scan.
func isPicture(parsed *pipeline.Parsed) bool {
	isImage := strings.HasPrefix(parsed.MediaType, "image/") && !strings.HasSuffix(parsed.MediaType, "+xml")
	return isImage && parsed.Pages <= 1
}

// renderUpload returns an attached picture for an LLM that can see, or nil. It is rendered like a figure, so that no
// LLM service gets a format or a size that it rejects, or a photo's location.
func (p *Pipeline) renderUpload(
	ctx context.Context,
	u attachment.Upload,
	parsed *pipeline.Parsed,
	slot *sched.Slot,
) (*attachment.Image, error) {
	if u.ImageSize == 0 || p.Renderer == nil || !isPicture(parsed) {
		return nil, nil
	}

	wanted := []pipeline.ImageRequest{{Page: 1, MaxSize: u.ImageSize}}
	rendered, err := p.Renderer.Render(ctx, requestFor(u, slot), wanted)
	if err != nil {
		return nil, err
	}

	image := rendered[0]
	if image.Err != nil {
		return nil, image.Err
	}
	return &attachment.Image{
		MediaType: image.MediaType,
		Data:      image.Data,
		Width:     image.Width,
		Height:    image.Height,
	}, nil
}

// onlyImage gives a picture without text the passage that an answer cites. The parser's advice to set up OCR goes,
// because the LLM reads the picture itself.
func onlyImage(file *attachment.File) *attachment.File {
	file.Chunks = []attachment.Chunk{{Text: pipeline.FigureMarker, End: int64(len(pipeline.FigureMarker))}}
	file.Warnings = nil
	return file
}

func whyNoText(parsed *pipeline.Parsed) string {
	if isPicture(parsed) {
		return "it has no text, and the language model is not set up to see pictures"
	}
	return "it has no text"
}
