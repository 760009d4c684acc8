package parsing

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/actors/offload"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/pipeline/sandbox"
)

// A node that is cut off from the store still answers pings, so it must give up on a source by itself.
const (
	sourceReadTimeout = 15 * time.Second
	minSourceReadRate = 1 << 20 // bytes per second
)

// Steps parses stored sources for other nodes, with the result that those would get.
type Steps struct {
	parser    *Parser
	blobs     storeapi.BlobStore
	version   string
	ocrLimits string
}

// StepsConfig configures [Steps]. Nodes compare the release and the limits, because they affect the result.
type StepsConfig struct {
	Blobs           storeapi.BlobStore
	Release         string // Granary's version
	OCRPageTime     time.Duration
	OCRDocumentTime time.Duration
}

// NewSteps offers a parser to other nodes.
func NewSteps(parser *Parser, cfg StepsConfig) *Steps {
	return &Steps{
		parser:    parser,
		blobs:     cfg.Blobs,
		version:   "parser of Granary " + cfg.Release + ", build " + buildID(),
		ocrLimits: fmt.Sprintf(", limits %v and %v", cfg.OCRPageTime, cfg.OCRDocumentTime),
	}
}

// Version implements offload.Parser.
func (s *Steps) Version() string { return s.version }

// OCRVersion implements offload.Parser.
func (s *Steps) OCRVersion(ctx context.Context) (string, error) {
	version, err := s.parser.OCRVersion(ctx)
	if version == "" {
		return "", err
	}
	return version + s.ocrLimits, nil
}

// OCRTime implements offload.Parser.
func (s *Steps) OCRTime() time.Duration { return s.parser.Pool.OCRTime() }

// ParseStep implements offload.Parser.
func (s *Steps) ParseStep(ctx context.Context, r offload.ParseRequest) (*pipeline.Parsed, error) {
	request := sandbox.Request{
		Tenant:       r.Tenant,
		Name:         r.Name,
		MediaType:    r.MediaType,
		OCR:          s.chooseOCR(ctx, r.OCRVersion),
		OCRIsService: s.parser.usesOCRService(),
		Yield:        r.Yield,
		Scan:         r.Scan,
		NoResume:     true,
	}

	unload, err := s.load(ctx, &request, r.Source)
	if err != nil {
		return nil, err
	}
	defer unload()

	return s.parser.Pool.Parse(ctx, request)
}

func (s *Steps) load(ctx context.Context, into *sandbox.Request, from offload.Source) (unload func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, sourceReadTimeout+time.Duration(from.Size/minSourceReadRate)*time.Second)
	defer cancel()

	body, info, err := s.blobs.OpenBlob(ctx, into.Tenant, from.Blob)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()

	return s.parser.load(into, body, info.Size)
}

// chooseOCR returns an engine that reads pictures as the owner's does, or that ends the parse at the first one.
func (s *Steps) chooseOCR(ctx context.Context, owners string) parse.Recognizer {
	if owners == "" {
		return nil
	}
	if own, err := s.OCRVersion(ctx); err == nil && own == owners {
		return s.parser.OCR
	}
	return missingOCR{}
}

type missingOCR struct{}

// Recognize implements parse.Recognizer.
func (missingOCR) Recognize(context.Context, parse.Picture) ([]parse.Recognized, error) {
	return nil, offload.ErrNeedsOCR
}

// buildID distinguishes builds that have the same version. If it cannot, it returns an id that no other node has.
func buildID() string {
	// The linker puts a hash of the program into the beginning of the file, where the go command looks for it.
	const headBytes = 32 << 10

	// On Linux, the first path is the running program even after an upgrade has replaced its file.
	installed, _ := os.Executable()
	for _, path := range []string{"/proc/self/exe", installed} {
		f, err := os.Open(path)
		if err != nil {
			continue
		}

		hash := sha256.New()
		_, err = io.CopyN(hash, f, headBytes)
		if errors.Join(err, f.Close()) == nil {
			return hex.EncodeToString(hash.Sum(nil)[:8])
		}
	}
	return uuid.NewString()
}
