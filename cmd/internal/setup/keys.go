package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"granary.dev/granary/cmd/internal/devserver"
	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/internal/nodekeys"
	"granary.dev/granary/internal/atomicfile"
	"granary.dev/granary/internal/domain/auditchain"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/sealed"
)

// The files beside the configuration. The secrets of API keys, passwords and receipts need none: they are in the store,
// encrypted with the master key.
const (
	masterKeyName  = "master.key"
	signingKeyName = "signing.key"
	auditKeyName   = "audit.key"
)

const privateMode = 0o600

// createKeys writes those of the configured key files that are missing.
func createKeys(file *configFile, cfg node.Config) error {
	if err := os.MkdirAll(file.dir(), 0o700); err != nil {
		return fmt.Errorf("create the directory for this user first, or choose another with --config: %w", err)
	}

	if cfg.Encryption.MasterKeyFile != "" {
		if err := createMasterKey(cfg.Encryption.MasterKeyFile, cfg.Data); err != nil {
			return err
		}
	}
	if err := createSigningKey(file, cfg); err != nil {
		return err
	}
	return createFile(cfg.Audit.KeyFile, func() ([]byte, error) {
		if file.before.Audit.KeyFile != "" && embedded.Exists(cfg.Data) {
			return nil, errors.New("a new key could not verify the existing audit log; " +
				"restore the file from your backup, or remove audit.key_file to start with a new key anyway")
		}
		return auditchain.NewKeyPEM()
	})
}

// createMasterKey copies the key that a server has generated in the data directory. Only new data gets a new key.
func createMasterKey(path, data string) error {
	generated := filepath.Join(data, node.GeneratedMasterKeyFile)
	return createFile(path, func() ([]byte, error) {
		text, err := os.ReadFile(generated)
		switch {
		case !errors.Is(err, fs.ErrNotExist):
			return text, err
		case embedded.Exists(data):
			return nil, fmt.Errorf("the data in %s is encrypted, and %s is missing; restore the key from your backup",
				data, generated)
		}
		return sealed.NewMasterKey()
	})
}

// explainWrongMasterKey adds the likely cause to the error of a node that cannot decrypt the data.
func explainWrongMasterKey(err error, cfg node.Config) error {
	generated := filepath.Join(cfg.Data, node.GeneratedMasterKeyFile)
	configured := cfg.Encryption.MasterKeyFile
	_, missing := os.Stat(generated)
	if !errors.Is(err, sealed.ErrMasterKey) || missing != nil || configured == "" ||
		haveSameContent(generated, configured) {
		return err
	}
	return fmt.Errorf(
		"%w; the data has its own key in %s: move %s away, and run this command again",
		err,
		generated,
		configured,
	)
}

// createFile writes a private file durably, unless it exists.
func createFile(path string, content func() ([]byte, error)) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	text, err := content()
	if err == nil {
		err = atomicfile.Create(path, text)
	}
	if err != nil && !errors.Is(err, fs.ErrExist) { // another run may have been faster
		return fmt.Errorf("create %s: %w", path, err)
	}
	return nil
}

// trustStoredAuditKey appends the public key of earlier checkpoints to the audit key's file, so that they still verify.
func trustStoredAuditKey(ctx context.Context, n *node.Node, path string) error {
	stored, err := nodekeys.StoredAuditKeys(ctx, n.Store())
	if err != nil {
		return err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	signer, err := auditchain.ParseSigner(text)
	if err != nil {
		return err
	}

	for id := range signer.Public() {
		delete(stored, id)
	}
	missing, err := stored.PEM()
	if err != nil || len(missing) == 0 {
		return err
	}
	return atomicfile.Write(path, fmt.Appendf(nil, "%s\n%s", bytes.TrimSpace(text), missing), privateMode)
}

// removeCopiedMasterKey deletes the master key from the data directory if the configured file is a copy of it, so that
// a copy of that directory no longer has the key.
func removeCopiedMasterKey(cfg node.Config) (removed bool, err error) {
	generated := filepath.Join(cfg.Data, node.GeneratedMasterKeyFile)
	configured := cfg.Encryption.MasterKeyFile
	if !haveSameContent(generated, configured) || areSameFile(generated, configured) {
		return false, nil
	}
	return true, os.Remove(generated)
}

// removeDevCredentials deletes the signing key and tokens of a development server. The server no longer trusts that key,
// but the CLI would still send the tokens.
func removeDevCredentials(data string) (removed bool, err error) {
	for _, name := range []string{devserver.TokenFile, devserver.OperatorTokenFile, devserver.KeyFile} {
		switch err := os.Remove(filepath.Join(data, name)); {
		case err == nil:
			removed = true
		case !errors.Is(err, fs.ErrNotExist):
			return removed, err
		}
	}
	return removed, nil
}

// haveSameContent reports whether two files are readable and equal.
func haveSameContent(a, b string) bool {
	textA, errA := os.ReadFile(a)
	textB, errB := os.ReadFile(b)
	return errA == nil && errB == nil && bytes.Equal(textA, textB)
}

// areSameFile reports whether two paths lead to one file, also through a link.
func areSameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}
