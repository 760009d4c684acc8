package node_test

import (
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/llm/llmtest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func unlimitedPublicKey(t *testing.T, admin *nodetest.Clients, base string) string {
	return ok(admin.Access.CreatePublicKey(t.Context(), &granaryv1.CreatePublicKeyRequest{
		KnowledgeBase: base,
		Limits: &granaryv1.PublicKeyLimits{
			CallsPerMinute: 1_000_000,
			AnswersPerDay:  1_000_000,
		},
	}))(t).GetApiKey().GetPublicKey().GetKey()
}

func (env teamEnv) publicKey(filter string, limits *granaryv1.PublicKeyLimits) (key, name string) {
	k := ok(
		env.Access.CreatePublicKey(
			env.t.Context(),
			&granaryv1.CreatePublicKeyRequest{KnowledgeBase: teamKB, Filter: filter, Limits: limits},
		),
	)(
		env.t,
	).GetApiKey()
	return k.GetPublicKey().GetKey(), k.GetName()
}

// visit searches or asks as a browser does, and returns the status, the CORS header and the body.
func (env teamEnv) visit(key string, chat bool, header, value string) string {
	method, field := "SearchService/Search", "query"
	if chat {
		method, field = "AskService/Ask", "question"
	}
	body := strings.NewReader(fmt.Sprintf(`{"knowledgeBase": %q, %q: "budget"}`, teamKB, field))
	req := ok(
		http.NewRequestWithContext(env.t.Context(), http.MethodPost, env.URL+"/granary.v1."+method+"?public", body),
	)(
		env.t,
	)
	req.Header, req.Close = http.Header{"Authorization": {"Bearer " + key}, header: {value}}, true
	res := ok(http.DefaultClient.Do(req))(env.t)
	defer res.Body.Close()
	return fmt.Sprintf("%d [%s] %s",
		res.StatusCode, res.Header.Get("Access-Control-Allow-Origin"), ok(io.ReadAll(res.Body))(env.t))
}

// admitted counts a visitor's requests up to the first one that is refused for a reason. The visitor writes a new
// address into X-Forwarded-For each time, to which a proxy appends the one that it sees.
func (env teamEnv) admitted(key string, chat bool, seen, reason string) int {
	env.t.Helper()
	for n := range 200 {
		forwarded := fmt.Sprintf("198.51.100.%d, %s", n, strings.ReplaceAll(seen, "N", fmt.Sprint(n)))
		if got := env.visit(key, chat, "X-Forwarded-For", forwarded); strings.Contains(got, reason) {
			return n
		} else if !strings.Contains(got, "red.txt") {
			env.t.Fatal(got)
		}
	}
	env.t.Fatalf("%s never meets %s", seen, reason)
	return 0
}

func behindProxy(c *node.Config) { c.TrustedProxies = []string{"127.0.0.1/32"} }

func TestAPublicKeyFindsOnlyDocumentsWithoutARule_M5(t *testing.T) {
	t.Parallel()
	env := newTeamEnv(t)
	env.put("staff", "red", "The budget is for all staff.")
	ok(env.Documents.UpdateDocument(t.Context(), &granaryv1.UpdateDocumentRequest{
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"access"}},
		Document:   &granaryv1.Document{Name: teamDocument("staff"), Access: inlineRule(nil, []string{"everyone"})},
	}))(t)
	key, _ := env.publicKey(redOnly, &granaryv1.PublicKeyLimits{CallsPerMinute: 1_000_000})
	public, anonymous := nodetest.Dial(t, env.URL, key), env.token(&granaryv1.TokenScope{Filter: redOnly})
	for range 3 { // the later rounds are answered from the cache
		if token, key := env.find(anonymous, ""), env.find(public, ""); token != "red staff" || key != "red" {
			t.Errorf("an anonymous token finds %q, and the key %q", token, key)
		}
	}
	if got := fmt.Sprint(env.open(public, "staff", 0)); strings.Count(got, "not_found") != 5 {
		t.Error(got)
	}
	env.opensOnlyWhatItFinds(public)

	_, secret := newKeyClients(t, env.Server, &granaryv1.CreateApiKeyRequest{Grants: roleGrants("admin")})
	for _, wrong := range []string{"grnp_dev_" + path.Base(secret), key + "a", "grnp_", strings.Replace(key, "_dev_", "_other_", 1)} {
		if got := env.find(nodetest.Dial(t, env.URL, wrong), ""); got != apierror.ReasonUnauthenticated {
			t.Errorf("%s finds %q", wrong, got)
		}
	}
	bound, _ := env.publicKey("", &granaryv1.PublicKeyLimits{AllowedOrigins: []string{"https://docs.example.com"}})
	for _, c := range [][3]string{
		{bound, "https://docs.example.com", "200 [https://docs.example.com]"}, {bound, env.URL, "200"}, {bound, "", "403"},
		{bound, "https://other.example.com", "403"}, {env.Token, "https://docs.example.com", "403 []"},
	} {
		if got := env.visit(c[0], false, "Origin", c[1]); !strings.HasPrefix(got, c[2]) {
			t.Errorf("%.5s from %q: %s", c[0], c[1], got)
		}
	}
	preflight := ok(
		http.NewRequestWithContext(
			t.Context(),
			http.MethodOptions,
			env.URL+"/granary.v1.SearchService/Search?public",
			nil,
		),
	)(
		t,
	)
	preflight.Header, preflight.Close = http.Header{
		"Origin":                        {"https://docs.example.com"},
		"Access-Control-Request-Method": {"POST"},
	}, true
	if res := ok(http.DefaultClient.Do(preflight))(t); res.StatusCode != http.StatusNoContent {
		t.Errorf("the preflight: %s", res.Status)
	}
	ok(env.KBs.DeleteKnowledgeBase(t.Context(), &granaryv1.DeleteKnowledgeBaseRequest{Name: teamKB}))(t)
	nodetest.Await(
		t,
		"the end of the key",
		func() bool { return env.find(public, "") == apierror.ReasonUnauthenticated },
	)
}

