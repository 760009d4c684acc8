package sealed

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/storeapi"
)

// DryRunKeys stands in for a store whose state was inspected, so that a start can be tried without writing to it.
// It has only the methods that [KMSMaster] and [Exists] call, and keeps new records in memory.
type DryRunKeys struct {
	storeapi.KeyStore
	State storeapi.StoredState
}

// Keys implements storeapi.KeyStore.
func (d *DryRunKeys) Keys(_ context.Context, tenant string) (storeapi.KeyRecord, error) {
	for _, r := range slices.Backward(d.State.Keys) {
		if r.Tenant == tenant {
			return r, nil
		}
	}
	return storeapi.KeyRecord{}, storeapi.ErrNotFound
}

// PutKeys implements storeapi.KeyStore.
func (d *DryRunKeys) PutKeys(_ context.Context, r storeapi.KeyRecord) error {
	d.State.Keys = append(slices.Clone(d.State.Keys), r)
	return nil
}

// Check returns the error that [Open] would return with a master key. It also fails if the keys of some tenant
// are wrapped by a master key that is missing.
func (d *DryRunKeys) Check(ctx context.Context, master *Master) error {
	rec, err := d.Keys(ctx, storeapi.StoreKeys)
	if err != nil {
		if d.State.HasContent {
			return ErrUnencrypted
		}
		return nil
	}

	cache := keyCache{master: master}
	if _, err := cache.unwrapStoreKeys(ctx, rec); err != nil {
		return err
	}

	known := master.IDs()
	for _, id := range d.State.MasterKeyIDs {
		if !slices.Contains(known, id) {
			return fmt.Errorf("%w: some tenants need key %s, have %s", ErrMasterKey, id, strings.Join(known, ", "))
		}
	}
	return nil
}
