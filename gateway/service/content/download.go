package content

import (
	"context"
	"errors"
	"io"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// DownloadDocument implements the service.
func (s documents) DownloadDocument(
	ctx context.Context,
	req *v1.DownloadDocumentRequest,
	stream granaryv1connect.DocumentServiceDownloadDocumentServerStream,
) error {
	owner, err := rpc.DocumentOwner("name", req.GetName())
	if err != nil {
		return err
	}
	reply, err := s.AskKnowledgeBase(
		ctx,
		owner,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_FindSource{FindSource: req}},
		"",
	)
	if err != nil {
		return err
	}
	source := reply.GetSource()
	if source == nil {
		return rpc.ErrReply
	}
	body, info, err := s.Blobs.OpenBlob(ctx, caller.FromContext(ctx).Principal.Tenant, source.GetBlob())
	if err == nil {
		defer func() { _ = body.Close() }()
		err = sendPieces(ctx, byteRange(body, req.GetOffset(), req.GetLength()), func(piece []byte, first bool) error {
			next := &v1.DownloadDocumentResponse{Data: piece}
			if first {
				next.Version, next.SizeBytes, next.MediaType = source.GetVersion(), info.Size, source.GetMediaType()
			}
			return stream.Send(next)
		})
	}
	if errors.Is(err, storeapi.ErrNotFound) {
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonDocumentState,
			"The document was replaced or deleted during the request.")
	}
	return err
}

// byteRange returns up to length bytes of a body from an offset on, or all of the rest for a length of 0.
func byteRange(body io.Reader, offset, length int64) io.Reader {
	rest := io.Reader(&skippingReader{body: body, skip: offset})
	if length > 0 {
		rest = io.LimitReader(rest, length)
	}
	return rest
}

// skippingReader discards the first bytes of a body. Blobs are compressed in blocks of varying size, so they
// cannot seek.
type skippingReader struct {
	body io.Reader
	skip int64
}

// Read implements io.Reader.
func (r *skippingReader) Read(p []byte) (int, error) {
	if r.skip > 0 {
		skipped, err := io.CopyN(io.Discard, r.body, r.skip)
		r.skip -= skipped
		if err != nil {
			return 0, err
		}
	}
	return r.body.Read(p)
}

// sendPieces streams a body. An empty one has a first piece, too.
func sendPieces(ctx context.Context, body io.Reader, send func(piece []byte, first bool) error) error {
	rpc.ConnectionOf(ctx).Streaming()
	for first := true; ; first = false {
		// Allocate a buffer per message, because an in-process client copies it after it is sent.
		piece := make([]byte, rpc.PieceBytes)
		n, err := io.ReadFull(body, piece)
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			return err
		}
		if n > 0 || first {
			if err := rpc.ConnectionOf(ctx).Send(func() error { return send(piece[:n], first) }); err != nil {
				return err
			}
		}
		if err != nil { // the end
			return nil
		}
	}
}
