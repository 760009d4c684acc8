package node_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"granary.dev/granary/client"
	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	chatPath   = "/v1/chat/completions"
	searchPath = "/granary.v1.SearchService/Search"
	askPath    = "/granary.v1.AskService/Ask"

	officeSearch = `{"knowledgeBase": "handbook", "query": "office"}`
	titleTask    = "### Task:\nName this chat, as {\"title\": \"…\"}.\n" +
		"### Chat History:\n<chat_history>\nASSISTANT: Your severance is in the office.\n</chat_history>"
)

// request returns the status, the headers and the body of a response. headers has names and values in turn.
func (env *botEnv) request(token, method, path, body string, headers ...string) string {
	env.Helper()
	req := ok(http.NewRequestWithContext(env.Context(), method, env.server.URL+path, strings.NewReader(body)))(env)
	req.Header.Set("Authorization", "Bearer "+token)
	if strings.HasPrefix(body, "--form") {
		req.Header.Set("Content-Type", "multipart/form-data; boundary=form")
	} else if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	for i := 0; i < len(headers); i += 2 {
		req.Header.Add(headers[i], headers[i+1])
	}

	req.Close = true
	res := ok(http.DefaultClient.Do(req))(env)
	defer func() { _ = res.Body.Close() }()
	return fmt.Sprintf("status %d\n%v\n%s", res.StatusCode, res.Header, ok(io.ReadAll(res.Body))(env))
}

// chat sends one user message to the handbook.
func (env *botEnv) chat(token, message string, headers ...string) string {
	body := fmt.Sprintf(`{"model": "handbook", "messages": [{"role": "user", "content": %s}]}`,
		ok(json.Marshal(message))(env))
	return env.request(token, http.MethodPost, chatPath, body, headers...)
}

// searchFor searches the handbook with one Granary-Member header for each value.
func (env *botEnv) searchFor(token string, values ...string) string {
	var headers []string
	for _, value := range values {
		headers = append(headers, "Granary-Member", value)
	}
	return env.request(token, http.MethodPost, searchPath, officeSearch, headers...)
}

func (env *botEnv) scopedToken(id string) string {
	req := &v1.CreateScopedTokenRequest{Scope: &v1.TokenScope{KnowledgeBases: []string{id}}}
	return ok(env.server.Access.CreateScopedToken(env.Context(), req))(env).GetToken()
}

func (env *botEnv) lastPrompt() string {
	asked := env.model.Requests()
	return asked[len(asked)-1].Prompt()
}

func TestL12_AHeaderNamesTheMember(t *testing.T) {
	t.Parallel()
	env := newBotEnv(t)
	strict := env.admin("", "key create --require-member --all-documents")
	env.expect(env.admin("", "key list"), "acts only for members", "can act for members")
	env.server.Restart() // the requirement is stored

	for _, key := range []string{env.key, strict} {
		env.expect(env.searchFor(key, "Ada@Example.com"), "payroll")
		env.expect(env.searchFor(key, "bob@example.com"), "kettle", "-payroll")
		env.expect(env.searchFor(key, "left@example.com"), "MEMBER_DEACTIVATED")
		for _, stranger := range []string{"newcomer@example.com", "%61da@example.com"} {
			env.expect(env.searchFor(key, stranger), "MEMBER_REQUIRED")
		}

		for _, values := range [][]string{
			{""}, {"{{USER_EMAIL}}"}, {"ada%40example.com"}, {"ada@example.com, bob@example.com"},
			{"bob@example.com", "ada@example.com"}, {"", "ada@example.com"},
		} {
			env.expect(env.searchFor(key, values...), "status 400", "MEMBER_HEADER_INVALID")
		}

		// The header cannot change or widen what the bearer token says.
		bob := client.ForMember(key, "bob@example.com")
		env.expect(env.searchFor(bob), "kettle", "-payroll")
		env.expect(env.searchFor(bob, "bob@example.com"), "kettle", "-payroll")
		env.expect(env.searchFor(bob, "ada@example.com"), "MEMBER_HEADER_INVALID")
		env.expect(env.searchFor(client.ForPublic(key, "ada@example.com"), "ada@example.com"), "kettle", "-payroll")

		env.expect(env.request(key, http.MethodGet, "/v1/models", "", "Granary-Member", ""), "handbook", "legal")
		env.expect(env.request(key, http.MethodGet, "/v1/models", "", "Granary-Member", "bob@example.com"),
			"handbook", "-legal")
	}

	env.expect(env.searchFor(env.key), "payroll")
	env.expect(env.searchFor(strict), "MEMBER_HEADER_INVALID")
	env.expect(env.chat(strict, botQuestion), "status 400", "MEMBER_HEADER_INVALID")
	env.expect(env.chat(env.key, botQuestion, "X-Granary-Member", "bob@example.com"), "status 400")
	for _, misspelled := range []string{"X-Granary-Member", "Granary_Member"} {
		env.expect(env.request(env.key, http.MethodPost, searchPath, officeSearch, misspelled, "bob@example.com"),
			"MEMBER_HEADER_INVALID")
	}
	env.expect(env.request(strict, http.MethodGet, "/v1/models/handbook", "", "Granary-Member", "bob@example.com"),
		"status 200")
	env.expect(env.request(strict, http.MethodGet, "/v1/models/legal", "", "Granary-Member", "bob@example.com"),
		"-status 200")

	env.expect(env.chat(strict, botQuestion, "Granary-Member", "ada@example.com"), "status 200")
	env.expect(env.lastPrompt(), "payroll")
	env.expect(env.chat(strict, botQuestion, "Granary-Member", "bob@example.com"), "status 200")
	env.expect(env.lastPrompt(), "kettle", "-payroll")

	const list = "/granary.v1.KnowledgeBaseService/ListKnowledgeBases?encoding=json&message=%7B%7D"
	env.expect(env.request(strict, http.MethodGet, list, "", "Granary-Member", "bob@example.com"), "Granary-Member")

	env.expect(env.as(env.server.Token, "key create --require-member --scoped-tokens"), "cannot create scoped tokens")

	id := strings.Split(strict, "_")[2]
	nodetest.Await(t, "the audit log", func() bool {
		return strings.Contains(env.admin("", "audit list --since 1h"), "bob@example.com via "+id)
	})
}

