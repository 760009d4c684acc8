package node_test

import (
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/llm/llmtest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// mint returns clients with a scoped token that parent creates.
func mint(t *testing.T, url string, parent *nodetest.Clients, scope *granaryv1.TokenScope) *nodetest.Clients {
	t.Helper()
	r, err := parent.Access.CreateScopedToken(t.Context(), &granaryv1.CreateScopedTokenRequest{Scope: scope})
	if err != nil {
		t.Fatal(err)
	}
	return nodetest.Dial(t, url, r.GetToken())
}

// newKeyClients returns clients with a new API key, and the key's name.
func newKeyClients(t *testing.T, s *nodetest.Server, req *granaryv1.CreateApiKeyRequest) (*nodetest.Clients, string) {
	t.Helper()
	r, err := s.Access.CreateApiKey(t.Context(), req)
	if err != nil {
		t.Fatal(err)
	}
	return nodetest.Dial(t, s.URL, r.GetSecret()), r.GetApiKey().GetName()
}

func roleGrants(role string) []*granaryv1.AccessGrant { return []*granaryv1.AccessGrant{{Role: role}} }

func reasonOrNone(t *testing.T, err error) string {
	t.Helper()
	if err == nil {
		return ""
	}
	return reason(t, err)
}

func TestAScopedTokenIsDeniedEveryOtherRoute_M2(t *testing.T) {
	t.Parallel()
	m := newMatrix(t)
	m.settle()
	admin := nodetest.Dial(t, m.w.base, strings.TrimPrefix(m.token("acme", "", "admin"), "Bearer "))
	m.deniesOtherRoutes(
		t,
		"Bearer "+mint(
			t,
			m.w.base,
			admin,
			&granaryv1.TokenScope{KnowledgeBases: []string{m.kb}, User: "u17", CallsPerMinute: 1000},
		).Token,
	)
	m.deniesOtherRoutes(t, "Bearer "+unlimitedPublicKey(t, admin, m.kb))
}

func (m *matrix) deniesOtherRoutes(t *testing.T, token string) {
	open := []string{
		"Search", "Suggest", "ListFacets", "Ask", "GiveFeedback", "GetDocument", "GetDocumentText",
		"ListChunks", "DownloadDocument", "GetAssistant", "WhoAmI",
	}
	for _, rpc := range everyRPC() {
		want := connect.CodePermissionDenied
		switch {
		case permissionOf(rpc).GetScope() == granaryv1.PermissionScope_PERMISSION_SCOPE_CLUSTER:
			want = connect.CodeUnauthenticated
		case rpc.Name() == "GetAnswer", rpc.Name() == "DeleteAnswer":
			want = connect.CodeNotFound
		case rpc.Name() == "LocatePassage", rpc.Name() == "GetImage":
			want = connect.CodeFailedPrecondition // it is allowed, but the document has no pages
		case slices.Contains(open, string(rpc.Name())):
			want = 0
		}
		if a := m.try(rpc, overConnect, token); a.code != want {
			t.Errorf("%s: %v, want %v\n%s", rpc.FullName(), a.code, want, a.text)
		}
	}
	for _, row := range doorRows {
		want := "403"
		if strings.HasPrefix(row.path, "/mcp") ||
			slices.Contains(
				[]string{
					"/dify/retrieval",
					"/v1/chat/completions",
					"/v1/responses",
					"/v1/vector_stores/vs_plans/search",
				},
				row.path,
			) ||
			row.method == http.MethodGet && strings.Contains(row.path, "/files/road-map") {
			want = "200"
		}
		if a := m.knock(
			row.method,
			row.path,
			row.body,
			token,
		); !strings.HasPrefix(a.text, want) ||
			strings.Contains(a.text, `"isError":true`) {
			t.Errorf("%s %s %s: want %s\n%s", row.method, row.path, row.body, want, a.text)
		}
	}
}

// teamEnv is a knowledge base with one document for each of two teams.
type teamEnv struct {
	*nodetest.Server
	t *testing.T
}

const (
	teamKB  = "2f1c9a6e-7b1d-4c58-9d3e-0a5b6c7d8e9f"
	redOnly = `metadata.team = "red"`
)

func newTeamEnv(t *testing.T, edit ...func(*node.Config)) teamEnv {
	env := teamEnv{nodetest.Start(t, edit...), t}
	if _, err := env.KBs.CreateKnowledgeBase(
		t.Context(),
		&granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: teamKB, KeepVersions: durationpb.New(time.Hour)},
	); err != nil {
		t.Fatal(err)
	}
	env.put("red", "red", "The red budget is approved.")
	env.put("blue", "blue", "The blue budget is secret.")
	return env
}

