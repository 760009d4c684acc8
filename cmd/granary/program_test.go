//go:build unix

package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"granary.dev/granary/cmd/internal/cli"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
)

// program runs a command line with one version of granary, until it exits or ctx is canceled.
type program func(ctx context.Context, env map[string]string, stdin io.Reader, stdout, stderr io.Writer, args ...string) int

// currentVersion runs the version under test, in this process.
func currentVersion(
	ctx context.Context,
	env map[string]string,
	stdin io.Reader,
	stdout, stderr io.Writer,
	args ...string,
) int {
	root := command(cmdutil.Env{
		Stdin:  stdin,
		Stdout: stdout,
		Stderr: stderr,
		Getenv: func(name string) string { return env[name] },
	})
	root.SetArgs(args)
	return cli.Execute(ctx, root)
}

// errKill, as the cause of a cancellation, kills a binary instead of sending it SIGTERM.
var errKill = errors.New("kill")

// binary returns the program that runs the executable at path.
func binary(path string) program {
	return func(ctx context.Context, env map[string]string, stdin io.Reader, stdout, stderr io.Writer, args ...string) int {
		cmd := exec.CommandContext(ctx, path, args...)
		cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.Env = stdin, stdout, stderr, os.Environ()
		for name, value := range env {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
		cmd.Cancel = func() error {
			if errors.Is(context.Cause(ctx), errKill) {
				return cmd.Process.Kill()
			}
			return cmd.Process.Signal(syscall.SIGTERM)
		}
		if err := cmd.Run(); cmd.ProcessState == nil {
			fmt.Fprintln(stderr, err)
			return -1
		}
		return cmd.ProcessState.ExitCode()
	}
}

// server is a running server, with credentials for it.
type server struct {
	t       testing.TB
	program program
	url     string
	key     string            // path of the key that signs its tokens
	tokens  map[string]string // by tenant name, or asOperator
	end     func(cause error) // stops it and waits
}

const (
	asOperator = "operator" // the operator; any other name means an admin of that tenant
	keyPrefix  = "grnk_"    // a name with this prefix is an API key, and is used as it is
)

// serve starts a server and waits until it is ready. It is stopped at the end of the test at the latest.
func serve(t testing.TB, p program, key string, args ...string) *server {
	t.Helper()
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(t.Context()))
	s := &server{t: t, program: p, key: key, tokens: map[string]string{}}
	out, logs := newOutputMatcher(regexp.MustCompile(`granary serves on (?:http://)?(\S+)`)), &bytes.Buffer{}
	found, ended := out.found, make(chan int, 1)
	go func() {
		ended <- p(ctx, nil, nil, out, logs, append([]string{"serve", "--listen", "127.0.0.1:0", "--metrics", "none"}, args...)...)
	}()
	var once sync.Once
	s.end = func(cause error) {
		once.Do(func() {
			cancel(cause)
			if code := <-ended; code != 0 && cause == nil {
				t.Errorf("the server ended with %d", code)
			}
		})
	}
	select {
	case s.url = <-found:
		s.url = "http://" + s.url
	case code := <-ended:
		t.Fatalf("the server ended at its start, with %d: %s", code, logs)
	case <-time.After(time.Minute):
		t.Fatal("the server did not start")
	}
	t.Cleanup(func() { s.end(nil) })
	return s
}

// outputMatcher is a writer that signals the first match of a pattern in its output.
type outputMatcher struct {
	mu    sync.Mutex
	text  bytes.Buffer
	what  *regexp.Regexp
	found chan string
}

func newOutputMatcher(what *regexp.Regexp) *outputMatcher {
	return &outputMatcher{what: what, found: make(chan string, 1)}
}

// Write implements io.Writer.
func (w *outputMatcher) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.text.Write(p)
	if m := w.what.FindSubmatch(w.text.Bytes()); w.found != nil && m != nil {
		w.found <- string(m[len(m)-1])
		w.found = nil
	}
	return len(p), nil
}

// token returns the credential for as: an operator token, a tenant admin's token, or as itself if it is an API
// key.
func (s *server) token(as string) string {
	s.t.Helper()
	if strings.HasPrefix(as, keyPrefix) || s.tokens[as] != "" {
		return cmp.Or(s.tokens[as], as)
	}
	args := []string{"token", "issue", "--key-file", s.key, "--ttl", "1h"}
	if as == asOperator {
		args = append(args, "--operator", "--subject", "operator@example.com")
	} else {
		args = append(args, "--tenant", as, "--role", "admin", "--subject", "admin@example.com")
	}
	var out, errs bytes.Buffer
	if code := s.program(s.t.Context(), nil, nil, &out, &errs, args...); code != 0 {
		s.t.Fatalf("token issue: %d: %s", code, &errs)
	}
	s.tokens[as] = strings.TrimSpace(out.String())
	return s.tokens[as]
}

// try runs a command line with the credential of as, and returns its output and exit code.
func (s *server) try(as string, stdin io.Reader, args ...string) (stdout, stderr string, code int) {
	s.t.Helper()
	var out, errs bytes.Buffer
	code = s.program(s.t.Context(), s.env(as), stdin, &out, &errs, args...)
	return out.String(), errs.String(), code
}

// env returns the environment that selects this server and the credential of as.
func (s *server) env(as string) map[string]string {
	name := "GRANARY_TOKEN"
	if as == asOperator {
		name = "GRANARY_OPERATOR_TOKEN"
	}
	return map[string]string{"GRANARY_SERVER": s.url, name: s.token(as)}
}

// run is like try, but fails the test unless the command succeeds.
func (s *server) run(as string, args ...string) string {
	s.t.Helper()
	out, errs, code := s.try(as, nil, args...)
	if code != 0 {
		s.t.Fatalf("granary %s: %d: %s%s", strings.Join(args, " "), code, out, errs)
	}
	return out
}

// feed is like run, with a file as standard input.
func (s *server) feed(as, file string, args ...string) {
	s.t.Helper()
	f, err := os.Open(file)
	check(s.t, err)
	defer f.Close()
	if out, errs, code := s.try(as, f, args...); code != 0 {
		s.t.Fatalf("granary %s < %s: %d: %s%s", strings.Join(args, " "), filepath.Base(file), code, out, errs)
	}
}

// post sends a JSON API request with an idempotency key.
func (s *server) post(as, method, key, body string) string {
	s.t.Helper()
	req, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, s.url+"/"+method, strings.NewReader(body))
	check(s.t, err)
	req.Header = http.Header{
		"Authorization":   {"Bearer " + s.token(as)},
		"Content-Type":    {"application/json"},
		"Idempotency-Key": {key},
	}
	res, err := http.DefaultClient.Do(req)
	check(s.t, err)
	defer res.Body.Close()
	defer http.DefaultClient.CloseIdleConnections()
	answer, err := io.ReadAll(res.Body)
	check(s.t, err)
	return string(answer)
}

// mustPost sends a JSON API request as the admin of acme, and fails the test unless it succeeds.
func (s *server) mustPost(method, body string) string {
	s.t.Helper()
	response := s.post("acme", "granary.v1."+method, rand.Text(), body)
	if strings.HasPrefix(response, `{"code"`) {
		s.t.Fatalf("%s: %s", method, response)
	}
	return response
}

func check(t testing.TB, errs ...error) {
	t.Helper()
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		t.Fatal(errs[i])
	}
}