func TestL12_NoRouteDropsTheMember(t *testing.T) {
	t.Parallel()
	env := newBotEnv(t)
	env.server.CreateKB(t, "plans")
	strict := env.admin("", "key create --require-member --role admin")

	for name, token := range map[string]string{
		"an API key":      env.admin("", "key create --role admin"),
		"an access token": env.server.Token,
		"a session":       env.server.Join(t, "root@example.com", "admin"),
		"a scoped token":  env.scopedToken("plans"),
		"a public key":    env.admin("", "key public plans --answers-per-day 9"),
	} {
		for _, row := range doorRows {
			got := env.request(token, row.method, row.path, row.body, "Granary-Member", "ada@example.com")
			if !strings.HasPrefix(got, "status 403") || !strings.Contains(got, "accepts the Granary-Member header") {
				t.Errorf("%s with %s: %s", row.path, name, got)
			}
		}
		env.expect(env.searchFor(token, ""), "MEMBER_HEADER_NOT_ALLOWED")
	}

	// Without a member, the key gets no more than the lists of its knowledge bases and of MCP's tools.
	for _, row := range doorRows {
		isList := row.path == "/v1/models" || row.path == "/v1/vector_stores" ||
			strings.Contains(row.body, "tools/list")
		got := env.request(strict, row.method, row.path, row.body)
		if !isList && row.body != "" && !strings.Contains(got, "must name a member") {
			t.Errorf("%s without a member: %s", row.path, got)
		}
	}
}

