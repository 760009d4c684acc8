// Package devserver has what "granary serve --dev" adds to a node: token files in the data directory, and a welcome
// message with the first commands to try.
package devserver

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"granary.dev/granary/cmd/internal/devllm"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/console/signin"
)

// The files in the data directory that hold a development server's signing key and tokens.
const (
	KeyFile           = "dev-key"
	TokenFile         = "dev-token"
	OperatorTokenFile = "dev-operator-token"
)

const fileTokenTTL = 365 * 24 * time.Hour

// Server describes a development server.
type Server struct {
	URL       string          // where local clients reach the API
	Data      string          // the data directory
	Authority *auth.Authority // signs the tokens
	Link      *signin.Link    // signs a browser in to the console
	LLM       devllm.LLM
	Logger    *slog.Logger
}

// WriteTokens writes the token files. Call it before the server serves.
func (s *Server) WriteTokens() error {
	tenant, operator, err := s.issueTokens(fileTokenTTL)
	if err != nil {
		return err
	}

	// The tenant's token comes last, so that a script that waits for it finds both.
	if err := s.writeToken(filepath.Join(s.Data, OperatorTokenFile), operator); err != nil {
		return err
	}
	return s.writeToken(s.tokenPath(), tenant)
}

// CheckTokenFiles checks that a start could replace the token files in a data directory. Docker creates a directory in
// place of a mounted file that does not exist yet.
func CheckTokenFiles(data string) error {
	for _, name := range []string{TokenFile, OperatorTokenFile} {
		path := filepath.Join(data, name)
		if info, err := os.Lstat(path); err == nil && info.IsDir() {
			return fmt.Errorf("%s is a directory", path)
		}
	}
	return nil
}

// tokenPath returns the file with the token of the tenant dev.
func (s *Server) tokenPath() string { return filepath.Join(s.Data, TokenFile) }

// issueTokens returns tokens for the admin of the tenant dev, and for the operator.
func (s *Server) issueTokens(life time.Duration) (tenant, operator auth.Token, err error) {
	if operator, err = s.Authority.IssueOperator(auth.OperatorGrant{Subject: "dev", Life: life}); err != nil {
		return "", "", err
	}

	admin := auth.Grant{Tenant: "dev", Subject: "dev", Roles: []string{caller.RoleAdmin}, Life: life}
	tenant, err = s.Authority.Issue(admin)
	return tenant, operator, err
}

// writeToken writes a token. On a full disk it keeps the previous one, which is signed with the same key.
func (s *Server) writeToken(path string, token auth.Token) error {
	err := writeSecret(path, token.Reveal()+"\n")
	if !errors.Is(err, syscall.ENOSPC) {
		return err
	}
	if _, missing := os.Stat(path); missing != nil {
		return err
	}

	s.Logger.Warn("the disk is full; keeping the previous development token", "file", path)
	return nil
}

// writeSecret replaces a file, with mode 0600.
func writeSecret(path, text string) error {
	tmp := path + ".new"
	if err := os.WriteFile(tmp, []byte(text), 0o600); err != nil {
		_ = os.Remove(tmp) // a partial file is useless
		return err
	}
	return os.Rename(tmp, path)
}
