package tenancy

import (
	"context"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/attachment"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// tenants serves granary.v1.TenantService.
type tenants struct{ *base }

// GetTenant implements the service.
func (s tenants) GetTenant(ctx context.Context, req *v1.GetTenantRequest) (*v1.GetTenantResponse, error) {
	out, err := s.tenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_Get{Get: req}}, "")
	return &v1.GetTenantResponse{Tenant: out}, err
}

// GetUsage implements the service.
func (s tenants) GetUsage(ctx context.Context, req *v1.GetUsageRequest) (*v1.GetUsageResponse, error) {
	reply, err := s.AskTenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_GetUsage{GetUsage: req}}, "")
	if err := rpc.Check(reply.GetUsage(), err); err != nil {
		return nil, err
	}

	usage := &v1.Usage{Quotas: reply.GetUsage().GetQuotas()}
	if s.cfg.Conversations != nil {
		store := attachment.Store{Entries: s.cfg.Conversations, Tenant: caller.FromContext(ctx).Principal.Tenant}
		attached, err := store.Usage(ctx, "")
		if err != nil { // the quotas are still of use while the store is unavailable
			s.Log.WarnContext(ctx, "failed to measure the attachments", "error", err)
		}
		usage.AttachmentBytes = attached.Bytes
	}
	return &v1.GetUsageResponse{Usage: usage}, nil
}

// UpdateTenantConfig implements the service.
func (s tenants) UpdateTenantConfig(
	ctx context.Context,
	req *v1.UpdateTenantConfigRequest,
) (*v1.UpdateTenantConfigResponse, error) {
	key := rpc.TakeRequestID(&req.RequestId)
	out, err := s.tenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_UpdateConfig{UpdateConfig: req}}, key)
	return &v1.UpdateTenantConfigResponse{Tenant: out}, err
}

func (s tenants) tenant(ctx context.Context, msg *nodev1.TenantCall, key string) (*v1.Tenant, error) {
	reply, err := s.AskTenant(ctx, msg, key)
	return rpc.Result(reply.GetTenant(), err)
}

// RecountUsage implements the service.
func (s tenants) RecountUsage(ctx context.Context, req *v1.RecountUsageRequest) (*v1.RecountUsageResponse, error) {
	reply, err := s.AskTenant(
		ctx,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_RecountUsage{RecountUsage: req}},
		"",
	)
	return rpc.Result(reply.GetRecount(), err)
}
