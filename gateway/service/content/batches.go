package content

import (
	"context"
	"strings"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// createFromFile creates a document from a file of the tenant. The knowledge base looks the file up.
func (s documents) createFromFile(ctx context.Context, add addition, name string) (*v1.CreateDocumentResponse, error) {
	id := strings.TrimPrefix(name, rpc.FilesPrefix)
	switch {
	case add.spec.GetDocumentId() != "" && add.spec.GetDocumentId() != id:
		return nil, rpc.Invalid(apierror.ReasonRequestInvalid, "spec.document_id",
			"A document created from a file takes the file's id. Do not set a different id.")
	case add.spec.GetOrigin() != "":
		return nil, rpc.Invalid(apierror.ReasonRequestInvalid, "spec.origin",
			"A document created from a file cannot be added with an origin.")
	}
	add.spec.DocumentId = id
	result, err := s.send(ctx, add, &nodev1.SourceRef{File: id})
	return createResponse(result, err)
}

// BatchCreateDocuments implements the service.
func (s documents) BatchCreateDocuments(
	ctx context.Context,
	req *v1.BatchCreateDocumentsRequest,
) (*v1.BatchCreateDocumentsResponse, error) {
	owner, full, err := rpc.ParseKnowledgeBase("parent", req.GetParent())
	if err != nil {
		return nil, err
	}
	call := &nodev1.AddDocuments{Batch: req.GetBatch()}
	at := make(map[string]int, len(req.GetDocuments()))
	for _, d := range req.GetDocuments() {
		id := strings.TrimPrefix(d.GetFile(), rpc.FilesPrefix)
		add := &nodev1.AddDocument{
			Source: &nodev1.SourceRef{File: id},
			Spec: &v1.DocumentSpec{
				KnowledgeBase: full,
				DocumentId:    id,
				Metadata:      d.GetMetadata(),
				TypedMetadata: d.GetTypedMetadata(),
				Chunking:      d.GetChunking(),
			},
		}
		if i, twice := at[id]; twice {
			call.Documents[i] = add
			continue
		}
		at[id] = len(call.GetDocuments())
		call.Documents = append(call.Documents, add)
	}
	reply, err := s.AskKnowledgeBase(
		ctx,
		owner,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_AddDocuments{AddDocuments: call}},
		req.GetRequestId(),
	)
	return rpc.Result(reply.GetAdded(), err)
}

// BatchCancelDocuments implements the service.
func (s documents) BatchCancelDocuments(
	ctx context.Context,
	req *v1.BatchCancelDocumentsRequest,
) (*v1.BatchCancelDocumentsResponse, error) {
	reply, err := s.To(rpc.NormalizeKnowledgeBase("parent", &req.Parent)).Ask(
		ctx,
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_BatchCancel{BatchCancel: req},
		},
		rpc.TakeRequestID(&req.RequestId),
	)
	return rpc.Result(reply.GetCancelled(), err)
}

// BatchChangeDocuments implements the service.
func (s documents) BatchChangeDocuments(
	ctx context.Context,
	req *v1.BatchChangeDocumentsRequest,
) (*v1.BatchChangeDocumentsResponse, error) {
	needsReaders := req.GetAction() == v1.DocumentAction_DOCUMENT_ACTION_REPROCESS_OUTDATED ||
		req.GetFilter().GetReaderState() != v1.ReaderState_READER_STATE_UNSPECIFIED
	if needsReaders && !s.Allows(kb.FeatureRereads) {
		return nil, kb.UpgradeUnfinished()
	}
	if req.GetFilter().GetWithWarnings() && !s.Allows(kb.FeatureWarningsFilter) {
		return nil, kb.UpgradeUnfinished()
	}
	if err := s.RequireUpgradeFor(kb.FeatureFolderRules, req.GetFilter().GetFolder()); err != nil {
		return nil, err
	}
	if err := s.RequireUpgradeFor(kb.FeatureDocumentFilters, req.GetFilter().GetExpression()); err != nil {
		return nil, err
	}
	owner, full, err := rpc.ParseKnowledgeBase("parent", req.GetParent())
	if err != nil {
		return nil, err
	}
	if err := checkBatchChange(owner, req); err != nil {
		return nil, err
	}
	// Here the action tells whether the call adds to the store, and not the method's name.
	frees := req.GetAction() == v1.DocumentAction_DOCUMENT_ACTION_DELETE ||
		req.GetAction() == v1.DocumentAction_DOCUMENT_ACTION_CANCEL
	if !frees && s.Full() {
		return nil, apierror.StoreFullError()
	}
	key := rpc.TakeRequestID(&req.RequestId)
	req.Parent = full
	reply, err := s.AskKnowledgeBase(
		ctx,
		owner,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_BatchChange{BatchChange: req}},
		key,
	)
	return rpc.Result(reply.GetChanged(), err)
}

// checkBatchChange rejects an ambiguous selection: an empty list must not mean all documents.
func checkBatchChange(owner string, req *v1.BatchChangeDocumentsRequest) error {
	if (len(req.GetNames()) > 0) == (req.GetFilter() != nil) {
		return rpc.Invalid(apierror.ReasonRequestInvalid, "names",
			"Set either names or filter. An empty filter matches all documents.")
	}
	edits := len(req.GetSetMetadata())+len(req.GetRemoveMetadata()) > 0
	if edits != (req.GetAction() == v1.DocumentAction_DOCUMENT_ACTION_EDIT_METADATA) {
		return rpc.Invalid(apierror.ReasonRequestInvalid, "action",
			"EDIT_METADATA requires set_metadata or remove_metadata. Other actions do not accept these fields.")
	}
	if err := allDocumentsOf(owner, "names", req.GetNames()); err != nil {
		return err
	}
	return allDocumentsOf(owner, "filter.except_names", req.GetFilter().GetExceptNames())
}
