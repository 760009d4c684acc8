package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/domain/kb"
	limits "granary.dev/granary/internal/domain/settings"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// maxUpload is the most bytes the API takes for one document of any tenant.
	maxUpload = limits.MaxFileBytes
	// uploadPart is one message of a streamed upload, the most the API takes.
	uploadPart = 1 << 20
	// slowestUpload, in bytes a second, is what the time limit of an upload allows for.
	slowestUpload = 64 << 10
)

// addition is what the server answered to an added document.
type addition struct {
	document  *granaryv1.Document
	duplicate bool // the document was there with the same bytes
	updated   bool // but what is said of it is new
	response  proto.Message
}

// add adds a source, trying again where that is safe: each try has the same
// request id. Streaming is left for parts where the way to the server does not
// carry it.
func (s *session) add(ctx context.Context, spec *granaryv1.DocumentSpec, src source) (addition, error) {
	if src.err != nil {
		return addition{}, src.err
	}
	if src.url != "" {
		return s.create(ctx, &granaryv1.CreateDocumentRequest{
			Spec: spec, Source: &granaryv1.CreateDocumentRequest_Url{Url: src.url},
		})
	}
	size, err := src.size()
	if err != nil {
		return addition{}, err
	}
	if size > maxUpload {
		return addition{}, tooLarge(size)
	}
	if !s.cannotStream.Load() {
		var added addition
		err := s.retry(ctx, func(ctx context.Context) (err error) {
			added, err = s.stream(ctx, spec, src, size)
			return err
		})
		if !errors.Is(err, errNoStreaming) {
			return added, err
		}
		s.cannotStream.Store(true)
	}
	return s.addInParts(ctx, spec, src)
}

func tooLarge(size int64) error {
	return &failure{reason: kb.ReasonUploadTooLarge, message: fmt.Sprintf("the file has %d bytes; the maximum is %d", size, maxUpload)}
}

// check reports why the source cannot be uploaded, as far as that is known without a server.
func (src source) check() error {
	if src.err != nil {
		return src.err
	}
	size, err := src.size()
	if err != nil {
		return err
	}
	if size > maxUpload {
		return tooLarge(size)
	}
	body, err := src.open()
	if err != nil {
		return err
	}
	return body.Close()
}

func (src source) open() (io.ReadCloser, error) {
	if src.file == "" {
		return io.NopCloser(bytes.NewReader(src.data)), nil
	}
	return os.Open(src.file)
}

func (src source) size() (int64, error) {
	if src.file == "" {
		return int64(len(src.data)), nil
	}
	info, err := os.Stat(src.file)
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// readStdin reads all of standard input, which cannot be read twice, for
// retries.
func readStdin(r io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxUpload+1))
	if err == nil && len(data) > maxUpload {
		err = &failure{reason: kb.ReasonUploadTooLarge, message: fmt.Sprintf("the input exceeds the maximum of %d bytes", maxUpload)}
	}
	return data, err
}

// errNoStreaming says that a streamed request did not get through as such.
var errNoStreaming = errors.New("the server does not accept streaming uploads")

// sendParts sends the first message of a stream, and then body in parts of the given size. If the server
// responds early, it returns nil: the response says why.
func sendParts[M any](send func(M) error, first M, body io.Reader, size int, message func([]byte) M) error {
	err := send(first)
	for part := make([]byte, size); err == nil; {
		var n int
		if n, err = io.ReadFull(body, part); n > 0 {
			err = cmp.Or(send(message(part[:n])), err)
		}
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil
	}
	return err
}

// stream sends a source by UploadDocument.
func (s *session) stream(ctx context.Context, spec *granaryv1.DocumentSpec, src source, size int64) (addition, error) {
	body, err := src.open()
	if err != nil {
		return addition{}, err
	}
	defer func() { _ = body.Close() }()
	// Ending ctx, on any return, abandons an unfinished stream: half a file is never taken for one.
	ctx, cancel := context.WithTimeout(ctx, s.timeout+time.Duration(size/slowestUpload)*time.Second)
	defer cancel()
	ctx, _ = connect.NewClientContext(ctx)
	stream, err := s.docs.UploadDocument(ctx)
	if err != nil {
		return addition{}, err
	}
	err = sendParts(stream.Send, &granaryv1.UploadDocumentRequest{Part: &granaryv1.UploadDocumentRequest_Spec{Spec: spec}}, body, uploadPart,
		func(data []byte) *granaryv1.UploadDocumentRequest {
			return &granaryv1.UploadDocumentRequest{Part: &granaryv1.UploadDocumentRequest_Data{Data: data}}
		})
	if err != nil {
		return addition{}, err
	}
	res, err := stream.CloseAndReceive()
	if err != nil {
		if refusedStreaming(ctx, err) {
			err = errNoStreaming
		}
		return addition{}, err
	}
	return addition{res.GetDocument(), res.GetDuplicate(), res.GetUpdated(), res}, nil
}

// refusedStreaming reports whether an upload failed for being streamed: the
// method is not there, or something on the way wants to know the length first.
func refusedStreaming(ctx context.Context, err error) bool {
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
	case http.StatusLengthRequired, http.StatusUnsupportedMediaType, http.StatusNotImplemented, http.StatusHTTPVersionNotSupported:
		return true
	}
	return false
}

// addInParts sends a source by AppendUpload and creates the document of it.
func (s *session) addInParts(ctx context.Context, spec *granaryv1.DocumentSpec, src source) (addition, error) {
	token, err := s.uploadParts(ctx, src)
	if err != nil {
		return addition{}, err
	}
	return s.create(ctx, &granaryv1.CreateDocumentRequest{
		Spec: spec, Source: &granaryv1.CreateDocumentRequest_UploadToken{UploadToken: token},
	})
}

// uploadParts sends the bytes of a source by AppendUpload.
func (s *session) uploadParts(ctx context.Context, src source) (token string, err error) {
	body, err := src.open()
	if err != nil {
		return "", err
	}
	defer func() { _ = body.Close() }()
	part := make([]byte, uploadPart)
	for last := false; !last; {
		n, readErr := io.ReadFull(body, part)
		switch {
		case errors.Is(readErr, io.EOF), errors.Is(readErr, io.ErrUnexpectedEOF):
			last = true
		case readErr != nil:
			return "", readErr
		}
		if n == 0 && token != "" {
			break
		}
		res, err := callWithRetry(ctx, s, s.docs.AppendUpload, &granaryv1.AppendUploadRequest{UploadToken: token, Data: part[:n]})
		if err != nil {
			return "", err
		}
		token = res.GetUploadToken()
	}
	return token, nil
}

func (s *session) create(ctx context.Context, req *granaryv1.CreateDocumentRequest) (addition, error) {
	res, err := callWithRetry(ctx, s, s.docs.CreateDocument, req)
	return addition{res.GetDocument(), res.GetDuplicate(), res.GetUpdated(), res}, err
}
