package node_test

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// worlds compares what a restricted user gets from a tenant with hidden documents and from one without them.
type worlds struct {
	*testing.T
	with, without *world
	credential    func(*world) string
	tried         map[string]bool
	succeeded     int
}

// targets are the documents that requests name: hidden, hidden and pending, hidden and erased, visible.
var targets = []string{"doc1", "pending", "erased", "doc2"}

// The methods and routes list themselves, so a new one is covered, or fails the test until it has a request.
// GRANARY_TEST_SEEDS sets the number of histories.
func TestHiddenDocumentsChangeNoAnswerOfAnyRoute_M1_INV17(t *testing.T) {
	t.Parallel()
	hooks := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(hooks.Close)
	stalled := stalledServer(t)
	m := newMatrix(t, func(c *node.Config) {
		for _, s := range []*httptest.Server{hooks, stalled} {
			c.Fetch.Ports = append(c.Fetch.Ports, s.Listener.Addr().(*net.TCPAddr).AddrPort().Port())
		}
	})
	m.hooks = hooks
	seeds, _ := strconv.Atoi(os.Getenv("GRANARY_TEST_SEEDS"))
	for seed := range uint64(max(seeds, 1)) {
		newWorld := func(tenant string, withHidden bool) *world {
			w := &world{matrix: *m, tenant: fmt.Sprint(tenant, seed), withHidden: withHidden}
			w.admin = m.admin(w.tenant)
			w.build(seed, stalled.URL)
			return w
		}
		ws := &worlds{T: t, with: newWorld("acme", true), without: newWorld("emca", false)}
		ws.with.awaitGroups()
		ws.without.awaitGroups()
		ws.checkAdminSeesHidden()
		ws.run()
		t.Logf("seed %d: %d requests were compared, and %d of them succeeded", seed, len(ws.tried), ws.succeeded)
	}
}

// run makes all reads in each role, and then all writes. The admin's calls have filled the caches before.
func (ws *worlds) run() {
	ws.tried = make(map[string]bool)
	hiddenBefore := ws.hiddenDocuments()
	for _, reads := range []bool{true, false} {
		for _, role := range []string{scopedRole, publicRole, "viewer", "editor"} {
			tokens := map[*world]string{ws.with: ws.with.credential(role), ws.without: ws.without.credential(role)}
			ws.credential = func(w *world) string { return tokens[w] }
			ws.everyMethod(role, reads)
			ws.everyRoute(role, reads)
		}
	}
	ws.everyVariant("editor, after its writes")
	if diff := firstDifference(hiddenBefore, ws.hiddenDocuments()); diff != "" {
		ws.Errorf("a restricted editor changed hidden documents:\n%s", diff)
	}
}

func (ws *worlds) hiddenDocuments() (out []string) {
	for _, id := range []string{"doc1", "doc3", "twin", "pending"} {
		d := ok(
			ws.with.admin.Documents.GetDocument(
				ws.Context(),
				&granaryv1.GetDocumentRequest{Name: ws.with.name() + "/documents/" + id},
			),
		)(
			ws.T,
		).GetDocument()
		out = append(
			out,
			fmt.Sprint(
				d.GetDisplayName(),
				d.GetVersion(),
				d.GetMetadata(),
				d.GetAccess().GetId(),
				d.GetState() == granaryv1.DocumentState_DOCUMENT_STATE_CANCELLED,
			),
		)
	}
	return out
}

