package e2e

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// guideMachine stands in for the reader's machine: a temporary directory and two loopback ports.
type guideMachine struct {
	t        *testing.T
	root     string
	public   string // the address of kb.example.com
	backend  string // the address of a server behind a proxy
	localize *strings.Replacer
	log      *logBuffer
}

func newGuideMachine(t *testing.T) *guideMachine {
	t.Helper()
	for _, tool := range []string{"bash", "curl"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip("there is no ", tool)
		}
	}

	root, public, backend := t.TempDir(), freePort(t), freePort(t)
	for _, dir := range []string{"bin", "etc", "data", "keys", "backup", "home"} {
		if err := os.Mkdir(filepath.Join(root, dir), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(
		os.Symlink(binary, filepath.Join(root, "bin", "granary")),
		os.WriteFile(filepath.Join(root, "exports"), nil, 0o600),
	); err != nil {
		t.Fatal(err)
	}

	localize := strings.NewReplacer(
		"/etc/granary", root+"/etc",
		"/var/lib/granary", root+"/data",
		"/mnt/", root+"/",
		"https://kb.example.com:8443", "https://"+public,
		"https://kb.example.com", "https://"+public,
		"kb.example.com", "127.0.0.1",
		"0.0.0.0:8443", public,
		"listen 443", "listen "+public,
		"127.0.0.1:8080", backend,
	)
	return &guideMachine{t: t, root: root, public: public, backend: backend, localize: localize, log: &logBuffer{}}
}

// readGuide returns a function that gives the nth code block below a heading, with local paths and addresses.
func (m *guideMachine) readGuide(name string) func(heading string, n int) string {
	text, err := os.ReadFile("../../docs/" + name)
	if err != nil {
		m.t.Fatal(err)
	}
	codeBlock := regexp.MustCompile("(?ms)^```\\w*\n(.*?)^```$")
	return func(heading string, n int) string {
		m.t.Helper()
		_, section, _ := strings.Cut(string(text), "\n## "+heading+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		found := codeBlock.FindAllStringSubmatch(section, -1)
		if n >= len(found) {
			m.t.Fatalf("%s has %d code blocks below %q", name, len(found), heading)
		}
		return m.localize.Replace(found[n][1])
	}
}

// shell returns a bash that stops at the first error and has the variables that earlier commands exported.
func (m *guideMachine) shell(ctx context.Context, script string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", "-e", "-o", "pipefail", "-c", ". ../exports\n"+script)
	cmd.Dir, cmd.WaitDelay = filepath.Join(m.root, "home"), time.Second
	cmd.Env = []string{"PATH=" + filepath.Join(m.root, "bin") + ":" + os.Getenv("PATH"), "HOME=" + cmd.Dir}
	return cmd
}

// run runs code blocks and returns their output.
func (m *guideMachine) run(blocks ...string) string {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), 3*time.Minute)
	defer cancel()
	script := strings.Join(blocks, "")
	out, err := m.shell(ctx, script+"\nexport -p > ../exports").CombinedOutput()
	if err != nil {
		m.t.Fatalf("%s\n%v\n%s\nserver log:\n%s", script, err, out, m.log)
	}
	return string(out)
}

// expect runs a code block and checks that its output contains want.
func (m *guideMachine) expect(want, block string) string {
	m.t.Helper()
	out := m.run(block)
	if !strings.Contains(out, want) {
		m.t.Errorf("%s\nprinted no %q:\n%s", block, want, out)
	}
	return out
}

// expectFailure runs a code block that must fail, and checks that its output contains want.
func (m *guideMachine) expectFailure(want, block string) {
	m.t.Helper()
	out, err := m.shell(m.t.Context(), block).CombinedOutput()
	if err == nil || !strings.Contains(string(out), want) {
		m.t.Errorf("%s\ndid not fail with %q: %v\n%s", block, want, err, out)
	}
}

// write creates a file below the machine's root.
func (m *guideMachine) write(name, content string) {
	m.t.Helper()
	if err := os.WriteFile(filepath.Join(m.root, name), []byte(content), 0o600); err != nil {
		m.t.Fatal(err)
	}
}

// serve starts a server command in the background. The end of the test kills it.
func (m *guideMachine) serve(command string) *server {
	m.t.Helper()
	command = "exec " + strings.TrimSpace(command) + " --metrics none"
	s := &server{t: m.t, log: m.log, cmd: m.shell(m.t.Context(), command)}
	s.cmd.Stdout, s.cmd.Stderr = m.log, m.log
	if err := s.cmd.Start(); err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(s.kill)
	return s
}
