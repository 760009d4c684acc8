package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"syscall"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/cluster"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/fetch"
	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/pipeline/sandbox"
	"granary.dev/granary/internal/pipeline/unpack"
)

// asker turns the cluster's calls and errors into what gateway and grains know.
type asker struct {
	node *cluster.Node
}

// Ask implements gateway.Grains and grain.Asker.
func (a *asker) Ask(ctx context.Context, kind, tenant, id string, m proto.Message) (proto.Message, error) {
	if actors.MayResend(m) {
		ctx = cluster.WithSafe(ctx)
	}
	reply, err := a.node.Ask(ctx, cluster.Identity{Kind: kind, Tenant: tenant, ID: id}, m)
	if err == nil {
		return reply, nil
	}
	if own, ok := errors.AsType[*apierror.Error](err); ok {
		return nil, own
	}
	e, ok := errors.AsType[*cluster.Error](err)
	if !ok {
		return nil, err
	}
	switch e.Reason {
	case cluster.ReasonBusy:
		return nil, apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonBusy,
			"too many concurrent requests for this resource; retry with backoff").
			After(max(e.RetryAfter, 50*time.Millisecond))
	case cluster.ReasonDeadLetter:
		return nil, apierror.Errorf(
			apierror.CodeUnavailable,
			apierror.ReasonInDoubt,
			"the resource moved to another node during the request; retry with the same idempotency key",
		).After(100 * time.Millisecond)
	case cluster.ReasonPanicked, cluster.ReasonUnknownKind:
		return nil, apierror.Errorf(apierror.CodeInternal, apierror.ReasonInternal, "internal error")
	}
	return nil, apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
		"the resource is temporarily unavailable; retry later").After(200 * time.Millisecond)
}

// inMemory is up to which size a source is handed to a parser in memory.
const inMemory = 1 << 20

// parser runs parses in the pool of worker processes.
type parser struct {
	pool *sandbox.Pool
	ocr  parse.Recognizer // nil: none
	dir  string           // for sources that do not go through memory
}

// Parse implements ingest.Parser.
func (p *parser) Parse(ctx context.Context, r ingest.ParseRequest) (*pipeline.Parsed, error) {
	req := sandbox.Request{
		Tenant:    r.Tenant,
		Name:      r.Name,
		MediaType: r.MediaType,
		Size:      r.Size,
		OCR:       p.ocr,
		Yield:     r.Yield,
	}
	if r.Size <= inMemory {
		data, err := io.ReadAll(io.LimitReader(r.Body, r.Size+1))
		if err != nil {
			return nil, err
		}
		req.Data, req.Size = bytes.NewReader(data), int64(len(data))
		return p.pool.Parse(ctx, req)
	}
	f, err := sandbox.NewScratch(p.dir, "source-*")
	if err != nil {
		return nil, roomError(err)
	}
	defer func() { _ = f.Remove() }() // what remains goes at the next start
	if req.Size, err = f.ReadFrom(io.LimitReader(r.Body, r.Size+1)); err != nil {
		return nil, roomError(err)
	}
	req.Scratch = f
	return p.pool.Parse(ctx, req)
}

// newScratch creates an encrypted temporary file for unpacking an archive.
func (p *parser) newScratch() (unpack.Scratch, error) { return sandbox.NewScratch(p.dir, "source-*") }

// roomError tells a full disk, which is no fault of the document's.
func roomError(err error) error {
	if errors.Is(err, syscall.ENOSPC) {
		return fmt.Errorf("%w: %w", storeapi.ErrFull, err)
	}
	return err
}

// fetcher adapts package fetch.
type fetcher struct{ f *fetch.Fetcher }

// Fetch implements ingest.Fetcher.
func (a fetcher) Fetch(ctx context.Context, from kb.Source, w io.Writer) (ingest.Fetched, error) {
	m, err := a.f.FetchChanged(ctx, from.URL, fetch.Validators{ETag: from.ETag, LastModified: from.LastModified}, w)
	if err != nil {
		return ingest.Fetched{}, err
	}
	return ingest.Fetched{
		MediaType:    m.MediaType,
		FileName:     m.FileName,
		ETag:         m.ETag,
		LastModified: m.LastModified,
		Unchanged:    m.Unchanged,
	}, nil
}
