package node_test

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goccy/go-yaml"

	"granary.dev/granary/cmd/internal/cli"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/testkit/slacktest"
)

// botEnv is a tenant in which each document has a word of its own, and a key that acts for its members.
type botEnv struct {
	*testing.T
	server *nodetest.Server
	model  *llmtest.Server
	slack  *slacktest.Server
	key    string

	rateLimitWaits atomic.Int32
}

const botQuestion = "What is in the office?"

func newBotEnv(t *testing.T) *botEnv {
	env := &botEnv{T: t, model: llmtest.Start(t, "The office has a **kettle** [1].")}
	env.server = nodetest.Start(t, withLLM(env.model))

	for _, id := range []string{"handbook", "legal", "board"} {
		env.server.CreateKB(t, id)
	}
	for word, where := range map[string]string{
		"kettle":   "handbook",
		"payroll":  "handbook --allow group:hr",
		"intranet": "handbook --allow everyone",
		"lawsuit":  "legal",
		"merger":   "board",
	} {
		id, rule, _ := strings.Cut(where, " ")
		env.admin("The office has a "+word+".", fmt.Sprintf("doc add %s - --name %s.txt --wait %s", id, word, rule))
	}

	env.admin("", "member add ada@example.com --no-link --kb handbook --group hr")
	env.admin("", "role grant group:hr viewer")
	env.admin("", "member add bob@example.com --no-link --kb handbook")
	env.admin("", "member add eve@example.com --no-link --kb board")
	env.admin("", "member add left@example.com --no-link")
	env.admin("", "member deactivate left@example.com")
	env.key = env.admin("", "key create --act-for-members --all-documents --kb handbook --kb legal")
	return env
}

// run returns the output of a command, with the errors if it fails.
func (env *botEnv) run(ctx context.Context, token, input, command string) (out string, code int) {
	var stdout, stderr bytes.Buffer
	variables := map[string]string{
		"GRANARY_SERVER":  env.server.URL,
		"GRANARY_TOKEN":   token,
		"SLACK_BOT_TOKEN": slacktest.BotToken,
		"SLACK_APP_TOKEN": slacktest.AppToken,
	}
	root := cli.Root(cmdutil.Env{
		Stdin:  strings.NewReader(input),
		Stdout: &stdout,
		Stderr: &stderr,
		Getenv: func(name string) string { return variables[name] },
		Sleep: func(ctx context.Context, d time.Duration) error {
			if d == 7*time.Second {
				env.rateLimitWaits.Add(1)
			}
			time.Sleep(time.Millisecond)
			return ctx.Err()
		},
	})
	root.SetArgs(strings.Fields(command))

	if code = cli.Execute(ctx, root); code != 0 {
		stdout.WriteString(stderr.String())
	}
	return strings.TrimSpace(stdout.String()), code
}

func (env *botEnv) admin(input, command string) string {
	env.Helper()
	out, code := env.run(env.Context(), env.server.Token, input, command)
	if code != 0 {
		env.Fatalf("%s: %s", command, out)
	}
	return out
}

// expect checks that a text has each part, or lacks it if the part starts with a minus sign.
func (env *botEnv) expect(text string, parts ...string) {
	env.Helper()
	for _, part := range parts {
		if bare, isAbsent := strings.CutPrefix(part, "-"); strings.Contains(text, bare) == isAbsent {
			env.Errorf("want %q in: %s", part, text)
		}
	}
}

// installApp gives the app only the scopes of its manifest.
func (env *botEnv) installApp() {
	var manifest struct {
		OAuth struct{ Scopes struct{ Bot []string } } `yaml:"oauth_config"`
	}
	if err := yaml.Unmarshal([]byte(env.admin("", "slack manifest")), &manifest); err != nil {
		env.Fatal(err)
	}

	env.slack = slacktest.Start(env, manifest.OAuth.Scopes.Bot)
	env.slack.SetChannel("C1", nil)
	for _, name := range []string{"ada", "bob", "eve", "left", "newcomer"} {
		env.slack.SetUser(name, nil)
	}
}

// startBot returns a function that stops the bot, after it has handled all events.
func (env *botEnv) startBot() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var bot sync.WaitGroup
	bot.Go(func() {
		command := "slack --channel C1=handbook --public-url https://kb.example.com --slack-url " + env.slack.URL
		if out, code := env.run(ctx, env.key, "", command); code != 0 {
			env.Errorf("the bot has failed: %s", out)
		}
	})

	return func() {
		defer bot.Wait()
		defer cancel()
		env.slack.AwaitAcks()
	}
}

// replyTo waits for the first reply after a question.
func (env *botEnv) replyTo(question slacktest.Object) (reply slacktest.Object) {
	env.Helper()
	nodetest.Await(env, "a reply", func() bool {
		for _, reply = range env.slack.Replies(question) {
			if fmt.Sprint(reply["ts"]) > fmt.Sprint(question["ts"]) {
				return true
			}
		}
		return false
	})
	return reply
}

// ask sends the usual question, long after the previous one.
func (env *botEnv) ask(channel, user string, fields slacktest.Object) (reply, prompts string) {
	env.Helper()
	env.slack.Advance(time.Hour)
	return env.say(channel, user, botQuestion, fields)
}

// say returns the text of the reply, and all that the LLM has read for it.
func (env *botEnv) say(channel, user, text string, fields slacktest.Object) (reply, prompts string) {
	env.Helper()
	before := len(env.model.Requests())
	reply = slacktest.Text(env.replyTo(env.slack.Say(channel, user, text, fields)))
	for _, request := range env.model.Requests()[before:] {
		prompts += request.Prompt()
	}
	return reply, prompts
}
