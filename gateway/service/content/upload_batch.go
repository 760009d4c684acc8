package content

import (
	"context"
	"errors"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// BatchUploadDocuments implements the service.
func (s documents) BatchUploadDocuments(
	ctx context.Context,
	req *v1.BatchUploadDocumentsRequest,
) (*v1.BatchUploadDocumentsResponse, error) {
	owner, err := rpc.NormalizeKnowledgeBase("parent", &req.Parent)
	if err != nil {
		return nil, err
	}
	if !s.Allows(kb.FeatureBatchUploads) {
		return nil, kb.UpgradeUnfinished()
	}

	b := &uploadBatch{documents: s, owner: owner, key: rpc.TakeRequestID(&req.RequestId)}
	results := make([]*v1.UploadResult, len(req.GetUploads()))
	for i, upload := range req.GetUploads() {
		results[i] = &v1.UploadResult{}
		err := b.admit(upload, results[i])
		if rejection, ok := errors.AsType[*apierror.Error](err); ok {
			results[i].Error = uploadErrorOf(ctx, rejection)
		} else if err != nil {
			return nil, err
		}
	}

	if b.call.RequestHash, err = hashIfKeyed(ctx, req, b.key); err != nil {
		return nil, err
	}
	if err := b.send(ctx); err != nil {
		return nil, err
	}
	return &v1.BatchUploadDocumentsResponse{Results: results}, nil
}

// uploadBatch is the valid uploads of one call.
type uploadBatch struct {
	documents
	owner, key string
	call       nodev1.AddEach
	contents   [][]byte           // of call.Documents
	results    []*v1.UploadResult // likewise; send fills them in
}

// admit checks an upload and adds it to the call.
func (b *uploadBatch) admit(upload *v1.DocumentUpload, result *v1.UploadResult) error {
	if err := b.checkVerification(upload.GetSpec()); err != nil {
		return err
	}

	parent := rpc.KnowledgeBasesPrefix + b.owner
	if spec := upload.GetSpec(); spec != nil {
		if named := spec.GetKnowledgeBase(); named != "" && named != parent && named != b.owner {
			return rpc.Invalid(apierror.ReasonRequestInvalid, "spec.knowledge_base",
				"An upload must belong to %s, the parent of its call.", parent)
		}
		spec.KnowledgeBase = parent
		spec.RequestId = ""
	}
	if err := b.Validate(upload); err != nil {
		return err
	}

	b.call.Documents = append(b.call.Documents, &nodev1.AddDocument{Spec: upload.GetSpec()})
	b.contents = append(b.contents, upload.GetData())
	b.results = append(b.results, result)
	return nil
}

// send stores the contents and offers them to the knowledge base. It treats their blobs like [documents.offer].
func (b *uploadBatch) send(ctx context.Context) error {
	stored, err := b.Blobs.PutBlobs(ctx, caller.FromContext(ctx).Principal.Tenant, b.contents)
	if err != nil {
		return err
	}
	blobs := make([]string, len(stored))
	for i, blob := range stored {
		blobs[i] = blob.ID
		b.call.Documents[i].Source = &nodev1.SourceRef{Blob: blob.ID, SizeBytes: blob.Size, Sha256: blob.SHA256}
	}

	call := &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_AddEach{AddEach: &b.call}}
	reply, err := b.AskKnowledgeBase(ctx, b.owner, call, b.key)
	if service.IsRejected(err) {
		b.DeleteBlobs(ctx, blobs...)
	}
	if err != nil {
		return err
	}
	decided := reply.GetAddEach().GetResults()
	if len(decided) != len(b.results) {
		return rpc.ErrReply
	}

	var rejected []string
	for i, result := range b.results {
		if e := decided[i].GetError(); e != nil {
			result.Error = uploadErrorOf(ctx, rpc.DomainError(e))
			rejected = append(rejected, blobs[i])
			continue
		}

		added := decided[i].GetAdded()
		result.Document = added.GetDocument()
		result.Duplicate = added.GetDuplicate()
		result.Updated = added.GetUpdated()
	}
	b.DeleteBlobs(ctx, rejected...)
	return nil
}

// uploadErrorOf converts the error of one upload, with the details that it would have as the error of a call.
func uploadErrorOf(ctx context.Context, e *apierror.Error) *v1.UploadError {
	e = rpc.BoundError(e)
	out := &v1.UploadError{
		Code:         int32(rpc.Codes[e.Code]),
		Reason:       e.Reason,
		Message:      e.Message,
		Metadata:     e.Metadata,
		QuotaSubject: rpc.QuotaSubject(e, caller.FromContext(ctx).Principal.Tenant),
	}
	for _, f := range e.Fields {
		out.Violations = append(out.Violations, &v1.UploadViolation{Field: f.Field, Description: f.Description})
	}
	return out
}
