package content

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/url"
	"strings"
	"time"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// CreateDocument implements the service.
func (s documents) CreateDocument(
	ctx context.Context,
	req *v1.CreateDocumentRequest,
) (*v1.CreateDocumentResponse, error) {
	if req.GetChunks() != nil {
		req.Spec.MediaType = kb.ChunkListType
	}
	add, err := s.newAddition(ctx, "spec.knowledge_base", req.GetSpec())
	if err != nil {
		return nil, err
	}
	add.validateOnly = req.GetValidateOnly()
	var upload uploadToken
	var body io.Reader
	switch source := req.GetSource().(type) {
	case *v1.CreateDocumentRequest_Url:
		if err := CheckURL(source.Url); err != nil {
			return nil, err
		}
		result, err := s.send(ctx, add, &nodev1.SourceRef{Url: source.Url})
		return createResponse(result, err)
	case *v1.CreateDocumentRequest_File:
		return s.createFromFile(ctx, add, source.File)
	case *v1.CreateDocumentRequest_Text:
		if add.spec.GetMediaType() == "" {
			add.spec.MediaType = "text/plain"
		}
		body = strings.NewReader(source.Text)
	case *v1.CreateDocumentRequest_Data:
		body = bytes.NewReader(source.Data)
	case *v1.CreateDocumentRequest_Chunks:
		var content []byte
		if content, add.dimensions, err = chunkListSource(source.Chunks); err != nil {
			return nil, err
		}
		body = bytes.NewReader(content)
	case *v1.CreateDocumentRequest_UploadToken:
		var parts *partsReader
		if upload, parts, err = s.openUpload(ctx, source.UploadToken); err != nil {
			return nil, err
		}
		defer func() { _ = parts.Close() }()
		body = parts
	default:
		return nil, rpc.Invalid(apierror.ReasonRequestInvalid, "source", "A source is required.")
	}
	result, err := s.add(ctx, add, body)
	if err == nil && !add.validateOnly && !add.keyed {
		// A request with an idempotency key may be retried, and then needs its parts to be recognized. Other requests
		// consume them.
		s.DeleteBlobs(ctx, upload.ids()...)
	}
	return createResponse(result, err)
}

// openUpload returns the bytes of a finished upload.
func (s documents) openUpload(ctx context.Context, token string) (uploadToken, *partsReader, error) {
	p := caller.FromContext(ctx).Principal
	upload, err := s.uploads().open(p, token, time.Now())
	return upload, &partsReader{ctx: ctx, blobs: s.Blobs, tenant: p.Tenant, parts: upload.Parts}, err
}

func createResponse(r *nodev1.AddDocumentResult, err error) (*v1.CreateDocumentResponse, error) {
	if err != nil {
		return nil, err
	}
	return &v1.CreateDocumentResponse{
		Document:  r.GetDocument(),
		Duplicate: r.GetDuplicate(),
		Updated:   r.GetUpdated(),
	}, nil
}

// addition is a document that is being added.
type addition struct {
	owner        string // id of the knowledge base
	spec         *v1.DocumentSpec
	key          string
	keyed        bool
	validateOnly bool
	dimensions   *int32 // see [nodev1.SourceRef.VectorDimensions]
}

// newAddition checks what can be checked before a byte is stored.
func (s documents) newAddition(ctx context.Context, field string, spec *v1.DocumentSpec) (addition, error) {
	owner, full, err := rpc.ParseKnowledgeBase(field, spec.GetKnowledgeBase())
	if err != nil {
		return addition{}, err
	}
	if err := s.checkChunkListType(spec); err != nil {
		return addition{}, err
	}
	if err := s.checkVerification(spec); err != nil {
		return addition{}, err
	}

	a := addition{owner: owner, spec: spec, key: spec.GetRequestId()}
	spec.KnowledgeBase, spec.RequestId = full, ""
	h, err := caller.NewHeader(ctx, a.key)
	if err != nil {
		return addition{}, err
	}
	a.keyed = h.GetIdempotencyKey() != ""
	return a, nil
}

// checkVerification refuses a verified answer while a node of the previous release may store it without the
// restrictions of its sources.
func (s documents) checkVerification(spec *v1.DocumentSpec) error {
	if spec.GetVerification() != nil && !s.Allows(kb.FeatureVerifiedAnswers) {
		return kb.UpgradeUnfinished()
	}
	return nil
}

// add stores body as a blob and offers it to the knowledge base.
func (s documents) add(ctx context.Context, a addition, body io.Reader) (*nodev1.AddDocumentResult, error) {
	if a.validateOnly {
		h := sha256.New()
		size, err := io.Copy(h, body)
		if err != nil {
			return nil, err
		}
		return s.send(ctx, a, &nodev1.SourceRef{SizeBytes: size, Sha256: hex.EncodeToString(h.Sum(nil))})
	}
	blob, err := s.StoreBlob(ctx, body)
	if err != nil {
		return nil, err
	}
	return s.offer(ctx, a, blob)
}

// offer sends a stored blob to the knowledge base, and deletes it if that rejects it. After a duplicate it is left to
// garbage collection, because deleting a claimed blob would lose a document.
func (s documents) offer(ctx context.Context, a addition, blob storeapi.BlobInfo) (*nodev1.AddDocumentResult, error) {
	result, err := s.send(ctx, a, &nodev1.SourceRef{Blob: blob.ID, SizeBytes: blob.Size, Sha256: blob.SHA256})
	if service.IsRejected(err) {
		s.DeleteBlobs(ctx, blob.ID)
	}
	return result, err
}

func (s documents) send(ctx context.Context, a addition, source *nodev1.SourceRef) (*nodev1.AddDocumentResult, error) {
	// After a long upload, this call gets the default timeout.
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()
	source.VectorDimensions = a.dimensions
	reply, err := s.AskKnowledgeBase(ctx, a.owner, &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_AddDocument{AddDocument: &nodev1.AddDocument{
			Spec:         a.spec,
			Source:       source,
			ValidateOnly: a.validateOnly,
		}},
	}, a.key)
	return rpc.Result(reply.GetAddDocument(), err)
}

// CheckURL checks a URL's syntax. The fetcher checks its address, on every redirect.
func CheckURL(raw string) error {
	u, err := url.Parse(raw)
	switch {
	case err != nil:
		return rpc.Invalid(apierror.ReasonURLNotValid, "url", "The URL is malformed.")
	case !strings.EqualFold(u.Scheme, "http") && !strings.EqualFold(u.Scheme, "https"):
		return rpc.Invalid(apierror.ReasonURLNotValid, "url", "The URL must use http or https.")
	case u.Hostname() == "" || u.Opaque != "":
		return rpc.Invalid(apierror.ReasonURLNotValid, "url", "The URL must include a host.")
	case u.User != nil:
		return rpc.Invalid(apierror.ReasonURLNotValid, "url",
			"The URL must not contain credentials, because it is stored and shown to other users.")
	}
	return nil
}