// checkAdminSeesHidden shows that the requests reach the hidden documents. It also puts them into the caches.
func (ws *worlds) checkAdminSeesHidden() {
	w := ws.with
	w.doc = "doc1"
	w.receipt = ok(w.admin.Erasures.ListErasureReceipts(w.Context(), &granaryv1.ListErasureReceiptsRequest{Document: w.name() + "/documents/erased"}))(w.T).GetReceipts()[0].GetName()
	ws.without.receipt = w.receipt
	for range 3 {
		for _, r := range searchVariants(w) {
			ok(w.admin.Search.Search(w.Context(), r))(w.T)
		}
	}
	for _, rpc := range everyRPC() {
		if slices.Contains(
			[]protoreflect.Name{
				"Search",
				"Suggest",
				"ListFacets",
				"ListDocuments",
				"GetDocumentText",
				"ListChunks",
				"DownloadDocument",
				"ExportKnowledgeBase",
				"WatchEvents",
				"ListRevisions",
				"ListFeedback",
			},
			rpc.Name(),
		) {
			if got := fmt.Sprint(
				w.callJSON(rpc, "Bearer "+w.admin.Token, matrixRows[string(rpc.Name())](&w.matrix)),
			); !strings.Contains(
				got,
				secretWord,
			) {
				ws.Fatalf("%s does not show the admin a hidden document: %s", rpc.Name(), got)
			}
		}
	}
}

// compare makes one request in both worlds, unless it was made before. It then waits for the work that it started.
func (ws *worlds) compare(what string, reads bool, ask func(*world) []any) {
	ws.Helper()
	if ws.tried[what] {
		return
	}
	ws.tried[what] = true
	with, without := ask(ws.with), ask(ws.without)
	if text := fmt.Sprint(with); strings.Count(text, secretWord) != strings.Count(fmt.Sprint(without), secretWord) {
		ws.Errorf("%s reveals a hidden document: %s", what, text)
	}
	if diff := firstDifference(ws.without.comparable(without), ws.with.comparable(with)); diff != "" {
		ws.Errorf("%s differs (-without +with hidden documents):\n%s", what, diff)
	}
	if with[0] != "200 OK" {
		return
	}
	if ws.succeeded++; !reads {
		awaitIdle(ws.T, ws.without.admin, ws.without.kb)
		awaitIdle(ws.T, ws.with.user(), ws.with.kb)
	}
}

// scopedRole stands for a scoped token whose parent is an admin.
const scopedRole = "scoped"

// publicRole stands for a public key.
const publicRole = "public"

// credential returns the Authorization header of the restricted user.
func (w *world) credential(role string) string {
	if role == publicRole {
		return "Bearer " + unlimitedPublicKey(w.T, w.admin, w.kb)
	}
	if role != scopedRole {
		return w.token(w.tenant, "", role)
	}
	return "Bearer " + ok(w.admin.Access.CreateScopedToken(w.Context(), &granaryv1.CreateScopedTokenRequest{
		Scope: &granaryv1.TokenScope{
			KnowledgeBases: []string{w.kb},
			User:           "ada",
			CallsPerMinute: 1000000,
		},
	}))(w.T).GetToken()
}

// awaitGroups waits until the gateway knows the user's groups, which can take a second.
func (w *world) awaitGroups() {
	for _, role := range []string{scopedRole, "viewer"} {
		c := nodetest.Dial(w.T, w.w.base, strings.TrimPrefix(w.credential(role), "Bearer "))
		await(func() bool {
			return slices.Contains(
				ok(c.Access.WhoAmI(w.Context(), &granaryv1.WhoAmIRequest{}))(w.T).GetPrincipals(),
				"group:staff",
			)
		})
	}
}

// user returns clients of the restricted user.
func (w *world) user() *nodetest.Clients {
	if w.viewer == nil {
		w.viewer = nodetest.Dial(w.T, w.w.base, strings.TrimPrefix(w.token(w.tenant, "", "viewer"), "Bearer "))
	}
	return w.viewer
}

func (ws *worlds) compareRPC(
	who string,
	rpc protoreflect.MethodDescriptor,
	reads bool,
	request func(*world) []proto.Message,
) {
	ws.Helper()
	ws.compare(fmt.Sprint(who, ": ",
		rpc.Name(), " ", protojson.Format(request(ws.with)[0])), reads, func(w *world) []any {
		return w.callJSON(rpc, ws.credential(w), request(w))
	})
}