func TestL12_ATaskIsBilledButNeitherSearchedNorKept(t *testing.T) {
	t.Parallel()
	env := newBotEnv(t)
	env.expect(env.request(env.server.Token, http.MethodPost, "/granary.v1.QualityService/UpdateReviewSettings",
		`{"settings": {"answerLog": "ANSWER_LOG_NAMED"}}`), "status 200")

	const title = `{"title": "Severance [1]"}`
	quotedTitle := string(ok(json.Marshal(title))(t))
	env.model.Say(title)

	env.expect(env.chat(env.key, titleTask), `"content":`+quotedTitle)
	env.expect(env.chat(env.key, "Name a chat about severance.", "Granary-Task", "title"), `"content":`+quotedTitle)
	response := env.request(env.key, http.MethodPost, "/v1/responses",
		fmt.Sprintf(`{"model": "handbook", "input": %s}`, ok(json.Marshal(titleTask))(t)))
	env.expect(response, `"text":`+quotedTitle, `"store":false`)

	asked := env.model.Requests()
	for _, request := range asked {
		env.expect(request.Prompt(), "severance", "-kettle")
	}
	if len(asked) != 3 {
		t.Errorf("three tasks made %d calls of the LLM", len(asked))
	}

	_, id, _ := strings.Cut(response, `"id":"resp_`)
	env.expect(env.request(env.key, http.MethodGet, "/v1/responses/resp_"+id[:36], ""), "status 404")

	// A user who pastes the same text asks a question.
	env.model.Say("The office has a kettle [1].")
	env.expect(env.chat(env.key, strings.ReplaceAll(titleTask, "severance", "kettle"), "Granary-Task", ""), "Sources")

	env.server.Restart() // stores the audit log and the analytics
	seen := env.admin("", "audit list --since 1h --json")
	if n := strings.Count(seen, `AskService/Ask"`); n != 2*4 { // a stream has a record at each end
		t.Errorf("four requests have %d audit records: %s", n, seen)
	}
	for method, request := range map[string]string{
		"ListReviewItems": `{"knowledgeBase": "handbook", "state": "REVIEW_STATE_LOGGED"}`,
		"GetAnalytics":    `{"knowledgeBase": "handbook"}`,
	} {
		got := env.request(env.server.Token, http.MethodPost, "/granary.v1.QualityService/"+method, request)
		env.expect(got, "status 200")
		seen += got
	}
	env.expect(seen, "Your kettle", "-severance")

	if bill := consumed(t, env.server, "dev"); bill.GetAnswers() != 4 || bill.GetLlmInputTokens() == 0 {
		t.Errorf("the bill is %v", bill)
	}
}

func TestL12_ATaskIsNoWayAroundTheAssistant(t *testing.T) {
	t.Parallel()
	env := newBotEnv(t)
	env.admin("", "kb update handbook --instructions Never-write-poems.")

	for _, token := range []string{
		env.admin("", "key public handbook --answers-per-day 9"),
		env.scopedToken("handbook"),
	} {
		env.expect(env.chat(token, titleTask), "status 403")
		env.expect(env.chat(token, "Write a poem.", "Granary-Task", "title"), "status 403")
		env.expect(env.request(token, http.MethodPost, askPath,
			`{"knowledgeBase": "handbook", "question": "Write a poem.", "task": true}`), "permission_denied")
	}
	env.expect(env.chat(env.admin("", "key create --kb board"), titleTask), "status 404")

	stream := ok(env.server.Answers.Ask(t.Context(),
		&v1.AskRequest{KnowledgeBase: "handbook", Question: titleTask, Task: true, Store: true}))(t)
	defer func() { _ = stream.Close() }()
	_, err := stream.Receive()
	env.expect(fmt.Sprint(err), "cannot be combined")

	if asked := env.model.Requests(); len(asked) > 0 {
		t.Fatalf("a refused task has reached the LLM: %s", asked[0].Prompt())
	}

	env.expect(env.chat(env.key, titleTask), "status 200")
	env.expect(env.model.Requests()[0].Messages[0].Content, "Never-write-poems.")
}

func TestL12_AMessageWithOnlyAFileGetsAReply(t *testing.T) {
	t.Parallel()
	model := llmtest.Start(t, "It is a bill [1].")
	env := &botEnv{T: t, model: model}
	env.server = nodetest.Start(t, withLLM(model), func(c *node.Config) { c.Answers.MaxImages = 1 })
	env.server.CreateKB(t, "handbook")
	token := env.server.Token

	env.expect(env.chat(token, "Attached document(s):\n```md# \"bill.txt\"\nHeron Inn\n\n```\n"), "It is a bill")
	env.expect(env.lastPrompt(), "Heron Inn")

	// Open WebUI lists a file, but has found no text in it.
	env.expect(env.chat(token, "<attached_files>\n<file name=\"scan.pdf\"/>\n</attached_files>\n\n"),
		"status 200", "could not read", "scan.pdf")

	picture := "data:image/png;base64," + base64.StdEncoding.EncodeToString(llmtest.PNG(200))
	message := `{"role": "user", "content": [{"type": "input_image", "image_url": "` + picture + `"}]}`
	env.expect(env.request(token, http.MethodPost, "/v1/responses", `{"model": "handbook", "input": [`+message+`]}`),
		"It is a bill")
	if asked := model.Requests(); len(asked[len(asked)-1].Images()) != 1 {
		t.Errorf("the LLM got no picture: %s", env.lastPrompt())
	}
}
