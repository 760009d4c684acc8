package tenancy

import (
	"context"

	"granary.dev/granary/gateway/rpc"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// tenants serves granary.v1.TenantService.
type tenants struct{ *base }

// GetTenant implements the service.
func (s tenants) GetTenant(ctx context.Context, req *v1.GetTenantRequest) (*v1.GetTenantResponse, error) {
	out, err := s.tenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_Get{Get: req}}, "")
	if err != nil {
		return nil, err
	}
	return &v1.GetTenantResponse{Tenant: out}, nil
}

// GetUsage implements the service.
func (s tenants) GetUsage(ctx context.Context, req *v1.GetUsageRequest) (*v1.GetUsageResponse, error) {
	reply, err := s.AskTenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_GetUsage{GetUsage: req}}, "")
	if err != nil {
		return nil, err
	}
	if reply.GetUsage() == nil {
		return nil, rpc.ErrReply
	}
	return &v1.GetUsageResponse{Usage: reply.GetUsage()}, nil
}

// UpdateTenantConfig implements the service.
func (s tenants) UpdateTenantConfig(ctx context.Context, req *v1.UpdateTenantConfigRequest) (*v1.UpdateTenantConfigResponse, error) {
	key := req.GetRequestId()
	req.RequestId = ""
	out, err := s.tenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_UpdateConfig{UpdateConfig: req}}, key)
	if err != nil {
		return nil, err
	}
	return &v1.UpdateTenantConfigResponse{Tenant: out}, nil
}

func (s tenants) tenant(ctx context.Context, msg *nodev1.TenantCall, key string) (*v1.Tenant, error) {
	reply, err := s.AskTenant(ctx, msg, key)
	if err != nil {
		return nil, err
	}
	if reply.GetTenant() == nil {
		return nil, rpc.ErrReply
	}
	return reply.GetTenant(), nil
}

// RecountUsage implements the service.
func (s tenants) RecountUsage(ctx context.Context, req *v1.RecountUsageRequest) (*v1.RecountUsageResponse, error) {
	reply, err := s.AskTenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_RecountUsage{RecountUsage: req}}, "")
	if err != nil {
		return nil, err
	}
	if reply.GetRecount() == nil {
		return nil, rpc.ErrReply
	}
	return reply.GetRecount(), nil
}
