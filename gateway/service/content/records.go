package content

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/typedmeta"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// BatchUpsertDocuments implements the service.
func (s documents) BatchUpsertDocuments(
	ctx context.Context,
	req *v1.BatchUpsertDocumentsRequest,
) (*v1.BatchUpsertDocumentsResponse, error) {
	owner, err := rpc.NormalizeKnowledgeBase("parent", &req.Parent)
	if err != nil {
		return nil, err
	}
	if !s.Allows(kb.FeatureBatchUpserts) {
		return nil, kb.UpgradeUnfinished()
	}
	defer s.PaceWrite(ctx, len(req.GetRecords()))()

	u := &upsert{documents: s, owner: owner, key: rpc.TakeRequestID(&req.RequestId)}
	u.call.Reading = req.GetReading()
	if u.call.RequestHash, err = hashIfKeyed(ctx, req, u.key); err != nil {
		return nil, err
	}
	results, err := admitEach(req.GetRecords(), func(r *v1.Record) error { return u.admit(r, req.GetBatch()) })
	if err != nil {
		return nil, err
	}
	decided, err := u.run(ctx)
	if err != nil {
		return nil, err
	}
	return &v1.BatchUpsertDocumentsResponse{
		Results:      results,
		PendingCount: decided.GetPendingCount(),
	}, fillResults(results, decided)
}

