package e2e

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/testkit/oidctest"
)

// listening is a curl wrapper that saves each URL and response for the test. Event streams never end, so
// they get a time limit, which grows if nothing has arrived.
const listening = `#!/bin/bash
url=${@: -1} limits=60
case $url in *WatchEvents) limits="2 8 60" ;; esac
answer=$(mktemp "$ANSWERS/XXXXXX")
echo "$url" >"$answer"
for limit in $limits; do
	%s -sS --max-time $limit "$@" | tee -a "$answer"
	if grep -qa '{' "$answer"; then break; fi
done
`

// inPlace matches the errors that examples may get here: there is no cluster, site, LLM, authenticator app or
// backup schedule, and a document may be ready before it can be cancelled.
var inPlace = regexp.MustCompile(
	`(?s)(SingleSignOn|/FinishTestSignIn).*"SSO_FAILED"|AppService/.*"(MEMBER_REQUIRED|APP_CLIENT_INVALID)"|ClusterService/.*"CLUSTER_SINGLE_NODE"|/RepairVectors.*"VECTOR_STORE_NOT_CONFIGURED"|/RunBackup.*"BACKUP_NOT_SCHEDULED"|/RetryDeadLetter.*"DEAD_LETTER_NOT_FOUND"|/PreviewSite.*"SITE_UNREADABLE"|/(Check|Preview)Connector.*"CONNECTOR_(ADDRESS_WRONG|UNAVAILABLE)"|(/Ask|/TestAnswers).*"ANSWERS_NOT_CONFIGURED"|/(Get|Delete|GetShared)Answer.*"ANSWER_NOT_FOUND"|/ChangeSecondFactor.*"CODE_INVALID"|/TestLlm.*"LLM_NOT_FOUND"|/(GetConversation|RenameConversation|WatchTurn).*"CONVERSATION_NOT_FOUND"|/CancelDocument.*"DOCUMENT_STATE"`,
)

// A6: all examples of the API reference work verbatim, in order.
func TestExamplesOfTheAPIWork_A6(t *testing.T) {
	for _, tool := range []string{"bash", "curl", "jq", "base64"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip("there is no ", tool)
		}
	}
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost { // webhook deliveries are POSTs
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(web.Close)
	idp := oidctest.Start(t)
	config := filepath.Join(t.TempDir(), "granary.yaml")
	if err := os.WriteFile(config, fmt.Appendf(nil, "fetch: {allow_networks: [127.0.0.0/8], ports: [%d, %d]}",
		web.Listener.Addr().(*net.TCPAddr).Port, idp.Port), 0o600); err != nil {
		t.Fatal(err)
	}
	u := newUser(t, "--config", config)
	u.edit("keys.md",
		"# Signing keys\n\n## Rotation\n\nTo rotate the signing key, run the rotate command on any node.\n")
	u.edit("part.1", strings.Repeat("A long text. ", 10_000))
	u.edit("part.2", "And its end.")
	u.run(0, "", "kb", "create", "handbook")
	u.run(0, "", "doc", "add", "handbook", "keys.md", "--wait")
	// The page adds it too, and reads it before a busy machine might have processed it.
	u.run(0, "# Hours\n\nThe office is open from 8 to 18.",
		"doc", "add", "handbook", "-", "--name", "hours.md", "--id", "hours", "--wait")
	manual, err := os.ReadFile("../../examples/figures/pump.pdf")
	if err != nil {
		t.Fatal(err)
	}
	u.run(0, string(manual), "doc", "add", "handbook", "-", "--name", "pump.pdf", "--id", "pump", "--wait")
	// Replace the page's example hosts with the test's server.
	page := strings.NewReplacer(
		"https://docs.example.com",
		web.URL,
		"https://hooks.example.com",
		web.URL,
		"https://llm.example.com",
		web.URL,
		"https://login.example.com",
		idp.URL,
	).Replace(
		blocks(t, "../../docs/reference/api.md", ""),
	)
	_, answers := u.paste(t, page)
	if len(answers) < 70 {
		t.Errorf("only %d answers", len(answers))
	}
	for _, answer := range answers {
		failed := strings.Contains(answer, `{"code":"`)
		if failed && !inPlace.MatchString(answer) || !strings.Contains(answer, "{") {
			t.Errorf("%.600q", answer)
		}
	}
}

// blocks returns a page's commands after a heading. Code blocks with a language are example output.
func blocks(t *testing.T, page, from string) string {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	_, rest, ok := strings.Cut(string(text), from)
	if !ok {
		t.Fatalf("%s has no %q", page, from)
	}
	var script strings.Builder
	for _, block := range regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$").FindAllStringSubmatch(rest, -1) {
		if block[1] == "" {
			script.WriteString(block[2])
		}
	}
	return script.String()
}

// paste runs commands in one shell, in the user's directory. It returns their output, and each of curl's
// responses preceded by its URL.
func (u user) paste(t *testing.T, script string) (out string, answers []string) {
	t.Helper()
	curl, err := exec.LookPath("curl")
	if err != nil {
		t.Fatal(err)
	}
	tools, kept := t.TempDir(), t.TempDir()
	if err := os.WriteFile(filepath.Join(tools, "curl"), fmt.Appendf(nil, listening, curl), 0o700); err != nil {
		t.Fatal(err)
	}
	for from, to := range map[string]string{binary: filepath.Join(tools, "granary"), u.server.data: filepath.Join(u.dir, "data")} {
		if err := os.Symlink(from, to); err != nil && !errors.Is(err, fs.ErrExist) {
			t.Fatal(err)
		}
	}
	here := strings.ReplaceAll(script, "http://127.0.0.1:8080", "http://"+u.server.addr)
	cmd := exec.CommandContext(t.Context(), "bash", "-c", here)
	cmd.Dir, cmd.WaitDelay = u.dir, time.Minute
	cmd.Env = []string{
		"PATH=" + tools + ":" + os.Getenv("PATH"),
		"ANSWERS=" + kept,
		"GRANARY_SERVER=http://" + u.server.addr,
	}
	printed, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, printed)
	}
	files, err := filepath.Glob(filepath.Join(kept, "*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		answer, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		answers = append(answers, string(answer))
	}
	return string(printed), answers
}
