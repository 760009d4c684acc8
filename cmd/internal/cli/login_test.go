package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/login"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// lastToken returns the bearer token of the last call.
func (f *fake) lastToken() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.TrimPrefix(f.headers[len(f.headers)-1], "Bearer ")
}

// emptyEnv returns an environment without a server or tokens.
func emptyEnv() map[string]string {
	return map[string]string{"GRANARY_SERVER": "", "GRANARY_TOKEN": "", "GRANARY_OPERATOR_TOKEN": ""}
}

func TestALoginIsRememberedInAnyFolder(t *testing.T) {
	config := t.TempDir()
	f := &fake{answer: accessScript}
	url := f.serve(t, false)
	w := testEnv{env: emptyEnv(), config: config, stdin: "s3cret-login\n"}
	r := granary(t, "", w, "login", url)
	wantCode(t, r, cmdutil.ExitOK)
	wantContains(t, r.stdout, "logged in to "+url+" as jane of tenant acme, expires 2027-01-15T08:00:05Z\n")
	info, err := os.Stat(login.Path(config))
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("%v, %v", info, err)
	}
	t.Chdir(t.TempDir())
	r = granary(t, "", w, "whoami")
	wantCode(t, r, cmdutil.ExitOK)
	wantContains(t, r.stdout, "credential  granary login "+url+"\n")
	if f.lastToken() != "s3cret-login" {
		t.Errorf("sent %q", f.lastToken())
	}
	f.answer = func(proto.Message) (proto.Message, error) {
		return nil, rpcError(t, connect.CodeUnauthenticated, "UNAUTHENTICATED", "who are you", 0)
	}
	r = granary(t, "", w, "whoami")
	wantContains(
		t,
		r.stderr,
		"the token came from granary login "+url+"; log in again, or remove it with: granary logout\n",
	)
	r = granary(t, "", w, "logout")
	wantCode(t, r, cmdutil.ExitOK)
	wantContains(t, r.stdout, "removed the login to "+url+"\n")
	if _, err := os.Stat(login.Path(config)); !os.IsNotExist(err) {
		t.Errorf("the file is still there: %v", err)
	}
	r = granary(t, "", w, "logout")
	wantCode(t, r, cmdutil.ExitFailed)
	wantContains(t, r.stderr, "no saved login for this server")
	wantCode(t, granary(t, "", w, "logout", "--all", url), cmdutil.ExitUsage)
}

func TestATokenThatIsTypedIsNotShown(t *testing.T) {
	config := t.TempDir()
	f := &fake{answer: accessScript}
	url := f.serve(t, false)
	w := testEnv{env: emptyEnv(), config: config, terminal: true, width: 100, hidden: "s3cret-typed"}
	r := granary(t, "", w, "login", url)
	wantCode(t, r, cmdutil.ExitOK)
	wantContains(t, r.stderr, "Token for "+url+" (input is hidden): \n")
	if f.lastToken() != "s3cret-typed" {
		t.Errorf("sent %q", f.lastToken())
	}
}

func TestALoginThatIsRefusedIsNotKept(t *testing.T) {
	config := t.TempDir()
	f := &fake{answer: func(proto.Message) (proto.Message, error) {
		return nil, rpcError(t, connect.CodeUnauthenticated, "UNAUTHENTICATED", "who are you", 0)
	}}
	url := f.serve(t, false)
	for _, c := range []struct {
		stdin, want string
		code        int
	}{
		{"s3cret", "UNAUTHENTICATED: who are you\n  the token came from standard input\n  for an operator token, use: granary login --operator", cmdutil.ExitFailed},
		{"", "standard input must contain exactly one token", cmdutil.ExitFailed},
		{"s3cret\ns3cret", "standard input must contain exactly one token", cmdutil.ExitFailed},
	} {
		r := granary(t, "", testEnv{env: emptyEnv(), config: config, stdin: c.stdin}, "login", url)
		wantCode(t, r, c.code)
		wantContains(t, r.stderr, c.want)
	}
	r := granary(t, "", testEnv{env: emptyEnv(), config: config, stdin: "x"}, "login", "http://me:pa55@127.0.0.1:1")
	wantCode(t, r, cmdutil.ExitUsage)
	r = granary(t, "", testEnv{env: emptyEnv(), stdin: "x"}, "login", url)
	wantCode(t, r, cmdutil.ExitFailed)
	wantContains(t, r.stderr, "cannot find the user configuration directory")
	if _, err := os.Stat(login.Path(config)); !os.IsNotExist(err) {
		t.Errorf("something is kept: %v", err)
	}
}

