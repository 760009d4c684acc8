package node

import (
	"cmp"
	"context"
	"time"

	"granary.dev/granary/cmd/internal/parsing"
	"granary.dev/granary/internal/pipeline/sandbox"
)

// Limits of rendering an image or locating a passage. A call may take 30 seconds.
const (
	maxImageWorkers = 3 // a tenant gets all but one of them
	imageCPUTime    = 20 * time.Second
	imageWallTime   = 25 * time.Second
)

// newImageWorkers returns the processes that render for requests. They are not those of parsers, so that a reader does
// not wait for a long PDF. None runs until the first request.
func (n *Node) newImageWorkers(p *parsing.Parser) (*parsing.Images, error) {
	pool, err := sandbox.NewPool(sandbox.Config{
		Size:        min(cmp.Or(n.cfg.Parse.Workers, sandbox.DefaultSize()), maxImageWorkers),
		MemoryBytes: n.cfg.Parse.MemoryBytes,
		CPUTime:     imageCPUTime,
		WallTime:    imageWallTime,
		OCRTime:     imageWallTime,
		CacheDir:    n.pdfCacheDir(),
		PDFModule:   p.PDFModule,
		Logger:      n.log,
	})
	if err != nil {
		return nil, err
	}
	n.push("image workers", func(context.Context) error { return pool.Close() })

	return parsing.NewImages(pool, p), nil
}
