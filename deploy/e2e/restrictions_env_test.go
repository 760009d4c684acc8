package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/connector/connectortest"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
	"granary.dev/granary/internal/testkit/oidctest"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Every rule admits the first user and excludes the second. The sources of connectors admit both.
const (
	admittedUser = "u1@example.com"
	excludedUser = "u2@example.com"
)

// typedRule is an access rule as somebody would type it.
type typedRule struct {
	Name      string
	ID        string
	Allow     [][]string
	Deny      []string
	Ambiguous bool // a route may refuse it
	Long      bool // only the long tier uses it
}

func (r typedRule) message() *granaryv1.AccessRule {
	if len(r.Allow) == 0 && len(r.Deny) > 0 {
		r.Allow = [][]string{{"everyone"}}
	}

	rule := &granaryv1.AccessRule{Id: r.ID, Deny: r.Deny}
	for _, list := range r.Allow {
		rule.Allow = append(rule.Allow, &granaryv1.AllowList{Principals: list})
	}
	return rule
}

func (r typedRule) flags() (flags []string) {
	if r.ID != "" {
		flags = append(flags, "--rule", r.ID)
	}
	if len(r.Allow) > 0 {
		for _, principal := range r.Allow[0] {
			flags = append(flags, "--allow", principal)
		}
		for _, list := range r.Allow[1:] {
			flags = append(flags, "--require", strings.Join(list, ", "))
		}
	}
	for _, principal := range r.Deny {
		flags = append(flags, "--deny", principal)
	}
	return flags
}

// restrictionEnv is a server with an LLM, a website, and the files that routes upload. Its tests run one at a time.
type restrictionEnv struct {
	user
	llm   *llmtest.Server
	idp   *oidctest.Provider // the tenant's own
	site  string
	rules []typedRule

	appTokens map[string]string // by member

	kbCount int
	tokens  map[string]string // by user
}

func newRestrictionEnv(t *testing.T) *restrictionEnv {
	env := &restrictionEnv{llm: llmtest.Start(t, "It is so [1]."), tokens: map[string]string{}}
	env.appTokens = map[string]string{}
	env.site = connectortest.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/" {
			http.NotFound(w, r)
			return
		}
		fmt.Fprint(w, "<html><h1>Pay</h1><p>The text of a page.</p></html>")
	}) + "/"

	data, err := os.ReadFile("testdata/access_rules.json")
	if err := errors.Join(err, json.Unmarshal(data, &env.rules)); err != nil {
		t.Fatal(err)
	}
	env.rules = slices.DeleteFunc(env.rules, func(r typedRule) bool { return testsize.Of(false, r.Long) })

	dir := t.TempDir()
	files := map[string]string{
		"key": llmtest.Key,
		"granary.yaml": fmt.Sprintf("answers: {provider: openai, url: %q, model: small, api_key_file: %q}\n",
			env.llm.URL, filepath.Join(dir, "key")),
		"folder/pay.md": "The text of a file.",
		"pay.csv":       "id,body\n1,The text of a row.\n",
		"pay.zip":       string(parsetest.MakeZip(t, parsetest.Entry{Name: "pay.md", Data: "Packed text."})),
		"questions.txt": "How is the salary paid?\n",
	}
	for i := range 8 { // enough for clients to upload in batches
		files[fmt.Sprintf("folder/%d.txt", i)] = fmt.Sprint("The text of file ", i)
	}
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(
			os.MkdirAll(filepath.Dir(path), 0o700),
			os.WriteFile(path, []byte(text), 0o600),
		); err != nil {
			t.Fatal(err)
		}
	}

	env.user = newUser(t, "--allow-loopback", "--config", filepath.Join(dir, "granary.yaml"))
	env.dir = dir
	env.run(0, "", "group", "set", "hr", "user:"+admittedUser)
	env.run(0, "", "group", "set", "temps", "user:"+excludedUser)
	env.run(0, "", "group", "set", "employees", "group:hr", "group:temps")

	env.idp = oidctest.Start(t)
	env.run(0, "", "sso", "set", "--issuer", env.idp.URL, "--email-claim", "email", "--map-role", "staff=viewer")
	return env
}

// scenario is one rule in a knowledge base of its own. It replaces these placeholders in steps:
//
//	{kb}, {doc}                 the knowledge base's id, and the name of its document "pay"
//	{dir}                       the folder with the files
//	{site}                      the address of a website with one page
//	{type}, {settings}          a connector, by default for that website
//	{token}                     the credential of requests, by default an admin's
//	{rule}                      the rule as JSON, or as flags in a command
//	{user}, {filter}, {hidden}  the restriction of a read
type scenario struct {
	*restrictionEnv
	rule   typedRule
	values map[string]string

	answer   string // what the user says when asked; "" in a script
	messages string // the warnings and other output of the steps so far
}

func (env *restrictionEnv) newScenario(t *testing.T, rule typedRule) *scenario {
	s := &scenario{restrictionEnv: env, rule: rule, values: map[string]string{
		"{site}":     env.site,
		"{dir}":      env.dir,
		"{type}":     "website",
		"{settings}": toJSON(map[string]string{"url": env.site}),
		"{token}":    env.server.token(),
	}}
	s.mustApply(t, sequence{
		useAnotherKB,
		viaRPC("KnowledgeBaseService/CreateKnowledgeBase", `"knowledgeBaseId": "{kb}"`),
		viaRPC("AccessRuleService/SetAccessRule",
			`"knowledgeBase": "{kb}", "rule": {"id": "hr-only", "allow": [{"principals": ["group:hr"]}]}`),
	})
	return s
}

func (s *scenario) expand(template string) string {
	pairs := []string{
		"{rule}",
		toJSON(s.rule.message()),
		"{doc}",
		"knowledgeBases/" + s.values["{kb}"] + "/documents/pay",
	}
	for placeholder, value := range s.values {
		pairs = append(pairs, placeholder, value)
	}
	return strings.NewReplacer(pairs...).Replace(template)
}

// finds reports whether a user finds any document. All documents of inbound routes have the word "text".
func (s *scenario) finds(t *testing.T, user string) bool {
	found, err := s.server.clients().search.Search(t.Context(), &granaryv1.SearchRequest{
		KnowledgeBase: s.values["{kb}"],
		Query:         "text",
		AsUser:        &granaryv1.EndUser{User: user},
	})
	if err != nil {
		t.Fatal(err)
	}
	return len(found.GetHits()) > 0
}

// read runs steps until one fails. It returns the response or error of the last, and what that step sent to the LLM.
func (s *scenario) read(t *testing.T, route sequence) (text string, err error) {
	own := &scenario{restrictionEnv: s.restrictionEnv, rule: s.rule, values: maps.Clone(s.values)}
	for _, step := range route {
		earlier := len(s.llm.Requests())
		text, err = step.run(t, own)
		for _, request := range s.llm.Requests()[earlier:] {
			text += request.Prompt()
		}

		if err != nil {
			return fmt.Sprintf("%s: %v\n%s", step.route, err, text), err
		}
	}
	return text, nil
}

func toJSON(value any) string {
	data, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(data)
}
