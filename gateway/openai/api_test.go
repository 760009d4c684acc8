package openai

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connectproto"
	"google.golang.org/genproto/googleapis/rpc/errdetails"

	"granary.dev/granary/gateway/inprocess"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// api is a fake of Granary's API. It accepts one credential, and records its requests.
type api struct {
	granaryv1connect.UnimplementedAccessServiceHandler
	granaryv1connect.UnimplementedFileServiceHandler
	granaryv1connect.UnimplementedKnowledgeBaseServiceHandler
	granaryv1connect.UnimplementedDocumentServiceHandler
	granaryv1connect.UnimplementedSearchServiceHandler
	granaryv1connect.UnimplementedEventServiceHandler

	mu       sync.Mutex
	parts    []string // uploaded whole
	files    []*v1.CreateFileRequest
	searches []*v1.SearchRequest
	state    v1.DocumentState
}

func (*api) WhoAmI(context.Context, *v1.WhoAmIRequest) (*v1.WhoAmIResponse, error) {
	return &v1.WhoAmIResponse{}, nil
}

func (a *api) UploadPart(
	_ context.Context,
	stream granaryv1connect.FileServiceUploadPartServerStream,
) (*v1.UploadPartResponse, error) {
	var got strings.Builder
	for {
		m, err := stream.Receive()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		got.Write(m.GetData())
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.parts = append(a.parts, got.String())
	return &v1.UploadPartResponse{UploadToken: "t.1", SizeBytes: int64(got.Len())}, nil
}

func (a *api) CreateFile(_ context.Context, req *v1.CreateFileRequest) (*v1.CreateFileResponse, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.files = append(a.files, req)
	return &v1.CreateFileResponse{
		File: &v1.File{
			Name:        "files/file-1",
			DisplayName: req.GetSpec().GetDisplayName(),
			Purpose:     req.GetSpec().GetPurpose(),
		},
	}, nil
}

func (a *api) GetDocument(_ context.Context, req *v1.GetDocumentRequest) (*v1.GetDocumentResponse, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return &v1.GetDocumentResponse{Document: &v1.Document{Name: req.GetName(), State: a.state}}, nil
}

// WatchEvents immediately reports that the document and one other are done, and marks the document as done.
func (a *api) WatchEvents(
	_ context.Context,
	req *v1.WatchEventsRequest,
	stream granaryv1connect.EventServiceWatchEventsServerStream,
) error {
	ready := v1.DocumentState_DOCUMENT_STATE_READY
	for _, m := range []*v1.WatchEventsResponse{
		{Item: &v1.WatchEventsResponse_Heartbeat{}},
		{Item: &v1.WatchEventsResponse_Event{Event: &v1.Event{
			Document: req.GetKnowledgeBase() + "/documents/other",
			State:    ready,
		}}},
		{Item: &v1.WatchEventsResponse_Event{Event: &v1.Event{
			Document: req.GetKnowledgeBase() + "/documents/file-1",
			State:    ready,
		}}},
	} {
		if m.GetEvent().GetDocument() == req.GetKnowledgeBase()+"/documents/file-1" {
			a.mu.Lock()
			a.state = ready
			a.mu.Unlock()
		}
		if err := stream.Send(m); err != nil {
			return err
		}
	}
	return nil
}

func (*api) GetKnowledgeBase(context.Context, *v1.GetKnowledgeBaseRequest) (*v1.GetKnowledgeBaseResponse, error) {
	return nil, refusal(connect.CodeNotFound, "KNOWLEDGE_BASE_NOT_FOUND", `knowledge base "x" does not exist`)
}

func (a *api) Search(_ context.Context, req *v1.SearchRequest) (*v1.SearchResponse, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.searches = append(a.searches, req)
	at := int64(len(a.searches))
	return &v1.SearchResponse{
		Hits: []*v1.Hit{{Document: "knowledgeBases/x/documents/same", Score: float64(at)/10 + 0.3},
			{Document: "knowledgeBases/x/documents/other", Start: at, Score: 2}},
		Corrections: []*v1.Correction{{Original: req.GetQuery(), Corrected: "valve"}},
	}, nil
}

func refusal(code connect.Code, reason, message string) error {
	info, err := connectproto.NewErrorDetail(&errdetails.ErrorInfo{Reason: reason})
	if err != nil {
		return err
	}
	return connect.NewError(code, message).WithDetail(info)
}

// serve makes a server whose API takes the credential "Bearer good".
func serve(t *testing.T, a *api) func(method, path, contentType, body string) (int, http.Header, string) {
	t.Helper()
	s := connect.NewServer(func(next connect.ServerFunc) connect.ServerFunc {
		return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
			info, _ := connect.CallInfoForServerContext(ctx)
			if info.RequestHeader().Get("Authorization") != "Bearer good" {
				return refusal(connect.CodeUnauthenticated, "UNAUTHENTICATED", "A valid bearer token is required.")
			}
			return next(ctx, spec, stream)
		}
	})
	granaryv1connect.RegisterAccessServiceHandler(s, a)
	granaryv1connect.RegisterFileServiceHandler(s, a)
	granaryv1connect.RegisterKnowledgeBaseServiceHandler(s, a)
	granaryv1connect.RegisterDocumentServiceHandler(s, a)
	granaryv1connect.RegisterSearchServiceHandler(s, a)
	granaryv1connect.RegisterEventServiceHandler(s, a)
	mux := http.NewServeMux()
	inprocess.Mount(mux, s, slog.New(slog.DiscardHandler), func([]string) string { return "r1" }, Adapter())
	return func(method, path, contentType, body string) (int, http.Header, string) {
		t.Helper()
		r := httptest.NewRequest(method, path, strings.NewReader(body))
		r.Header.Set("Authorization", "Bearer good")
		if strings.HasPrefix(contentType, "bad ") {
			r.Header.Set("Authorization", "Bearer bad")
		}
		r.Header.Set("Content-Type", strings.TrimPrefix(contentType, "bad "))
		if strings.HasSuffix(path, "?poll") {
			r.Header.Set("X-Stainless-Poll-Helper", "true")
		}
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, r)
		return w.Code, w.Header(), w.Body.String()
	}
}

const (
	formType = "multipart/form-data; boundary=b"
	jsonType = "application/json"
)

// fields builds a multipart form from names and values. A name of the form "field|filename" is a file.
func fields(pairs ...string) string {
	var b strings.Builder
	for i := 0; i < len(pairs); i += 2 {
		name, file, _ := strings.Cut(pairs[i], "|")
		b.WriteString("--b\r\nContent-Disposition: form-data; name=\"" + name + "\"")
		if file != "" {
			b.WriteString("; filename=\"" + file + "\"\r\nContent-Type: text/plain")
		}
		b.WriteString("\r\n\r\n" + pairs[i+1] + "\r\n")
	}
	return b.String() + "--b--\r\n"
}
