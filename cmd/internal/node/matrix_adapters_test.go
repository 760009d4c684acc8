package node_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

// doorRows has a request for acme's data for each route of the protocol adapters.
var doorRows = []struct{ method, path, body string }{
	{
		http.MethodPost,
		"/dify/retrieval",
		`{"knowledge_id":"plans","query":"road map","retrieval_setting":{"top_k":3,"score_threshold":0}}`,
	},
	{http.MethodPost, "/dify/retrieval", ``},
	{
		http.MethodPost,
		"/granary.v1.DocumentService/CreateDocument",
		"--form\r\nContent-Disposition: form-data; name=file; filename=a.txt\r\n\r\nA text.\r\n" +
			"--form\r\nContent-Disposition: form-data; name=knowledgeBase\r\n\r\nplans\r\n--form\r\nContent-Disposition: form-data; name=validateOnly\r\n\r\ntrue\r\n--form--\r\n",
	},
	{http.MethodPost, "/granary.v1.ArchiveService/ExportKnowledgeBase", `{"name":"plans"}`}, // a stream without frames
	{http.MethodPost, "/mcp", `{"jsonrpc":"2.0","id":1,"method":"tools/list"}`},
	{
		http.MethodPost,
		"/mcp",
		`{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"fetch","arguments":{"id":"plans/road-map"}}}`,
	},
	{
		http.MethodPost,
		"/mcp/plans",
		`{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"search","arguments":{"query":"road map"}}}`,
	},
	{http.MethodGet, "/v1/vector_stores", ``},
	{http.MethodGet, "/v1/vector_stores/vs_plans", ``},
	{http.MethodPost, "/v1/vector_stores/vs_plans", `{"metadata":{"floor":"2"}}`},
	{http.MethodPost, "/v1/vector_stores/vs_plans/search", `{"query":"road map"}`},
	{http.MethodGet, "/v1/vector_stores/vs_plans/files", ``},
	{http.MethodGet, "/v1/vector_stores/vs_plans/files/road-map", ``},
	{http.MethodGet, "/v1/vector_stores/vs_plans/files/road-map/content", ``},
	{http.MethodPost, "/v1/vector_stores/vs_plans/files/road-map", `{"attributes":{"year":2027}}`},
	{
		http.MethodPost,
		"/v1/responses",
		`{"model":"any","input":"What is planned?","tools":[{"type":"file_search","vector_store_ids":["vs_plans"]}]}`,
	},
	{http.MethodGet, "/v1/models", ``},
	{http.MethodGet, "/v1/models/plans", ``},
	{
		http.MethodPost,
		"/v1/chat/completions",
		`{"model":"plans","messages":[{"role":"user","content":"What is planned?"}]}`,
	},
	{
		http.MethodPost,
		"/v1/chat/completions",
		`{"model":"plans","stream":true,"messages":[{"role":"user","content":"What is planned?"}]}`,
	},
}

// B1, INV13: the protocol adapters reveal nothing to callers whom the API would reject.
func TestProtocolAdaptersIsolateTenants_B1_INV13_L1(t *testing.T) {
	m := newMatrix(t)
	each := func(do func(cell, who string, a rawResponse)) {
		for _, row := range doorRows {
			cell := row.method + " " + row.path + " " + row.body
			for who, credential := range m.invalidCredentials(false) {
				a := m.knock(row.method, row.path, row.body, credential)
				if !strings.HasPrefix(a.text, "401\n") {
					t.Errorf("%s with %s: %s", cell, who, a.text)
				}
				do(cell, who, a)
			}
			for who, credential := range m.outsiders() {
				do(cell, who, m.knock(row.method, row.path, row.body, credential))
			}
			if a := m.knock(row.method, row.path, row.body, m.token("acme", "")); !strings.HasPrefix(a.text, "403\n") {
				t.Errorf("%s without a role: %s", cell, a.text)
			}
		}
	}
	before := map[string]string{}
	each(func(cell, who string, a rawResponse) { before[cell+who] = a.text })
	m.settle()
	each(func(cell, who string, a rawResponse) {
		if a.text != before[cell+who] {
			t.Errorf("%s as %s: that acme has something shows:\n%s\n--- before ---\n%s",
				cell, who, a.text, before[cell+who])
		}
	})
	for _, row := range doorRows { // proves that the requests are valid
		if a := m.knock(row.method, row.path, row.body, m.token("acme", "", "admin")); !strings.HasPrefix(a.text, "2") {
			t.Errorf("%s %s %s by its owner: %s", row.method, row.path, row.body, a.text)
		}
	}
}

// knock sends a request to a protocol adapter.
func (m *matrix) knock(method, path, body, authorization string) rawResponse {
	m.Helper()
	req, err := http.NewRequestWithContext(m.Context(), method, m.w.base+path, strings.NewReader(body))
	if err != nil {
		m.Fatal(err)
	}
	req.Header.Set("X-Request-Id", "matrix")
	if strings.HasPrefix(body, "--form") {
		req.Header.Set("Content-Type", "multipart/form-data; boundary=form")
	} else if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	if authorization != "" {
		req.Header.Set("Authorization", authorization)
	}
	res, err := m.w.http1.Do(req)
	if err != nil {
		m.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	got, err := io.ReadAll(res.Body)
	if err != nil {
		m.Fatal(err)
	}
	return rawResponse{text: transcript(res, got)}
}
