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
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// asker turns the cluster's calls and errors into what gateway and grains know.
type asker struct {
	node *cluster.Node
}

// repeatable tells whether a call may be carried out twice without harm: it
// changes nothing, says the same again, or carries an idempotency key.
func repeatable(m proto.Message) bool {
	switch m := m.(type) {
	case *nodev1.TenantCall:
		switch m.GetOperation().(type) {
		case *nodev1.TenantCall_ChargeLlmTokens:
			return m.GetChargeLlmTokens().GetTokens() == 0
		case *nodev1.TenantCall_UpdateConfig,
			*nodev1.TenantCall_CreateWorkspace,
			*nodev1.TenantCall_CreateTenant,
			*nodev1.TenantCall_UpdateTenant,
			*nodev1.TenantCall_SuspendTenant,
			*nodev1.TenantCall_ResumeTenant,
			*nodev1.TenantCall_DeleteTenant,
			*nodev1.TenantCall_UndeleteTenant,
			*nodev1.TenantCall_ImportSettings,
			*nodev1.TenantCall_AddFile,
			*nodev1.TenantCall_DeleteFile:
			return m.GetHeader().GetIdempotencyKey() != ""
		}
		return true
	case *nodev1.KnowledgeBaseCall:
		switch m.GetOperation().(type) {
		case *nodev1.KnowledgeBaseCall_Create, *nodev1.KnowledgeBaseCall_Update, *nodev1.KnowledgeBaseCall_Delete,
			*nodev1.KnowledgeBaseCall_AddDocument, *nodev1.KnowledgeBaseCall_BeginImport, *nodev1.KnowledgeBaseCall_DeleteDocument,
			*nodev1.KnowledgeBaseCall_CancelDocument, *nodev1.KnowledgeBaseCall_ReprocessDocument, *nodev1.KnowledgeBaseCall_UpdateDocument,
			*nodev1.KnowledgeBaseCall_BatchChange, *nodev1.KnowledgeBaseCall_Restore, *nodev1.KnowledgeBaseCall_UpsertDocuments, *nodev1.KnowledgeBaseCall_BatchUpdate,
			*nodev1.KnowledgeBaseCall_BatchDelete, *nodev1.KnowledgeBaseCall_AddDocuments, *nodev1.KnowledgeBaseCall_CreateSite, *nodev1.KnowledgeBaseCall_UpdateSite,
			*nodev1.KnowledgeBaseCall_DeleteSite, *nodev1.KnowledgeBaseCall_RunSite, *nodev1.KnowledgeBaseCall_MoveDocument, *nodev1.KnowledgeBaseCall_GiveFeedback,
			*nodev1.KnowledgeBaseCall_CreateConnector, *nodev1.KnowledgeBaseCall_UpdateConnector, *nodev1.KnowledgeBaseCall_DeleteConnector,
			*nodev1.KnowledgeBaseCall_RunConnector, *nodev1.KnowledgeBaseCall_SyncItem,
			*nodev1.KnowledgeBaseCall_SetTestQuestions, *nodev1.KnowledgeBaseCall_RecordTestRun,
			*nodev1.KnowledgeBaseCall_Rebuild, *nodev1.KnowledgeBaseCall_ControlRebuild, *nodev1.KnowledgeBaseCall_PromoteRebuild, *nodev1.KnowledgeBaseCall_RollBack:
			return m.GetHeader().GetIdempotencyKey() != ""
		}
		return true
	}
	return false
}

// Ask implements gateway.Grains and grain.Asker.
func (a *asker) Ask(ctx context.Context, kind, tenant, id string, m proto.Message) (proto.Message, error) {
	if repeatable(m) {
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
