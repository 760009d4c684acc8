package httpcompat

import (
	"context"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"strings"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

const (
	// formProcedure is the documented method for forms. The other upload method accepts them too.
	formProcedure      = granaryv1connect.DocumentServiceCreateDocumentProcedure
	formProcedureAlias = granaryv1connect.DocumentServiceUploadDocumentProcedure
	maxFiles           = 1000
	maxFields          = 200
	maxValues          = 5 << 20 // of all fields together; one may be the text of a document
	maxPart            = 4 << 20 // the limit of AppendUpload
	maxFormTime        = 15 * time.Minute
)

func takesForms(procedure string) bool {
	return procedure == formProcedure || procedure == formProcedureAlias
}

// Adapter accepts documents as multipart forms. They are added once the whole form has arrived, so fields may precede
// or follow the files, and an invalid form adds nothing.
func (m *Mux) Adapter() inprocess.Adapter {
	return inprocess.Adapter{Protocol: "form", Routes: func(api *connect.Client) map[string]http.Handler {
		h := &forms{m, granaryv1connect.NewDocumentServiceClient(api)}
		return map[string]http.Handler{formProcedure: h, formProcedureAlias: h}
	}}
}

type forms struct {
	*Mux
	documents granaryv1connect.DocumentServiceClient
}

// ServeHTTP implements http.Handler.
func (f *forms) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), maxFormTime)
	defer cancel()
	answers, err := f.add(ctx, r)
	if e, ok := errors.AsType[*apierror.Error](err); ok {
		// An unauthorized caller gets that error, not the form's.
		if err = f.ask(ctx); err == nil {
			err = f.cfg.Encode(e)
		}
	}
	if err != nil {
		f.fail(w, r, err, len(answers))
		return
	}
	body := answers[0]
	if len(answers) > 1 {
		body = []byte(`{"results":[` + string(joined(answers)) + `]}`)
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(append(body, '\n')) // the client has gone
}

func joined(texts [][]byte) (all []byte) {
	for i, t := range texts {
		if i > 0 {
			all = append(all, ',')
		}
		all = append(all, t...)
	}
	return all
}

// fail responds with an error. Files that were already added stay, and are deduplicated on a retry.
func (f *forms) fail(w http.ResponseWriter, r *http.Request, err error, added int) {
	p := inprocess.ProblemOf(err)
	if p.Status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", `Bearer realm="granary"`)
	}
	if e, ok := errors.AsType[*connect.Error](err); !ok { // the deadline has passed
		err = connect.NewError(p.Code, p.Message)
	} else if added > 0 {
		more := connect.NewError(e.Code(), fmt.Sprintf("%s (The first %d files were added.)", e.Message(), added))
		for _, d := range e.Details() {
			more = more.WithDetail(d)
		}
		err = more
	}
	_ = f.errors.Write(&withStatus{w, p.Status}, r, err) // the client has gone
}

// ask makes a call without effect, to check the caller's permission.
func (f *forms) ask(ctx context.Context) error {
	_, err := f.documents.AppendUpload(ctx, &v1.AppendUploadRequest{})
	return err
}

// upload is a form's file that is being received.
type upload struct {
	name  string
	token string // upload token of the stored parts
	rest  []byte // bytes not stored yet
}

// add reads a form and adds its files. It returns a response for each file that was added.
func (f *forms) add(ctx context.Context, r *http.Request) ([][]byte, error) {
	if r.Header.Get("Authorization") == "" { // reject before the files are read
		if err := f.ask(ctx); err != nil {
			return nil, err
		}
	}
	r.Body = &deadlineExtender{ctx, r.Body, f.cfg.Reading}
	parts, err := inprocess.MultipartReader(r, maxPart)
	if err != nil {
		return nil, wrong("The request is not a valid multipart form: %v.", err)
	}
	values, files, err := f.read(ctx, parts)
	if err != nil {
		return nil, err
	}
	request, err := values.request()
	if err != nil {
		return nil, err
	}
	if request.GetSpec().GetKnowledgeBase() == "" {
		return nil, wrong("The form must name a knowledge base: add -F knowledgeBase=handbook.")
	}
	if key := r.Header.Get("Idempotency-Key"); request.GetSpec().GetRequestId() == "" {
		request.Spec.RequestId = key
	}
	if request.GetSource() != nil && len(files) == 0 { // a text or a URL in a field
		files = []*upload{nil}
	}
	if len(files) == 0 {
		return nil, wrong("The form has no file: add one with -F file=@handbook.pdf.")
	}
	return f.create(ctx, request, files)
}

