package mcp_test

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connectproto"
	"go.uber.org/goleak"
	"google.golang.org/genproto/googleapis/rpc/errdetails"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/mcp"
	"granary.dev/granary/gateway/oauth"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// api accepts one valid token and one without permissions. Its responses contain their trace id.
type api struct {
	granaryv1connect.UnimplementedAccessServiceHandler
	granaryv1connect.UnimplementedSearchServiceHandler
	granaryv1connect.UnimplementedKnowledgeBaseServiceHandler
}

func (api) WhoAmI(ctx context.Context, _ *v1.WhoAmIRequest) (*v1.WhoAmIResponse, error) {
	info, _ := connect.CallInfoForServerContext(ctx)
	switch info.RequestHeader().Get("Authorization") {
	case "Bearer good":
		return &v1.WhoAmIResponse{}, nil
	case "Bearer weak":
		detail, err := connectproto.NewErrorDetail(&errdetails.ErrorInfo{Reason: "PERMISSION_DENIED"})
		if err != nil {
			return nil, err
		}
		return nil, connect.NewError(connect.CodePermissionDenied, "This needs the role viewer.").WithDetail(detail)
	}
	return nil, connect.NewError(connect.CodeUnauthenticated, "A valid bearer token is required.")
}

func (api) Search(ctx context.Context, r *v1.SearchRequest) (*v1.SearchResponse, error) {
	info, _ := connect.CallInfoForServerContext(ctx)
	return &v1.SearchResponse{
		Hits: []*v1.Hit{
			{
				Document: "knowledgeBases/" + r.GetKnowledgeBase() + "/documents/d",
				Text:     info.RequestHeader().Get("Traceparent"),
			},
		},
	}, nil
}

func start(t *testing.T, cfg mcp.Config) string {
	t.Helper()
	server := connect.NewServer()
	granaryv1connect.RegisterAccessServiceHandler(server, api{})
	granaryv1connect.RegisterSearchServiceHandler(server, api{})
	granaryv1connect.RegisterKnowledgeBaseServiceHandler(server, api{})
	cfg.OriginAllowed = func(origin string) bool { return origin == "https://app.example.com" }
	mux := http.NewServeMux()
	inprocess.Mount(mux, server, slog.New(slog.DiscardHandler), func([]string) string { return "r1" }, mcp.Adapter(cfg))
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	return s.URL
}

// ask sends a request. headers are name, value, name, value ….
func ask(t *testing.T, method, url, body string, headers ...string) (*http.Response, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	for i := 0; i+1 < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	data, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return res, string(data)
}

const list = `{"jsonrpc":"2.0","id":"seven","method":"tools/list"}`

// L1: a client without a valid credential learns only where to get one.
func TestClientsLearnWhereToLogIn_L1(t *testing.T) {
	url := start(t, mcp.Config{
		PublicURL: "https://kb.example.com",
		Issuers:   []mcp.Issuer{{URL: "https://login.example.com/realms/main", Scopes: []string{"kb.read"}}},
	})
	const metadata = `resource_metadata="https://kb.example.com/.well-known/oauth-protected-resource/mcp`
	for _, c := range []struct {
		method, path string
		headers      []string
		status       int
		challenge    string
	}{
		{"POST", "/mcp", nil, 401, `Bearer realm="granary", ` + metadata + `", scope="kb.read"`},
		{"GET", "/mcp", nil, 401, `Bearer realm="granary", ` + metadata + `", scope="kb.read"`},
		{"POST", "/mcp/handbook", []string{"Authorization", "Bearer bad"}, 401, `Bearer realm="granary", ` + metadata + `/handbook", scope="kb.read"`},
		{"POST", "/mcp", []string{"Authorization", "Bearer weak"}, 403, `Bearer realm="granary", error="insufficient_scope", ` + metadata + `", scope="kb.read"`},
		{"POST", "/mcp?access_token=good", nil, 400, `Bearer realm="granary", error="invalid_request", ` + metadata + `", scope="kb.read"`},
		{"POST", "/mcp", []string{"Authorization", "Bearer good", "Origin", "https://evil.example.com"}, 403, ""},
		{"POST", "/mcp", []string{"Authorization", "Bearer good", "Origin", "https://app.example.com"}, 200, ""},
		{"POST", "/mcp", []string{"Authorization", "Bearer good", "Origin", "https://kb.example.com"}, 200, ""},
		{"GET", "/mcp", []string{"Authorization", "Bearer good", "Accept", "text/event-stream"}, 405, ""},
		{"DELETE", "/mcp", []string{"Authorization", "Bearer good", "Mcp-Session-Id", "x"}, 405, ""},
	} {
		res, body := ask(t, c.method, url+c.path, list, c.headers...)
		if res.StatusCode != c.status || res.Header.Get("WWW-Authenticate") != c.challenge || body == "" {
			t.Errorf("%s %s %q: %d %q %s",
				c.method, c.path, c.headers, res.StatusCode, res.Header.Get("WWW-Authenticate"), body)
		}
	}
	for path, resource := range map[string]string{"": "/mcp", "/mcp": "/mcp", "/mcp/handbook": "/mcp/handbook"} {
		_, body := ask(t, "GET", url+"/.well-known/oauth-protected-resource"+path, "")
		var got struct {
			Resource string   `json:"resource"`
			Servers  []string `json:"authorization_servers"`
			Scopes   []string `json:"scopes_supported"`
		}
		if err := json.Unmarshal([]byte(body), &got); err != nil || got.Resource != "https://kb.example.com"+resource ||
			len(got.Servers) != 2 || got.Servers[0] != "https://login.example.com/realms/main" || len(got.Scopes) != 1 {
			t.Errorf("%s: %v %s", path, err, body)
		}
	}
	alone := start(t, mcp.Config{Apps: oauth.Settings{Disabled: true}})
	if res, body := ask(
		t,
		"GET",
		alone+"/.well-known/oauth-protected-resource/mcp",
		"",
	); res.StatusCode != 404 ||
		!strings.Contains(body, "API key") {
		t.Errorf("without issuers: %d %s", res.StatusCode, body)
	}
}

