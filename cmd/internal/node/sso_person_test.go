package node_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect/v2"
	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/testkit/apptest"
	"granary.dev/granary/internal/testkit/oidctest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const marriedAddress = "ada.king@example.com"

var personRules = map[string]*v1.AccessRule{
	"sales":    inlineRule(nil, []string{"group:sales"}),
	"legal":    inlineRule(nil, []string{"group:legal"}),
	"mentors":  inlineRule(nil, []string{"group:mentors"}),
	"king":     inlineRule(nil, []string{"user:" + marriedAddress}),
	"notlegal": inlineRule([]string{"group:legal"}, []string{"everyone"}),
	"notada":   inlineRule([]string{"user:" + adaAddress}, []string{"everyone"}),
}

// budgetSearch returns the text of the response to a search for all budgets.
type budgetSearch func() string

func searchWith(t *testing.T, c *nodetest.Clients) budgetSearch {
	return func() string {
		return fmt.Sprint(c.Search.Search(t.Context(), &v1.SearchRequest{KnowledgeBase: "wiki", Query: "budget"}))
	}
}

func budgetsWhere(isFound func(id string) bool) string {
	return strings.Join(
		slices.DeleteFunc(slices.Sorted(maps.Keys(personRules)), func(id string) bool { return !isFound(id) }),
		" ",
	)
}

// awaitBudgets waits until a search finds exactly these documents of personRules.
func awaitBudgets(t *testing.T, credential string, s budgetSearch, want string) {
	t.Helper()
	nodetest.Await(t, fmt.Sprintf("the %s finds %q", credential, want), func() bool {
		found := s()
		return budgetsWhere(func(id string) bool { return strings.Contains(found, "budget of "+id) }) == want
	})
}

// expectAccess checks the explanation for an address, and that each credential agrees with it.
func (c *company) expectAccess(address, want string, credentials map[string]budgetSearch) {
	c.t.Helper()
	nodetest.Await(c.t, fmt.Sprintf("the explanation for %s is %q", address, want), func() bool {
		return want == budgetsWhere(func(id string) bool {
			req := &v1.ExplainAccessRequest{
				Document: "knowledgeBases/wiki/documents/" + id,
				AsUser:   &v1.EndUser{User: address},
			}
			return ok(c.Rules.ExplainAccess(c.t.Context(), req))(c.t).GetVisible()
		})
	})

	scope := &v1.TokenScope{KnowledgeBases: []string{"wiki"}, User: address, CallsPerMinute: 1_000_000}
	awaitBudgets(c.t, "scoped token", searchWith(c.t, mint(c.t, c.URL, c.Clients, scope)), want)
	for name, s := range credentials {
		awaitBudgets(c.t, name, s, want)
	}
}

// credentialsOf returns a session, an app that it has connected, and a token of the same account.
func (c *company) credentialsOf(account, session string) map[string]budgetSearch {
	app := apptest.Register(c.t, c.URL, "none")
	tokens := app.Connect(session, "/mcp")
	return map[string]budgetSearch{
		"session": searchWith(c.t, c.as(session)),
		"app":     func() string { return searchBudgets(app, tokens.Access).Body },
		"token":   searchWith(c.t, c.as(c.idToken(account))),
	}
}

func converse(t *testing.T, c *nodetest.Clients, question string) {
	t.Helper()
	ok(
		ask(
			t.Context(),
			c,
			&v1.AskRequest{KnowledgeBase: "wiki", Question: question, ConversationId: uuid.NewString()},
		),
	)(
		t,
	)
}

// expectHistory checks that a person and the export of their address have one conversation, with this question.
func (c *company) expectHistory(address, token, question string) {
	c.t.Helper()
	ctx := c.t.Context()
	own := ok(c.as(token).Chats.ListConversations(ctx, &v1.ListConversationsRequest{}))(c.t).GetConversations()

	// Of several holders of an address, the present one is the last.
	export, err := c.Erasures.ExportEndUser(ctx, &v1.ExportEndUserRequest{User: address})
	if err != nil {
		names := candidatesOf(c.t, err)
		export = ok(c.Erasures.ExportEndUser(ctx, &v1.ExportEndUserRequest{User: names[len(names)-1]}))(c.t)
	}

	exported := export.GetConversations()
	if len(own) != 1 || own[0].GetTitle() != question || len(exported) != 1 ||
		!strings.Contains(exported[0].String(), question) {
		c.t.Errorf("%s has %v, and exports %v, want %q", address, own, exported, question)
	}
}

