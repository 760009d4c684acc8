package sealed

import (
	"context"
	"errors"
	"fmt"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// ErrUnknownTenant means that the tenant has no keys.
var ErrUnknownTenant = errors.New("sealed: the tenant has no keys")

// Rotate adds a new primary key to a tenant's keyset. Data that was encrypted with older keys stays readable. Other
// nodes encrypt with the new key within [Config.Poll], and load it at once if they read data that uses it.
// Errors: ErrUnknownTenant.
func (s *Store) Rotate(ctx context.Context, tenant string) (KeyInfo, error) {
	addKey := func(rec storeapi.KeyRecord, data []byte) (storeapi.KeyRecord, []byte, error) {
		k, err := decodeRecord(rec, data)
		if err != nil {
			return rec, nil, err
		}
		next, err := k.withNewPrimary()
		if err != nil {
			return rec, nil, err
		}

		rec.Primary = next.primary
		rec.Rotated = time.Now()
		data, err = next.encode()
		return rec, data, err
	}

	rec, err := s.updateRecord(ctx, tenant, addKey)
	if err != nil {
		return KeyInfo{}, err
	}

	s.log.Info("rotated a tenant's key", "tenant", tenant, "version", rec.Version, "key", rec.Primary)
	return keyInfo(rec), nil
}

// recordChange computes the next version of a key record and its unwrapped content. Returning nil content leaves
// the record unchanged.
type recordChange func(rec storeapi.KeyRecord, data []byte) (storeapi.KeyRecord, []byte, error)

// updateRecord updates a key record by compare-and-swap, and returns the result. It calls change again after a
// conflict with another writer.
func (s *Store) updateRecord(ctx context.Context, tenant string, change recordChange) (storeapi.KeyRecord, error) {
	for {
		rec, err := s.Keys(ctx, tenant)
		switch {
		case errors.Is(err, storeapi.ErrNotFound), err == nil && rec.Destroyed():
			return rec, fmt.Errorf("%w: %s", ErrUnknownTenant, tenant)
		case err != nil:
			return rec, s.failed(failKeys, tenant, "keys", err)
		}

		data, err := s.keyCache.unwrapData(ctx, rec)
		if err != nil {
			return rec, s.failed(failKeys, tenant, "keys", err)
		}

		next, data, err := change(rec, data)
		if err == nil && data == nil {
			return rec, nil
		}

		// The version is part of the associated data, so it must be set before wrapping.
		if err == nil {
			next.Version++
			next, err = s.keyCache.wrapData(data, next)
		}
		if err == nil {
			err = s.PutKeys(ctx, next)
		}
		if errors.Is(err, storeapi.ErrKeysChanged) {
			continue
		}
		if err != nil {
			return rec, s.failed(failKeys, tenant, "keys", err)
		}

		// This node uses the new version at once. Other nodes learn of it by polling.
		s.keyCache.evict(tenant, rec.Version, false)
		return next, nil
	}
}

// keysPageSize is the number of records that a master key rotation reads at a time.
const keysPageSize = 200

// Rewrap is the result of one call of RotateMaster.
type Rewrap struct {
	Master   string // ID of the primary master key
	Wrapped  int    // tenants whose keys this call rewrapped; the store keys count as one
	Complete bool   // no record uses another master key
}

// RotateMaster reloads the master keys, and rewraps all keys and secrets with the primary one. With a KMS it first
// creates a new master key, unless an earlier rotation is unfinished. It returns after about limit; 0 means no
// limit. Another call, on any node, continues the rotation.
func (s *Store) RotateMaster(ctx context.Context, limit time.Duration) (Rewrap, error) {
	start := time.Now()
	if err := s.prepareMasterKey(ctx); err != nil {
		return Rewrap{}, err
	}

	// Each record names its master key, so an interrupted rotation needs no cursor.
	out := Rewrap{Master: s.keyCache.master.IDs()[0], Complete: true}
	_, err := s.forEachStaleRecord(ctx, out.Master, func(rec storeapi.KeyRecord) (bool, error) {
		if limit > 0 && time.Since(start) > limit {
			out.Complete = false
			return false, nil
		}

		rewrapped, err := s.rewrapRecord(ctx, rec.Tenant, out.Master)
		if rewrapped && !isInternalRecord(rec) {
			out.Wrapped++
		}
		return true, err
	})
	if err != nil {
		out.Complete = false
	}

	if out.Wrapped > 0 {
		s.log.Info("rewrapped keys with the primary master key",
			"master", out.Master, "wrapped", out.Wrapped, "complete", out.Complete)
	}
	return out, err
}

// rewrapRecord wraps a record with the primary master key, whose ID is master. It returns false if another node did
// so first, or if the keys were destroyed in the meantime.
func (s *Store) rewrapRecord(ctx context.Context, tenant, master string) (bool, error) {
	stale := false
	keepContent := func(rec storeapi.KeyRecord, data []byte) (storeapi.KeyRecord, []byte, error) {
		stale = rec.Master != master
		if !stale {
			return rec, nil, nil
		}
		return rec, data, nil
	}

	_, err := s.updateRecord(ctx, tenant, keepContent)
	if errors.Is(err, ErrUnknownTenant) {
		return false, nil
	}
	return stale && err == nil, err
}

// prepareMasterKey reloads the master keys and, with a KMS, creates the key to rotate to.
func (s *Store) prepareMasterKey(ctx context.Context) error {
	m := s.keyCache.master
	if err := m.Reload(ctx); err != nil {
		return s.failed(failKeys, "", "master key", err)
	}

	// Without a KMS, the operator adds the new key.
	if m.add == nil {
		return nil
	}

	// Finish an earlier rotation first. If each call added a key, a rotation in several calls would never end.
	stopAtFirst := func(storeapi.KeyRecord) (bool, error) { return false, nil }
	stale, err := s.forEachStaleRecord(ctx, m.IDs()[0], stopAtFirst)
	if err != nil || stale > 0 {
		return err
	}

	if err := m.add(ctx); err != nil {
		return s.failed(failKeys, "", "master key", err)
	}
	return nil
}

// forEachStaleRecord calls visit for each record that is wrapped with a key other than master, until visit returns
// false. It returns the number of records visited.
func (s *Store) forEachStaleRecord(
	ctx context.Context,
	master string,
	visit func(storeapi.KeyRecord) (more bool, err error),
) (n int, err error) {
	for after := ""; ; {
		page, err := s.ListKeys(ctx, after, keysPageSize)
		if err != nil || len(page) == 0 {
			return n, err
		}

		for _, rec := range page {
			wrappedByKMS := rec.Tenant == storeapi.MasterKeys
			if rec.Destroyed() || wrappedByKMS || rec.Master == master {
				continue
			}

			n++
			if more, err := visit(rec); err != nil || !more {
				return n, err
			}
		}
		after = page[len(page)-1].Tenant
	}
}