// L1: requests that real clients are known to send.
func TestRequestsOfRealClientsAreServed_L1(t *testing.T) {
	url := start(t, mcp.Config{})
	newest := []string{
		"MCP-Protocol-Version",
		"2026-07-28",
		"Mcp-Method",
		"tools/call",
		"Mcp-Name",
		"=?base64?c2VhcmNo?=",
	}
	const meta = `"_meta":{"io.modelcontextprotocol/protocolVersion":"2026-07-28","io.modelcontextprotocol/clientCapabilities":{},"traceparent":"00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"}`
	for _, c := range []struct {
		name, path, body string
		headers          []string
		status           int
		has              string
	}{
		{"an id that is a text", "/mcp", list, nil, 200, `"id":"seven"`},
		{"a forgotten session", "/mcp", list, []string{"Mcp-Session-Id", "gone", "Last-Event-ID", "4"}, 200, `"tools":[`},
		{"what curl accepts", "/mcp", list, []string{"Accept", "*/*"}, 200, `"tools":[`},
		{"only JSON is accepted", "/mcp", list, []string{"Accept", "application/json"}, 200, `"tools":[`},
		{"a notification", "/mcp", `{"jsonrpc":"2.0","method":"notifications/initialized"}`, nil, 202, ""},
		{"the newest version, with its trace", "/mcp/handbook", `{"jsonrpc":"2.0","id":7,"method":"tools/call","params":{"name":"search","arguments":{"query":"x"},` + meta + `}}`,
			newest, 200, `0af7651916cd43dd8448eb211c80319c`},
		{"a name that the header does not have", "/mcp", `{"jsonrpc":"2.0","id":7,"method":"tools/call","params":{"name":"fetch","arguments":{},` + meta + `}}`, newest, 400, `-32020`},
		{"a method that is gone", "/mcp", `{"jsonrpc":"2.0","id":7,"method":"initialize","params":{` + meta + `}}`,
			[]string{"MCP-Protocol-Version", "2026-07-28", "Mcp-Method", "initialize"}, 404, `-32601`},
		{"a slash at the end", "/mcp/", list, nil, 200, `"tools":[`},
		{"a slash after the knowledge base", "/mcp/handbook/", list, nil, 200, `"tools":[`},
		{"arguments are missing", "/mcp/handbook", `{"jsonrpc":"2.0","id":7,"method":"tools/call","params":{"name":"search"}}`, nil, 200, `"isError":true`},
		{"too much", "/mcp", `{"jsonrpc":"2.0","id":7,"method":"` + strings.Repeat("x", 1<<20) + `"}`, nil, 413, "1048576"},
	} {
		res, body := ask(
			t,
			"POST",
			url+c.path,
			c.body,
			append([]string{"Authorization", "Bearer good"}, c.headers...)...)
		if res.StatusCode != c.status || !strings.Contains(body, c.has) || res.Header.Get("Mcp-Session-Id") != "" {
			t.Errorf("%s: %d %.600s", c.name, res.StatusCode, body)
		}
	}
}
