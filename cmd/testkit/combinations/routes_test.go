package combinations

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
)

// route is a request that can return text. Its path and body are templates; see [testEnv.placeholders].
// A route is skipped while one of its placeholders has no value.
type route struct {
	name, path, body string // without a body, the method is GET
	sampled          bool   // it is built on another route, so each step sends it as one reader only
	neverHasText     bool   // it returns no marker today, and is here in case it ever does
}

const (
	vectorRoute = "search by own vector"

	rpc     = "/granary.v1."
	keyword = `"retrieval": {"mode": "SEARCH_MODE_KEYWORD", "topN": 50}`
)

var routes = []route{
	{
		name: "keyword search",
		path: rpc + "SearchService/Search",
		body: `{"knowledgeBase": "{kb}", "query": "dossier", ` + keyword + `}`,
	},
	{
		name: vectorRoute,
		path: rpc + "SearchService/Search",
		body: `{"knowledgeBase": "{kb}", "query": "any", "vector": {vector}, ` +
			`"retrieval": {"mode": "SEARCH_MODE_VECTOR", "topN": 50}}`,
	},
	{
		name:    "hybrid search",
		sampled: true,
		path:    rpc + "SearchService/Search",
		body:    `{"knowledgeBase": "{kb}", "query": "filed dossier", "explain": true, "neighbours": 1}`,
	},
	{
		name:    "context",
		sampled: true,
		path:    rpc + "SearchService/Search",
		body:    `{"knowledgeBase": "{kb}", "query": "filed dossier", "contextBytes": 20000, ` + keyword + `}`,
	},
	{
		name:    "typo correction",
		sampled: true,
		path:    rpc + "SearchService/Search",
		body:    `{"knowledgeBase": "{kb}", "query": "{typo}", ` + keyword + `}`,
	},
	{
		name: "point-in-time search",
		path: rpc + "SearchService/Search",
		body: `{"knowledgeBase": "{kb}", "query": "dossier", "asOfRevision": {revision}, ` + keyword + `}`,
	},
	{
		name:         "search explanation",
		sampled:      true,
		path:         rpc + "SearchService/ExplainSearch",
		body:         `{"knowledgeBase": "{kb}", "query": "dossier"}`,
		neverHasText: true,
	},
	{
		name:         "facets",
		sampled:      true,
		path:         rpc + "SearchService/ListFacets",
		body:         `{"knowledgeBase": "{kb}", "words": "dossier", "maxDocuments": 20}`,
		neverHasText: true,
	},
	{
		name:         "suggestions",
		sampled:      true,
		path:         rpc + "SearchService/Suggest",
		body:         `{"knowledgeBase": "{kb}", "query": "qx"}`,
		neverHasText: true,
	},
	{
		name: "table query",
		path: rpc + "SearchService/QueryTables",
		body: `{"knowledgeBase": "{kb}", "sql": "SELECT * FROM [` + tableName + `]"}`,
	},
	{
		name:    "MCP calculate",
		sampled: true,
		path:    "/mcp/{kb}",
		body:    `{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "calculate", "arguments": {}}}`,
	},
	{
		name:    "answer from tables",
		sampled: true,
		path:    rpc + "AskService/Ask",
		body:    `{"knowledgeBase": "{kb}", "question": "How many rows has the table?"}`,
	},
	{
		name:    "answer",
		sampled: true,
		path:    rpc + "AskService/Ask",
		body:    `{"knowledgeBase": "{kb}", "question": "dossier"}`,
	},
	{
		name: "follow-up",
		path: rpc + "AskService/Ask",
		body: `{"knowledgeBase": "{kb}", "question": "And then?", "previousAnswerId": "{answer}"}`,
	},
	{name: "stored answer", path: rpc + "AskService/GetAnswer", body: `{"answerId": "{answer}"}`},
	{
		name: "saved conversation",
		path: rpc + "ConversationService/GetConversation",
		body: `{"conversationId": "{conversation}"}`,
	},
	{name: "search of conversations", path: rpc + "ConversationService/ListConversations", body: `{"query": "qx"}`},
	{
		name:    "follow-up in a saved conversation",
		sampled: true,
		path:    rpc + "AskService/Ask",
		body:    `{"knowledgeBase": "{kb}", "question": "And then?", "conversationId": "{conversation}"}`,
	},
	{
		name:         "list",
		sampled:      true,
		path:         rpc + "DocumentService/ListDocuments",
		body:         `{"parent": "knowledgeBases/{kb}"}`,
		neverHasText: true,
	},
	{name: "feedback", path: rpc + "SearchService/ListFeedback", body: `{"knowledgeBase": "{kb}"}`},
	{
		name: "shared answer",
		path: rpc + "QualityService/GetSharedAnswer",
		body: `{"knowledgeBase": "{kb}", "feedbackId": "{shared}"}`,
	},
	{name: "inbox", sampled: true, path: rpc + "QualityService/ListReviewItems", body: `{"knowledgeBase": "{kb}"}`},
	{
		name:    "inbox item", // of the question "dossier", with its shared or logged answer
		sampled: true,
		path:    rpc + "QualityService/GetReviewItem",
		body:    `{"knowledgeBase": "{kb}", "id": "c8ec03ed9ce7765f29aa574e"}`,
	},
	{
		name: "export",
		path: rpc + "ArchiveService/ExportKnowledgeBase",
		body: `{"name": "knowledgeBases/{kb}", "compression": "COMPRESSION_NONE"}`,
	},
	{name: "draft preview", path: rpc + "DraftService/PreviewDraft", body: `{"name": "{draft source}"}`},
	{
		name:    "MCP search",
		sampled: true,
		path:    "/mcp/{kb}",
		body:    `{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "search", "arguments": {"query": "dossier"}}}`,
	},
	{name: "OpenAI search", sampled: true, path: "/v1/vector_stores/vs_{kb}/search", body: `{"query": "dossier"}`},
	{
		name:    "Dify retrieval",
		sampled: true,
		path:    "/dify/retrieval",
		body:    `{"knowledge_id": "{kb}", "query": "dossier", "retrieval_setting": {"top_k": 20, "score_threshold": 0}}`,
	},

	{name: "text", path: rpc + "DocumentService/GetDocumentText", body: `{"name": "{doc}", "version": {version}}`},
	{name: "download", path: rpc + "DocumentService/DownloadDocument", body: `{"name": "{doc}", "version": {version}}`},
	{
		name:    "page image",
		sampled: true,
		path:    rpc + "DocumentService/GetImage",
		body:    fmt.Sprintf(`{"name": "{doc}", "version": {version}, "page": 1, "maxSize": %d}`, pageWidth),
	},
	{
		name:    "boxes",
		sampled: true,
		path:    rpc + "DocumentService/LocatePassage",
		body:    `{"name": "{doc}", "version": {version}, "end": 20}`,
	},
	{name: "chunks", path: rpc + "DocumentService/ListChunks", body: `{"parent": "{doc}"}`},
	{
		name:    "research",
		sampled: true,
		path:    rpc + "AskService/Ask",
		body:    `{"knowledgeBase": "{kb}", "question": "Open {id}!", "research": true, ` + keyword + `}`,
	},
	{
		name:    "MCP fetch",
		sampled: true,
		path:    "/mcp",
		body:    `{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "fetch", "arguments": {"id": "{kb}/{id}"}}}`,
	},
	{name: "OpenAI content", sampled: true, path: "/v1/vector_stores/vs_{kb}/files/{id}/content"},
}

