package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"granary.dev/granary/internal/atomicfile"
	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/postgres"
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

func (c *Completed) defaultMasterKeyFile() string {
	return filepath.Join(c.Data, GeneratedMasterKeyFile)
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
	var out *sealed.Store
	err := n.retryWhileUnreachable(ctx, func() error {
		master, err := n.masterKey(ctx, inner)
		if err != nil {
			return fmt.Errorf("encryption: %w", err)
		}
		out, err = sealed.Open(ctx, inner, sealed.Config{
			Master:             master,
			Logger:             n.log,
			SingleNode:         !n.cfg.isCluster(),
			Idle:               n.cfg.Memory.TrimAfter,
			OnKeysDestroyed:    n.cache.Forget,
			MayWriteNewFormats: func() bool { return n.allows(kb.FeatureCompactEncoding) },
		})
		if err != nil {
			return fmt.Errorf("encryption: %w", err)
		}
		return nil
	})
	return out, err
}

// masterKey loads the configured master key, or else the default one.
func (n *Node) masterKey(ctx context.Context, store storeapi.KeyStore) (*sealed.Master, error) {
	kms := n.cfg.keyService()
	if n.cfg.Encryption.KMSURI != "" {
		kms = guardedKMS{kms, n.breakers.For(breaker.ExternalAPI, "key_service")}
	}
	if master, err := n.cfg.configuredMasterKey(ctx, store, kms); master != nil || err != nil {
		return master, err
	}

	// A cluster needs Dev to get here. All development servers on one database share one key.
	if n.cfg.isCluster() {
		text, err := n.devSecret(
			ctx,
			postgres.DevMasterKeySecret,
			func() ([]byte, error) { return sealed.NewMasterKey() },
		)
		if err != nil {
			return nil, err
		}
		return sealed.FixedMaster(text)
	}

	path := n.cfg.defaultMasterKeyFile()
	if err := n.generateMasterKey(ctx, store, path); err != nil {
		return nil, err
	}
	return sealed.OpenMaster(ctx, masterKeyFile(path))
}

// keyService returns nil unless encryption.kms_uri is set.
func (c *Completed) keyService() sealed.KMS {
	if c.Encryption.KMSURI == "" {
		return nil
	}
	return sealed.HelperKMS{Program: sealed.FindKMSHelper(c.Encryption.KMSHelper), URI: c.Encryption.KMSURI}
}

// configuredMasterKey loads the master key from its source. It returns nil if none is configured.
func (c *Completed) configuredMasterKey(
	ctx context.Context,
	store storeapi.KeyStore,
	kms sealed.KMS,
) (*sealed.Master, error) {
	switch e := c.Encryption; {
	case len(c.masterKeys) > 0:
		return sealed.FixedMaster(c.masterKeys)
	case e.KMSURI != "":
		return sealed.KMSMaster(ctx, store, kms, e.KMSURI)
	case e.MasterKeyFile != "":
		return sealed.OpenMaster(ctx, masterKeyFile(e.MasterKeyFile))
	}
	return nil, nil
}

func masterKeyFile(path string) func(context.Context) (sealed.Secret, error) {
	return func(context.Context) (sealed.Secret, error) {
		text, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("%w: %s does not exist", sealed.ErrMasterKey, path)
		}
		return text, err
	}
}

// generateMasterKey creates the key file of a new store. It fails for a store that already has keys, since a
// new master key could not unwrap them.
func (n *Node) generateMasterKey(ctx context.Context, store storeapi.KeyStore, path string) error {
	switch _, err := os.Stat(path); {
	case err == nil:
		return nil
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	if err := checkStoreHasNoKeys(ctx, store, path); err != nil {
		return err
	}

	text, err := sealed.NewMasterKey()
	if err != nil {
		return err
	}
	if err := writeDurable(path, text); err != nil {
		return fmt.Errorf("write the master key: %w", err)
	}
	n.log.Warn(
		"generated a master key; stored data cannot be decrypted without it. Back it up separately from the data, or "+
			"preferably keep it outside the data directory (encryption.master_key_file, GRANARY_MASTER_KEY or "+
			"encryption.kms_uri)",
		"file",
		path,
	)
	return nil
}

// checkStoreHasNoKeys fails if the store needs the missing master key file at path.
func checkStoreHasNoKeys(ctx context.Context, store storeapi.KeyStore, path string) error {
	hasKeys, err := sealed.Exists(ctx, store)
	if err != nil || !hasKeys {
		return err
	}
	return fmt.Errorf("%w: the stored data is encrypted, but %s does not exist; "+
		"restore it from your backup of the key, or set encryption.master_key_file", sealed.ErrMasterKey, path)
}

// writeDurable writes a file with mode 0600 atomically, and syncs it, so that it exists before anything
// depends on it.
func writeDurable(path string, data []byte) error {
	tmp := path + ".new"
	f, err := os.OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(tmp, path); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(path))
}

// Store returns the node's store, which decrypts what it reads. Tests inspect it.
func (n *Node) Store() *sealed.Store { return n.sealed }