// The order of precedence is flags, environment variables, the saved login, and the development token.
func TestCredentialsHaveAnOrder(t *testing.T) {
	config, folder := t.TempDir(), t.TempDir()
	t.Chdir(folder)
	write(t, folder, "data/dev-token", "s3cret-dev")
	write(t, folder, "other/dev-token", "s3cret-other")
	write(t, folder, "file", "s3cret-file")
	f, g := &fake{answer: accessScript}, &fake{answer: accessScript}
	first, second := f.serve(t, false), g.serve(t, false)
	w := testEnv{env: emptyEnv(), config: config}
	ask := func(to *fake, want string, args ...string) {
		t.Helper()
		wantCode(t, granary(t, "", w, append([]string{"whoami"}, args...)...), cmdutil.ExitOK)
		if to.lastToken() != want {
			t.Errorf("%v %v: sent %q, want %q", w.env, args, to.lastToken(), want)
		}
	}
	ask(f, "s3cret-dev", "--server", first)
	w.stdin = "s3cret-login"
	wantCode(t, granary(t, "", w, "login", first), cmdutil.ExitOK)
	ask(f, "s3cret-login")
	ask(g, "s3cret-dev", "--server", second) // the login's token is for the first server only
	ask(f, "s3cret-other", "--server", first, "--data", "other")
	ask(f, "s3cret-file", "--token-file", "file")
	w.env["GRANARY_TOKEN"] = "s3cret-env"
	ask(f, "s3cret-env")
	ask(f, "s3cret-file", "--token-file", "file")
	w.env["GRANARY_SERVER"] = second
	ask(g, "s3cret-env")
	ask(f, "s3cret-env", "--server", first)
	r := granary(t, "", w, "login", first)
	wantContains(t, r.stderr, "note: GRANARY_SERVER is set and overrides the saved login\n",
		"note: GRANARY_TOKEN is set and overrides the saved login\n")
}

func TestAnOperatorLogsInBesideTheTenantsToken(t *testing.T) {
	config := t.TempDir()
	f := &fake{answer: func(m proto.Message) (proto.Message, error) {
		if _, ok := m.(*granaryv1.ListTenantsRequest); ok {
			return &granaryv1.ListTenantsResponse{}, nil
		}
		return accessScript(m)
	}}
	url := f.serve(t, false)
	w := testEnv{env: emptyEnv(), config: config, stdin: "s3cret-login"}
	wantCode(t, granary(t, "", w, "login", url), cmdutil.ExitOK)
	w.stdin = "s3cret-olga"
	r := granary(t, "", w, "login", "--operator")
	wantCode(t, r, cmdutil.ExitOK)
	wantContains(t, r.stdout, "logged in to "+url+" as an operator\n")
	wantCode(t, granary(t, "", w, "tenant", "list"), cmdutil.ExitOK)
	if f.lastToken() != "s3cret-olga" {
		t.Errorf("sent %q", f.lastToken())
	}
	wantCode(t, granary(t, "", w, "whoami"), cmdutil.ExitOK)
	if f.lastToken() != "s3cret-login" {
		t.Errorf("sent %q", f.lastToken())
	}
}

func TestDamagedLoginsAreReportedUnlessTheEnvironmentOverridesThem(t *testing.T) {
	config := t.TempDir()
	write(t, config, filepath.Join("granary", "logins.json"), "{")
	f := &fake{answer: accessScript}
	url := f.serve(t, false)
	wantCode(t, granary(t, url, testEnv{config: config}, "whoami"), cmdutil.ExitOK)
	r := granary(t, "", testEnv{config: config, env: emptyEnv()}, "whoami")
	wantCode(t, r, cmdutil.ExitFailed)
	wantContains(t, r.stderr, "logins.json is not a valid logins file", "remove it and log in again")
}