func teamDocument(id string) string { return "knowledgeBases/" + teamKB + "/documents/" + id }

func (env teamEnv) put(id, team, text string) {
	env.t.Helper()
	if _, err := env.Documents.CreateDocument(env.t.Context(), &granaryv1.CreateDocumentRequest{
		Source: &granaryv1.CreateDocumentRequest_Text{Text: text},
		Spec: &granaryv1.DocumentSpec{
			KnowledgeBase: teamKB,
			DocumentId:    id,
			DisplayName:   id + ".txt",
			Metadata:      map[string]string{"team": team},
		},
	}); err != nil {
		env.t.Fatal(err)
	}
	env.Settle(env.t, teamDocument(id))
}

func (env teamEnv) token(scope *granaryv1.TokenScope) *nodetest.Clients {
	env.t.Helper()
	scope.KnowledgeBases = []string{teamKB}
	return mint(env.t, env.URL, env.Clients, scope)
}

// find returns the ids of the documents that a search finds, or the reason of its error.
func (env teamEnv) find(c *nodetest.Clients, filter string) string {
	r, err := c.Search.Search(env.t.Context(), &granaryv1.SearchRequest{
		KnowledgeBase: teamKB,
		Query:         "budget",
		Filter:        filter,
	})
	var ids []string
	for _, h := range r.GetHits() {
		ids = append(ids, path.Base(h.GetDocument()))
	}
	slices.Sort(ids)
	return strings.Join(ids, " ") + reasonOrNone(env.t, err)
}

// open returns the result of each method that reads a document.
func (env teamEnv) open(c *nodetest.Clients, id string, version int64) []string {
	ctx, name := env.t.Context(), teamDocument(id)
	_, get := c.Documents.GetDocument(ctx, &granaryv1.GetDocumentRequest{Name: name})
	_, chunks := c.Documents.ListChunks(ctx, &granaryv1.ListChunksRequest{Parent: name})
	_, feedback := c.Search.GiveFeedback(ctx, &granaryv1.GiveFeedbackRequest{
		KnowledgeBase: teamKB,
		Feedback:      &granaryv1.Feedback{Document: id, Rating: 5},
	})
	text, read := c.Documents.GetDocumentText(ctx, &granaryv1.GetDocumentTextRequest{Name: name, Version: version})
	stream, err := c.Documents.DownloadDocument(ctx, &granaryv1.DownloadDocumentRequest{Name: name, Version: version})
	if err != nil {
		env.t.Fatal(err)
	}
	defer func() { _ = stream.Close() }()
	source, download := stream.Receive()
	return []string{fmt.Sprint(get), fmt.Sprint(chunks), fmt.Sprint(feedback), fmt.Sprintf("%s %v",
		text.GetText(), read), fmt.Sprintf("%s %v", source.GetData(), download)}
}

func TestTheFilterOfAScopedTokenCanOnlyBeNarrowed_M2(t *testing.T) {
	t.Parallel()
	onBothVectorStores(t, testTheFilterOfAScopedTokenCanOnlyBeNarrowed)
}

