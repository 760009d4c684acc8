package doc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/client/bodylimit"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/settings"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// maxUpload is the maximum size of a document for any tenant, in bytes.
	maxUpload = settings.MaxFileBytes
	// uploadPart is the size of one message of a streaming upload, which is the API's maximum.
	uploadPart = 1 << 20
	// minUploadRate is the lowest rate that an upload's timeout allows for, in bytes per second.
	minUploadRate = 64 << 10
)

// addition is the server's response to adding a document.
type addition struct {
	document  *granaryv1.Document
	duplicate bool // the document already existed with the same content
	updated   bool // the content is the same, but properties changed
	response  proto.Message
}

// verb says what an upload has done.
func (a addition) verb() string {
	switch {
	case a.updated:
		return "updated"
	case a.duplicate:
		return "unchanged"
	case a.document.GetVersion() > 1:
		return "new version"
	}
	return "added"
}

// addSource uploads a source, and retries transient failures with the same request id. If the server or a proxy
// rejects streaming or the size, it falls back to an upload in parts.
func addSource(ctx context.Context, s *cmdutil.Session, spec *granaryv1.DocumentSpec, src source) (addition, error) {
	if src.err != nil {
		return addition{}, src.err
	}

	if src.url != "" {
		return createDocument(ctx, s, &granaryv1.CreateDocumentRequest{
			Spec:   spec,
			Source: &granaryv1.CreateDocumentRequest_Url{Url: src.url},
		})
	}

	size, err := src.size()
	if err != nil {
		return addition{}, err
	}
	if size > maxUpload {
		return addition{}, tooLarge(size)
	}

	if !s.CannotStream.Load() {
		var added addition
		err := s.Retry(ctx, func(ctx context.Context) (err error) {
			added, err = streamSource(ctx, s, spec, src, size)
			return err
		})
		switch {
		case errors.Is(err, errNoStreaming):
			s.CannotStream.Store(true)
		case !bodylimit.Exceeded(err):
			return added, err
		}
	}

	return addInParts(ctx, s, spec, src)
}

func tooLarge(size int64) error {
	return &cmdutil.Failure{
		Reason:  apierror.ReasonUploadTooLarge,
		Message: fmt.Sprintf("the file has %d bytes; the maximum is %d", size, maxUpload),
	}
}

// readStdin buffers standard input, which could not be read again for a retry.
func readStdin(r io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxUpload+1))
	if err == nil && len(data) > maxUpload {
		err = &cmdutil.Failure{
			Reason:  apierror.ReasonUploadTooLarge,
			Message: fmt.Sprintf("the input exceeds the maximum of %d bytes", maxUpload),
		}
	}
	return data, err
}

// errNoStreaming means that the server or a proxy rejected an upload because it was streamed.
var errNoStreaming = errors.New("the server does not accept streaming uploads")

// streamSource sends a source by UploadDocument.
func streamSource(
	ctx context.Context,
	s *cmdutil.Session,
	spec *granaryv1.DocumentSpec,
	src source,
	size int64,
) (addition, error) {
	body, err := src.open()
	if err != nil {
		return addition{}, err
	}
	defer func() { _ = body.Close() }()

	// Canceling ctx on return aborts an unfinished stream, so the server never accepts a partial file.
	ctx, cancel := context.WithTimeout(ctx, s.Timeout+time.Duration(size/minUploadRate)*time.Second)
	defer cancel()

	ctx, _ = connect.NewClientContext(ctx)
	res, err := cmdutil.Upload(
		ctx,
		s.Docs.UploadDocument,
		&granaryv1.UploadDocumentRequest{Part: &granaryv1.UploadDocumentRequest_Spec{Spec: spec}},
		body,
		uploadPart,
		func(data []byte) *granaryv1.UploadDocumentRequest {
			return &granaryv1.UploadDocumentRequest{Part: &granaryv1.UploadDocumentRequest_Data{Data: data}}
		},
	)
	if err != nil {
		if isStreamingRejected(ctx, err) {
			err = errNoStreaming
		}
		return addition{}, err
	}

	return addition{res.GetDocument(), res.GetDuplicate(), res.GetUpdated(), res}, nil
}

// isStreamingRejected reports whether an upload failed because it was streamed: the server lacks the method, or a
// proxy requires a Content-Length.
func isStreamingRejected(ctx context.Context, err error) bool {
	var rpc *connect.Error
	if !errors.As(err, &rpc) {
		return false
	}
	if rpc.Code() == connect.CodeUnimplemented {
		return true
	}

	info, ok := connecthttp.ClientInfoForContext(ctx)
	if !ok {
		return false
	}

	switch info.ResponseStatus() {
	case http.StatusLengthRequired,
		http.StatusUnsupportedMediaType,
		http.StatusNotImplemented,
		http.StatusHTTPVersionNotSupported:
		return true
	}

	return false
}

// addInParts uploads a source with AppendUpload, and creates the document from the upload token.
func addInParts(ctx context.Context, s *cmdutil.Session, spec *granaryv1.DocumentSpec, src source) (addition, error) {
	token, err := uploadParts(ctx, s, src)
	if err != nil {
		return addition{}, err
	}
	return createDocument(ctx, s, &granaryv1.CreateDocumentRequest{
		Spec:   spec,
		Source: &granaryv1.CreateDocumentRequest_UploadToken{UploadToken: token},
	})
}

// uploadParts sends the bytes of a source by AppendUpload.
func uploadParts(ctx context.Context, s *cmdutil.Session, src source) (token string, err error) {
	body, err := src.open()
	if err != nil {
		return "", err
	}
	defer func() { _ = body.Close() }()

	return documentCalls(s).UploadParts(ctx, body, uploadPart)
}

func createDocument(ctx context.Context, s *cmdutil.Session, req *granaryv1.CreateDocumentRequest) (addition, error) {
	res, err := cmdutil.CallWithRetry(ctx, s, s.Docs.CreateDocument, req)
	return addition{res.GetDocument(), res.GetDuplicate(), res.GetUpdated(), res}, err
}