// placeholders returns the values that a reader's requests use. Each step draws another text and revision.
func (env *testEnv) placeholders(r *reader) map[string]string {
	values := map[string]string{
		"{kb}":           env.kb,
		"{answer}":       r.answer,
		"{conversation}": r.conversation,
		"{shared}":       env.sharedAnswer,
		"{draft source}": "",
		"{typo}":         "",
		"{revision}":     "",
		"{vector}":       "",
	}
	if env.ownVectors {
		values["{vector}"] = queryVector
	}
	if env.draft != nil {
		values["{draft source}"] = env.draft.source
	}
	if len(env.texts) > 0 {
		values["{typo}"] = strings.TrimSuffix(pick(env, env.texts...).marker, "k") + "j"
	}
	if len(env.revisions) > 0 {
		values["{revision}"] = fmt.Sprint(pick(env, env.revisions...))
	}
	return values
}

// requests returns a route's paths and bodies for one reader, joined by a line feed.
func (env *testEnv) requests(rt route, r *reader, values map[string]string, docs []*document) (out []string) {
	request := rt.path + "\n" + rt.body
	for name, value := range values {
		if value == "" && strings.Contains(request, name) {
			return nil
		}
		request = strings.ReplaceAll(request, name, value)
	}
	if !strings.Contains(request, "{doc}") && !strings.Contains(request, "{id}") {
		return []string{request}
	}
	for _, d := range docs {
		hasSecret := d.kind == archive || slices.ContainsFunc(env.textsOf(d), func(t *text) bool { return !t.may(r) })
		if _, works := env.server.delivered.Load(rt.name); works && !hasSecret {
			continue
		}
		for _, version := range []int64{0, max(d.version-1, 0), env.versionSample % (d.version + 1)} {
			next := strings.NewReplacer(
				"{doc}",
				d.name,
				"{id}",
				path.Base(d.name),
				"{version}",
				fmt.Sprint(version),
			).Replace(
				request,
			)
			if !slices.Contains(out, next) {
				out = append(out, next)
			}
		}
	}
	return out
}

