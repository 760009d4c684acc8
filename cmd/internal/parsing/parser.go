// Package parsing hands source files to sandbox processes: a [Parser] for a node's own ingestion, [Steps] for that of
// other nodes, and [Images] for readers. It decides how a source reaches the process, and which OCR engine it gets.
//
// Authority: none. The caller owns the processes and the OCR engine, and closes them.
package parsing

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"syscall"

	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/ocr"
	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/pipeline/sandbox"
	"granary.dev/granary/internal/pipeline/unpack"
)

// maxInMemorySource is the largest source that goes to a parser through memory instead of a temporary file.
const maxInMemorySource = 1 << 20

// Parser parses documents in a pool of sandbox processes.
type Parser struct {
	Pool       *sandbox.Pool
	PDFModule  *sandbox.PDFModule // that of Pool, for other pools to share
	OCR        parse.Recognizer   // nil: none
	ScratchDir string             // for the temporary files of large sources

	ocrVersion atomic.Pointer[string] // nil until the engine has reported it
}

// Parse implements ingest.Parser.
func (p *Parser) Parse(ctx context.Context, r ingest.ParseRequest) (*pipeline.Parsed, error) {
	req := sandbox.Request{Tenant: r.Tenant, Name: r.Name, MediaType: r.MediaType, Yield: r.Yield, Scan: r.Scan}
	req.StoredOCR = r.StoredOCR
	if !r.WithoutOCR {
		req.OCR = observeServiceCalls(p.OCR, r.BeginOCRCall)
	}
	req.OCRIsService = p.usesOCRService()

	unload, err := p.load(&req, r.Body, r.Size)
	if err != nil {
		return nil, err
	}
	defer unload()

	return p.Pool.Parse(ctx, req)
}

// versionedRecognizer is an OCR engine that can be compared with that of another node.
type versionedRecognizer interface {
	Version(ctx context.Context) (string, error)
}

// OCRVersion implements ingest.OCRParser.
func (p *Parser) OCRVersion(ctx context.Context) (string, error) {
	if p.OCR == nil {
		return "", nil
	}
	if known := p.ocrVersion.Load(); known != nil {
		return *known, nil
	}

	engine, ok := p.OCR.(versionedRecognizer)
	if !ok {
		return "", errors.ErrUnsupported
	}
	version, err := engine.Version(ctx)
	if err != nil {
		return "", err
	}

	p.ocrVersion.Store(&version)
	return version, nil
}

func (p *Parser) usesOCRService() bool {
	_, isService := p.OCR.(*ocr.Service)
	return isService
}

// Render implements ingest.Renderer.
func (p *Parser) Render(
	ctx context.Context,
	r ingest.ParseRequest,
	images []pipeline.ImageRequest,
) ([]pipeline.Rendered, error) {
	req := sandbox.Request{Tenant: r.Tenant, Name: r.Name, MediaType: r.MediaType, Yield: r.Yield}
	req.Load = func(req *sandbox.Request) (func(), error) { return p.load(req, r.Body, r.Size) }
	return p.Pool.Render(ctx, req, images)
}

// load makes body the source of a request: in memory if it is small, and otherwise in a temporary file.
func (p *Parser) load(req *sandbox.Request, body io.Reader, size int64) (unload func(), err error) {
	if size <= maxInMemorySource {
		data, err := io.ReadAll(io.LimitReader(body, size+1))
		req.Data, req.Size = bytes.NewReader(data), int64(len(data))
		return func() {}, err
	}

	f, err := sandbox.NewScratch(p.ScratchDir, "source-*")
	if err != nil {
		return nil, wrapDiskFull(err)
	}
	unload = func() { _ = f.Remove() } // the next start removes leftovers

	if req.Size, err = f.ReadFrom(io.LimitReader(body, size+1)); err != nil {
		unload()
		return nil, wrapDiskFull(err)
	}
	req.Scratch = f
	return unload, nil
}

// NewScratch creates an encrypted temporary file for unpacking an archive.
func (p *Parser) NewScratch() (unpack.Scratch, error) {
	return sandbox.NewScratch(p.ScratchDir, "source-*")
}

// wrapDiskFull marks the error of a full disk, so that the document is retried instead of failed.
func wrapDiskFull(err error) error {
	if errors.Is(err, syscall.ENOSPC) {
		return fmt.Errorf("%w: %w", storeapi.ErrFull, err)
	}
	return err
}

// observeServiceCalls makes an engine that is a service report its calls to begin, unless that is nil.
func observeServiceCalls(engine parse.Recognizer, begin func() (end func())) parse.Recognizer {
	if s, ok := engine.(*ocr.Service); ok && begin != nil {
		return observedOCR{service: s, begin: begin}
	}
	return engine
}

type observedOCR struct {
	service *ocr.Service
	begin   func() (end func())
}

// Recognize implements parse.Recognizer.
func (o observedOCR) Recognize(ctx context.Context, p parse.Picture) ([]parse.Recognized, error) {
	defer o.begin()()
	return o.service.Recognize(ctx, p)
}