func testTheFilterOfAScopedTokenCanOnlyBeNarrowed(t *testing.T, vectors func(*node.Config)) {
	env := newTeamEnv(t, vectors, withLLM(llmtest.Start(t, "It is approved [1].")))
	red := env.token(&granaryv1.TokenScope{Filter: redOnly})
	for range 3 { // the later rounds are answered from the cache
		for c, want := range map[*nodetest.Clients]string{env.Clients: "blue red", red: "red", env.token(&granaryv1.TokenScope{Filter: "NOT " + redOnly}): "blue"} {
			if got := env.find(c, ""); got != want {
				t.Errorf("found %q, want %q", got, want)
			}
		}
	}
	for filter, want := range map[string]string{
		`metadata.team = "blue"`:                          "",
		`metadata.team = "blue" OR metadata.team = "red"`: "red",
		`name : "red"`:                                    "red",
		`name : "x") OR (name : "blue"`:                   apierror.ReasonFilterInvalid,
		`OR metadata.team = "blue"`:                       apierror.ReasonFilterInvalid,
		// the token's filter does not count toward the limits
		strings.Repeat(`name : "txt" OR `, 127) + `name : "txt"`: "red",
	} {
		if got := env.find(red, filter); got != want {
			t.Errorf("with %.60s: %q, want %q", filter, got, want)
		}
	}
	a, err := ask(t.Context(), red, &granaryv1.AskRequest{
		KnowledgeBase: teamKB,
		Question:      "budget",
		History:       []*granaryv1.Turn{{Question: "blue secret"}},
	})
	if hits := a.found.GetHits(); err != nil || len(hits) != 1 || hits[0].GetDocument() != teamDocument("red") {
		t.Errorf("an answer rests on %v: %v", hits, err)
	}
	env.CreateKB(t, "other")
	for want, requests := range map[string][]*granaryv1.SearchRequest{
		apierror.ReasonKnowledgeBaseNotFound: {{KnowledgeBase: "other"}},
		apierror.ReasonPermission:            {{KnowledgeBase: teamKB, Explain: true}, {KnowledgeBase: teamKB, AsOfRevision: 1}, {KnowledgeBase: teamKB, Generation: 1}},
	} {
		for _, r := range requests {
			r.Query = "budget"
			if _, err := red.Search.Search(t.Context(), r); reasonOrNone(t, err) != want {
				t.Errorf("%v: %v, want %s", r, err, want)
			}
		}
	}
	env.opensOnlyWhatItFinds(red)
}

func (env teamEnv) opensOnlyWhatItFinds(red *nodetest.Clients) {
	missing := env.open(red, "none", 0)
	for i, got := range env.open(red, "blue", 0) {
		if want := strings.ReplaceAll(missing[i], "none", "blue"); got != want || !strings.Contains(got, "not_found") {
			env.t.Errorf("a hidden document gives %q, and a missing one %q", got, missing[i])
		}
	}
	env.put("blue", "red", "The budget is public.")
	if old := env.open(
		env.Clients,
		"blue",
		1,
	); !strings.Contains(old[3], "secret") ||
		!strings.Contains(old[4], "secret") {
		env.t.Fatalf("version 1 is not kept: %q", old)
	}
	const public = "The budget is public. <nil>"
	if got := env.open(red, "blue", 1); !slices.Equal(got, []string{"<nil>", "<nil>", "<nil>", public, public}) {
		env.t.Errorf("a document that matches since version 2 gives %q", got)
	}
}

func TestAScopedTokenHasNoMoreThanItsParentAndEndsWithIt_M2(t *testing.T) {
	t.Parallel()
	env := newTeamEnv(t)
	env.CreateKB(t, "other")
	env.refusesBadScopes()
	end := time.Now().Add(5 * time.Minute).UTC().Truncate(time.Second)
	backend, key := newKeyClients(t, env.Server, &granaryv1.CreateApiKeyRequest{
		CreateScopedTokens: true,
		ExpireTime:         timestamppb.New(end),
		Grants:             []*granaryv1.AccessGrant{{Role: "viewer", KnowledgeBase: teamKB}},
	})
	editor, _ := newKeyClients(t, env.Server, &granaryv1.CreateApiKeyRequest{Grants: roleGrants("editor")})
	for c, want := range map[*nodetest.Clients]string{backend: apierror.ReasonKnowledgeBaseNotFound, editor: apierror.ReasonPermission} {
		_, err := c.Access.CreateScopedToken(
			t.Context(),
			&granaryv1.CreateScopedTokenRequest{
				Scope: &granaryv1.TokenScope{KnowledgeBases: []string{teamKB, "other"}},
			},
		)
		if reasonOrNone(t, err) != want {
			t.Errorf("%v, want %s", err, want)
		}
	}
	user := mint(t, env.URL, backend, &granaryv1.TokenScope{
		KnowledgeBases: []string{teamKB},
		User:           "u17",
		CallsPerMinute: 1_000_000,
	})
	if who, err := user.Access.WhoAmI(
		t.Context(),
		&granaryv1.WhoAmIRequest{},
	); err != nil || who.GetApiKey() != key ||
		!who.GetExpireTime().AsTime().Equal(end) {
		t.Errorf("%v, %v", who, err)
	}
	nodetest.Await(t, "an audit record with the key and the user", func() bool {
		r, _ := env.Audit.ListAuditEvents(
			t.Context(),
			&granaryv1.ListAuditEventsRequest{Filter: &granaryv1.AuditFilter{Principal: "user:u17"}},
		)
		return len(r.GetEvents()) > 0 && r.GetEvents()[0].GetCredential() == "scoped_token" &&
			r.GetEvents()[0].GetKeyId() == path.Base(key)
	})
	if _, err := env.Access.RevokeApiKey(t.Context(), &granaryv1.RevokeApiKeyRequest{Name: key}); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(
		t,
		"the end of the token",
		func() bool { return env.find(user, "") == apierror.ReasonUnauthenticated },
	)
}

