package content

import (
	"context"

	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// documents serves granary.v1.DocumentService; adding documents is in add.go,
// upload.go and append.go.
type documents struct{ *service.Backend }

// GetDocument implements the service.
func (s documents) GetDocument(ctx context.Context, req *v1.GetDocumentRequest) (*v1.GetDocumentResponse, error) {
	reply, err := s.To(rpc.DocumentOwner("name", req.GetName())).Ask(ctx,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_GetDocument{GetDocument: req}}, "")
	return &v1.GetDocumentResponse{Document: reply.GetDocument()}, rpc.Check(reply.GetDocument(), err)
}

// ListDocuments implements the service.
func (s documents) ListDocuments(ctx context.Context, req *v1.ListDocumentsRequest) (*v1.ListDocumentsResponse, error) {
	id, err := rpc.NormalizeKnowledgeBase("parent", &req.Parent)
	if err != nil {
		return nil, err
	}
	if req.GetReaderState() != v1.ReaderState_READER_STATE_UNSPECIFIED && !s.Allows(kb.FeatureRereads) {
		return nil, kb.UpgradeUnfinished()
	}
	if req.GetWithVerification() && !s.Allows(kb.FeatureVerifiedAnswers) {
		return nil, kb.UpgradeUnfinished()
	}
	if req.GetWithWarnings() && !s.Allows(kb.FeatureWarningsFilter) {
		return nil, kb.UpgradeUnfinished()
	}
	if (req.GetFolder() != "" || req.GetWithoutSubfolders()) && !s.Allows(kb.FeatureFolderRules) {
		return nil, kb.UpgradeUnfinished()
	}
	if err := s.RequireUpgradeFor(kb.FeatureDocumentFilters, req.GetFilter(), req.GetOrderBy()); err != nil {
		return nil, err
	}
	reply, err := s.AskKnowledgeBase(ctx, id,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListDocuments{ListDocuments: req}}, "")
	return rpc.Result(reply.GetDocuments(), err)
}

// DeleteDocument implements the service.
func (s documents) DeleteDocument(ctx context.Context, req *v1.DeleteDocumentRequest) (*emptypb.Empty, error) {
	reply, err := s.To(rpc.DocumentOwner("name", req.GetName())).Ask(
		ctx,
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_DeleteDocument{DeleteDocument: req},
		},
		rpc.TakeRequestID(&req.RequestId),
	)
	return &emptypb.Empty{}, rpc.Check(reply.GetDone(), err)
}

// UpdateDocument implements the service.
func (s documents) UpdateDocument(
	ctx context.Context,
	req *v1.UpdateDocumentRequest,
) (*v1.UpdateDocumentResponse, error) {
	reply, err := s.To(rpc.DocumentOwner("document.name", req.GetDocument().GetName())).Ask(
		ctx,
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_UpdateDocument{UpdateDocument: req},
		},
		rpc.TakeRequestID(&req.RequestId),
	)
	res := &v1.UpdateDocumentResponse{Document: reply.GetDocument(), Effect: reply.GetAccessEffect()}
	return res, rpc.Check(reply.GetDocument(), err)
}

// BatchDeleteDocuments implements the service.
func (s documents) BatchDeleteDocuments(
	ctx context.Context,
	req *v1.BatchDeleteDocumentsRequest,
) (*v1.BatchDeleteDocumentsResponse, error) {
	id, full, err := rpc.ParseKnowledgeBase("parent", req.GetParent())
	if err != nil {
		return nil, err
	}
	if err := allDocumentsOf(id, "names", req.GetNames()); err != nil {
		return nil, err
	}
	key := req.GetRequestId()
	req.Parent, req.RequestId = full, ""
	reply, err := s.AskKnowledgeBase(ctx, id,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_BatchDelete{BatchDelete: req}}, key)
	return rpc.Result(reply.GetDeleted(), err)
}

// allDocumentsOf rejects names that are not documents of this knowledge base.
func allDocumentsOf(id, field string, names []string) error {
	for _, name := range names {
		if owner, err := rpc.DocumentOwner(field, name); err != nil || owner != id {
			return rpc.Invalid(apierror.ReasonRequestInvalid, field, "%.256q is not a document in knowledgeBases/%s.",
				name, id)
		}
	}
	return nil
}

// CancelDocument implements the service.
func (s documents) CancelDocument(
	ctx context.Context,
	req *v1.CancelDocumentRequest,
) (*v1.CancelDocumentResponse, error) {
	reply, err := s.To(rpc.DocumentOwner("name", req.GetName())).Ask(
		ctx,
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_CancelDocument{CancelDocument: req},
		},
		rpc.TakeRequestID(&req.RequestId),
	)
	return &v1.CancelDocumentResponse{Document: reply.GetDocument()}, rpc.Check(reply.GetDocument(), err)
}

// ReprocessDocument implements the service.
func (s documents) ReprocessDocument(
	ctx context.Context,
	req *v1.ReprocessDocumentRequest,
) (*v1.ReprocessDocumentResponse, error) {
	reply, err := s.To(rpc.DocumentOwner("name", req.GetName())).Ask(
		ctx,
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_ReprocessDocument{ReprocessDocument: req},
		},
		rpc.TakeRequestID(&req.RequestId),
	)
	return &v1.ReprocessDocumentResponse{Document: reply.GetDocument()}, rpc.Check(reply.GetDocument(), err)
}

// ListChunks implements the service.
func (s documents) ListChunks(ctx context.Context, req *v1.ListChunksRequest) (*v1.ListChunksResponse, error) {
	reply, err := s.To(rpc.DocumentOwner("parent", req.GetParent())).Ask(ctx,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListChunks{ListChunks: req}}, "")
	return rpc.Result(reply.GetChunks(), err)
}

// GetDocumentText implements the service.
func (s documents) GetDocumentText(
	ctx context.Context,
	req *v1.GetDocumentTextRequest,
) (*v1.GetDocumentTextResponse, error) {
	reply, err := s.To(rpc.DocumentOwner("name", req.GetName())).Ask(ctx,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_GetText{GetText: req}}, "")
	if err := rpc.Check(reply.GetText(), err); err != nil {
		return nil, err
	}
	if req.GetFormat() == v1.TextFormat_TEXT_FORMAT_MARKDOWN && reply.GetText().GetFormat() != req.GetFormat() {
		return nil, kb.UpgradeUnfinished() // a node of an earlier release ignored the field
	}
	return reply.GetText(), nil
}
