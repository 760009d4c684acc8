package node_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/testkit/slacktest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestL11_SlackBot(t *testing.T) {
	t.Parallel()
	env := newBotEnv(t)
	env.installApp()

	env.checkFindsProblems()
	env.eachQuestionGetsOneReply()
	env.feedbackReachesEditors()

	defer env.startBot()()
	env.readersDecideWhatIsRead()
	env.outsidersAreToldWhy()
	env.threadsAndFilesReachTheLLM()
	env.theAnswerLogIsAnnounced()
	env.rewrittenQuestionsStayPrivate()
	env.anyAnswerFitsAndMentionsNobody()
}

func (env *botEnv) checkFindsProblems() {
	check := func(key, url, flags string, wantCode int, parts ...string) {
		env.Helper()
		out, code := env.run(env.Context(), key, "xapp-wrong", "slack check --slack-url "+url+" "+flags)
		if env.expect(out, parts...); code != wantCode {
			env.Errorf("exit code %d: %s", code, out)
		}
	}
	url := env.slack.URL
	env.slack.SetChannel("C2", slacktest.Object{"is_member": false})

	check(env.key, url, "--channel C1=handbook,legal", 0, "#c1 gets handbook, legal")
	check(env.key, url, "--channel C1=board --channel C2=legal --channel C9=legal", 1,
		"KNOWLEDGE_BASE_NOT_FOUND", "/invite @granary", "channel_not_found")
	check(env.key, url, "--channel #general=legal", 2, "C024BE91L=")
	check(env.key, url, "--app-token-file -", 1, "connections:write")
	check(env.key, url, "--bot-token-file -", 2, "xoxb-")
	check(env.key, slacktest.Start(env, []string{"chat:write"}).URL, "", 1, "im:history")
	check(env.admin("", "key create --role admin"), url, "", 1, "act-for-members")
	check(env.server.Token, url, "", 1, "no API key")
}

func (env *botEnv) eachQuestionGetsOneReply() {
	stop := env.startBot()
	var questions []slacktest.Object
	askThrough := func(want string, disturb func()) {
		env.Helper()
		question := env.slack.Say([]string{"Dbob", "C1"}[len(questions)%2], "bob", botQuestion, nil)
		questions = append(questions, question)
		env.slack.Repeat(question)
		disturb()
		env.slack.Repeat(question)
		env.expect(slacktest.Text(env.replyTo(question)), want)
	}

	// Events are acknowledged while the LLM is still at work.
	acknowledged := make(chan struct{})
	env.model.SetHandler(func(w http.ResponseWriter, r *http.Request, q llmtest.Request) {
		<-acknowledged
		llmtest.RejectWith(http.StatusServiceUnavailable, "{}")(w, r, q)
	})
	askThrough("language model is unavailable", func() {
		defer close(acknowledged)
		env.slack.AwaitAcks()
	})

	env.model.Say("The office has a **kettle** [1].")
	askThrough("*kettle*", func() { env.slack.Disconnect(true) })
	env.slack.Fail("apps.connections.open", slacktest.Unavailable, slacktest.Unavailable)
	askThrough("*kettle*", func() { env.slack.Disconnect(false) })

	for _, method := range []string{"users.info", "conversations.info", "conversations.replies", "chat.postMessage"} {
		env.slack.Fail(method, slacktest.RateLimited, slacktest.Unavailable, "internal_error")
	}
	askThrough("*kettle*", func() {})
	if waits := env.rateLimitWaits.Load(); waits != 4 {
		env.Errorf("the bot has followed Retry-After %d times", waits)
	}

	env.slack.Fail("chat.postMessage", "invalid_blocks")
	askThrough("Slack has rejected", func() {})
	env.slack.Fail("users.info", "missing_scope")
	askThrough("granary slack check", func() {})
	env.slack.Fail("chat.postMessage", slacktest.ResponseLost)
	askThrough("*kettle*", func() {})
	stop()

	// A new process remembers nothing.
	for _, question := range questions {
		env.slack.Repeat(question)
	}
	ofBot := env.slack.Say("C1", "bob", botQuestion, slacktest.Object{"bot_id": "B2"})
	env.startBot()()

	for i, question := range questions {
		if replies := env.slack.Replies(question); len(replies) != 1 {
			env.Errorf("question %d has %d replies", i, len(replies))
		}
	}
	if len(env.slack.Replies(ofBot)) > 0 {
		env.Error("a bot has got a reply")
	}
}

func (env *botEnv) feedbackReachesEditors() {
	stop := env.startBot()
	reply := env.replyTo(env.slack.Say("C1", "bob", botQuestion, nil))
	env.expect(env.slack.Click(reply, "bob", "Not helpful"), "did not share")
	env.expect(env.slack.Click(reply, "bob", "Report answer to editors"), "can now see")
	env.expect(env.slack.Click(reply, "left", "Helpful"), "not recorded", "deactivated")
	stop()

	defer env.startBot()()
	env.expect(env.slack.Click(reply, "ada", "Helpful"), "Thank you")

	var got []string
	list := ok(env.server.Search.ListFeedback(env.Context(), &v1.ListFeedbackRequest{KnowledgeBase: "handbook"}))(env)
	for _, f := range list.GetFeedback() {
		env.expect(f.GetQuery(), botQuestion)
		got = append(got, f.GetPrincipal(), f.GetKind().String())
	}
	if strings.Join(got, " ") != "ada@example.com FEEDBACK_KIND_RIGHT bob@example.com FEEDBACK_KIND_WRONG" {
		env.Errorf("the feedback is %v", got)
	}
}

