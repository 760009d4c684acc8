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

// tenantPair compares what a restricted user gets from a tenant with hidden documents and from one without them.
type tenantPair struct {
	*testing.T
	with, without *tenantEnv
	credential    func(*tenantEnv) string
	tried         map[string]bool
	succeeded     int
}

// targets are the documents that requests name: hidden, hidden and pending, hidden and erased, visible.
var targets = []string{"doc1", "pending", "erased", "doc2"}

// The methods and routes list themselves, so a new one is covered, or fails the test until it has a request.
// GRANARY_TEST_SEEDS sets the number of histories.
func TestHiddenDocumentsChangeNoAnswerOfAnyRoute_M1_INV17(t *testing.T) {
	t.Parallel()
	onBothVectorStores(t, testHiddenDocumentsChangeNoAnswerOfAnyRoute)
}

func testHiddenDocumentsChangeNoAnswerOfAnyRoute(t *testing.T, vectors func(*node.Config)) {
	hooks := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(hooks.Close)
	stalled := stalledServer(t)
	m := newMatrix(t, vectors, func(c *node.Config) {
		for _, s := range []*httptest.Server{hooks, stalled} {
			c.Fetch.Ports = append(c.Fetch.Ports, s.Listener.Addr().(*net.TCPAddr).AddrPort().Port())
		}
	})
	m.hooks = hooks
	seeds, _ := strconv.Atoi(os.Getenv("GRANARY_TEST_SEEDS"))
	for seed := range uint64(max(seeds, 1)) {
		newWorld := func(tenant string, withHidden bool) *tenantEnv {
			env := &tenantEnv{matrix: *m, tenant: fmt.Sprint(tenant, seed), withHidden: withHidden}
			env.admin = m.admin(env.tenant)
			env.build(seed, stalled.URL)
			return env
		}
		pair := &tenantPair{T: t, with: newWorld("acme", true), without: newWorld("emca", false)}
		pair.with.awaitGroups()
		pair.without.awaitGroups()
		pair.with.saveConversation(pair.with.user())
		pair.without.saveConversation(pair.without.user())
		pair.with.saveConversation(nodetest.Dial(t, m.w.base, pair.with.session))
		pair.without.saveConversation(nodetest.Dial(t, m.w.base, pair.without.session))
		pair.checkAdminSeesHidden()
		pair.run()
		t.Logf("seed %d: %d requests were compared, and %d of them succeeded", seed, len(pair.tried), pair.succeeded)
	}
}

// run makes all reads in each role, and then all writes. The admin's calls have filled the caches before.
func (pair *tenantPair) run() {
	pair.tried = make(map[string]bool)
	hiddenBefore := pair.hiddenDocuments()
	for _, reads := range []bool{true, false} {
		for _, role := range []string{scopedRole, publicRole, memberRole, "viewer", "editor"} {
			tokens := map[*tenantEnv]string{
				pair.with:    pair.with.credential(role),
				pair.without: pair.without.credential(role),
			}
			pair.credential = func(env *tenantEnv) string { return tokens[env] }
			pair.everyMethod(role, reads)
			pair.everyRoute(role, reads)
		}
	}
	pair.everyVariant("editor, after its writes")
	if diff := firstDifference(hiddenBefore, pair.hiddenDocuments()); diff != "" {
		pair.Errorf("a restricted editor changed hidden documents:\n%s", diff)
	}
}

