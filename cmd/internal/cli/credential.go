package cli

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

// credential is one kind of token, and where it is found when no flag names a file: in an
// environment variable, else among the logins, else in a file of the data directory.
type credential struct {
	env, file string
	command   string // that remembers one
	of        func(*login.Tokens) *login.Token
}

func tenantCredential() credential {
	return credential{"GRANARY_TOKEN", DevTokenFile, "granary login", func(t *login.Tokens) *login.Token { return &t.Tenant }}
}

func operatorCredential() credential {
	return credential{"GRANARY_OPERATOR_TOKEN", DevOperatorTokenFile, "granary login --operator", func(t *login.Tokens) *login.Token { return &t.Operator }}
}

// foundToken is a token, and where it was found or, if there is none, looked for.
type foundToken struct {
	text login.Token
	from string
	dev  bool // in a data directory
	kept bool // among the logins
}

// note says where the token came from, to who must find out why it is refused.
func (f foundToken) note() string {
	if f.text == "" {
		return "no token was sent: " + f.from
	}
	if f.kept {
		return "the token came from " + f.from + "; log in again, or remove it with: granary logout"
	}
	return "the token came from " + f.from
}

// server is the URL of the server that a command speaks to.
func (a *app) server() (*url.URL, error) {
	for _, named := range []string{a.flags.server, a.env.Getenv("GRANARY_SERVER")} {
		if named != "" {
			return parseServer(named)
		}
	}
	known, err := a.logins()
	if err != nil {
		return nil, err
	}
	return parseServer(cmp.Or(known.Server, DefaultServer))
}

func parseServer(raw string) (*url.URL, error) {
	u, err := url.Parse(raw)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return nil, usagef("the server address must be an http:// or https:// URL, such as %s", DefaultServer)
	}
	if u.RawQuery != "" || u.Fragment != "" {
		return nil, usagef("the server URL must not contain a query or fragment")
	}
	return u, nil
}

// addressOf is a server's URL as requests and logins have it.
func addressOf(server *url.URL) string { return strings.TrimRight(server.String(), "/") }

// loginsFile is where logins are; "" where a user has no folder for configuration.
func (a *app) loginsFile() string {
	dir, err := a.env.ConfigDir()
	if err != nil {
		return ""
	}
	return login.Path(dir)
}

// logins are those that count: none for who names the data directory of a local server.
func (a *app) logins() (login.Logins, error) {
	path := a.loginsFile()
	if path == "" || a.flags.dataDir != DefaultDataDir {
		return login.Logins{}, nil
	}
	known, err := login.Read(path)
	if err != nil {
		return known, &failure{message: "cannot read the saved logins: " + err.Error(), cause: err}
	}
	return known, nil
}

// token finds the token for a server. None at all is left for the server to refuse.
func (a *app) token(from credential, server *url.URL) (foundToken, error) {
	if path := a.flags.tokenFile; path != "" {
		t, err := readToken(path)
		if err != nil {
			return foundToken{}, &failure{message: "cannot read the token: " + err.Error(), cause: err}
		}
		return foundToken{text: t, from: path + " (--token-file)"}, nil
	}
	if t := strings.TrimSpace(a.env.Getenv(from.env)); t != "" {
		return foundToken{text: login.Token(t), from: from.env}, nil
	}
	known, err := a.logins()
	if err != nil {
		return foundToken{}, err
	}
	tokens := known.Servers[addressOf(server)]
	if t := *from.of(&tokens); t != "" {
		return foundToken{text: t, from: "granary login " + server.Redacted(), kept: true}, nil
	}
	if known.Server == addressOf(server) && !onThisMachine(server) {
		// The data directory is another server's: its token is nobody else's business.
		return foundToken{from: from.env + " is not set and you are not logged in to " + server.Redacted() + "; log in: " + from.command}, nil
	}
	path := filepath.Join(a.flags.dataDir, from.file)
	t, err := readToken(path)
	switch {
	case err == nil:
		return foundToken{text: t, from: path + " (" + from.env + " is not set)", dev: true}, nil
	case errors.Is(err, fs.ErrNotExist):
		return foundToken{from: from.env + " is not set and there is no file " + path + "; log in: " + from.command}, nil
	default:
		return foundToken{}, &failure{message: "cannot read the token: " + err.Error(), cause: err}
	}
}

func onThisMachine(server *url.URL) bool {
	ip := net.ParseIP(server.Hostname())
	return server.Hostname() == "localhost" || ip != nil && ip.IsLoopback()
}

func readToken(path string) (login.Token, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	t, err := oneToken(string(raw))
	if err != nil {
		return "", fmt.Errorf("%s %w", path, err)
	}
	return t, nil
}

// oneToken is the token a text consists of.
func oneToken(text string) (login.Token, error) {
	t := strings.TrimSpace(text)
	if t == "" || strings.ContainsAny(t, "\r\n") {
		return "", errors.New("must contain exactly one token")
	}
	return login.Token(t), nil
}