func (env teamEnv) refusesBadScopes() {
	for scope, want := range map[*granaryv1.TokenScope]string{
		{Filter: "team = "}:  apierror.ReasonFilterInvalid,
		{Filter: "page = 1"}: apierror.ReasonFilterInvalid,
		{Filter: " "}:        apierror.ReasonFilterInvalid,
		{User: "a\nb"}:       apierror.ReasonRequestInvalid,
		{AllowedOrigins: []string{"https://app.example.com/"}}:           apierror.ReasonRequestInvalid,
		{Groups: slices.Repeat([]string{strings.Repeat("g", 100)}, 100)}: apierror.ReasonRequestInvalid,
	} {
		scope.KnowledgeBases = []string{teamKB}
		_, err := env.Access.CreateScopedToken(env.t.Context(), &granaryv1.CreateScopedTokenRequest{Scope: scope})
		if reasonOrNone(env.t, err) != want {
			env.t.Errorf("%.100v: %v, want %s", scope, err, want)
		}
	}
}

func TestAScopedTokenWorksOnlyFromItsOrigins_M2(t *testing.T) {
	t.Parallel()
	env := newTeamEnv(t, func(c *node.Config) { c.AllowedOrigins = []string{"https://*.example.com"} })
	token := env.token(&granaryv1.TokenScope{AllowedOrigins: []string{"https://*.red.example.com"}}).Token
	client := newRawClient(t, env.URL).http1
	for route, body := range map[string]string{
		"/granary.v1.SearchService/Search":           `{"knowledgeBase":"` + teamKB + `","query":"budget"}`,
		"/v1/vector_stores/vs_" + teamKB + "/search": `{"query":"budget"}`,
		"/mcp/" + teamKB:                             `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"search","arguments":{"query":"budget"}}}`,
	} {
		for origin, allowed := range map[string]bool{"https://app.red.example.com": true, "https://blue.example.com": false, "": false} {
			req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, env.URL+route, strings.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			req.Header = http.Header{
				"Authorization": {"Bearer " + token},
				"Content-Type":  {"application/json"},
				"Origin":        strings.Fields(origin),
			}
			res, err := client.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			got, _ := io.ReadAll(res.Body)
			_ = res.Body.Close()
			if strings.Contains(string(got), "red.txt") != allowed ||
				(res.StatusCode == http.StatusForbidden) == allowed ||
				res.Header.Get("Access-Control-Allow-Origin") != origin {
				t.Errorf("%s from %q: %s %v %s", route, origin, res.Status, res.Header, got)
			}
		}
	}
}

// exhaust searches until a rate limit rejects it, and checks that this happened at limit calls per minute.
func (env teamEnv) exhaust(c *nodetest.Clients, limit int) {
	env.t.Helper()
	began := time.Now().Truncate(time.Minute)
	for call := 1; ; call++ {
		switch got := env.find(c, `name : "red"`); {
		case got == apierror.ReasonCallLimit && call > limit:
			return
		case got != "red" || call > limit*(1+int(time.Since(began)/time.Minute)):
			env.t.Fatalf("call %d with a limit of %d found %q", call, limit, got)
		}
	}
}

