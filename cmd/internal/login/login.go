// Package login stores what "granary login" saves: the tokens of each server, and the default server. They are
// kept in one file that only its owner can read. The CLI decides when a saved login applies.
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

// Token is a credential. It prints as [redacted].
type Token string

// String implements fmt.Stringer.
func (Token) String() string { return "[redacted]" }

// GoString implements fmt.GoStringer.
func (Token) GoString() string { return "[redacted]" }

// Tokens are the saved tokens for one server.
type Tokens struct {
	Tenant   Token `json:"tenant,omitempty"`   // for a tenant's data
	Operator Token `json:"operator,omitempty"` // for the cluster and all tenants
}

// Logins is the content of the file.
type Logins struct {
	// Server is the URL of the most recent login, or "" after logging out of it.
	Server  string            `json:"server,omitempty"`
	Servers map[string]Tokens `json:"servers,omitempty"` // by URL
}

// Path returns the path of the logins file in a user's configuration directory.
func Path(configDir string) string { return filepath.Join(configDir, "granary", "logins.json") }

// Read reads the logins file. A missing file counts as empty.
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

// Put sets the tokens of a server, or removes the server if t is empty.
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

// Write replaces the file atomically, or removes it if there are no logins.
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
