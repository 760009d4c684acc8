package content

import (
	"bytes"
	"context"
	"io"
	"strings"

	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// drafts serves granary.v1.DraftService. Sources are uploaded like those of documents.
type drafts struct{ documents }

// draftOwner returns the id of the knowledge base in knowledgeBases/{kb}/drafts/{draft} and in the names of its
// sources.
func draftOwner(field, name string) (string, error) {
	rest, ok := strings.CutPrefix(name, rpc.KnowledgeBasesPrefix)
	owner, draft, found := strings.Cut(rest, "/drafts/")
	id, _, _ := strings.Cut(draft, "/")
	if !ok || !found || !rpc.ValidKnowledgeBase(id) || !rpc.ValidKnowledgeBase(owner) {
		return "", rpc.Invalid(apierror.ReasonRequestInvalid, field,
			"A draft name must have the form knowledgeBases/{knowledge base}/drafts/{draft}.")
	}
	return owner, nil
}

// ask sends a call to the knowledge base that a name belongs to.
func (s drafts) ask(
	ctx context.Context,
	field, name, key string,
	m *nodev1.KnowledgeBaseCall,
) (*nodev1.KnowledgeBaseReply, error) {
	return s.To(draftOwner(field, name)).Ask(ctx, m, key)
}

// CreateDraft implements the service.
func (s drafts) CreateDraft(ctx context.Context, req *v1.CreateDraftRequest) (*v1.CreateDraftResponse, error) {
	reply, err := s.To(rpc.NormalizeKnowledgeBase("parent", &req.Parent)).Ask(
		ctx,
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_CreateDraft{CreateDraft: req},
		},
		rpc.TakeRequestID(&req.RequestId),
	)
	return &v1.CreateDraftResponse{Draft: reply.GetDraft()}, rpc.Check(reply.GetDraft(), err)
}

// GetDraft implements the service.
func (s drafts) GetDraft(ctx context.Context, req *v1.GetDraftRequest) (*v1.GetDraftResponse, error) {
	reply, err := s.ask(
		ctx,
		"name",
		req.GetName(),
		"",
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_GetDraft{GetDraft: req}},
	)
	return &v1.GetDraftResponse{Draft: reply.GetDraft()}, rpc.Check(reply.GetDraft(), err)
}

// ListDrafts implements the service.
func (s drafts) ListDrafts(ctx context.Context, req *v1.ListDraftsRequest) (*v1.ListDraftsResponse, error) {
	reply, err := s.To(rpc.NormalizeKnowledgeBase("parent", &req.Parent)).Ask(ctx,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListDrafts{ListDrafts: req}}, "")
	return rpc.Result(reply.GetDrafts(), err)
}

// AddDraftSource implements the service.
func (s drafts) AddDraftSource(ctx context.Context, req *v1.AddDraftSourceRequest) (*v1.AddDraftSourceResponse, error) {
	owner, err := draftOwner("parent", req.GetParent())
	if err != nil {
		return nil, err
	}
	add, err := s.newAddition(ctx, "spec.knowledge_base", req.GetSpec())
	if err != nil {
		return nil, err
	}
	if add.owner != owner {
		return nil, rpc.Invalid(apierror.ReasonRequestInvalid, "spec.knowledge_base",
			"The draft belongs to a different knowledge base.")
	}
	source, parts, err := s.draftSource(ctx, req)
	if err != nil {
		return nil, err
	}
	reply, err := s.AskKnowledgeBase(
		ctx,
		owner,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_AddDraftSource{
			AddDraftSource: &nodev1.AddDraftSource{Parent: req.GetParent(), Spec: req.GetSpec(), Source: source}}},
		add.key,
	)
	switch {
	case service.IsRejected(err) && source.GetBlob() != "":
		s.DeleteBlobs(ctx, source.GetBlob())
	case err == nil && !add.keyed: // otherwise the request may be retried
		s.DeleteBlobs(ctx, parts...)
	}
	return rpc.Result(reply.GetDraftSource(), err)
}

// draftSource stores the bytes of a source; parts are the blobs they came in.
func (s drafts) draftSource(
	ctx context.Context,
	req *v1.AddDraftSourceRequest,
) (ref *nodev1.SourceRef, parts []string, err error) {
	var body io.Reader
	switch source := req.GetSource().(type) {
	case *v1.AddDraftSourceRequest_Url:
		return &nodev1.SourceRef{Url: source.Url}, nil, CheckURL(source.Url)
	case *v1.AddDraftSourceRequest_Text:
		if req.GetSpec().GetMediaType() == "" {
			req.Spec.MediaType = "text/plain"
		}
		body = strings.NewReader(source.Text)
	case *v1.AddDraftSourceRequest_Data:
		body = bytes.NewReader(source.Data)
	case *v1.AddDraftSourceRequest_UploadToken:
		upload, r, err := s.openUpload(ctx, source.UploadToken)
		if err != nil {
			return nil, nil, err
		}
		defer func() { _ = r.Close() }()
		body, parts = r, upload.ids()
	default:
		return nil, nil, rpc.Invalid(apierror.ReasonRequestInvalid, "source", "A source is required.")
	}
	blob, err := s.StoreBlob(ctx, body)
	if err != nil {
		return nil, nil, err
	}
	return &nodev1.SourceRef{Blob: blob.ID, SizeBytes: blob.Size, Sha256: blob.SHA256}, parts, nil
}

// RemoveDraftSource implements the service.
func (s drafts) RemoveDraftSource(ctx context.Context, req *v1.RemoveDraftSourceRequest) (*emptypb.Empty, error) {
	return s.done(
		s.ask(
			ctx,
			"name",
			req.GetName(),
			"",
			&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_RemoveDraftSource{RemoveDraftSource: req}},
		),
	)
}

// PreviewDraft implements the service.
func (s drafts) PreviewDraft(ctx context.Context, req *v1.PreviewDraftRequest) (*v1.PreviewDraftResponse, error) {
	reply, err := s.ask(
		ctx,
		"name",
		req.GetName(),
		"",
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_PreviewDraft{PreviewDraft: req}},
	)
	return rpc.Result(reply.GetDraftPreview(), err)
}

// EstimateDraft implements the service.
func (s drafts) EstimateDraft(ctx context.Context, req *v1.EstimateDraftRequest) (*v1.EstimateDraftResponse, error) {
	reply, err := s.ask(
		ctx,
		"name",
		req.GetName(),
		"",
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_EstimateDraft{EstimateDraft: req}},
	)
	return rpc.Result(reply.GetDraftEstimate(), err)
}

// CommitDraft implements the service.
func (s drafts) CommitDraft(ctx context.Context, req *v1.CommitDraftRequest) (*v1.CommitDraftResponse, error) {
	key := rpc.TakeRequestID(&req.RequestId)
	reply, err := s.ask(
		ctx,
		"name",
		req.GetName(),
		key,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_CommitDraft{CommitDraft: req}},
	)
	return rpc.Result(reply.GetDraftCommitted(), err)
}

// DeleteDraft implements the service.
func (s drafts) DeleteDraft(ctx context.Context, req *v1.DeleteDraftRequest) (*emptypb.Empty, error) {
	return s.done(
		s.ask(
			ctx,
			"name",
			req.GetName(),
			"",
			&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_DeleteDraft{DeleteDraft: req}},
		),
	)
}

func (s drafts) done(reply *nodev1.KnowledgeBaseReply, err error) (*emptypb.Empty, error) {
	return &emptypb.Empty{}, rpc.Check(reply.GetDone(), err)
}
