package cmdutil

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"granary.dev/granary/cmd/internal/login"
)

// Credential is one kind of token, and where it is found when no flag names a file: in an
// environment variable, else among the logins, else in a file of the data directory.
type Credential struct {
	EnvVar, file string
	command      string // that remembers one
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

// Token is a token, and where it was found or, if there is none, looked for.
type Token struct {
	Text login.Token
	From string
	Dev  bool // in a data directory
	kept bool // among the logins
}

// note says where the token came from, to who must find out why it is refused.
func (f Token) note() string {
	if f.Text == "" {
		return "no token was sent: " + f.From
	}
	if f.kept {
		return "the token came from " + f.From + "; log in again, or remove it with: granary logout"
	}
	return "the token came from " + f.From
}

// ServerURL is the URL of the server that a command speaks to.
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

// ParseServer parses a server's URL.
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

// AddressOf is a server's URL as requests and logins have it.
func AddressOf(server *url.URL) string { return strings.TrimRight(server.String(), "/") }

// LoginsFile is where logins are; "" where a user has no folder for configuration.
func (a *App) LoginsFile() string {
	dir, err := a.Env.ConfigDir()
	if err != nil {
		return ""
	}
	return login.Path(dir)
}

// Logins are those that count: none for who names the data directory of a local server.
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

// findToken finds the token for a server. None at all is left for the server to refuse.
func (a *App) findToken(from Credential, server *url.URL) (Token, error) {
	if path := a.Flags.TokenFile; path != "" {
		t, err := ReadToken(path)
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
		return Token{Text: t, From: "granary login " + server.Redacted(), kept: true}, nil
	}
	if known.Server == AddressOf(server) && !onThisMachine(server) {
		// The data directory is another server's: its token is nobody else's business.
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

func onThisMachine(server *url.URL) bool {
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

// OneToken is the token a text consists of.
func OneToken(text string) (login.Token, error) {
	t := strings.TrimSpace(text)
	if t == "" || strings.ContainsAny(t, "\r\n") {
		return "", errors.New("must contain exactly one token")
	}
	return login.Token(t), nil
}