func (ws *worlds) everyMethod(who string, reads bool) {
	for _, rpc := range everyRPC() {
		if isRead := safe(rpc) || rpc.IsStreamingServer(); isRead != reads {
			continue
		}
		for _, doc := range targets {
			ws.with.doc, ws.without.doc = doc, doc
			ws.compareRPC(who, rpc, reads, func(w *world) []proto.Message {
				return matrixRows[string(rpc.Name())](&w.matrix)
			})
		}
	}
	if reads {
		ws.everyVariant(who)
		return
	}
	ws.compareAll(who, false, writeVariants)
}

func (ws *worlds) everyVariant(who string) {
	ws.compareAll(who, true, func(w *world) (out []proto.Message) {
		for _, r := range searchVariants(w) {
			out = append(out, r)
		}
		return append(out, listVariants(w)...)
	})
}

// compareAll sends each request to the method that is named after its type.
func (ws *worlds) compareAll(who string, reads bool, requests func(*world) []proto.Message) {
	all := everyRPC()
	for i, r := range requests(ws.with) {
		name := strings.TrimSuffix(string(r.ProtoReflect().Descriptor().Name()), "Request")
		rpc := all[slices.IndexFunc(all, func(m protoreflect.MethodDescriptor) bool { return string(m.Name()) == name })]
		ws.compareRPC(who, rpc, reads, func(w *world) []proto.Message { return requests(w)[i : i+1] })
	}
}

func searchVariants(w *world) (out []*granaryv1.SearchRequest) {
	misspelled := strings.Replace(secretWord, "i", "e", 1)
	for i, query := range []string{"road map", secretWord, misspelled, "salary " + secretWord + "-budget", `"the ` + secretWord + `"`,
		"road map signing key rotation budget travel office contract release customer planned quarter " + secretWord} {
		for _, mode := range []granaryv1.SearchMode{granaryv1.SearchMode_SEARCH_MODE_HYBRID, granaryv1.SearchMode_SEARCH_MODE_KEYWORD} {
			retrieval := &granaryv1.RetrievalConfig{Mode: mode.Enum(), TopN: proto.Int32(3)}
			out = append(out, &granaryv1.SearchRequest{
				KnowledgeBase: w.kb,
				Query:         query,
				Retrieval:     retrieval,
				Neighbours:    1,
				Explain:       i%2 == 1,
			})
		}
	}
	return append(out, &granaryv1.SearchRequest{
		KnowledgeBase: w.kb,
		Query:         "budget " + secretWord,
		AsOfRevision:  w.revision,
	},
		&granaryv1.SearchRequest{
			KnowledgeBase: w.kb,
			Query:         "budget",
			Filter:        `document = "doc1" OR metadata.name : "*bar*"`,
		},
		&granaryv1.SearchRequest{KnowledgeBase: w.kb, Query: "budget " + secretWord[:4], AsYouType: true},
		&granaryv1.SearchRequest{KnowledgeBases: searchTargets(w.kb, "missing"), Query: "road map " + misspelled},
		&granaryv1.SearchRequest{
			KnowledgeBase: w.kb,
			Query:         "latest budget " + secretWord,
			PageSize:      100,
			Retrieval:     &granaryv1.RetrievalConfig{MaxPerDocument: proto.Int32(1)},
		},
		&granaryv1.SearchRequest{KnowledgeBase: w.kb, Query: "budget", AsUser: &granaryv1.EndUser{User: "bob"}})
}