func (env *botEnv) readersDecideWhatIsRead() {
	_, prompts := env.ask("Dada", "ada", nil)
	env.expect(prompts, "kettle", "payroll", "lawsuit", "-merger")
	_, prompts = env.ask("Dbob", "bob", nil)
	env.expect(prompts, "kettle", "intranet", "-payroll", "-lawsuit")

	for _, user := range []string{"ada", "newcomer"} {
		reply, prompts := env.ask("C1", user, nil)
		env.expect(prompts, "kettle", "-intranet", "-payroll", "-lawsuit")
		env.expect(reply, "[1] <https://kb.example.com/console/kbs/handbook/documents/", "|kettle.txt>", "-can review")
	}
}

func (env *botEnv) outsidersAreToldWhy() {
	refused := func(channel, user, why string) {
		env.Helper()
		reply, prompts := env.ask(channel, user, nil)
		env.expect(reply+prompts, why, "-kettle")
	}
	refused("Dleft", "left", "deactivated")
	refused("C1", "left", "deactivated")
	refused("Dnewcomer", "newcomer", "not a member")
	refused("Deve", "eve", "no role")

	env.slack.SetChannel("G1", slacktest.Object{"is_mpim": true})
	refused("G1", "ada", "channel G1=KB")
	for _, field := range []string{"is_ext_shared", "is_pending_ext_shared"} {
		env.slack.SetChannel("C1", slacktest.Object{field: true})
		refused("C1", "ada", "another organization")
	}

	for why, fields := range map[string]slacktest.Object{
		"guests":           {"is_restricted": true},
		"only people":      {"team_id": "T2"},
		"deactivated":      {"deleted": true},
		"users:read.email": {"profile": nil},
	} {
		env.slack.SetUser("ada", fields)
		refused("Dada", "ada", why)
	}
}

func (env *botEnv) threadsAndFilesReachTheLLM() {
	first := env.slack.Say("Dbob", "bob", "Does R&amp;D have an office?", slacktest.Object{
		"subtype": "file_share",
		"files": []slacktest.Object{
			env.slack.Upload("lease.txt", "The office has a balcony."),
			{"name": "film.mp4", "size": 1 << 30, "url_private": env.slack.URL + "/files/film"},
			{"name": "gone.pdf", "url_private": env.slack.URL + "/files/gone"},
			{"name": "Plan", "is_external": true},
		},
	})
	env.expect(slacktest.Text(env.replyTo(first)), "film.mp4 (over", "gone.pdf (the download", "Plan (Slack")
	env.expect(lastPrompt(env.model), "balcony")

	inThread := slacktest.Object{"thread_ts": first["ts"]}
	_, prompts := env.ask("Dbob", "bob", inThread)
	env.expect(prompts, "Does R&D have", "has a *kettle*", "balcony", "-kb.example.com")

	for range 50 { // the file outlasts the history
		env.slack.Say("Dbob", "bob", "Noted.", slacktest.Object{"thread_ts": first["ts"], "bot_id": "B2"})
	}
	_, prompts = env.ask("Dbob", "bob", inThread)
	env.expect(prompts, "balcony")

	env.slack.Fail("conversations.replies", "missing_scope")
	reply, _ := env.ask("Dbob", "bob", inThread)
	env.expect(reply, "could not read the earlier messages")
}

func (env *botEnv) theAnswerLogIsAnnounced() {
	settings := &v1.ReviewSettings{AnswerLog: v1.AnswerLog_ANSWER_LOG_NAMED}
	ok(env.server.Quality.UpdateReviewSettings(env.Context(), &v1.UpdateReviewSettingsRequest{Settings: settings}))(env)

	env.slack.Advance(time.Hour)
	reply := env.replyTo(env.slack.Say("Dbob", "bob", "Is the office warm?", nil))
	env.expect(slacktest.Text(reply), "with your name")
	env.expect(env.admin("", "user export bob@example.com"), "Is the office warm?")
}

// A rewritten follow-up can quote the earlier answers, and so their files and sources.
func (env *botEnv) rewrittenQuestionsStayPrivate() {
	env.model.SetHandler(func(w http.ResponseWriter, _ *http.Request, r llmtest.Request) {
		if strings.Contains(r.Prompt(), "end of the passages") {
			llmtest.Whole(w, "The office has a kettle [1].")
			return
		}
		llmtest.Whole(w, `{"queries": ["What is in the office of Heron?"]}`)
	})
	followUp := func(fields slacktest.Object) slacktest.Object {
		first := env.slack.Say("C1", "bob", botQuestion, fields)
		env.replyTo(first)
		return env.slack.Say("C1", "bob", "What else is in it?", slacktest.Object{"thread_ts": first["ts"]})
	}
	env.slack.SetChannel("C1", nil)

	env.replyTo(followUp(slacktest.Object{"files": []slacktest.Object{{"id": "F1", "mode": "tombstone"}}}))
	env.expect(env.admin("", "user export bob@example.com"), "What else", "-Heron")

	reply := env.replyTo(followUp(nil))
	env.expect(env.admin("", "user export bob@example.com"), "Heron")
	env.expect(env.slack.Click(reply, "eve", "Not helpful"), "Thank you")
	env.expect(env.admin("", "feedback list handbook --json"), "What else", "-Heron")
}

// The fake checks the limits and the mentions of every message.
func (env *botEnv) anyAnswerFitsAndMentionsNobody() {
	env.admin("What is in the office? A bell.", "doc add handbook - --name <!channel>.txt --wait")
	env.model.Say("Ring `<!here>` for <@U1> and @everyone [1].\n\n```\n" + strings.Repeat("a && b && c\n", 500) + "```")

	reply, _ := env.ask("Dbob", "bob", nil)
	env.expect(reply, "`&lt;!here&gt;`", "&lt;!channel&gt;.txt", "too long for Slack")
}
