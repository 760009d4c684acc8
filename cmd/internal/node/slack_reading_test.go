package node_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/testkit/slacktest"
)

func TestL12_SlackQuestionsArriveWhole(t *testing.T) {
	t.Parallel()
	env := newBotEnv(t)
	env.installApp()
	env.slack.JoinGrid()

	env.workflowsGetOneHint()

	defer env.startBot()()
	env.theBotReadsWhatPeopleSee()
	env.filesNeverCostTheAnswer()
	env.aBareMentionAsksTheMessageAbove()
	env.theFirstMessageOutlastsADiscussion()
	env.directMessagesAreFollowed()
	env.colleaguesOfAGridGetWhatTheyMayRead()
}

// object returns the fields of a message that is given as JSON.
func (env *botEnv) object(format string, args ...any) (fields slacktest.Object) {
	env.Helper()
	if err := json.Unmarshal(fmt.Appendf(nil, format, args...), &fields); err != nil {
		env.Fatal(err)
	}
	return fields
}

func inThreadOf(first slacktest.Object) slacktest.Object {
	return slacktest.Object{"thread_ts": first["ts"]}
}

const pastedTable = `{"type": "table", "rows": [
	[{"type": "raw_text", "text": "Room"}, {"type": "raw_text", "text": "Note"}, {"type": "raw_text", "text": "Desks"}],
	[{"type": "raw_text", "text": "R&D <1>"}, null, {"type": "raw_number", "value": 12, "text": "12"}],
	[{"type": "rich_text", "elements": [
		{"type": "rich_text_section", "elements": [{"type": "text", "text": "Attic"}]}]},
		{"type": "raw_text", "text": "cold"}, {"type": "raw_number", "value": 30}]]}`

func (env *botEnv) theBotReadsWhatPeopleSee() {
	// A table is a file, so it is calculated and cited. An empty cell does not shift the others.
	for _, where := range []string{
		`{"attachments": [{"fallback": "[no preview available]", "blocks": [%s]}]}`,
		`{"blocks": [%s]}`,
		`{"attachments": [{"is_share": true, "message_blocks": [{"message": {"blocks": [%s]}}]}]}`,
	} {
		_, prompts := env.ask("C1", "bob", env.object(where, pastedTable))
		env.expect(prompts, `Table "table.csv" has 2 rows`, "R&D <1> | NULL | 12", "sum 42", "-no preview")
	}

	// A person's blocks repeat the text.
	_, prompts := env.ask("C1", "bob", env.object(`{"blocks": [{"type": "rich_text", "elements": [
		{"type": "rich_text_section", "elements": [
			{"type": "user", "user_id": "UBOT"}, {"type": "text", "text": " %s"}]}]}],
		"attachments": [{"from_url": "https://example.com", "title": "Advert", "text": "Buy now"}]}`, botQuestion))
	env.expect(prompts, " question\n"+botQuestion+"\n", "-UBOT", "-Advert", "-Buy now")

	forwarded := slacktest.Object{
		"is_share":      true,
		"is_msg_unfurl": true,
		"from_url":      "https://acme.slack.com/archives/C2/p1",
		"text":          "The lease is signed.",
		"footer":        "Posted in #estate",
		"files":         []slacktest.Object{env.slack.Upload("lease.txt", "The office has a balcony.")},
	}
	_, prompts = env.ask("C1", "bob", slacktest.Object{"attachments": []any{forwarded}})
	env.expect(prompts, "The lease is signed.", "balcony", "-Posted in")

	// An app can write such an attachment itself.
	forged := env.slack.Remark("C1", "UAPP", "", slacktest.Object{"bot_id": "B2", "attachments": []any{forwarded}})
	_, prompts = env.ask("C1", "bob", inThreadOf(forged))
	env.expect(prompts, "The lease is signed.", "-balcony")

	alert := env.slack.Remark("C1", "", "", env.object(`{"bot_id": "B2", "subtype": "bot_message",
		"blocks": [{"type": "header", "text": {"type": "plain_text", "text": "Office alarm"}},
			{"type": "novelty", "text": 7}],
		"attachments": [{"title": "Kettle overheated", "fields": [{"title": "Degrees", "value": 140}]}]}`))
	_, prompts = env.say("C1", "bob", "", inThreadOf(alert))
	env.expect(prompts, "Office alarm", "Kettle overheated", "Degrees: 140")

	long := strings.Repeat("The office is loud. ", 250) + "Its bell is stuck. " + strings.Repeat("It is hot. ", 400)
	alert = env.slack.Remark("C1", "", long, slacktest.Object{"bot_id": "B2"})
	_, prompts = env.say("C1", "bob", "", inThreadOf(alert))
	env.expect(prompts, "attached: message.txt", "Its bell is stuck.")
}

