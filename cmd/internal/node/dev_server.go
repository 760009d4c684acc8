package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"granary.dev/granary/cmd/internal/devllm"
	"granary.dev/granary/cmd/internal/login"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/caller"
)

const devTokenTTL = 365 * 24 * time.Hour

// The files in the data directory that hold a development server's signing key and tokens.
const (
	DevKeyFile           = "dev-key"
	DevTokenFile         = "dev-token"
	DevOperatorTokenFile = "dev-operator-token"
)

// devToken returns the file with the token of the tenant dev.
func (n *Node) devToken() string { return filepath.Join(n.cfg.Data, DevTokenFile) }

// writeDevTokens writes the tokens of a development server before it serves. The tenant's token comes last, so
// that a script that waits for it finds both.
func (n *Node) writeDevTokens(context.Context) error {
	if !n.cfg.Dev || n.listener == nil {
		return nil
	}
	tenant, operator, err := n.issueDevTokens(devTokenTTL)
	if err != nil {
		return err
	}
	if err := n.writeDevToken(filepath.Join(n.cfg.Data, DevOperatorTokenFile), operator); err != nil {
		return err
	}
	return n.writeDevToken(n.devToken(), tenant)
}

// issueDevTokens returns tokens for the admin of the tenant dev, and for the operator.
func (n *Node) issueDevTokens(life time.Duration) (tenant, operator auth.Token, err error) {
	if operator, err = n.auth.IssueOperator(auth.OperatorGrant{Subject: "dev", Life: life}); err != nil {
		return "", "", err
	}
	tenant, err = n.auth.Issue(auth.Grant{Tenant: "dev", Subject: "dev", Roles: []string{caller.RoleAdmin}, Life: life})
	return tenant, operator, err
}

// writeDevToken writes a token. On a full disk it keeps the previous one, which is signed with the same key.
func (n *Node) writeDevToken(path string, token auth.Token) error {
	err := writeSecret(path, token.Reveal()+"\n")
	if !errors.Is(err, syscall.ENOSPC) {
		return err
	}
	if _, missing := os.Stat(path); missing != nil {
		return err
	}
	n.log.Warn("the disk is full; keeping the previous development token", "file", path)
	return nil
}

// Welcome prints the server's address and, for a development server, the first commands to try.
func (n *Node) Welcome(out io.Writer) error {
	if n.listener == nil {
		work := "hosts partitions"
		if n.cfg.isWorkerOnly() {
			work = "processes documents for other nodes"
		}
		_, err := fmt.Fprintf(out, "granary is running as node %s; it %s and does not serve the API\n",
			n.cfg.Node, work)
		return err
	}
	if !n.cfg.Dev {
		_, err := fmt.Fprintf(out, "granary serves on %s\n", n.Addr())
		return err
	}
	server, data := n.URL(), ""
	if n.cfg.Data != "data" {
		data = " --data " + n.cfg.Data
	}
	if server != "http://127.0.0.1:8080" || data == "" && loggedInElsewhere(server) {
		data += " --server " + server
	}
	_, err := fmt.Fprintf(out, `granary serves on %[1]s (tenant dev; token in %[2]s)

  granary kb create handbook%[3]s
  granary doc add handbook ./docs --wait%[3]s
  granary search handbook "how do I rotate the signing key?"%[3]s

To use the CLI from any directory:

  granary login %[1]s --token-file %[2]s

Over HTTP:

  TOKEN=$(cat %[2]s)
  curl -H "Authorization: Bearer $TOKEN" -H 'Content-Type: application/json' \
    -d '{"knowledgeBase":"handbook","query":"how do I rotate the signing key?"}' \
    %[1]s/granary.v1.SearchService/Search

%[4]s`, server, n.devToken(), data, devllm.Advice(n.cfg.Answers.Provider, n.cfg.Answers.Model))
	if err != nil {
		return err
	}
	return n.printConsoleLink(out)
}

// loggedInElsewhere reports whether the user's CLI defaults to another server.
func loggedInElsewhere(server string) bool {
	dir, err := os.UserConfigDir()
	if err != nil {
		return false
	}
	known, err := login.Read(login.Path(dir))
	return err == nil && known.Server != "" && known.Server != server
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