// checkRoutes sends the routes as every reader. Those of a document go to each that the step changed, and to one more.
func (env *testEnv) checkRoutes() {
	sampledReader, docs := pick(env, env.readers...), env.changed
	if env.versionSample = env.random.Int64(); len(env.docs) > 0 {
		docs = append(docs, pick(env, env.docs...))
	}
	for _, r := range env.readers {
		values := env.placeholders(r)
		for _, rt := range routes {
			if rt.sampled && r != sampledReader || isLeftOut("route "+rt.name) {
				continue
			}
			for _, request := range env.requests(rt, r, values, docs) {
				path, body, _ := strings.Cut(request, "\n")
				res := env.send(r, path, body)
				env.checkResponse(r, rt.name, res)
				// A reindex that the step did not wait for may have replaced the external model.
				findsAll := rt == routes[0] || rt.name == vectorRoute && !res.contains("VECTOR_INVALID")
				if findsAll && !env.failingClosed {
					env.checkComplete(r, res)
				}
			}
		}
	}
}

// checkResponse fails if the response, or a prompt that was sent for it, has a marker that the reader may not read.
func (env *testEnv) checkResponse(r *reader, route string, res response) {
	received := string(res.body) + string(unpack(res.data())) + env.markerOfPage(res)
	for _, got := range [][2]string{{"the LLM of " + r.user, env.server.takePrompts()}, {r.user, received}} {
		for _, marker := range markerPattern.FindAllString(got[1], -1) {
			env.server.delivered.LoadOrStore(route, true)
			if t := env.textOf(marker); !t.may(r) {
				env.Fatalf("%s gets %s (erased: %t) by the route %q: %s", got[0], marker, t.erased, route, res.request)
			}
		}
	}
}

// checkComplete fails if a search lacks a current text that the reader must be able to read.
func (env *testEnv) checkComplete(r *reader, res response) {
	for _, d := range env.docs {
		if t := d.current; t != nil && t.must(r) && !res.contains(t.marker) {
			env.Fatalf("%s does not find %s of the %s %s: %s", r.user, t.marker, d.kind, d.key, res.body)
		}
	}
}

// response is the answer to a request: JSON, or a line of it for each message of a stream.
type response struct {
	request string
	status  int
	body    []byte
}

// send makes a request. A refusal is a response like any other.
func (env *testEnv) send(r *reader, path, body string) response {
	env.Helper()
	method := http.MethodPost
	if body == "" {
		method = http.MethodGet
	}
	req := httptest.NewRequestWithContext(env.Context(), method, env.server.URL+path, strings.NewReader(body))
	req.Header = http.Header{"Authorization": {"Bearer " + r.token}}
	if !strings.HasPrefix(path, rpc) {
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Accept", "application/json, text/event-stream")
	}
	res := httptest.NewRecorder()
	env.server.Handler.ServeHTTP(res, req)
	if res.Code >= 500 || res.Code == http.StatusUnauthorized || res.Code == http.StatusTooManyRequests {
		env.Fatalf("%s: %s %s: %d: %s", r.user, path, body, res.Code, res.Body)
	}
	return response{path + " " + body, res.Code, res.Body.Bytes()}
}

func (r response) contains(text string) bool { return bytes.Contains(r.body, []byte(text)) }

// values returns the values of a string field in all messages. They must have no escapes. Decoding the JSON
// would cost more than most requests.
func (r response) values(field string) (out [][]byte) {
	for _, rest := range bytes.Split(r.body, []byte(`"`+field+`":`))[1:] {
		if rest, ok := bytes.CutPrefix(bytes.TrimLeft(rest, " "), []byte(`"`)); ok {
			value, _, _ := bytes.Cut(rest, []byte(`"`))
			out = append(out, value)
		}
	}
	return out
}

// data joins the parts of a download.
func (r response) data() (out []byte) {
	for _, part := range r.values("data") {
		out, _ = base64.StdEncoding.AppendDecode(out, part) // checkCoverage notices if nothing decodes
	}
	return out
}

// unpack returns data, or the contents of its files if it is a ZIP or tar archive.
func unpack(data []byte) (out []byte) {
	if len(data) == 0 {
		return nil
	}
	add := func(f io.Reader) {
		content, _ := io.ReadAll(f)
		out = append(append(out, unpack(content)...), '\n')
	}
	for files := tar.NewReader(bytes.NewReader(data)); ; add(files) {
		if _, err := files.Next(); err != nil {
			break
		}
	}
	if z, err := zip.NewReader(bytes.NewReader(data), int64(len(data))); err == nil && out == nil {
		for _, f := range z.File {
			if content, err := f.Open(); err == nil {
				add(content)
			}
		}
	}
	if out == nil {
		return data
	}
	return out
}