func (env *botEnv) filesNeverCostTheAnswer() {
	with := func(files ...slacktest.Object) slacktest.Object { return slacktest.Object{"files": files} }
	picture := env.slack.Upload("image.png", string(screenshot(env, "", 640).GetContent()))

	reply, _ := env.ask("C1", "bob", with(picture))
	env.expect(reply, "*kettle*", `"image.png" cannot be read`, "not set up to see")

	reply, prompts := env.say("C1", "bob", "", with(env.slack.Upload("lease.txt", "The office has a balcony.")))
	env.expect(prompts, "balcony", "without a question")
	env.expect(reply, "[1] ")

	reply, prompts = env.say("C1", "bob", "", with(picture))
	env.expect(reply+prompts, "What would you like to know?", "image.png", "-kettle")
	reply, _ = env.say("C1", "bob", "", with(slacktest.Object{"name": "Plan", "is_external": true}))
	env.expect(reply, "What would you like to know?", "Plan (Slack")
}

func (env *botEnv) aBareMentionAsksTheMessageAbove() {
	reply, prompts := env.say("C1", "bob", "", nil)
	env.expect(reply+prompts, "in a new message", "-kettle")

	// It is asked as the person who mentions, whoever has written it.
	first := env.slack.Remark("C1", "left", "Is the office warm?", nil)
	env.slack.Remark("C1", "ada", "And has the office a kettle?", inThreadOf(first))
	env.slack.Remark("C1", "eve", ":+1:", inThreadOf(first))
	reply, prompts = env.say("C1", "left", "", inThreadOf(first))
	env.expect(reply+prompts, "deactivated", "-kettle")

	answer := env.replyTo(env.slack.Say("C1", "bob", "^^ ?", inThreadOf(first)))
	prompts = lastPrompt(env.model)
	env.expect(prompts, " question\nAnd has the office a kettle?", "Question: Is the office warm?", "-payroll")
	env.expect(env.slack.Click(answer, "ada", "Helpful"), "Thank you")
	env.expect(env.admin("", "feedback list handbook --json"), "And has the office a kettle?")

	_, prompts = env.ask("C1", "bob", inThreadOf(first))
	env.expect(prompts, "Question: And has the office a kettle?\nAnswer: The office has a *kettle*")
}

func (env *botEnv) theFirstMessageOutlastsADiscussion() {
	first := env.slack.Remark("C1", "ada", "Who runs the office in Lisbon?", nil)
	for i := range 60 {
		remark := fmt.Sprintf("Remark %d: %s", i, strings.Repeat("we shall see. ", 15))
		env.slack.Remark("C1", "eve", remark, inThreadOf(first))
	}

	_, prompts := env.ask("C1", "bob", inThreadOf(first))
	if n := strings.Count(prompts, "Lisbon"); n != 2 || !strings.Contains(prompts, "Remark 59") {
		env.Errorf("the first message is in %d of the two prompts: %s", n, prompts)
	}
}

