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

// devToken is where a development server's token for the tenant dev is.
func (n *Node) devToken() string { return filepath.Join(n.cfg.Data, "dev-token") }

// writeDevTokens writes the tokens of a development server, before it serves anybody: for
// the operator, and for the tenant dev. The latter comes last: who waits for it finds both.
func (n *Node) writeDevTokens(context.Context) error {
	if !n.cfg.Dev || n.listener == nil {
		return nil
	}
	tenant, operator, err := n.issueDevTokens(devTokenTTL)
	if err != nil {
		return err
	}
	if err := n.writeDevToken(filepath.Join(n.cfg.Data, "dev-operator-token"), operator); err != nil {
		return err
	}
	return n.writeDevToken(n.devToken(), tenant)
}

// issueDevTokens makes tokens for the admin of the tenant dev, and for the operator.
func (n *Node) issueDevTokens(life time.Duration) (tenant, operator auth.Token, err error) {
	if operator, err = n.auth.IssueOperator(auth.OperatorGrant{Subject: "dev", Life: life}); err != nil {
		return "", "", err
	}
	tenant, err = n.auth.Issue(auth.Grant{Tenant: "dev", Subject: "dev", Roles: []string{caller.RoleAdmin}, Life: life})
	return tenant, operator, err
}

// writeDevToken writes a token. On a full disk that of the last start does: it is signed with
// the same key.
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

// Welcome says how to go on.
func (n *Node) Welcome(out io.Writer) error {
	if n.listener == nil {
		_, err := fmt.Fprintf(out, "granary is running as node %s; it hosts partitions and does not serve the API\n",
			n.cfg.Node)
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

// loggedInElsewhere tells whether commands of this user go to another server unless told.
func loggedInElsewhere(server string) bool {
	dir, err := os.UserConfigDir()
	if err != nil {
		return false
	}
	known, err := login.Read(login.Path(dir))
	return err == nil && known.Server != "" && known.Server != server
}

// writeSecret replaces a file that only its owner may read.
func writeSecret(path, text string) error {
	tmp := path + ".new"
	if err := os.WriteFile(tmp, []byte(text), 0o600); err != nil {
		_ = os.Remove(tmp) // half of it is of no use
		return err
	}
	return os.Rename(tmp, path)
}