// read parses a form. At most one file is in memory, up to the size of an upload part.
func (f *forms) read(ctx context.Context, parts *multipart.Reader) (values, []*upload, error) {
	fields, files, left := values{}, []*upload(nil), maxValues
	for n := 0; ; n++ {
		part, err := parts.NextRawPart()
		switch {
		case errors.Is(err, io.EOF):
			return fields, files, nil
		case err != nil:
			return nil, nil, broken(ctx, err)
		case n == maxFiles+maxFields, len(files) == maxFiles:
			return nil, nil, wrong("A form can contain at most %d files.", maxFiles)
		}
		if !isFile(part) {
			text, err := io.ReadAll(io.LimitReader(part, int64(left)+1))
			if err != nil {
				return nil, nil, broken(ctx, err)
			}
			left -= len(text)
			if left < 0 {
				return nil, nil, wrong("The form fields exceed the size limit at %.100q. Send long text as a file.",
					part.FormName())
			}
			if err := fields.set(part.FormName(), string(text)); err != nil {
				return nil, nil, err
			}
			continue
		}
		if len(files) > 0 {
			if err := f.store(ctx, files[len(files)-1]); err != nil {
				return nil, nil, err
			}
		}
		file := &upload{name: strings.ToValidUTF8(part.FileName(), "\uFFFD")}
		files = append(files, file)
		if err := f.receive(ctx, file, part); err != nil {
			return nil, nil, err
		}
	}
}

// isFile distinguishes files from fields. Some tools send a field such as metadata from a file.
func isFile(p *multipart.Part) bool {
	switch name := p.FormName(); {
	case name == "file", name == "files", name == "data":
		return true
	case p.FileName() == "":
		return false
	default:
		return name == "text" || fieldOf(name) == nil
	}
}

// receive reads a file, and stores it in parts if it exceeds one.
func (f *forms) receive(ctx context.Context, file *upload, part io.Reader) error {
	for {
		data, err := io.ReadAll(io.LimitReader(part, maxPart))
		if err != nil {
			return broken(ctx, err)
		}
		file.rest = data
		if len(data) < maxPart {
			return nil
		}
		if err := f.store(ctx, file); err != nil {
			return err
		}
	}
}

// store stores the buffered bytes of a file.
func (f *forms) store(ctx context.Context, file *upload) error {
	if len(file.rest) == 0 {
		return nil
	}
	a, err := f.documents.AppendUpload(ctx, &v1.AppendUploadRequest{UploadToken: file.token, Data: file.rest})
	file.token, file.rest = a.GetUploadToken(), nil
	return err
}

// create adds the files.
func (f *forms) create(
	ctx context.Context,
	request *v1.CreateDocumentRequest,
	files []*upload,
) (answers [][]byte, err error) {
	key, name := request.GetSpec().GetRequestId(), request.GetSpec().GetDisplayName()
	for i, file := range files {
		one, ok := proto.Clone(request).(*v1.CreateDocumentRequest)
		if !ok {
			return nil, errors.New("cloned message has an unexpected type")
		}
		if key != "" && i > 0 { // an idempotency key covers one change
			one.Spec.RequestId = fmt.Sprintf("%s.%d", key, i+1)
		}
		if file != nil {
			if name == "" {
				one.Spec.DisplayName = file.name
			}
			if file.token != "" {
				if err := f.store(ctx, file); err != nil {
					return answers, err
				}
				one.Source = &v1.CreateDocumentRequest_UploadToken{UploadToken: file.token}
			} else {
				one.Source = &v1.CreateDocumentRequest_Data{Data: file.rest}
			}
		}
		a, err := f.documents.CreateDocument(ctx, one)
		if err != nil {
			return answers, err
		}
		text, err := typedmeta.Marshal(a)
		if err != nil {
			return answers, err
		}
		answers = append(answers, text)
	}
	return answers, nil
}

func wrong(format string, args ...any) error {
	return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid, format, args...)
}

// broken returns the error for a form that cannot be read to its end.
func broken(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return wrong("The form is truncated or malformed: %v.", err)
}

// deadlineExtender extends the deadline while a client sends a long form.
type deadlineExtender struct {
	ctx context.Context
	io.ReadCloser
	reading func(context.Context)
}

// Read implements io.Reader.
func (p *deadlineExtender) Read(b []byte) (int, error) {
	if err := p.ctx.Err(); err != nil {
		return 0, err
	}
	p.reading(p.ctx)
	return p.ReadCloser.Read(b)
}