func (env *botEnv) directMessagesAreFollowed() {
	env.slack.Advance(time.Hour)
	env.say("Dbob", "bob", "Is the office in Lisbon warm?", nil)
	env.slack.Advance(5 * time.Minute)
	_, prompts := env.say("Dbob", "bob", "And the office in Porto?", nil)
	env.expect(prompts, "Question: Is the office in Lisbon warm?\nAnswer: The office has a *kettle*")

	// Neither another person's messages, nor those of a channel, nor old ones are a question's history.
	_, prompts = env.say("Dada", "ada", botQuestion, nil)
	env.expect(prompts, "-Lisbon")
	env.say("C1", "bob", "Is the office in Lisbon warm?", nil)
	_, prompts = env.say("C1", "bob", botQuestion, nil)
	env.expect(prompts, "-Lisbon")
	_, prompts = env.ask("Dbob", "bob", nil)
	env.expect(prompts, "-Lisbon", "-Porto")

	// An answer that may quote a file leaves the history with that file, because the next answer could be logged.
	env.slack.Advance(time.Hour)
	env.say("Dbob", "bob", "Has my office a balcony?",
		slacktest.Object{"files": []slacktest.Object{env.slack.Upload("lease.txt", "The office has a balcony.")}})
	env.slack.Advance(10 * time.Minute)
	_, prompts = env.say("Dbob", "bob", "Is that office warm?", nil)
	env.expect(prompts, "lease.txt", "Question: Has my office a balcony?\nAnswer: The")
	env.slack.Advance(10 * time.Minute)
	_, prompts = env.say("Dbob", "bob", "And is the office quiet?", nil)
	env.expect(prompts, "-lease.txt", "Question: Is that office warm?", "-Answer: The")

	env.slack.Fail("conversations.history", "missing_scope")
	reply, _ := env.ask("Dbob", "bob", nil)
	env.expect(reply, "*kettle*", "could not read your previous messages")
}

func (env *botEnv) colleaguesOfAGridGetWhatTheyMayRead() {
	inWorkspaceOf := func(enterprise string) slacktest.Object {
		return env.object(`{"team_id": "T2", "enterprise_user": {"enterprise_id": %q, "teams": ["T2"]}}`, enterprise)
	}
	env.slack.SetChannel("C1", slacktest.Object{"is_shared": true, "is_org_shared": true})
	out, _ := env.run(env.Context(), env.key, "", "slack check --channel C1=handbook --slack-url "+env.slack.URL)
	env.expect(out, "other workspaces")

	env.slack.SetUser("ada", inWorkspaceOf(slacktest.Enterprise))
	_, prompts := env.ask("C1", "ada", nil)
	env.expect(prompts, "kettle", "-intranet", "-payroll", "-lawsuit")
	_, prompts = env.ask("Dada", "ada", nil)
	env.expect(prompts, "payroll", "-merger")

	env.slack.SetUser("newcomer", inWorkspaceOf(slacktest.Enterprise))
	reply, prompts := env.ask("Dnewcomer", "newcomer", nil)
	env.expect(reply+prompts, "not a member", "-kettle")

	guest := inWorkspaceOf(slacktest.Enterprise)
	guest["is_restricted"] = true
	for why, fields := range map[string]slacktest.Object{
		"guests":               guest,
		"only people":          inWorkspaceOf("E9"),
		"of this organization": inWorkspaceOf(""),
	} {
		env.slack.SetUser("ada", fields)
		reply, prompts := env.ask("C1", "ada", nil)
		env.expect(reply+prompts, why, "-kettle")
	}
}

func (env *botEnv) workflowsGetOneHint() {
	stop := env.startBot()
	workflow := slacktest.Object{"subtype": "bot_message", "bot_id": "B3", "workflow_id": "Wf1"}
	first := env.slack.Say("C1", "", botQuestion, workflow)
	env.expect(slacktest.Text(env.replyTo(first)), "not workflows", "-kettle")

	// A workflow that reacts to the hint gets no other.
	workflow["thread_ts"] = first["ts"]
	env.slack.Say("C1", "", botQuestion, workflow)
	stop()
	if replies := env.slack.Replies(first); len(replies) != 1 || len(env.model.Requests()) > 0 {
		env.Errorf("a workflow has got %d replies", len(replies))
	}

	defer env.startBot()()
	reply, _ := env.say("C1", "bob", "", inThreadOf(first))
	env.expect(reply, "*kettle*")
}
