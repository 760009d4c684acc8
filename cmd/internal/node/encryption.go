package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"granary.dev/granary/cmd/internal/nodekeys"
	"granary.dev/granary/storage/sealed"
)

// EncryptionConfig selects the master key, which wraps the tenants' keys. Use one of its settings, or the
// environment variable GRANARY_MASTER_KEY, which has the format of the file.
type EncryptionConfig struct {
	// MasterKeyFile holds master keys, one per line, each 32 bytes in Base64. The first wraps, and all unwrap.
	// The file is reloaded when a key is missing. Default on a single node: Data/master-key, generated at the
	// first start.
	MasterKeyFile string `yaml:"master_key_file"`
	// KMSURI names a key of a key service that wraps the master key, which is kept in
	// the store: aws-kms://…, gcp-kms://…, hcvault://…
	KMSURI string `yaml:"kms_uri"`
	// KMSHelper is the program that calls the key service. Default granary-kms,
	// beside this program or in PATH.
	KMSHelper string `yaml:"kms_helper"`
}

// MasterKeyEnv may hold the master keys.
const MasterKeyEnv = "GRANARY_MASTER_KEY"

// GeneratedMasterKeyFile is the file in the data directory in which a single node keeps the master key that it generated.
const GeneratedMasterKeyFile = "master-key"

func (c *Completed) masterSource() nodekeys.MasterSource {
	return nodekeys.MasterSource{
		Text:          c.masterKeys,
		KMSURI:        c.Encryption.KMSURI,
		KMSHelper:     c.Encryption.KMSHelper,
		File:          c.Encryption.MasterKeyFile,
		GeneratedFile: filepath.Join(c.Data, GeneratedMasterKeyFile),
		IsCluster:     c.isCluster(),
	}
}

func (c *Completed) checkEncryption() error {
	e := c.Encryption
	c.masterKeys = sealed.Secret(os.Getenv(MasterKeyEnv))
	given := 0
	for _, set := range []bool{e.MasterKeyFile != "", e.KMSURI != "", len(c.masterKeys) > 0} {
		if set {
			given++
		}
	}
	switch {
	case given > 1:
		return configErrorf("encryption: master_key_file, kms_uri and %s are mutually exclusive", MasterKeyEnv)
	case given == 0 && c.isCluster() && !c.Dev:
		return configErrorf(
			"encryption: all nodes of a cluster need the same master key; set encryption.master_key_file, "+
				"encryption.kms_uri or %s (%q generates a key)",
			MasterKeyEnv,
			"granary master-key new",
		)
	}
	return nil
}

// openSealedStore wraps a store with encryption. It fails if the master key is not the one of the stored data.
func (n *Node) openSealedStore(ctx context.Context, inner sealed.Inner) (*sealed.Store, error) {
	env := nodekeys.MasterEnv{Store: inner, DevSecrets: n.devSecrets, Breakers: n.breakers, Logger: n.log}

	var out *sealed.Store
	err := n.retryWhileUnreachable(ctx, func() error {
		master, err := n.cfg.masterSource().Open(ctx, env)
		if err != nil {
			return fmt.Errorf("encryption: %w", err)
		}
		out, err = sealed.Open(ctx, inner, sealed.Config{
			Master:          master,
			Logger:          n.log,
			SingleNode:      !n.cfg.isCluster(),
			Idle:            n.cfg.Memory.TrimAfter,
			OnKeysDestroyed: n.cache.Forget,
			Allows:          n.allows,
		})
		if err != nil {
			return fmt.Errorf("encryption: %w", err)
		}
		return nil
	})
	return out, err
}

// Store returns the node's store, which decrypts what it reads. Tests inspect it.
func (n *Node) Store() *sealed.Store { return n.sealed }