// BatchUpdateDocuments implements the service.
func (s documents) BatchUpdateDocuments(
	ctx context.Context,
	req *v1.BatchUpdateDocumentsRequest,
) (*v1.BatchUpdateDocumentsResponse, error) {
	owner, _, err := rpc.ParseKnowledgeBase("parent", req.GetParent())
	if err != nil {
		return nil, err
	}
	defer s.PaceWrite(ctx, len(req.GetUpdates()))()

	valid := &v1.BatchUpdateDocumentsRequest{}
	results, err := admitEach(req.GetUpdates(), func(u *v1.MetadataUpdate) error {
		// The knowledge base may be on a node of an earlier release, which would ignore these fields.
		if (u.GetOrigin() != "" || u.GetDisplayName() != "") && !s.Allows(kb.FeatureBatchUploads) {
			return kb.UpgradeUnfinished()
		}

		err := s.Validate(u)
		if err == nil {
			valid.Updates = append(valid.Updates, u)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	reply, err := s.AskKnowledgeBase(
		ctx,
		owner,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_BatchUpdate{BatchUpdate: valid}},
		req.GetRequestId(),
	)
	if err := rpc.Check(reply.GetRecords(), err); err != nil {
		return nil, err
	}
	return &v1.BatchUpdateDocumentsResponse{Results: results}, fillResults(results, reply.GetRecords())
}

// admitEach returns a result for each item that admit rejects, and nil for the others.
func admitEach[T any](items []T, admit func(T) error) ([]*v1.RecordResult, error) {
	results := make([]*v1.RecordResult, len(items))
	for i, item := range items {
		err := admit(item)
		if e, ok := errors.AsType[*apierror.Error](err); ok {
			results[i] = &v1.RecordResult{
				Outcome: v1.RecordOutcome_RECORD_OUTCOME_FAILED,
				Reason:  e.Reason,
				Message: e.Message,
			}
		} else if err != nil {
			return nil, err
		}
	}
	return results, nil
}

// fillResults completes the results of admitEach with those of the knowledge base.
func fillResults(results []*v1.RecordResult, decided *nodev1.RecordResults) error {
	rest := decided.GetResults()
	for i := range results {
		if results[i] != nil {
			continue
		}
		if len(rest) == 0 {
			return rpc.ErrReply
		}
		results[i], rest = rest[0], rest[1:]
	}
	return nil
}

// hashIfKeyed identifies a request that has an idempotency key. The knowledge base would do that on its mailbox.
func hashIfKeyed(ctx context.Context, req proto.Message, key string) (string, error) {
	h, err := caller.NewHeader(ctx, key)
	if err != nil || h.GetIdempotencyKey() == "" {
		return "", err
	}
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(req)
	return hashOf(data), err
}

func hashOf(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// upsert is the valid records of one call.
type upsert struct {
	documents
	owner, key string
	call       nodev1.UpsertDocuments
	contents   [][]byte // of call.Documents
	blobs      []string // stored so far
}

// admit checks a record and adds it to the call.
func (u *upsert) admit(r *v1.Record, batch string) error {
	if typedmeta.HasFields(r) {
		return u.admitFields(r, batch)
	}

	chunks, err := u.checkRecord(r)
	if err != nil {
		return err
	}
	spec := &v1.DocumentSpec{
		DocumentId:    r.GetDocumentId(),
		DisplayName:   r.GetDisplayName(),
		MediaType:     r.GetMediaType(),
		Metadata:      r.GetMetadata(),
		TypedMetadata: r.GetTypedMetadata(),
		DocumentTime:  r.GetDocumentTime(),
		Access:        r.GetAccess(),
		Batch:         batch,
	}
	if spec.GetMediaType() == "" || spec.GetMediaType() == "text/plain" {
		// otherwise a title such as "Error in index.html" would choose the parser
		spec.MediaType = "text/plain; format=fixed"
	}
	source, content := &nodev1.SourceRef{}, []byte(r.GetText())
	if chunks != nil {
		spec.MediaType = kb.ChunkListType
		if content, source.VectorDimensions, err = chunkListSource(chunks); err != nil {
			return err
		}
	}
	u.add(r, spec, source, content)
	return nil
}

// admitFields is admit for a record that is a JSON object.
func (u *upsert) admitFields(r *v1.Record, batch string) error {
	if !isOrdinary(r) {
		if err := u.Validate(r); err != nil {
			return err
		}
	}
	d, err := typedmeta.DocumentOf(r)
	if err != nil {
		return err
	}

	spec := &v1.DocumentSpec{
		DocumentId:    r.GetDocumentId(),
		DisplayName:   d.Name,
		MediaType:     kb.RecordType,
		TypedMetadata: typedmeta.FromStored(d.Metadata, d.Types),
		DocumentTime:  r.GetDocumentTime(),
		Access:        r.GetAccess(),
		Batch:         batch,
	}
	if spec.TypedMetadata == nil {
		spec.Metadata = d.Metadata
	}

	u.add(r, spec, &nodev1.SourceRef{VectorDimensions: new(int32(len(r.GetVector())))}, d.Source)
	return nil
}

func (u *upsert) add(r *v1.Record, spec *v1.DocumentSpec, source *nodev1.SourceRef, content []byte) {
	for _, key := range r.GetMergedKeys() {
		if v := spec.GetTypedMetadata()[key]; v != nil {
			v.Merged = true
		}
	}

	source.SizeBytes, source.Sha256 = int64(len(content)), hashOf(content)
	u.call.Documents = append(u.call.Documents, &nodev1.AddDocument{Spec: spec, Source: source})
	u.contents = append(u.contents, content)
}

// run asks the knowledge base, stores the contents that it wants, and asks again. That takes a further round only if
// a document changes in between.
func (u *upsert) run(ctx context.Context) (*nodev1.RecordResults, error) {
	for {
		reply, err := u.AskKnowledgeBase(
			ctx,
			u.owner,
			&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_UpsertDocuments{UpsertDocuments: &u.call}},
			u.key,
		)
		if service.IsRejected(err) {
			u.DeleteBlobs(ctx, u.blobs...)
		}
		decided, err := rpc.Result(reply.GetRecords(), err)
		if err != nil {
			return nil, err
		}
		if len(decided.GetMissingSources()) == 0 {
			u.DeleteBlobs(ctx, decided.GetUnusedBlobs()...)
			return decided, nil
		}
		if err := u.store(ctx, decided.GetMissingSources()); err != nil {
			return nil, err
		}
	}
}

func (u *upsert) store(ctx context.Context, positions []int32) error {
	contents := make([][]byte, len(positions))
	for i, at := range positions {
		contents[i] = u.contents[at]
	}
	stored, err := u.Blobs.PutBlobs(ctx, caller.FromContext(ctx).Principal.Tenant, contents)
	for i, blob := range stored {
		u.call.Documents[positions[i]].Source.Blob, u.blobs = blob.ID, append(u.blobs, blob.ID)
	}
	return err
}
