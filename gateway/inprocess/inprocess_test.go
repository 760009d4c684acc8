package inprocess_test

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connectproto"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/gateway/inprocess"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// search responds with what it knows about its caller.
type search struct {
	granaryv1connect.UnimplementedSearchServiceHandler
}

func (search) Search(ctx context.Context, req *v1.SearchRequest) (*v1.SearchResponse, error) {
	info, _ := connect.CallInfoForServerContext(ctx)
	info.ResponseHeader().Set("RateLimit", `"calls";r=7`)
	if req.GetQuery() == "panic" {
		panic("no secret here")
	}
	protocol, address, id, _ := inprocess.Caller(ctx)
	return &v1.SearchResponse{
		Message: strings.Join([]string{protocol, address, id, info.RequestHeader().Get("Authorization")}, "|"),
	}, nil
}

func serve(t *testing.T, handler func(*connect.Client) http.HandlerFunc) *httptest.Server {
	t.Helper()
	api := connect.NewServer()
	granaryv1connect.RegisterSearchServiceHandler(api, search{})
	mux := http.NewServeMux()
	inprocess.Mount(
		mux,
		api,
		slog.New(slog.DiscardHandler),
		func(sent []string) string { return strings.Join(sent, ",") + "!" },
		inprocess.Adapter{Protocol: "test", Routes: func(c *connect.Client) map[string]http.Handler {
			return map[string]http.Handler{"POST /ask": handler(c)}
		}},
	)
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	return s
}

func post(t *testing.T, url string) (*http.Response, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+"/ask", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer mine")
	req.Header.Set("X-Request-Id", "r1")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp, string(body)
}

func TestL1_CallsOfAnAdapterAreThoseOfItsCaller(t *testing.T) {
	s := serve(t, func(c *connect.Client) http.HandlerFunc {
		api := granaryv1connect.NewSearchServiceClient(c)
		return func(w http.ResponseWriter, r *http.Request) {
			got, err := api.Search(r.Context(), &v1.SearchRequest{Query: "q"})
			if err != nil {
				t.Error(err)
			}
			_, _ = io.WriteString(w, got.GetMessage())
		}
	})
	resp, body := post(t, s.URL)
	parts := strings.Split(body, "|")
	if len(parts) != 4 || parts[0] != "test" || !strings.HasPrefix(parts[1], "127.0.0.1:") || parts[2] != "r1!" ||
		parts[3] != "Bearer mine" {
		t.Errorf("the call knows %q of its caller", body)
	}
	if id, limit := resp.Header.Get(
		"X-Request-Id",
	), resp.Header.Get(
		"RateLimit",
	); id != "r1!" ||
		limit != `"calls";r=7` {
		t.Errorf("the answer has the request id %q and the limit %q", id, limit)
	}
}

func TestL1_AHandlerThatPanicsAnswers(t *testing.T) {
	s := serve(t, func(*connect.Client) http.HandlerFunc {
		return func(http.ResponseWriter, *http.Request) { panic("secret") }
	})
	resp, body := post(t, s.URL)
	if resp.StatusCode != http.StatusInternalServerError || !strings.Contains(body, "r1!") ||
		strings.Contains(body, "secret") {
		t.Errorf("%d %s", resp.StatusCode, body)
	}
}

func TestL1_ProblemTellsWhatTheAPISays(t *testing.T) {
	err := connect.NewError(connect.CodeResourceExhausted, "too fast")
	info, e := connectproto.NewErrorDetail(&errdetails.ErrorInfo{Reason: "API_CALL_LIMIT"})
	if e != nil {
		t.Fatal(e)
	}
	wait, e := connectproto.NewErrorDetail(&errdetails.RetryInfo{RetryDelay: durationpb.New(3 * time.Second)})
	if e != nil {
		t.Fatal(e)
	}
	got := inprocess.ProblemOf(err.WithDetail(info).WithDetail(wait))
	if got.Status != http.StatusTooManyRequests || got.Reason != "API_CALL_LIMIT" || got.RetryAfter != 3*time.Second ||
		got.Message != "too fast" {
		t.Errorf("%+v", got)
	}
}