// The model in directory_model_test.go varies the events. This test varies the credential.
func TestEveryCredentialOfAPersonHasTheSameDocumentsAndConversations_M9_M7(t *testing.T) {
	t.Parallel()
	model := llmtest.Start(t, "")
	model.Say("It is small [1].")
	c, ctx := newCompany(t, oidctest.Entra, recheckOften, withLLM(model)), t.Context()
	addBudgets(t, c.Clients, "wiki", personRules)

	// She joins. The credentials from this day stay in use throughout.
	password := c.Join(t, adaAddress, "viewer", "mentors")
	session := c.signIn("ada")
	ada := c.credentialsOf("ada", session)
	ada["password"] = searchWith(t, c.as(password))
	c.expectAccess(adaAddress, "mentors notlegal sales", ada)
	converse(t, c.as(password), "What is my budget?")
	c.expectHistory(adaAddress, session, "What is my budget?")

	// She changes department, and then her address. The denial of the old one stays.
	c.idp.ChangeAccount("ada", func(a *oidctest.Account) { a.Groups = []string{"legal"} })
	c.expectAccess(adaAddress, "legal mentors", ada)
	c.idp.ChangeAccount("ada", func(a *oidctest.Account) { a.Email, a.Username = marriedAddress, marriedAddress })
	c.signIn("ada")
	c.expectAccess(marriedAddress, "king legal mentors", ada)

	// A colleague gets her old address while she is still here.
	c.idp.SetAccount(oidctest.Account{ID: "second", Email: adaAddress, Groups: []string{"sales"}})
	second := c.signIn("second")
	c.expectAccess(adaAddress, "notlegal sales", c.credentialsOf("second", second))
	c.expectAccess(marriedAddress, "king legal mentors", ada)
	converse(t, c.as(second), "Is there a budget for desks?")
	c.expectHistory(marriedAddress, session, "What is my budget?")

	// She leaves. The provider ends what it gave, and an admin the rest.
	c.idp.ChangeAccount("ada", func(a *oidctest.Account) { a.Disabled = true })
	c.awaitCode(session, connect.CodeUnauthenticated)
	awaitBudgets(t, "app", ada["app"], "")
	c.expectAccess(marriedAddress, "king mentors", map[string]budgetSearch{"password": ada["password"]})
	deactivate := &v1.UpdateMemberRequest{
		Name:        marriedAddress,
		Deactivated: true,
		UpdateMask:  &fieldmaskpb.FieldMask{Paths: []string{"deactivated"}},
	}
	ok(c.Members.UpdateMember(ctx, deactivate))(t)
	c.expectAccess(marriedAddress, "", ada)

	// Her last address is reused too. It opens nothing before her erasure, and nothing of hers afterwards.
	c.idp.SetAccount(oidctest.Account{ID: "third", Email: marriedAddress})
	c.expectNoSignIn("third", apierror.ReasonSSORejected)
	awaitBudgets(t, "newcomer's token", searchWith(t, c.as(c.idToken("third"))), "")
	if erased := ok(
		c.Erasures.EraseEndUser(ctx, &v1.EraseEndUserRequest{User: marriedAddress}),
	)(
		t,
	); !regexp.MustCompile(
		`conversations: *1\b`,
	).MatchString(
		erased.String(),
	) {
		t.Errorf("erased: %v", erased)
	}
	third := c.signIn("third")
	c.expectAccess(marriedAddress, "notada notlegal", c.credentialsOf("third", third))
	converse(t, c.as(third), "Who approves the budget?")

	for name, s := range ada {
		awaitBudgets(t, "leaver's "+name, s, "")
	}
	c.Restart()
	c.expectHistory(marriedAddress, third, "Who approves the budget?")
	c.expectHistory(adaAddress, second, "Is there a budget for desks?")
}

func TestWithoutAPresetTokensAddDenialsAndNoAccess_M9_M7(t *testing.T) {
	t.Parallel()
	s, idp := nodetest.Start(t, allowLoopback), oidctest.Start(t)
	addBudgets(t, s.Clients, "wiki", personRules)
	settings := providerSettings(idp)
	settings.UseIdToken = true
	mustSetProvider(t, s.Clients, settings)
	dial := func(claims oidctest.Claims) *nodetest.Clients {
		all := oidctest.Claims{"aud": "console", "sub": "u1", "roles": "viewer", "email": adaAddress}
		maps.Copy(all, claims)
		return nodetest.Dial(t, s.URL, "dev~"+idp.Sign(all))
	}

	// She creates a key before she is a member.
	create := &v1.CreateApiKeyRequest{Grants: []*v1.AccessGrant{{Role: "admin"}}}
	key := ok(dial(oidctest.Claims{"roles": "admin"}).Access.CreateApiKey(t.Context(), create))(t).GetApiKey().GetName()
	awaitBudgets(t, "unverified address", searchWith(t, dial(nil)), "notlegal")
	password := searchWith(t, nodetest.Dial(t, s.URL, s.Join(t, adaAddress, "viewer", "mentors")))
	if m := ok(
		s.Members.GetMember(t.Context(), &v1.GetMemberRequest{Name: adaAddress}),
	)(
		t,
	).GetMember(); !slices.Contains(
		m.GetApiKeys(),
		key,
	) {
		t.Errorf("her keys are %v", m.GetApiKeys())
	}

	awaitBudgets(t, "password", password, "mentors notlegal")
	awaitBudgets(
		t,
		"token",
		searchWith(t, dial(oidctest.Claims{"email_verified": true, "groups": "legal"})),
		"legal mentors",
	)
	awaitBudgets(t, "password", password, "mentors")
	awaitBudgets(
		t,
		"token without an address",
		searchWith(t, dial(oidctest.Claims{"email": nil, "groups": "sales"})),
		"sales",
	)
	awaitBudgets(
		t,
		"other account",
		searchWith(t, dial(oidctest.Claims{"email_verified": true, "sub": "u2", "groups": "sales"})),
		"sales",
	)
}

func TestAfterARemovalOnlyApplicationsHaveTheGrantsOfTheAddress_M9_M7(t *testing.T) {
	t.Parallel()
	c := newCompany(t, oidctest.Standard)
	c.settings.Roles, c.settings.EmailClaim = map[string]string{"staff": "viewer"}, "email"
	c.save()
	addBudgets(t, c.Clients, "wiki", personRules)

	c.Join(t, marriedAddress, "viewer")
	ok(c.Members.DeleteMember(t.Context(), &v1.DeleteMemberRequest{Name: "members/" + marriedAddress}))(t)
	c.expectAccess(marriedAddress, "king notada notlegal", nil)

	staff := oidctest.Claims{"roles": []string{"staff"}}
	c.idp.SetAccount(oidctest.Account{ID: "next", Email: marriedAddress, Claims: staff})
	awaitBudgets(t, "token of another account", searchWith(t, c.as(c.idToken("next"))), "notada notlegal")

	c.signIn("next")
	c.expectAccess(marriedAddress, "notada notlegal", nil)
}
