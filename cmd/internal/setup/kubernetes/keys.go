package kubernetes

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"granary.dev/granary/cmd/internal/certs"
	"granary.dev/granary/cmd/internal/nodekeys"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/atomicfile"
	"granary.dev/granary/internal/domain/auditchain"
	"granary.dev/granary/storage/sealed"
)

const (
	masterKeyFile     = "master.key"
	signingKeyFile    = "signing.key"
	gossipKeyFile     = "gossip.key"
	tokenFile         = "token"
	operatorTokenFile = "operator-token"

	// nodeName names the certificate that all pods share.
	nodeName = "node"

	passwordBytes = 32
	tokenDays     = 30
	tokenLife     = tokenDays * 24 * time.Hour
)

// clusterKeys are the contents of the directory that go into Secrets.
type clusterKeys struct {
	byName map[string][]byte
	nodes  certs.NodeFiles
}

// keyKind says how to generate a file, and how to check an existing one.
type keyKind struct {
	name     string
	generate func() ([]byte, error)
	check    func([]byte) error
}

func keyKinds() []keyKind {
	newMasterKey := func() ([]byte, error) { return sealed.NewMasterKey() }
	return []keyKind{
		{masterKeyFile, newMasterKey, checkWith(func(text []byte) (*sealed.Master, error) {
			return sealed.FixedMaster(text)
		})},
		{signingKeyFile, auth.NewKeyPEM, checkWith(auth.FromPEM)},
		{"audit.key", auditchain.NewKeyPEM, checkWith(auditchain.ParseSigner)},
		{"receipts.key", auth.NewKeyPEM, checkWith(nodekeys.ParseReceiptKey)},

		{"redis-password", newPassword, checkPassword},
		{"qdrant-api-key", newPassword, checkPassword},
		{"postgres-password", newPassword, checkPassword},
		{"postgres-admin-password", newPassword, checkPassword},
	}
}

// checkWith checks a key with the parser that a node uses for it.
func checkWith[K any](parse func([]byte) (K, error)) func([]byte) error {
	return func(text []byte) error {
		_, err := parse(text)
		return err
	}
}

// newPassword is hexadecimal and has no newline, so that it needs no escaping in a URL or an environment variable.
func newPassword() ([]byte, error) {
	random := make([]byte, passwordBytes)
	_, err := rand.Read(random)
	return hex.AppendEncode(nil, random), err
}

func checkPassword(text []byte) error {
	if len(bytes.TrimSpace(text)) == 0 {
		return errors.New("the file is empty")
	}
	return nil
}

// ensureKeys creates what is missing in dir, and reads everything back.
func ensureKeys(dir string) (clusterKeys, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return clusterKeys{}, err
	}

	byName := make(map[string][]byte)
	for _, kind := range keyKinds() {
		text, err := kind.ensure(filepath.Join(dir, kind.name))
		if err != nil {
			return clusterKeys{}, err
		}
		byName[kind.name] = text
	}

	nodes, err := certs.Ensure(dir, nodeName)
	byName[gossipKeyFile] = nodes.GossipKey
	return clusterKeys{byName, nodes}, err
}

// ensure returns the content of the file, which it generates if it is missing.
func (k keyKind) ensure(path string) ([]byte, error) {
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		text, err := k.generate()
		if err == nil {
			err = atomicfile.Create(path, text)
		}
		if err != nil && !errors.Is(err, fs.ErrExist) { // another run may have been faster
			return nil, fmt.Errorf("create %s: %w", path, err)
		}
	}

	// A damaged key would otherwise show only as pods that do not start, with a Secret that is hard to replace.
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if err := k.check(text); err != nil {
		return nil, fmt.Errorf("%s: %w; restore it from your backup, or delete it if no cluster has used it", path, err)
	}
	return text, nil
}

// writeTokens issues the tokens of the first admin and of an operator.
func writeTokens(dir, tenant string) error {
	authority, err := auth.Open(filepath.Join(dir, signingKeyFile))
	if err != nil {
		return err
	}

	admin, err := authority.Issue(auth.Grant{
		Tenant:  tenant,
		Subject: "admin",
		Roles:   []string{caller.RoleAdmin},
		Life:    tokenLife,
	})
	if err != nil {
		return err
	}
	operator, err := authority.IssueOperator(auth.OperatorGrant{Subject: "operator", Life: tokenLife})
	if err != nil {
		return err
	}

	return errors.Join(
		atomicfile.Write(filepath.Join(dir, tokenFile), []byte(admin.Reveal()+"\n"), 0o600),
		atomicfile.Write(filepath.Join(dir, operatorTokenFile), []byte(operator.Reveal()+"\n"), 0o600),
	)
}
