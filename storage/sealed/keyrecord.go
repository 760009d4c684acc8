package sealed

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// A key record is a row of tenant_keys. It holds a tenant's keys, the store keys or a server secret, wrapped with
// the master key.

// isReservedName reports whether name belongs to a record that is not a tenant's, such as storeapi.StoreKeys.
func isReservedName(name string) bool { return strings.HasPrefix(name, "#") }

// keyRecordAAD binds wrapped keys to their record, so that they do not unwrap under another name or version.
func keyRecordAAD(tenant string, version int64) []byte {
	return encodeAAD("keys", tenant, formatInt(version))
}

// newRecord generates keys for a tenant, and returns their record without storing it.
func (c *keyCache) newRecord(tenant string, version int64) (storeapi.KeyRecord, error) {
	k, err := newKeys(tenant)
	if err != nil {
		return storeapi.KeyRecord{}, err
	}
	data, err := k.encode()
	if err != nil {
		return storeapi.KeyRecord{}, err
	}

	now := time.Now()
	return c.wrapData(data, storeapi.KeyRecord{
		Tenant:  tenant,
		Version: version,
		Primary: k.primary,
		Created: now,
		Rotated: now,
	})
}

// wrapData returns rec with data as its content, wrapped with the primary master key.
func (c *keyCache) wrapData(data []byte, rec storeapi.KeyRecord) (storeapi.KeyRecord, error) {
	var err error
	rec.Wrapped, rec.Master, err = c.master.wrap(data, keyRecordAAD(rec.Tenant, rec.Version))
	return rec, err
}

// unwrapData decrypts the content of a record. A missing master key makes the tenant unavailable rather than
// corrupt, because the operator can still add the key.
func (c *keyCache) unwrapData(ctx context.Context, rec storeapi.KeyRecord) ([]byte, error) {
	data, err := c.master.unwrap(ctx, rec.Master, rec.Wrapped, keyRecordAAD(rec.Tenant, rec.Version))
	switch {
	case errors.Is(err, errTampered):
		return nil, fmt.Errorf("%w: keys of %s, version %d: %w", storeapi.ErrCorrupt, rec.Tenant, rec.Version, err)
	case err != nil:
		return nil, fmt.Errorf("%w: keys of %s: %w", errUnwrap, rec.Tenant, err)
	}
	return data, nil
}

// unwrap decrypts and decodes the keys in a record.
func (c *keyCache) unwrap(ctx context.Context, rec storeapi.KeyRecord) (*keys, error) {
	data, err := c.unwrapData(ctx, rec)
	if err != nil {
		return nil, err
	}
	return decodeRecord(rec, data)
}

// decodeRecord decodes data, the unwrapped content of rec.
func decodeRecord(rec storeapi.KeyRecord, data []byte) (*keys, error) {
	k, err := decodeKeys(rec.Tenant, data)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", storeapi.ErrCorrupt, err)
	}
	k.version = rec.Version
	return k, nil
}
