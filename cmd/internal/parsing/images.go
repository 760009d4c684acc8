package parsing

import (
	"context"

	"granary.dev/granary/actors/kbimages"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/ocr"
	"granary.dev/granary/internal/pipeline/sandbox"
)

// Images renders pages and locates passages for requests.
type Images struct{ parser Parser }

// NewImages returns an engine that runs in pool, and shares the scratch directory and any local OCR engine of p.
func NewImages(pool *sandbox.Pool, p *Parser) *Images {
	w := &Images{parser: Parser{Pool: pool, ScratchDir: p.ScratchDir}}

	// An OCR service may charge for each page, so readers must not be able to call it.
	if _, isLocal := p.OCR.(*ocr.Tesseract); isLocal {
		w.parser.OCR = p.OCR
	}
	return w
}

// Render implements kbimages.Engine.
func (w *Images) Render(ctx context.Context, s kbimages.Source, r pipeline.ImageRequest) (pipeline.Image, error) {
	out, err := w.parser.Pool.Render(ctx, w.request(s), []pipeline.ImageRequest{r})
	if err != nil {
		return pipeline.Image{}, err
	}
	return out[0].Image, out[0].Err
}

// Locate implements kbimages.Engine.
func (w *Images) Locate(
	ctx context.Context,
	s kbimages.Source,
	passages []pipeline.Passage,
) ([]pipeline.PageBox, error) {
	return w.parser.Pool.Locate(ctx, w.request(s), passages)
}

func (w *Images) request(s kbimages.Source) sandbox.Request {
	load := func(req *sandbox.Request) (func(), error) {
		body, size, err := s.Open()
		if err != nil {
			return nil, err
		}
		defer func() { _ = body.Close() }()

		return w.parser.load(req, body, size)
	}
	return sandbox.Request{Tenant: s.Tenant, Name: s.Name, MediaType: s.MediaType, OCR: w.parser.OCR, Load: load}
}