func listVariants(w *world) []proto.Message {
	return []proto.Message{
		&granaryv1.ListDocumentsRequest{Parent: w.kb, PageSize: 2, Skip: 1, Count: true},
		&granaryv1.ListDocumentsRequest{
			Parent:   w.kb,
			Batch:    "none",
			Order:    granaryv1.ListOrder_LIST_ORDER_NEWEST_FIRST,
			PageSize: 1,
		},
		&granaryv1.ListDocumentsRequest{Parent: w.kb, NameContains: secretWord, Count: true},
		&granaryv1.ListDocumentsRequest{Parent: w.kb, After: "doc1"},
		&granaryv1.ListDocumentsRequest{Parent: w.kb, After: "erased"},
		&granaryv1.ListDocumentsRequest{
			Parent:  w.kb,
			Filter:  `metadata.name : "*"`,
			OrderBy: "metadata.name desc",
			Count:   true,
		},
		&granaryv1.SuggestRequest{KnowledgeBase: w.kb, Query: "d", Limit: 2},
		&granaryv1.ListFacetsRequest{KnowledgeBase: w.kb, Query: "budget " + secretWord, MaxValues: 1},
		&granaryv1.ListRevisionsRequest{Name: w.kb, PageSize: 3},
		&granaryv1.ListRevisionsRequest{Name: w.kb, DocumentId: "doc1"},
		&granaryv1.ListKnowledgeBasesRequest{Full: true},
		&granaryv1.ListErasureReceiptsRequest{PageSize: 1},
		&granaryv1.GetDocumentTextRequest{Name: w.name() + "/documents/doc1", Version: 1},
		&granaryv1.DownloadDocumentRequest{Name: w.name() + "/documents/doc1", Version: 1},
		&granaryv1.GetAnalyticsRequest{KnowledgeBase: w.kb},
	}
}

func writeVariants(w *world) []proto.Message {
	twin := func(spec *granaryv1.DocumentSpec) proto.Message {
		spec.KnowledgeBase = w.kb
		return &granaryv1.CreateDocumentRequest{
			Spec:         spec,
			Source:       &granaryv1.CreateDocumentRequest_Text{Text: twinText},
			ValidateOnly: true,
		}
	}
	return []proto.Message{
		twin(&granaryv1.DocumentSpec{DisplayName: "twin.txt"}),
		twin(&granaryv1.DocumentSpec{OnDuplicate: granaryv1.OnDuplicate_ON_DUPLICATE_FAIL}),
		twin(&granaryv1.DocumentSpec{Access: &granaryv1.AccessRule{Id: "board"}}),
		twin(&granaryv1.DocumentSpec{Access: rulesThatHide[1]}),
		&granaryv1.ListFacetsRequest{KnowledgeBase: w.kb, Words: secretWord, MaxDocuments: 100},
		&granaryv1.AskRequest{KnowledgeBase: w.kb, Question: "Which documents mention " + secretWord + "?"},
		&granaryv1.GiveFeedbackRequest{KnowledgeBase: w.kb, Feedback: &granaryv1.Feedback{Rating: 2, Document: "doc1"}},
		&granaryv1.GiveFeedbackRequest{KnowledgeBase: w.kb, Feedback: &granaryv1.Feedback{Document: "doc1"}},
		&granaryv1.BatchDeleteDocumentsRequest{Parent: w.kb, Names: []string{w.name() + "/documents/doc3"}},
		&granaryv1.BatchChangeDocumentsRequest{
			Parent:         w.kb,
			Filter:         &granaryv1.DocumentFilter{},
			Action:         granaryv1.DocumentAction_DOCUMENT_ACTION_EDIT_METADATA,
			RemoveMetadata: []string{"name"},
		},
	}
}

// routeBodies has a request body for each adapter route that takes one.
var routeBodies = map[string]string{
	"POST /dify/retrieval":                                       `{"knowledge_id":"plans","query":"road map zanzibar","retrieval_setting":{"top_k":3,"score_threshold":0}}`,
	"POST /v1/chat/completions":                                  `{"model":"plans","messages":[{"role":"user","content":"road map zanzibar"}]}`,
	"POST /v1/responses":                                         `{"model":"any","input":"road map zanzibar","include":["file_search_call.results"],"tools":[{"type":"file_search","vector_store_ids":["vs_plans"]}]}`,
	"POST /v1/vector_stores/{store}/search":                      `{"query":"road map zanzibar"}`,
	"POST /v1/vector_stores/{store}":                             `{"metadata":{"floor":"2"}}`,
	"POST /v1/vector_stores/{store}/files":                       `{"file_id":"{file}"}`,
	"POST /v1/vector_stores/{store}/files/{file}":                `{"attributes":{"year":2027}}`,
	"POST /v1/vector_stores/{store}/file_batches":                `{"file_ids":["{file}"]}`,
	"POST /v1/vector_stores":                                     `{"file_ids":["{file}"]}`,
	"POST /v1/vector_stores/{store}/file_batches/{batch}/cancel": `{}`,
	// These involve no knowledge base.
	"POST /v1/files":                     `{}`,
	"POST /v1/uploads":                   `{}`,
	"POST /v1/uploads/{upload}/parts":    `{}`,
	"POST /v1/uploads/{upload}/complete": `{}`,
	"POST /v1/uploads/{upload}/cancel":   `{}`,
}

