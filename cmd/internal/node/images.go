package node

import (
	"cmp"
	"context"
	"time"

	"granary.dev/granary/actors/kbimages"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/ocr"
	"granary.dev/granary/internal/pipeline/sandbox"
)

// Limits of rendering an image or locating a passage. A call may take 30 seconds.
const (
	maxImageWorkers = 3 // a tenant gets all but one of them
	imageCPUTime    = 20 * time.Second
	imageWallTime   = 25 * time.Second
)

// imageWorkers renders for requests. Its processes are not those of parsers, so that a reader does not wait for a long
// PDF. None runs until the first request.
type imageWorkers struct{ parser }

func (n *Node) newImageWorkers(p *parser) (*imageWorkers, error) {
	pool, err := sandbox.NewPool(sandbox.Config{
		Size:        min(cmp.Or(n.cfg.Parse.Workers, sandbox.DefaultSize()), maxImageWorkers),
		MemoryBytes: n.cfg.Parse.MemoryBytes,
		CPUTime:     imageCPUTime,
		WallTime:    imageWallTime,
		OCRTime:     imageWallTime,
		CacheDir:    n.pdfCacheDir(),
		Logger:      n.log,
	})
	if err != nil {
		return nil, err
	}
	n.push("image workers", func(context.Context) error { return pool.Close() })

	// An OCR service may charge for each page, so readers must not be able to call it.
	w := &imageWorkers{parser{pool: pool, dir: p.dir}}
	if _, isLocal := p.ocr.(*ocr.Tesseract); isLocal {
		w.ocr = p.ocr
	}
	return w, nil
}

// Render implements kbimages.Engine.
func (w *imageWorkers) Render(ctx context.Context, s kbimages.Source, r pipeline.ImageRequest) (pipeline.Image, error) {
	out, err := w.pool.Render(ctx, w.request(s), []pipeline.ImageRequest{r})
	if err != nil {
		return pipeline.Image{}, err
	}
	return out[0].Image, out[0].Err
}

// Locate implements kbimages.Engine.
func (w *imageWorkers) Locate(
	ctx context.Context,
	s kbimages.Source,
	passages []pipeline.Passage,
) ([]pipeline.PageBox, error) {
	return w.pool.Locate(ctx, w.request(s), passages)
}

func (w *imageWorkers) request(s kbimages.Source) sandbox.Request {
	load := func(req *sandbox.Request) (func(), error) {
		body, size, err := s.Open()
		if err != nil {
			return nil, err
		}
		defer func() { _ = body.Close() }()
		return w.load(req, body, size)
	}
	return sandbox.Request{Tenant: s.Tenant, Name: s.Name, MediaType: s.MediaType, OCR: w.ocr, Load: load}
}