func TestOneVisitorCannotUseUpTheCallsOfOthers_M5(t *testing.T) {
	t.Parallel()
	direct := newTeamEnv(t)
	key, _ := direct.publicKey("", &granaryv1.PublicKeyLimits{CallsPerMinute: 3})
	direct.admitted(key, false, "192.0.2.N", apierror.ReasonCallLimit) // no proxy is trusted, so these are one visitor

	env, hour := newTeamEnv(t, withTier("starter"), behindProxy), time.Now().UTC().Hour()
	key, _ = env.publicKey("", nil)
	ok(
		env.Operator.Admin.UpdateTenant(
			t.Context(),
			&granaryv1.UpdateTenantRequest{Name: "dev", LimitOverrides: &granaryv1.TenantLimits{ApiCallsPerHour: 200}},
		),
	)(
		t,
	)
	for _, visitor := range []string{"2001:db8::N", "192.0.2.1"} {
		if n := env.admitted(
			key,
			false,
			visitor,
			apierror.ReasonCallLimit,
		); n != 40 &&
			time.Now().UTC().Hour() == hour {
			t.Errorf("%s made %d of 200 calls", visitor, n)
		}
	}
}

func TestTheChatBudgetIsSharedAndSurvivesARestart_M5(t *testing.T) {
	t.Parallel()
	env := newTeamEnv(t, withLLM(llmtest.Start(t, "It is approved [1].")), behindProxy)
	day := time.Now().UTC().Day()
	key, name := env.publicKey("", &granaryv1.PublicKeyLimits{CallsPerMinute: 1_000_000})
	got := []int{env.admitted(key, true, "192.0.2.1", apierror.ReasonChatDisabled)}
	ok(env.Access.UpdatePublicKey(t.Context(), &granaryv1.UpdatePublicKeyRequest{
		Name:       name,
		Limits:     &granaryv1.PublicKeyLimits{AnswersPerDay: 10},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"answers_per_day"}},
	}))(t)
	public := nodetest.Dial(t, env.URL, key)
	nodetest.Await(t, "the budget", func() bool {
		return ok(public.Access.WhoAmI(t.Context(), &granaryv1.WhoAmIRequest{}))(t).GetAnswersConfigured()
	})
	got = append(got, env.admitted(key, true, "192.0.2.1", apierror.ReasonChatBudget))
	env.Restart()
	got = append(
		got,
		env.admitted(key, true, "192.0.2.1", apierror.ReasonChatBudget),
		env.admitted(key, true, "203.0.113.N", apierror.ReasonChatBudget),
	)
	if fmt.Sprint(got) != "[0 2 0 8]" && time.Now().UTC().Day() == day {
		t.Errorf("answers without a budget, for one visitor, for the same after a restart, and for all others: %v", got)
	}
}

