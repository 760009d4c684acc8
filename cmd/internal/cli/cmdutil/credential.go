package cmdutil

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"granary.dev/granary/cmd/internal/login"
)

// Credential describes one kind of token and where to look for it. Without --token-file, the order is the
// environment variable, the saved logins, and a file in the data directory.
type Credential struct {
	EnvVar, file string
	command      string // the command that saves such a token, for hints
	Slot         func(*login.Tokens) *login.Token
}

// TenantCredential is the token or API key of a tenant's principal.
func TenantCredential() Credential {
	return Credential{
		"GRANARY_TOKEN",
		DevTokenFile,
		"granary login",
		func(t *login.Tokens) *login.Token { return &t.Tenant },
	}
}

// OperatorCredential is an operator's token.
func OperatorCredential() Credential {
	return Credential{
		"GRANARY_OPERATOR_TOKEN",
		DevOperatorTokenFile,
		"granary login --operator",
		func(t *login.Tokens) *login.Token { return &t.Operator },
	}
}

// Token is a bearer token and its source. If Text is empty, From explains where it was looked for.
type Token struct {
	Text      login.Token
	From      string
	Dev       bool // read from a development server's data directory
	fromLogin bool // read from the saved logins
}

// note describes the token's source, to help a user whose token was rejected.
func (f Token) note() string {
	if f.Text == "" {
		return "no token was sent: " + f.From
	}
	if f.fromLogin {
		return "the token came from " + f.From + "; log in again, or remove it with: granary logout"
	}
	return "the token came from " + f.From
}

// ServerURL returns the server to connect to: --server, GRANARY_SERVER, the saved login, or the default.
func (a *App) ServerURL() (*url.URL, error) {
	for _, named := range []string{a.Flags.Server, a.Env.Getenv("GRANARY_SERVER")} {
		if named != "" {
			return ParseServer(named)
		}
	}
	known, err := a.Logins()
	if err != nil {
		return nil, err
	}
	return ParseServer(cmp.Or(known.Server, DefaultServer))
}

// ParseServer parses an http or https URL without query or fragment. Anything else is a usage error.
func ParseServer(raw string) (*url.URL, error) {
	u, err := url.Parse(raw)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return nil, Usagef("the server address must be an http:// or https:// URL, such as %s", DefaultServer)
	}
	if u.RawQuery != "" || u.Fragment != "" {
		return nil, Usagef("the server URL must not contain a query or fragment")
	}
	return u, nil
}

// AddressOf returns a server's URL without a trailing slash, as used in requests and as the key of logins.
func AddressOf(server *url.URL) string { return strings.TrimRight(server.String(), "/") }

// LoginsFile returns the path of the saved logins, or "" if the user has no configuration directory.
func (a *App) LoginsFile() string {
	dir, err := a.Env.ConfigDir()
	if err != nil {
		return ""
	}
	return login.Path(dir)
}

// Logins returns the saved logins. They are ignored if --data names a local server's data directory.
func (a *App) Logins() (login.Logins, error) {
	path := a.LoginsFile()
	if path == "" || a.Flags.DataDir != DefaultDataDir {
		return login.Logins{}, nil
	}
	known, err := login.Read(path)
	if err != nil {
		return known, &Failure{Message: "cannot read the saved logins: " + err.Error(), Cause: err}
	}
	return known, nil
}

// findToken looks up the token for a server. A missing token is not an error: the server rejects the request.
func (a *App) findToken(from Credential, server *url.URL) (Token, error) {
	if path := a.Flags.TokenFile; path != "" {
		t, err := a.readTokenFile(path)
		if err != nil {
			return Token{}, &Failure{Message: "cannot read the token: " + err.Error(), Cause: err}
		}
		return Token{Text: t, From: path + " (--token-file)"}, nil
	}

	if t := strings.TrimSpace(a.Env.Getenv(from.EnvVar)); t != "" {
		return Token{Text: login.Token(t), From: from.EnvVar}, nil
	}

	known, err := a.Logins()
	if err != nil {
		return Token{}, err
	}

	tokens := known.Servers[AddressOf(server)]
	if t := *from.Slot(&tokens); t != "" {
		return Token{Text: t, From: "granary login " + server.Redacted(), fromLogin: true}, nil
	}

	if known.Server == AddressOf(server) && !isLoopback(server) {
		// The data directory belongs to a local server, whose token must not be sent to a remote one.
		return Token{
			From: from.EnvVar + " is not set and you are not logged in to " + server.Redacted() + "; log in: " + from.command,
		}, nil
	}

	path := filepath.Join(a.Flags.DataDir, from.file)
	t, err := ReadToken(path)
	switch {
	case err == nil:
		return Token{Text: t, From: path + " (" + from.EnvVar + " is not set)", Dev: true}, nil
	case errors.Is(err, fs.ErrNotExist):
		return Token{From: from.EnvVar + " is not set and there is no file " + path + "; log in: " + from.command}, nil
	default:
		return Token{}, &Failure{Message: "cannot read the token: " + err.Error(), Cause: err}
	}
}

// readTokenFile is [ReadToken] for --token-file. It reads /dev/stdin without opening it, which fails if it is a socket
// or another user's pipe, as some container runtimes provide.
func (a *App) readTokenFile(path string) (login.Token, error) {
	if path != "/dev/stdin" {
		return ReadToken(path)
	}

	raw, err := io.ReadAll(a.Env.Stdin)
	if err != nil {
		return "", err
	}
	t, err := OneToken(string(raw))
	if err != nil {
		return "", fmt.Errorf("standard input %w; kubectl exec and docker exec pass it on only with -i", err)
	}
	return t, nil
}

func isLoopback(server *url.URL) bool {
	ip := net.ParseIP(server.Hostname())
	return server.Hostname() == "localhost" || ip != nil && ip.IsLoopback()
}

// ReadToken reads a file that holds one token.
func ReadToken(path string) (login.Token, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	t, err := OneToken(string(raw))
	if err != nil {
		return "", fmt.Errorf("%s %w", path, err)
	}
	return t, nil
}

// OneToken trims text, and checks that it is exactly one token.
func OneToken(text string) (login.Token, error) {
	t := strings.TrimSpace(text)
	if t == "" || strings.ContainsAny(t, "\r\n") {
		return "", errors.New("must contain exactly one token")
	}
	return login.Token(t), nil
}