// everyRoute compares the routes of MCP, OpenAI and Dify.
func (ws *worlds) everyRoute(who string, reads bool) {
	for _, pattern := range gateway.AdapterRoutes() {
		method, path, hasMethod := strings.Cut(pattern, " ")
		if !hasMethod {
			method, path = http.MethodGet, pattern
		}
		body, known := routeBodies[pattern]
		for _, doc := range []string{"doc1", "pending", "doc0"} {
			fill := strings.NewReplacer(
				"{store}",
				"vs_plans",
				"{kb}",
				"plans",
				"{model}",
				"plans",
				"{file}",
				doc,
				"{batch}",
				"vsfb_none",
				"{upload}",
				"none",
				"{$}",
				"",
			).Replace
			switch isRead := method == http.MethodGet || strings.Contains(body, secretWord); {
			case strings.HasPrefix(path, "/mcp") && reads:
				ws.everyTool(who, fill(path), doc)
			case strings.HasPrefix(path, "/mcp"):
			case method == http.MethodPost && !known:
				ws.Fatalf("%s has no request in routeBodies", pattern)
			case isRead == reads:
				ws.compare(fmt.Sprint(who, ": ",
					method, " ", fill(path), " ", fill(body)), reads, func(w *world) []any {
					return w.send(method, fill(path), "application/json", []byte(fill(body)), ws.credential(w))
				})
			}
		}
	}
}

// everyTool calls each tool that the MCP server lists.
func (ws *worlds) everyTool(who, path, doc string) {
	send := func(w *world, method, params string) []any {
		return w.send(
			http.MethodPost,
			path,
			"application/json",
			fmt.Appendf(nil, `{"jsonrpc":"2.0","id":1,"method":%q,"params":%s}`, method, params),
			ws.credential(w),
		)
	}
	ws.compare(who+": tools/list at "+path, true, func(w *world) []any { return send(w, "tools/list", "{}") })
	var listed struct {
		Result struct {
			Tools []struct {
				Name        string
				InputSchema struct{ Required []string }
			}
		}
	}
	list := send(ws.with, "tools/list", "{}")
	if (who == scopedRole || who == publicRole) && list[0] != "200 OK" {
		return
	}
	if err := json.Unmarshal(
		ok(json.Marshal(list[len(list)-1]))(ws.T),
		&listed,
	); err != nil ||
		len(listed.Result.Tools) == 0 {
		ws.Fatalf("%s lists no tools: %v", path, list)
	}
	values := map[string]string{
		"id":             "plans/" + doc,
		"query":          "road map " + secretWord,
		"pattern":        secretWord,
		"knowledge_base": "plans",
	}
	for _, tool := range listed.Result.Tools {
		arguments := make(map[string]string)
		for _, name := range tool.InputSchema.Required {
			if arguments[name] = values[name]; values[name] == "" {
				ws.Fatalf("there is no value for the argument %s of the tool %s", name, tool.Name)
			}
		}
		params := string(ok(json.Marshal(map[string]any{"name": tool.Name, "arguments": arguments}))(ws.T))
		ws.compare(who+": "+path+" "+params, true, func(w *world) []any { return send(w, "tools/call", params) })
	}
}
