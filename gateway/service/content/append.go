package content

import (
	"bytes"
	"context"
	"errors"
	"io"
	"time"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// minPartBytes is the minimum size of all parts but the last. It bounds the number of parts, and so the token's
	// size.
	minPartBytes = 64 << 10
	// maxToken is the maximum length of the token field.
	maxToken = 64 << 10
)

// AppendUpload implements the service. Each part is an unclaimed blob, and the token holds the upload's whole state, so
// any node can take the next part.
func (s documents) AppendUpload(ctx context.Context, req *v1.AppendUploadRequest) (*v1.AppendUploadResponse, error) {
	p := caller.FromContext(ctx).Principal
	upload := s.uploads().start(p, time.Now())
	if token := req.GetUploadToken(); token != "" {
		var err error
		if upload, err = s.uploads().open(p, token, time.Now()); err != nil {
			return nil, err
		}
	}
	if len(req.GetData()) > 0 {
		if n := len(upload.Parts); n > 0 && upload.Parts[n-1].Size < minPartBytes {
			return nil, rpc.Invalid(
				apierror.ReasonUploadInvalid,
				"upload_token",
				"Part %d is smaller than %d bytes, so it was the last part. No more parts can be appended.",
				n,
				minPartBytes,
			)
		}
		if _, err := s.checkSize(ctx, upload.size()+int64(len(req.GetData()))); err != nil {
			return nil, err
		}
		if err := s.CheckTenantQuota(ctx, upload.size()+int64(len(req.GetData()))); err != nil {
			return nil, err
		}
		blob, err := s.StoreBlob(ctx, bytes.NewReader(req.GetData()))
		if err != nil {
			return nil, err
		}
		upload.Parts = append(upload.Parts, newPart(blob))
	}
	token, err := s.uploads().seal(upload)
	if err != nil {
		return nil, err
	}
	if len(token) > maxToken {
		return nil, rpc.Invalid(apierror.ReasonUploadInvalid, "data",
			"The upload has too many parts (%d). Start again with larger parts.", len(upload.Parts))
	}
	return &v1.AppendUploadResponse{UploadToken: token, SizeBytes: upload.size()}, nil
}

// partsReader reads the parts of an upload as one stream, one open at a time.
type partsReader struct {
	ctx    context.Context
	blobs  service.Blobs
	tenant string
	parts  []uploadPart
	open   io.ReadCloser
	left   int64 // bytes left in the open part
}

// Read implements io.Reader.
func (r *partsReader) Read(p []byte) (int, error) {
	for {
		if r.open == nil {
			if len(r.parts) == 0 {
				return 0, io.EOF
			}
			if err := r.next(); err != nil {
				return 0, err
			}
		}
		n, err := r.open.Read(p)
		r.left -= int64(n)
		if errors.Is(err, io.EOF) {
			if r.left != 0 {
				return n, errors.New("gateway: upload part size does not match the upload token")
			}
			if err = r.Close(); err != nil {
				return n, err
			}
			if n == 0 {
				continue
			}
		}
		return n, err
	}
}

func (r *partsReader) next() error {
	part := r.parts[0]
	body, info, err := r.blobs.OpenBlob(r.ctx, r.tenant, part.id())
	if errors.Is(err, storeapi.ErrNotFound) {
		return rpc.Invalid(apierror.ReasonUploadInvalid, "upload_token",
			"The upload has expired or was already used. Start a new upload.")
	}
	if err != nil {
		return err
	}
	r.parts, r.open, r.left = r.parts[1:], body, part.Size
	if info.Size != part.Size {
		return errors.New("gateway: upload part size does not match the upload token")
	}
	return nil
}

// Close closes the open part, if any.
func (r *partsReader) Close() error {
	if r.open == nil {
		return nil
	}
	err := r.open.Close()
	r.open = nil
	return err
}
