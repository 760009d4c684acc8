package content

import (
	"context"
	"errors"
	"io"
	"strings"

	"granary.dev/granary/client/streamio"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/picturelink"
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
	body, size, err := s.openOriginal(ctx, source)
	if err == nil {
		defer func() { _ = body.Close() }()

		original := io.LimitReader(body, size)
		err = sendPieces(
			ctx,
			byteRange(original, req.GetOffset(), req.GetLength()),
			func(piece []byte, first bool) error {
				next := &v1.DownloadDocumentResponse{Data: piece}
				if first {
					next.Version, next.SizeBytes, next.MediaType = source.GetVersion(), size, source.GetMediaType()
				}
				return stream.Send(next)
			},
		)
	}
	if errors.Is(err, storeapi.ErrNotFound) {
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonDocumentState,
			"The document was replaced or deleted during the request.")
	}
	return err
}

// openOriginal opens a source, and returns how many of its bytes the user supplied. A page from a ZIP archive is
// stored with its pictures after those.
func (s documents) openOriginal(ctx context.Context, source *nodev1.FoundSource) (io.ReadCloser, int64, error) {
	tenant := caller.FromContext(ctx).Principal.Tenant
	body, info, err := s.Blobs.OpenBlob(ctx, tenant, source.GetBlob())
	if err != nil || !mayBePage(source.GetMediaType()) {
		return body, info.Size, err
	}

	// The first message has the size, and blobs cannot seek, so a page is read twice.
	size, hasPictures, err := picturelink.PageSize(body)
	_ = body.Close()
	if err != nil {
		return nil, 0, err
	}
	if !hasPictures {
		size = info.Size
	}

	body, _, err = s.Blobs.OpenBlob(ctx, tenant, source.GetBlob())
	return body, size, err
}

// mayBePage reports whether a source may be HTML or Markdown. One that has not been parsed may have no type.
func mayBePage(mediaType string) bool {
	return mediaType == "" || strings.Contains(mediaType, "html") || strings.Contains(mediaType, "markdown")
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
		n, isLast, err := streamio.ReadPart(body, piece)
		if err != nil {
			return err
		}
		if n > 0 || first {
			if err := rpc.ConnectionOf(ctx).Send(func() error { return send(piece[:n], first) }); err != nil {
				return err
			}
		}
		if isLast {
			return nil
		}
	}
}
