package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// user runs CLI commands in a working directory, against a server of its own.
type user struct {
	t      *testing.T
	dir    string
	server *server
}

// result is a command's exit code and output.
type result struct {
	code        int
	out, errOut string
}

func (u user) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Dir = u.dir
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"),
		"HOME=" + u.dir,
		"GRANARY_SERVER=http://" + u.server.addr,
		"GRANARY_TOKEN=" + u.server.token(),
	}
	return cmd
}

// run runs a command with this standard input, and checks its exit code.
func (u user) run(code int, stdin string, args ...string) result {
	u.t.Helper()
	ctx, cancel := context.WithTimeout(u.t.Context(), time.Minute)
	defer cancel()
	cmd := u.command(ctx, args...)
	var out, errOut strings.Builder
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &out, &errOut
	err := cmd.Run()
	r := result{out: out.String(), errOut: errOut.String()}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		r.code = exit.ExitCode()
	} else if err != nil {
		u.t.Fatal(err)
	}
	if r.code != code {
		u.t.Fatalf("granary %s: exit %d, want %d\n%s%s", strings.Join(args, " "), r.code, code, r.out, r.errOut)
	}
	if strings.Contains(r.out+r.errOut, u.server.token()) {
		u.t.Errorf("granary %s prints the token", strings.Join(args, " "))
	}
	return r
}

func (u user) wants(text string, parts ...string) {
	u.t.Helper()
	for _, p := range parts {
		if !strings.Contains(text, p) {
			u.t.Errorf("there is no %q in\n%s", p, text)
		}
	}
}

// decode reads JSON that a command printed.
func (u user) decode(text string, into any) {
	u.t.Helper()
	if err := json.Unmarshal([]byte(text), into); err != nil {
		u.t.Fatalf("%v in %s", err, text)
	}
}

func newUser(t *testing.T, args ...string) user {
	t.Helper()
	s := start(t, t.TempDir(), freePort(t), args...)
	t.Cleanup(func() { s.stop() })
	u := user{t: t, dir: t.TempDir(), server: s}
	for name, text := range map[string]string{
		"docs/leave.md":          "# Leave\n\nParental leave lasts twelve weeks and is paid in full.\n",
		"docs/keys/signing.html": "<html><body><h1>Keys</h1><p>Rotate the signing key every ninety days.</p></body></html>",
		"docs/stock.csv":         "product,tons\nbarley,12\nrye,7\n",
		"docs/.secret.txt":       "hidden from everybody",
		"docs/photo.png":         "\x89PNG\r\n\x1a\n",
		"notes/one.txt":          "The first note is about oats.",
		"notes/two.txt":          "The second note is about spelt.",
		"notes/broken.docx":      "PK\x03\x04 and nothing behind it",
	} {
		path := filepath.Join(u.dir, filepath.FromSlash(name))
		if err := errors.Join(
			os.MkdirAll(filepath.Dir(path), 0o700),
			os.WriteFile(path, []byte(text), 0o600),
		); err != nil {
			t.Fatal(err)
		}
	}
	return u
}

func (u user) edit(name, text string) {
	u.t.Helper()
	if err := os.WriteFile(filepath.Join(u.dir, filepath.FromSlash(name)), []byte(text), 0o600); err != nil {
		u.t.Fatal(err)
	}
}

// The request that the server suggests when it starts works as it is printed.
func TestCurlExampleOfTheWelcomeWorks_A2(t *testing.T) {
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("there is no curl")
	}
	runInParallel(t)
	u := newUser(t)
	u.run(0, "", "kb", "create", "handbook")
	u.run(0, "", "doc", "add", "handbook", "docs", "--wait")

	script := regexp.MustCompile(
		`(?s)(TOKEN=[^\n]*dev-token\)\n *curl .*?/Search)\n`,
	).FindStringSubmatch(
		u.server.log.String(),
	)
	if script == nil {
		t.Fatal("no example in the welcome")
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-c", strings.Replace(script[1], "curl ",
		"curl -sS --fail-with-body ", 1))
	cmd.Dir = u.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	var res struct {
		Hits []struct{ DisplayName, Text string }
	}
	u.decode(string(out), &res)
	if len(res.Hits) == 0 || res.Hits[0].DisplayName != "keys/signing.html" ||
		!strings.Contains(res.Hits[0].Text, "ninety days") {
		t.Errorf("found %+v", res)
	}
}