func TestTheAssistantIsConfiguredOnTheServer_M5(t *testing.T) {
	t.Parallel()
	var prompt atomic.Value
	model := llmtest.Start(t, "")
	model.SetHandler(func(w http.ResponseWriter, _ *http.Request, q llmtest.Request) {
		prompt.Store(fmt.Sprint(q.Messages))
		llmtest.Begin(w)
		llmtest.Piece(w, "It is approved [1].")
		llmtest.End(w)
	})
	env := newTeamEnv(t, withLLM(model))
	ok(env.KBs.UpdateKnowledgeBase(t.Context(), &granaryv1.UpdateKnowledgeBaseRequest{
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"config.assistant"}},
		KnowledgeBase: &granaryv1.KnowledgeBase{
			Name: teamKB,
			Config: &granaryv1.Config{Assistant: &granaryv1.AssistantConfig{
				Instructions: new("STORED"), StarterQuestions: new("Who?\r\n\n When? ")}},
		},
	}))(t)
	public := nodetest.Dial(t, env.URL, unlimitedPublicKey(t, env.Clients, teamKB))
	token := env.token(&granaryv1.TokenScope{})
	for i, c := range []struct {
		who                          *nodetest.Clients
		question, instructions, want string
	}{
		{public, "budget", "", "STORED"}, {token, "budget", "", "STOREDSTYLED"}, {public, "Thanks!", "", ""},
		{public, "budget", "REPLACED", apierror.ReasonPermission}, {token, "budget", "REPLACED", apierror.ReasonPermission},
		{env.token(&granaryv1.TokenScope{AllowInstructions: true}), "budget", "REPLACED", "REPLACEDSTYLED"},
	} {
		prompt.Store("")
		a, err := ask(t.Context(), c.who, &granaryv1.AskRequest{
			KnowledgeBase: teamKB,
			Question:      c.question,
			Style:         "STYLED",
			Instructions:  c.instructions,
		})
		got := reasonOrNone(t, err)
		for _, word := range []string{"STORED", "REPLACED", "STYLED"} {
			got += strings.Repeat(word, strings.Count(prompt.Load().(string), word))
		}
		if got != c.want || strings.Contains(a.found.String(), "STORED") {
			t.Errorf("case %d: %q, want %q; found %v", i, got, c.want, a.found)
		}
	}
	if _, err := ask(
		t.Context(),
		public,
		&granaryv1.AskRequest{KnowledgeBase: teamKB, Question: "budget", Research: new(true)},
	); reasonOrNone(
		t,
		err,
	) != apierror.ReasonResearchNotAllowed {
		t.Errorf("research with a public key: %v", err)
	}
	shown := ok(public.KBs.GetAssistant(t.Context(), &granaryv1.GetAssistantRequest{KnowledgeBase: teamKB}))(t)
	if got := strings.Join(shown.GetStarterQuestions(), "|"); got != "Who?|When?" {
		t.Error(got)
	}
	nodetest.Await(t, "three searches, and none for the thanks", func() bool {
		q := ok(
			env.Quality.ListFrequentQueries(t.Context(), &granaryv1.ListFrequentQueriesRequest{KnowledgeBase: teamKB}),
		)(
			t,
		).GetQueries()
		return len(q) == 1 && q[0].GetSearches() == 3
	})
}

func TestASearchBoxGetsCompletionsAndAnchors_M5(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	createKB(t, s, "docs")
	s.Settle(
		t,
		s.AddText(
			t,
			"docs",
			"a.html",
			`<h1>Café</h1><p>One.<h2 id="a b">Cards</h2><p>Two.<section id="c"><span id="x"></span><h2>Proxies</h2><p>Three.</section>
		<a name="d"></a><h2>Old</h2><p>Four.<h2><span id="é">Wiki</span></h2><p>Five.<h3>Plain</h3><p>Six.`,
		).GetName(),
	)
	s.Settle(t, s.AddText(t, "docs", "b.md", "# Travel\n\nTake a car.").GetName())
	const page = "Café# Cards#a%20b Proxies#c Old#d Wiki#%C3%A9 Plain#%C3%A9 "
	for query, want := range map[string]string{"prox": page, "prox ": "", "car": "# Travel# " + page} { //nolint:gocritic // the space ends the word
		got := ""
		for _, h := range ok(s.Search.Search(t.Context(), &granaryv1.SearchRequest{
			KnowledgeBase: "docs",
			Query:         query,
			AsYouType:     true,
			Retrieval: &granaryv1.RetrievalConfig{
				Mode:          granaryv1.SearchMode_SEARCH_MODE_KEYWORD.Enum(),
				TypoTolerance: new(false),
			},
		}))(t).GetHits() {
			for _, section := range h.GetSections() {
				got += strings.TrimSpace(
					h.GetText()[section.GetStart():section.GetBodyStart()],
				) + "#" + section.GetAnchor() + " "
			}
		}
		if got != want {
			t.Errorf("%q: %q, want %q", query, got, want)
		}
	}
}
