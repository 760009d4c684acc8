package nodekeys

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/postgres"
	"granary.dev/granary/storage/sealed"
)

// MasterSource says where the master key comes from. At most one of Text, KMSURI and File is set.
type MasterSource struct {
	Text      sealed.Secret // in the format of File
	KMSURI    string
	KMSHelper string // the program that calls the key service; empty: the default
	File      string

	// If no key is configured, a single node generates one in GeneratedFile. A cluster then consists of development
	// servers, which share one in their database.
	GeneratedFile string
	IsCluster     bool
}

// MasterEnv is what a starting node provides to load its master key.
type MasterEnv struct {
	Store      storeapi.KeyStore
	DevSecrets Secrets // unencrypted; only used in a cluster
	Breakers   *breaker.Set
	Logger     *slog.Logger
}

// Open loads the configured master key, or else the default one, which the first start generates.
func (m MasterSource) Open(ctx context.Context, env MasterEnv) (*sealed.Master, error) {
	kms := m.keyService()
	if kms != nil {
		kms = guardedKMS{kms, env.Breakers.For(breaker.ExternalAPI, "key_service")}
	}
	if master, err := m.openConfigured(ctx, env.Store, kms); master != nil || err != nil {
		return master, err
	}

	if m.IsCluster {
		generate := func() ([]byte, error) { return sealed.NewMasterKey() }
		text, err := env.DevSecrets.Get(ctx, postgres.DevMasterKeySecret, generate)
		if err != nil {
			return nil, err
		}
		return sealed.FixedMaster(text)
	}

	if err := generateMasterKey(ctx, env.Store, m.GeneratedFile, env.Logger); err != nil {
		return nil, err
	}
	return sealed.OpenMaster(ctx, masterKeyFile(m.GeneratedFile))
}

// DryRun is [MasterSource.Open] without writing anything. readDevKey returns the key that development servers share,
// or nil.
func (m MasterSource) DryRun(
	ctx context.Context,
	keys *sealed.DryRunKeys,
	readDevKey func(context.Context) []byte,
) (*sealed.Master, error) {
	if master, err := m.openConfigured(ctx, keys, m.keyService()); master != nil || err != nil {
		return master, err
	}

	// An earlier start may have generated a key.
	switch {
	case m.IsCluster:
		if text := readDevKey(ctx); text != nil {
			return sealed.FixedMaster(text)
		}
	case !isMissing(m.GeneratedFile):
		return sealed.OpenMaster(ctx, masterKeyFile(m.GeneratedFile))
	default:
		if err := checkStoreHasNoKeys(ctx, keys, m.GeneratedFile); err != nil {
			return nil, err
		}
	}

	// Otherwise the next start would.
	text, err := sealed.NewMasterKey()
	if err != nil {
		return nil, err
	}
	return sealed.FixedMaster(text)
}

// keyService returns nil unless KMSURI is set.
func (m MasterSource) keyService() sealed.KMS {
	if m.KMSURI == "" {
		return nil
	}
	return sealed.HelperKMS{Program: sealed.FindKMSHelper(m.KMSHelper), URI: m.KMSURI}
}

// openConfigured returns nil if no key is configured.
func (m MasterSource) openConfigured(
	ctx context.Context,
	store storeapi.KeyStore,
	kms sealed.KMS,
) (*sealed.Master, error) {
	switch {
	case len(m.Text) > 0:
		return sealed.FixedMaster(m.Text)
	case m.KMSURI != "":
		return sealed.KMSMaster(ctx, store, kms, m.KMSURI)
	case m.File != "":
		return sealed.OpenMaster(ctx, masterKeyFile(m.File))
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
func generateMasterKey(ctx context.Context, store storeapi.KeyStore, path string, log *slog.Logger) error {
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

	log.Warn(
		"generated a master key; stored data cannot be decrypted without it. Back it up separately from the data, "+
			"or preferably keep it outside the data directory (encryption.master_key_file, GRANARY_MASTER_KEY or "+
			"encryption.kms_uri)",
		"file", path,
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
