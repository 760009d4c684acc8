package content

import (
	"context"
	"errors"
	"io"
	"strconv"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// UploadDocument implements the service. The first message has the spec, and the others have data, which is streamed
// into the blob.
func (s documents) UploadDocument(
	ctx context.Context,
	stream granaryv1connect.DocumentServiceUploadDocumentServerStream,
) (*v1.UploadDocumentResponse, error) {
	rpc.ConnectionOf(ctx).Reading()
	first, err := stream.Receive()
	if errors.Is(err, io.EOF) {
		return nil, rpc.Invalid(apierror.ReasonUploadInvalid, "spec",
			"The upload ended before its first message, which must be the spec.")
	}
	if err != nil {
		return nil, err
	}
	if first.GetSpec() == nil {
		return nil, rpc.Invalid(apierror.ReasonUploadInvalid, "spec",
			"The first message of an upload must be a spec, not data.")
	}
	add, err := s.newAddition(ctx, "spec.knowledge_base", first.GetSpec())
	if err != nil {
		return nil, err
	}
	blob, err := s.receive(ctx, func() ([]byte, error) {
		msg, err := stream.Receive()
		if err == nil && msg.GetSpec() != nil {
			err = rpc.Invalid(apierror.ReasonUploadInvalid, "spec",
				"Only the first message of an upload can be a spec.")
		}
		return msg.GetData(), err
	}, s.newQuotaCheck(add).check)
	if err != nil {
		return nil, err
	}
	result, err := s.offer(ctx, add, blob)
	if err != nil {
		return nil, err
	}
	return &v1.UploadDocumentResponse{
		Document:  result.GetDocument(),
		Duplicate: result.GetDuplicate(),
		Updated:   result.GetUpdated(),
	}, nil
}

// receive writes the data from next into a blob, until io.EOF. It stops at the first message that is invalid or exceeds
// the size limit, and discards the blob.
func (s documents) receive(
	ctx context.Context,
	next func() ([]byte, error),
	checkQuota func(ctx context.Context, size int64) error,
) (storeapi.BlobInfo, error) {
	w, err := s.Blobs.CreateBlob(ctx, caller.FromContext(ctx).Principal.Tenant)
	if err != nil {
		return storeapi.BlobInfo{}, err
	}
	defer w.Abort()
	var size, most int64
	for {
		rpc.ConnectionOf(ctx).Reading()
		data, err := next()
		if errors.Is(err, io.EOF) {
			return w.Commit(ctx)
		}
		if err != nil {
			return storeapi.BlobInfo{}, err
		}
		size += int64(len(data))
		if size > most {
			if most, err = s.checkSize(ctx, size); err != nil {
				return storeapi.BlobInfo{}, err
			}
		}
		if err := checkQuota(ctx, size); err != nil {
			return storeapi.BlobInfo{}, err
		}
		if _, err := w.Write(data); err != nil {
			return storeapi.BlobInfo{}, err
		}
	}
}

// checkSize returns the size limit of a document or file, or an error if size exceeds it. It asks the tenant only
// above the limit that all tenants have.
func (s documents) checkSize(ctx context.Context, size int64) (int64, error) {
	most := min(s.MaxUpload, settings.DefaultFileBytes)
	if size > most && size <= s.MaxUpload {
		ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
		defer cancel()
		reply, err := s.AskTenant(
			ctx,
			&nodev1.TenantCall{Operation: &nodev1.TenantCall_Get{Get: &v1.GetTenantRequest{}}},
			"",
		)
		if err != nil {
			return 0, err
		}
		most = s.SizeLimit(reply.GetTenant().GetLimits())
	}
	if size > most {
		return 0, rpc.Invalid(apierror.ReasonUploadTooLarge, "data", "The document exceeds the size limit of %d bytes.",
			most).With("max_bytes", strconv.FormatInt(most, 10))
	}
	return most, nil
}
