package storeops

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service/operator"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/sealed"
)

// Keys lists and rotates the tenants' encryption keys.
type Keys struct{ Store *sealed.Store }

var _ operator.Keys = Keys{}

// List implements operator.Keys.
func (k Keys) List(ctx context.Context, after string, limit int) ([]*v1.TenantKeys, string, error) {
	list, err := k.Store.List(ctx, after, limit)
	if err != nil || len(list) == 0 {
		return nil, "", err
	}
	out := make([]*v1.TenantKeys, len(list))
	for i, r := range list {
		out[i] = tenantKeys(r)
	}
	return out, list[len(list)-1].Tenant, nil
}

func tenantKeys(r sealed.KeyInfo) *v1.TenantKeys {
	out := &v1.TenantKeys{
		Version:     r.Version,
		KeyId:       r.Primary,
		MasterKeyId: r.Master,
		CreateTime:  timestamppb.New(r.Created),
		RotateTime:  timestamppb.New(r.Rotated),
		Destroyed:   r.Destroyed,
	}
	if r.Tenant != storeapi.StoreKeys {
		out.Tenant = rpc.Name(rpc.TenantsPrefix, r.Tenant)
	}
	return out
}

// Rotate implements operator.Keys.
func (k Keys) Rotate(ctx context.Context, tenant string) (*v1.TenantKeys, error) {
	r, err := k.Store.Rotate(ctx, tenant)
	return tenantKeys(r), keysError(err)
}

// rewrapTime bounds the work of one rotation or re-encryption call, so that it ends within the RPC's deadline.
const rewrapTime = 5 * time.Second

// RotateMaster implements operator.Keys.
func (k Keys) RotateMaster(ctx context.Context) (*v1.RotateMasterKeyResponse, error) {
	done, err := k.Store.RotateMaster(ctx, rewrapTime)
	out := &v1.RotateMasterKeyResponse{
		MasterKeyId:  done.Master,
		WrappedCount: int32(done.Wrapped),
		Complete:     done.Complete,
	}
	return out, keysError(err)
}

// Reencrypt implements operator.Keys.
func (k Keys) Reencrypt(ctx context.Context, tenant, from string) (*v1.ReencryptTenantResponse, error) {
	r, err := k.Store.Reencrypt(ctx, tenant, from, rewrapTime)
	return &v1.ReencryptTenantResponse{
		SeenCount:      r.Seen,
		SealedCount:    r.Sealed,
		BrokenCount:    r.Broken,
		Stage:          r.Stage,
		NextPageToken:  r.Next,
		DestroyedCount: int32(r.Dropped),
		Complete:       r.Complete,
		NotBefore:      rpc.Timestamp(r.NotBefore),
	}, keysError(err)
}

func keysError(err error) error {
	switch {
	case errors.Is(err, sealed.ErrPosition):
		return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonPageTokenInvalid,
			"The page token is invalid for re-encryption. Start again without a page token.")
	case errors.Is(err, sealed.ErrUnknownTenant):
		return apierror.Errorf(apierror.CodeNotFound, apierror.ReasonKeysNotFound,
			"The tenant has no encryption keys: it has never stored data, or its keys were destroyed.")
	case errors.Is(err, sealed.ErrMasterKey):
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonMasterKeyMissing,
			"Some keys are wrapped with a master key that this node does not have. Add it to the node's configuration.")
	}
	return err
}