func TestCredentialsHaveRateLimitsOfTheirOwn_M2(t *testing.T) {
	t.Parallel()
	env := newTeamEnv(t)
	for range 2 { // each token counts by itself
		env.exhaust(env.token(&granaryv1.TokenScope{User: "u17", CallsPerMinute: 3}), 3)
	}
	limited, _ := newKeyClients(t, env.Server, &granaryv1.CreateApiKeyRequest{
		Grants:         roleGrants("viewer"),
		CallsPerMinute: 5,
	})
	env.exhaust(limited, 5)

	backend, _ := newKeyClients(t, env.Server, &granaryv1.CreateApiKeyRequest{
		Grants:         roleGrants("admin"),
		CallsPerMinute: 10,
	})
	user := mint(
		t,
		env.URL,
		backend,
		&granaryv1.TokenScope{KnowledgeBases: []string{teamKB}, CallsPerMinute: 1_000_000},
	)
	began := time.Now()
	for admitted := 0; env.find(user, "") != apierror.ReasonCallLimit; admitted++ {
		if admitted > 10*(2+int(time.Since(began)/time.Minute)) {
			t.Fatalf("a token made %d calls, although its key may make 10 a minute", admitted)
		}
	}
	if got := env.find(backend, ""); got != "blue red" {
		t.Errorf("after its token was rejected, the key found %q", got)
	}
}

func TestEndUsersCannotLockAdminsOut_M2(t *testing.T) {
	t.Parallel()
	env := newTeamEnv(t, withTier("starter"))
	viewer, _ := newKeyClients(t, env.Server, &granaryv1.CreateApiKeyRequest{Grants: roleGrants("viewer")})
	user := env.token(&granaryv1.TokenScope{CallsPerMinute: 1000})
	if _, err := env.Operator.Admin.UpdateTenant(t.Context(), &granaryv1.UpdateTenantRequest{Name: "dev",
		LimitOverrides: &granaryv1.TenantLimits{ApiCallsPerHour: 200}}); err != nil {
		t.Fatal(err)
	}
	for _, call := range []func() string{
		func() string { return env.find(viewer, "") },
		func() string { return env.find(user, "") },
		func() string { // end users cause these calls, although an admin makes them
			_, err := env.Access.CreateScopedToken(t.Context(), &granaryv1.CreateScopedTokenRequest{Scope: &granaryv1.TokenScope{KnowledgeBases: []string{teamKB}}})
			return reasonOrNone(t, err)
		},
	} {
		for n := 0; call() != apierror.ReasonCallLimit; n++ {
			if n > 600 {
				t.Fatal("the limit is never reached")
			}
		}
	}
	for i := range 20 {
		if got := rejectionReason(t, env.Clients); got != "" {
			t.Fatalf("call %d of an admin: %s", i+1, got)
		}
	}
}

func TestOneEndUserCannotLockOutTheOthers_M4(t *testing.T) {
	t.Parallel()
	env := newTeamEnv(t, withTier("starter"))
	ok(env.Operator.Admin.UpdateTenant(t.Context(), &granaryv1.UpdateTenantRequest{Name: "dev",
		LimitOverrides: &granaryv1.TenantLimits{ApiCallsPerHour: 200, VectorOperationsPerMinute: 20}}))(t)
	search := func(c *nodetest.Clients, n int) error {
		_, err := c.Search.Search(t.Context(), &granaryv1.SearchRequest{
			KnowledgeBase: teamKB,
			Query:         fmt.Sprint("plan ", n),
			Retrieval:     &granaryv1.RetrievalConfig{Mode: granaryv1.SearchMode_SEARCH_MODE_VECTOR.Enum()},
		})
		return err
	}
	reasons := make(map[string]bool)
	for n := range 250 { // a new token for each search
		r, err := env.Access.CreateScopedToken(
			t.Context(),
			&granaryv1.CreateScopedTokenRequest{
				Scope: &granaryv1.TokenScope{KnowledgeBases: []string{teamKB}, User: "u1"},
			},
		)
		if err == nil {
			err = search(nodetest.Dial(t, env.URL, r.GetToken()), n)
		}
		reasons[reasonOrNone(t, err)] = true
	}
	if !reasons[apierror.ReasonCallLimit] || !reasons[apierror.ReasonVectorLimit] {
		t.Errorf("the first user met only %v", reasons)
	}
	if err := search(env.token(&granaryv1.TokenScope{User: "u2"}), -1); err != nil {
		t.Errorf("the first search of a second user: %v", err)
	}
}