func (pair *tenantPair) hiddenDocuments() (out []string) {
	for _, id := range []string{"doc1", "doc3", "twin", "pending"} {
		d := ok(
			pair.with.admin.Documents.GetDocument(
				pair.Context(),
				&granaryv1.GetDocumentRequest{Name: pair.with.name() + "/documents/" + id},
			),
		)(
			pair.T,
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
func (pair *tenantPair) checkAdminSeesHidden() {
	env := pair.with
	env.doc = "doc1"
	env.receipt = ok(env.admin.Erasures.ListErasureReceipts(env.Context(), &granaryv1.ListErasureReceiptsRequest{Document: env.name() + "/documents/erased"}))(env.T).GetReceipts()[0].GetName()
	pair.without.receipt = env.receipt
	for range 3 {
		for _, r := range searchVariants(env) {
			ok(env.admin.Search.Search(env.Context(), r))(env.T)
		}
	}
	for _, rpc := range everyRPC() {
		if slices.Contains(
			[]protoreflect.Name{
				"Search",
				"Suggest",
				"ListFacets",
				"ListTables",
				"QueryTables",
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
			got := fmt.Sprint(env.callJSON(rpc, "Bearer "+env.admin.Token, matrixRows[string(rpc.Name())](&env.matrix)))
			if !strings.Contains(got, secretWord) {
				pair.Fatalf("%s does not show the admin a hidden document: %s", rpc.Name(), got)
			}
		}
	}
}

// compare makes one request in both tenants, unless it was made before. It then waits for the work that it
// started.
func (pair *tenantPair) compare(what string, reads bool, ask func(*tenantEnv) []any) {
	pair.Helper()
	if pair.tried[what] {
		return
	}
	pair.tried[what] = true
	with, without := ask(pair.with), ask(pair.without)
	if text := fmt.Sprint(with); strings.Count(text, secretWord) != strings.Count(fmt.Sprint(without), secretWord) {
		pair.Errorf("%s reveals a hidden document: %s", what, text)
	}
	if diff := firstDifference(pair.without.comparable(without), pair.with.comparable(with)); diff != "" {
		pair.Errorf("%s differs (-without +with hidden documents):\n%s", what, diff)
	}
	if with[0] != "200 OK" {
		return
	}
	if pair.succeeded++; !reads {
		awaitIdle(pair.T, pair.without.admin, pair.without.kb)
		awaitIdle(pair.T, pair.with.user(), pair.with.kb)
	}
}

// scopedRole stands for a scoped token whose parent is an admin.
const scopedRole = "scoped"

// publicRole stands for a public key.
const publicRole = "public"

// memberRole stands for the session of a member who is a viewer.
const memberRole = "member"

// credential returns the Authorization header of the restricted user.
func (env *tenantEnv) credential(role string) string {
	if role == publicRole {
		return "Bearer " + unlimitedPublicKey(env.T, env.admin, env.kb)
	}
	if role == memberRole {
		return "Bearer " + env.session
	}
	if role != scopedRole {
		return env.token(env.tenant, "", role)
	}
	return "Bearer " + ok(env.admin.Access.CreateScopedToken(env.Context(), &granaryv1.CreateScopedTokenRequest{
		Scope: &granaryv1.TokenScope{
			KnowledgeBases: []string{env.kb},
			User:           "ada",
			Research:       true,
			CallsPerMinute: 1000000,
		},
	}))(env.T).GetToken()
}

// awaitGroups waits until the gateway knows the user's groups, which can take a second.
func (env *tenantEnv) awaitGroups() {
	for _, role := range []string{scopedRole, memberRole, "viewer"} {
		c := nodetest.Dial(env.T, env.w.base, strings.TrimPrefix(env.credential(role), "Bearer "))
		await(func() bool {
			return slices.Contains(
				ok(c.Access.WhoAmI(env.Context(), &granaryv1.WhoAmIRequest{}))(env.T).GetPrincipals(),
				"group:staff",
			)
		})
	}
}

// user returns clients of the restricted user.
func (env *tenantEnv) user() *nodetest.Clients {
	if env.viewer == nil {
		env.viewer = nodetest.Dial(
			env.T,
			env.w.base,
			strings.TrimPrefix(env.token(env.tenant, "", "viewer"), "Bearer "),
		)
	}
	return env.viewer
}

func (pair *tenantPair) compareRPC(
	who string,
	rpc protoreflect.MethodDescriptor,
	reads bool,
	request func(*tenantEnv) []proto.Message,
) {
	pair.Helper()
	pair.compare(fmt.Sprint(who, ": ",
		rpc.Name(), " ", protojson.Format(request(pair.with)[0])), reads, func(env *tenantEnv) []any {
		return env.callJSON(rpc, pair.credential(env), request(env))
	})
}

func (pair *tenantPair) everyMethod(who string, reads bool) {
	for _, rpc := range everyRPC() {
		if isRead := safe(rpc) || rpc.IsStreamingServer(); isRead != reads {
			continue
		}
		for _, doc := range targets {
			pair.with.doc, pair.without.doc = doc, doc
			pair.compareRPC(who, rpc, reads, func(env *tenantEnv) []proto.Message {
				return matrixRows[string(rpc.Name())](&env.matrix)
			})
		}
	}
	if reads {
		pair.everyVariant(who)
		return
	}
	pair.compareAll(who, false, writeVariants)
}

func (pair *tenantPair) everyVariant(who string) {
	pair.compareAll(who, true, func(env *tenantEnv) (out []proto.Message) {
		for _, r := range searchVariants(env) {
			out = append(out, r)
		}
		return slices.Concat(out, listVariants(env), tableVariants(env))
	})
}

// compareAll sends each request to the method that is named after its type.
func (pair *tenantPair) compareAll(who string, reads bool, requests func(*tenantEnv) []proto.Message) {
	all := everyRPC()
	for i, r := range requests(pair.with) {
		name := strings.TrimSuffix(string(r.ProtoReflect().Descriptor().Name()), "Request")
		rpc := all[slices.IndexFunc(all, func(m protoreflect.MethodDescriptor) bool { return string(m.Name()) == name })]
		pair.compareRPC(who, rpc, reads, func(env *tenantEnv) []proto.Message { return requests(env)[i : i+1] })
	}
}

func searchVariants(env *tenantEnv) (out []*granaryv1.SearchRequest) {
	misspelled := strings.Replace(secretWord, "i", "e", 1)
	for i, query := range []string{"road map", secretWord, misspelled, "salary " + secretWord + "-budget", `"the ` + secretWord + `"`,
		"road map signing key rotation budget travel office contract release customer planned quarter " + secretWord} {
		for _, mode := range []granaryv1.SearchMode{granaryv1.SearchMode_SEARCH_MODE_HYBRID, granaryv1.SearchMode_SEARCH_MODE_KEYWORD} {
			retrieval := &granaryv1.RetrievalConfig{Mode: mode.Enum(), TopN: proto.Int32(3)}
			out = append(out, &granaryv1.SearchRequest{
				KnowledgeBase: env.kb,
				Query:         query,
				Retrieval:     retrieval,
				Neighbours:    1,
				Explain:       i%2 == 1,
			})
		}
	}
	return append(out, &granaryv1.SearchRequest{
		KnowledgeBase: env.kb,
		Query:         "budget " + secretWord,
		AsOfRevision:  env.revision,
	},
		&granaryv1.SearchRequest{
			KnowledgeBase: env.kb,
			Query:         "budget",
			Filter:        `document = "doc1" OR metadata.name : "*bar*"`,
		},
		&granaryv1.SearchRequest{KnowledgeBase: env.kb, Query: "budget " + secretWord[:4], AsYouType: true},
		&granaryv1.SearchRequest{KnowledgeBases: searchTargets(env.kb, "missing"), Query: "road map " + misspelled},
		&granaryv1.SearchRequest{
			KnowledgeBase: env.kb,
			Query:         "latest budget " + secretWord,
			PageSize:      100,
			Retrieval:     &granaryv1.RetrievalConfig{MaxPerDocument: proto.Int32(1)},
		},
		&granaryv1.SearchRequest{
			KnowledgeBase: env.kb,
			Facets:        []*granaryv1.FacetRequest{{Field: "*"}},
			Retrieval:     &granaryv1.RetrievalConfig{GroupBy: new("name")},
		},
		&granaryv1.SearchRequest{
			KnowledgeBase: env.kb,
			Sort:          []string{"metadata.name desc"},
			Facets:        []*granaryv1.FacetRequest{{Field: "*"}},
			PageSize:      2,
		},
		&granaryv1.SearchRequest{
			KnowledgeBase: env.kb,
			Query:         "budget " + secretWord,
			Facets:        []*granaryv1.FacetRequest{{Field: "metadata.name"}, {Field: "metadata.nam"}},
		},
		&granaryv1.SearchRequest{KnowledgeBase: env.kb, Query: "budget", AsUser: &granaryv1.EndUser{User: "bob"}})
}

func listVariants(env *tenantEnv) []proto.Message {
	return []proto.Message{
		&granaryv1.ListDocumentsRequest{Parent: env.kb, PageSize: 2, Skip: 1, Count: true},
		&granaryv1.ListDocumentsRequest{
			Parent:   env.kb,
			Batch:    "none",
			Order:    granaryv1.ListOrder_LIST_ORDER_NEWEST_FIRST,
			PageSize: 1,
		},
		&granaryv1.ListDocumentsRequest{Parent: env.kb, NameContains: secretWord, Count: true},
		&granaryv1.ListDocumentsRequest{Parent: env.kb, After: "doc1"},
		&granaryv1.ListDocumentsRequest{Parent: env.kb, After: "erased"},
		&granaryv1.ListDocumentsRequest{
			Parent:  env.kb,
			Filter:  `metadata.name : "*"`,
			OrderBy: "metadata.name desc",
			Count:   true,
		},
		&granaryv1.SuggestRequest{KnowledgeBase: env.kb, Query: "d", Limit: 2},
		&granaryv1.ListFacetsRequest{KnowledgeBase: env.kb, Query: "budget " + secretWord, MaxValues: 1},
		&granaryv1.ListRevisionsRequest{Name: env.kb, PageSize: 3},
		&granaryv1.ListRevisionsRequest{Name: env.kb, DocumentId: "doc1"},
		&granaryv1.ListKnowledgeBasesRequest{Full: true},
		&granaryv1.ListErasureReceiptsRequest{PageSize: 1},
		&granaryv1.GetDocumentTextRequest{Name: env.name() + "/documents/doc1", Version: 1},
		&granaryv1.DownloadDocumentRequest{Name: env.name() + "/documents/doc1", Version: 1},
		&granaryv1.GetImageRequest{Name: env.name() + "/documents/doc1", Version: 1, Page: 1},
		&granaryv1.LocatePassageRequest{Name: env.name() + "/documents/doc1", Version: 1, End: 5},
		&granaryv1.GetAnalyticsRequest{KnowledgeBase: env.kb},
	}
}

// tableVariants read the batch "none", which has hidden and pending records, and files whose names hidden ones have.
func tableVariants(env *tenantEnv) []proto.Message {
	out := []proto.Message{
		&granaryv1.ListTablesRequest{KnowledgeBase: env.kb, Table: "csv"},
		&granaryv1.ListTablesRequest{KnowledgeBase: env.kb, Table: "documents", Filter: `metadata.name : "*bar*"`},
	}
	for _, sql := range []string{
		"SELECT COUNT(*), MAX(rowid), GROUP_CONCAT(name) FROM none",
		"SELECT COUNT(*) FROM none WHERE name = 'bar'", // its note suggests values
		`SELECT * FROM "costs.csv"`,
		`SELECT * FROM "costs.csv (2)"`,
		`SELECT * FROM "` + secretWord + `.csv"`,
		`SELECT sql FROM sqlite_schema, "costs.csv"`,
	} {
		out = append(out, &granaryv1.QueryTablesRequest{KnowledgeBase: env.kb, Sql: sql})
	}
	return out
}

func writeVariants(env *tenantEnv) []proto.Message {
	twin := func(spec *granaryv1.DocumentSpec) proto.Message {
		spec.KnowledgeBase = env.kb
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
		&granaryv1.ListFacetsRequest{KnowledgeBase: env.kb, Words: secretWord, MaxDocuments: 100},
		&granaryv1.AskRequest{KnowledgeBase: env.kb, Question: "Which documents mention " + secretWord + "?"},
		&granaryv1.AskRequest{KnowledgeBase: env.kb, Question: "What are the total costs of " + secretWord + "?"},
		&granaryv1.AskRequest{
			KnowledgeBase:  env.kb,
			Question:       "And " + secretWord + "?",
			ConversationId: matrixConversation,
		},
		&granaryv1.GetConversationRequest{ConversationId: matrixConversation},
		&granaryv1.GiveFeedbackRequest{
			KnowledgeBase: env.kb,
			Feedback:      &granaryv1.Feedback{Rating: 2, Document: "doc1"},
		},
		&granaryv1.GiveFeedbackRequest{KnowledgeBase: env.kb, Feedback: &granaryv1.Feedback{Document: "doc1"}},
		&granaryv1.BatchDeleteDocumentsRequest{Parent: env.kb, Names: []string{env.name() + "/documents/doc3"}},
		&granaryv1.BatchChangeDocumentsRequest{
			Parent:         env.kb,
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
func (pair *tenantPair) everyRoute(who string, reads bool) {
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
				pair.everyTool(who, fill(path), doc)
			case strings.HasPrefix(path, "/mcp"):
			case method == http.MethodPost && !known:
				pair.Fatalf("%s has no request in routeBodies", pattern)
			case isRead == reads:
				pair.compare(fmt.Sprint(who, ": ",
					method, " ", fill(path), " ", fill(body)), reads, func(env *tenantEnv) []any {
					return env.send(method, fill(path), "application/json", []byte(fill(body)), pair.credential(env))
				})
			}
		}
	}
}

// everyTool calls each tool that the MCP server lists.
func (pair *tenantPair) everyTool(who, path, doc string) {
	send := func(env *tenantEnv, method, params string) []any {
		return env.send(
			http.MethodPost,
			path,
			"application/json",
			fmt.Appendf(nil, `{"jsonrpc":"2.0","id":1,"method":%q,"params":%s}`, method, params),
			pair.credential(env),
		)
	}
	pair.compare(who+": tools/list at "+path, true, func(env *tenantEnv) []any { return send(env, "tools/list", "{}") })
	var listed struct {
		Result struct {
			Tools []struct {
				Name        string
				InputSchema struct{ Required []string }
			}
		}
	}
	list := send(pair.with, "tools/list", "{}")
	if (who == scopedRole || who == publicRole) && list[0] != "200 OK" {
		return
	}
	if err := json.Unmarshal(
		ok(json.Marshal(list[len(list)-1]))(pair.T),
		&listed,
	); err != nil ||
		len(listed.Result.Tools) == 0 {
		pair.Fatalf("%s lists no tools: %v", path, list)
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
				pair.Fatalf("there is no value for the argument %s of the tool %s", name, tool.Name)
			}
		}
		if tool.Name == "calculate" && doc == "doc1" { // for the others, it describes the tables
			arguments["sql"] = "SELECT * FROM none"
		}
		params := string(ok(json.Marshal(map[string]any{"name": tool.Name, "arguments": arguments}))(pair.T))
		pair.compare(
			who+": "+path+" "+params,
			true,
			func(env *tenantEnv) []any { return send(env, "tools/call", params) },
		)
	}
}
