// Package login keeps what `granary login` remembers: tokens by server, and which server
// commands speak to when nothing names one. All of it is one file that only its owner may
// read. It decides nothing: the client says when a login counts.
package login

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"granary.dev/granary/internal/atomicfile"
)

// Token is a credential. It does not print.
type Token string

// String implements fmt.Stringer.
func (Token) String() string { return "[redacted]" }

// GoString implements fmt.GoStringer.
func (Token) GoString() string { return "[redacted]" }

// Tokens are those of one server.
type Tokens struct {
	Tenant   Token `json:"tenant,omitempty"`   // for a tenant's data
	Operator Token `json:"operator,omitempty"` // for the cluster and all tenants
}

// Logins is the content of the file.
type Logins struct {
	// Server is the URL of the last login, "" after a logout from there.
	Server  string            `json:"server,omitempty"`
	Servers map[string]Tokens `json:"servers,omitempty"` // by URL
}

// Path is the file below a user's folder for configuration.
func Path(configDir string) string { return filepath.Join(configDir, "granary", "logins.json") }

// Read reads the file; one that is not there holds nothing.
func Read(path string) (Logins, error) {
	var l Logins
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	}
	if err != nil {
		return l, err
	}
	if err := json.Unmarshal(text, &l); err != nil {
		return Logins{}, fmt.Errorf("%s is not a valid logins file (%w); remove it and log in again", path, err)
	}
	return l, nil
}

// Put remembers tokens of a server, or forgets it when there are none.
func (l *Logins) Put(server string, t Tokens) {
	if t == (Tokens{}) {
		delete(l.Servers, server)
		return
	}
	if l.Servers == nil {
		l.Servers = make(map[string]Tokens)
	}
	l.Servers[server] = t
}

// Write replaces the file, or removes it when there is nothing to remember.
func (l Logins) Write(path string) error {
	if l.Server == "" && len(l.Servers) == 0 {
		if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	text, err := json.MarshalIndent(l, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return atomicfile.Write(path, append(text, '\n'), 0o600)
}
