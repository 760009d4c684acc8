package operator

import (
	"context"
	"log/slog"
	"strings"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Keys lets operators manage the encryption keys. Errors are *apierror.Error, a context's or storeapi.ErrUnavailable, with the
// reasons of granary/v1/encryption.proto. No method returns key material.
type Keys interface {
	// List lists up to limit tenants' keys after a position, "" from the start. next
	// is opaque and "" at the end.
	List(ctx context.Context, after string, limit int) (list []*v1.TenantKeys, next string, err error)
	Rotate(ctx context.Context, tenant string) (*v1.TenantKeys, error)
	// RotateMaster works for some seconds; complete is false while keys are left.
	RotateMaster(ctx context.Context) (*v1.RotateMasterKeyResponse, error)
	// Reencrypt works for some seconds, from a position that is as opaque as that of List.
	// Its next_page_token is such a position.
	Reencrypt(ctx context.Context, tenant, from string) (*v1.ReencryptTenantResponse, error)
}

// encryption serves granary.v1.EncryptionService, to operators.
type encryption struct{ operations }

func (s encryption) keys() (Keys, error) {
	if s.cfg.Keys == nil {
		return nil, apierror.Errorf(apierror.CodeUnimplemented, apierror.ReasonUnknownOperation,
			"Encryption is not enabled on this server.")
	}
	return s.cfg.Keys, nil
}

// ListKeys implements the service.
func (s encryption) ListKeys(ctx context.Context, req *v1.ListKeysRequest) (*v1.ListKeysResponse, error) {
	after, err := rpc.ParsePageToken(req.GetPageToken(), "keys")
	if err != nil {
		return nil, err
	}
	keys, err := s.keys()
	if err != nil {
		return nil, err
	}
	list, next, err := keys.List(ctx, after, rpc.PageLimit(req.GetPageSize()))
	return &v1.ListKeysResponse{Keys: list, NextPageToken: rpc.PageToken(next, "keys")}, err
}

// RotateKey implements the service.
func (s encryption) RotateKey(ctx context.Context, req *v1.RotateKeyRequest) (*v1.RotateKeyResponse, error) {
	keys, err := s.keys()
	if err != nil {
		return nil, err
	}
	tenant := strings.TrimPrefix(req.GetTenant(), rpc.TenantsPrefix)
	s.record(ctx, slog.String("rotated_tenant", tenant))
	k, err := keys.Rotate(ctx, tenant)
	return &v1.RotateKeyResponse{Keys: k}, err
}

// RotateMasterKey implements the service.
func (s encryption) RotateMasterKey(
	ctx context.Context,
	_ *v1.RotateMasterKeyRequest,
) (*v1.RotateMasterKeyResponse, error) {
	keys, err := s.keys()
	if err != nil {
		return nil, err
	}
	s.record(ctx)
	return keys.RotateMaster(ctx)
}

// ReencryptTenant implements the service.
func (s encryption) ReencryptTenant(
	ctx context.Context,
	req *v1.ReencryptTenantRequest,
) (*v1.ReencryptTenantResponse, error) {
	from, err := rpc.ParsePageToken(req.GetPageToken(), "reencryption")
	if err != nil {
		return nil, err
	}
	keys, err := s.keys()
	if err != nil {
		return nil, err
	}
	tenant := strings.TrimPrefix(req.GetTenant(), rpc.TenantsPrefix)
	s.record(ctx, slog.String("reencrypted_tenant", tenant))
	r, err := keys.Reencrypt(ctx, tenant, from)
	if err != nil {
		return nil, err
	}
	r.NextPageToken = rpc.PageToken(r.GetNextPageToken(), "reencryption")
	return r, nil
}
