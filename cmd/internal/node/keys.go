package node

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/gateway/service/operator"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/storage/sealed"
)

// keys are the keys of tenants as operators see them.
type keys struct{ store *sealed.Store }

var _ operator.Keys = keys{}

// List implements operator.Keys.
func (k keys) List(ctx context.Context, after string, limit int) ([]operator.TenantKeys, string, error) {
	list, err := k.store.List(ctx, after, limit)
	if err != nil || len(list) == 0 {
		return nil, "", err
	}
	out := make([]operator.TenantKeys, len(list))
	for i, r := range list {
		out[i] = tenantKeys(r)
	}
	return out, list[len(list)-1].Tenant, nil
}

func tenantKeys(r sealed.KeyInfo) operator.TenantKeys {
	out := operator.TenantKeys{Tenant: r.Tenant, Version: r.Version, KeyID: r.Primary, MasterID: r.Master, Created: r.Created,
		Rotated: r.Rotated, Destroyed: r.Destroyed}
	if r.Tenant == journal.StoreKeys {
		out.Tenant = ""
	}
	return out
}

// Rotate implements operator.Keys.
func (k keys) Rotate(ctx context.Context, tenant string) (operator.TenantKeys, error) {
	r, err := k.store.Rotate(ctx, tenant)
	return tenantKeys(r), keysError(err)
}

// rewrapTime is how long one call wraps keys, or writes values again: within the deadline of calls.
const rewrapTime = 5 * time.Second

// RotateMaster implements operator.Keys.
func (k keys) RotateMaster(ctx context.Context) (string, int, bool, error) {
	done, err := k.store.RotateMaster(ctx, rewrapTime)
	return done.Master, done.Wrapped, done.Complete, keysError(err)
}

// Reencrypt implements operator.Keys.
func (k keys) Reencrypt(ctx context.Context, tenant, from string) (operator.Reencryption, error) {
	r, err := k.store.Reencrypt(ctx, tenant, from, rewrapTime)
	return operator.Reencryption{Seen: r.Seen, Sealed: r.Sealed, Broken: r.Broken, Stage: r.Stage, Next: r.Next, Destroyed: r.Dropped,
		Complete: r.Complete, NotBefore: r.NotBefore}, keysError(err)
}

func keysError(err error) error {
	switch {
	case errors.Is(err, sealed.ErrPosition):
		return kb.Errorf(kb.CodeInvalidArgument, kb.ReasonPageTokenInvalid, "The page token is invalid for re-encryption. Start again without a page token.")
	case errors.Is(err, sealed.ErrUnknownTenant):
		return kb.Errorf(kb.CodeNotFound, kb.ReasonKeysNotFound, "The tenant has no encryption keys: it has never stored data, or its keys were destroyed.")
	case errors.Is(err, sealed.ErrMasterKey):
		return kb.Errorf(kb.CodeFailedPrecondition, kb.ReasonMasterKeyMissing, "Some keys are wrapped with a master key that this node does not have. Add it to the node's configuration.")
	}
	return err
}
