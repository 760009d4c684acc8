package sealed

import (
	"context"
	"crypto/hmac"
	"errors"
	"fmt"

	"granary.dev/granary/internal/domain/storeapi"
)

// ID identifies the store by its own key. A restored store has the ID of the original.
func (s *Store) ID() string { return s.storeKeys.primary }

// SignBackup returns the MAC of a backup's digest. Forging it requires the master key.
func (s *Store) SignBackup(digest []byte) []byte { return s.storeKeys.signBackup(digest) }

func (k *keys) signBackup(digest []byte) []byte { return k.mac("backup", string(digest)) }

// BackupKeyring checks the key records and the signature of a backup. Set Master or KMS.
type BackupKeyring struct {
	Master    *Master
	KMS       KMS // unwraps the master keys that the backup contains
	storeKeys *keys
}

// BackupKeyring returns a keyring with the store's master keys.
func (s *Store) BackupKeyring() *BackupKeyring { return &BackupKeyring{Master: s.keyCache.master} }

// Master returns the store's master keys.
func (s *Store) Master() *Master { return s.keyCache.master }

// Add checks that a record can be unwrapped. Errors: ErrMasterKey, storeapi.ErrCorrupt.
func (b *BackupKeyring) Add(ctx context.Context, rec storeapi.KeyRecord) error {
	if rec.Tenant == storeapi.MasterKeys {
		return b.unwrapMaster(ctx, rec)
	}
	data, err := b.unwrap(ctx, rec)
	if err == nil && rec.Tenant == storeapi.StoreKeys {
		b.storeKeys, err = decodeKeys(rec.Tenant, data)
	}
	return err
}

func (b *BackupKeyring) unwrapMaster(ctx context.Context, rec storeapi.KeyRecord) error {
	if b.KMS == nil {
		return nil
	}
	text, err := b.KMS.Unwrap(ctx, rec.Wrapped, kmsBind)
	if err != nil {
		return fmt.Errorf("%w: the KMS cannot unwrap it (it was wrapped by %s): %w", ErrMasterKey, rec.Master, err)
	}
	b.Master, err = FixedMaster(text)
	return err
}

func (b *BackupKeyring) unwrap(ctx context.Context, rec storeapi.KeyRecord) ([]byte, error) {
	if b.Master == nil {
		return nil, fmt.Errorf("%w: the backup was encrypted without a KMS", ErrMasterKey)
	}
	data, err := b.Master.unwrap(ctx, rec.Master, rec.Wrapped, keyRecordAAD(rec.Tenant, rec.Version))
	if errors.Is(err, errTampered) {
		err = fmt.Errorf("%w: keys of %s: %w", storeapi.ErrCorrupt, rec.Tenant, err)
	}
	return data, err
}

// StoreID returns the [Store.ID] of the store whose keys were added, or "" before that.
func (b *BackupKeyring) StoreID() string {
	if b.storeKeys == nil {
		return ""
	}
	return b.storeKeys.primary
}

// Authenticates reports whether the store whose keys were added signed the digest.
func (b *BackupKeyring) Authenticates(digest, signature []byte) bool {
	return b.storeKeys != nil && hmac.Equal(signature, b.storeKeys.signBackup(digest))
}

// Rewrap returns a record wrapped with another master key.
func (b *BackupKeyring) Rewrap(ctx context.Context, rec storeapi.KeyRecord, to *Master) (storeapi.KeyRecord, error) {
	data, err := b.unwrap(ctx, rec)
	if err == nil {
		rec.Wrapped, rec.Master, err = to.wrap(data, keyRecordAAD(rec.Tenant, rec.Version))
	}
	return rec, err
}
