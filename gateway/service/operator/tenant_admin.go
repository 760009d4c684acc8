package operator

import (
	"context"
	"errors"
	"log/slog"
	"strings"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// TenantDirectory lists the sorted ids of all tenants that ever stored data, including erased ones, after a given id;
// "" is the start.
type TenantDirectory interface {
	TenantIDs(ctx context.Context, after string, limit int) ([]string, error)
}

// tenantAdmin serves granary.v1.TenantAdminService, to operators.
type tenantAdmin struct{ operations }

// ask sends an operation to any tenant, on the operator's behalf.
func (s tenantAdmin) ask(ctx context.Context, name string, msg *nodev1.TenantCall, key string) (*v1.Tenant, error) {
	reply, err := s.askAny(ctx, name, msg, key)
	return rpc.Result(reply.GetTenant(), err)
}

func (s tenantAdmin) askAny(
	ctx context.Context,
	name string,
	msg *nodev1.TenantCall,
	key string,
) (*nodev1.TenantReply, error) {
	id := strings.TrimPrefix(name, rpc.TenantsPrefix)
	if !rpc.ValidTenant(id) {
		return nil, rpc.Invalid(apierror.ReasonRequestInvalid, "name", "%q is not a valid tenant name.", name)
	}
	h, err := caller.NewOperatorHeader(ctx, id, key)
	if err != nil {
		return nil, err
	}
	return s.AskTenantWith(ctx, msg, h)
}

// CreateTenant implements the service.
func (s tenantAdmin) CreateTenant(ctx context.Context, req *v1.CreateTenantRequest) (*v1.CreateTenantResponse, error) {
	s.record(ctx, slog.String("tenant", req.GetTenantId()))
	if req.GetCreateAdminKey() {
		return s.onboard(ctx, req)
	}
	t, err := s.ask(
		ctx,
		req.GetTenantId(),
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_CreateTenant{CreateTenant: req}},
		rpc.TakeRequestID(&req.RequestId),
	)
	return &v1.CreateTenantResponse{Tenant: t}, err
}

// onboard creates a tenant with its first admin key. As in CreateApiKey, the secret stays in the gateway.
func (s tenantAdmin) onboard(ctx context.Context, req *v1.CreateTenantRequest) (*v1.CreateTenantResponse, error) {
	k, err := s.Auth.NewKey(req.GetTenantId())
	if err != nil {
		return nil, err
	}
	reply, err := s.askAny(ctx, req.GetTenantId(), &nodev1.TenantCall{Operation: &nodev1.TenantCall_OnboardTenant{
		OnboardTenant: &nodev1.OnboardTenant{
			Request: req,
			KeyId:   k.ID,
			KeyMac:  k.MAC(s.cfg.KeyPepper),
		},
	}}, rpc.TakeRequestID(&req.RequestId))
	created := reply.GetOnboarded()
	switch name := created.GetAdminKey().GetName(); {
	case apierror.Is(err, apierror.ReasonUnknownOperation): // the tenant is on an older node
		return nil, kb.UpgradeUnfinished()
	case err != nil:
		return nil, err
	case created == nil:
		return nil, rpc.ErrReply
	case name != rpc.ApiKeysPrefix+k.ID:
		return nil, apierror.Errorf(
			apierror.CodeAlreadyExists,
			apierror.ReasonKeyExists,
			"This request already created the tenant and its admin key. The key is returned "+
				"only once: if you lost it, delete the tenant with undelete_for 0s and create it again with a new request id.",
		).With(
			"api_key",
			name,
		)
	}
	return &v1.CreateTenantResponse{
		Tenant:         created.GetTenant(),
		AdminKey:       created.GetAdminKey(),
		AdminKeySecret: k.Reveal(),
	}, nil
}

// DescribeTenant implements the service.
func (s tenantAdmin) DescribeTenant(
	ctx context.Context,
	req *v1.DescribeTenantRequest,
) (*v1.DescribeTenantResponse, error) {
	t, err := s.ask(
		ctx,
		req.GetName(),
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_DescribeTenant{DescribeTenant: req}},
		"",
	)
	return &v1.DescribeTenantResponse{Tenant: t}, err
}

// DescribeTenantUsage implements the service.
func (s tenantAdmin) DescribeTenantUsage(
	ctx context.Context,
	req *v1.DescribeTenantUsageRequest,
) (*v1.DescribeTenantUsageResponse, error) {
	if err := s.exists(ctx, req.GetName()); err != nil {
		return nil, err
	}
	reply, err := s.askAny(
		ctx,
		req.GetName(),
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_GetUsage{GetUsage: &v1.GetUsageRequest{}}},
		"",
	)
	return &v1.DescribeTenantUsageResponse{Usage: reply.GetUsage()}, rpc.Check(reply.GetUsage(), err)
}

// exists rejects a tenant that does not exist.
func (s tenantAdmin) exists(ctx context.Context, name string) error {
	_, err := s.ask(
		ctx,
		name,
		&nodev1.TenantCall{
			Operation: &nodev1.TenantCall_DescribeTenant{DescribeTenant: &v1.DescribeTenantRequest{Name: name}},
		},
		"",
	)
	return err
}

// RecountTenantUsage implements the service.
func (s tenantAdmin) RecountTenantUsage(
	ctx context.Context,
	req *v1.RecountTenantUsageRequest,
) (*v1.RecountTenantUsageResponse, error) {
	if err := s.exists(ctx, req.GetName()); err != nil {
		return nil, err
	}
	reply, err := s.askAny(
		ctx,
		req.GetName(),
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_RecountUsage{RecountUsage: &v1.RecountUsageRequest{}}},
		"",
	)
	return &v1.RecountTenantUsageResponse{
		Recounts: reply.GetRecount().GetRecounts(),
	}, rpc.Check(reply.GetRecount(), err)
}

// UpdateTenant implements the service.
func (s tenantAdmin) UpdateTenant(ctx context.Context, req *v1.UpdateTenantRequest) (*v1.UpdateTenantResponse, error) {
	s.record(ctx, slog.String("tenant", req.GetName()), slog.String("tier", req.GetTier()))
	t, err := s.ask(
		ctx,
		req.GetName(),
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_UpdateTenant{UpdateTenant: req}},
		rpc.TakeRequestID(&req.RequestId),
	)
	return &v1.UpdateTenantResponse{Tenant: t}, err
}

// SuspendTenant implements the service.
func (s tenantAdmin) SuspendTenant(
	ctx context.Context,
	req *v1.SuspendTenantRequest,
) (*v1.SuspendTenantResponse, error) {
	s.record(ctx, slog.String("tenant", req.GetName()))
	t, err := s.ask(
		ctx,
		req.GetName(),
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_SuspendTenant{SuspendTenant: req}},
		rpc.TakeRequestID(&req.RequestId),
	)
	return &v1.SuspendTenantResponse{Tenant: t}, err
}

// ResumeTenant implements the service.
func (s tenantAdmin) ResumeTenant(ctx context.Context, req *v1.ResumeTenantRequest) (*v1.ResumeTenantResponse, error) {
	s.record(ctx, slog.String("tenant", req.GetName()))
	t, err := s.ask(
		ctx,
		req.GetName(),
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_ResumeTenant{ResumeTenant: req}},
		rpc.TakeRequestID(&req.RequestId),
	)
	return &v1.ResumeTenantResponse{Tenant: t}, err
}

// DeleteTenant implements the service. It responds once the deletion is in effect on every node.
func (s tenantAdmin) DeleteTenant(ctx context.Context, req *v1.DeleteTenantRequest) (*v1.DeleteTenantResponse, error) {
	s.record(ctx, slog.String("tenant", req.GetName()))
	t, err := s.ask(
		ctx,
		req.GetName(),
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_DeleteTenant{DeleteTenant: req}},
		rpc.TakeRequestID(&req.RequestId),
	)
	if err != nil {
		return nil, err
	}
	if err := ctxtime.Sleep(ctx, caller.AccessTTL); err != nil {
		return nil, err
	}
	return &v1.DeleteTenantResponse{Tenant: t}, nil
}

// UndeleteTenant implements the service.
func (s tenantAdmin) UndeleteTenant(
	ctx context.Context,
	req *v1.UndeleteTenantRequest,
) (*v1.UndeleteTenantResponse, error) {
	s.record(ctx, slog.String("tenant", req.GetName()))
	t, err := s.ask(
		ctx,
		req.GetName(),
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_UndeleteTenant{UndeleteTenant: req}},
		rpc.TakeRequestID(&req.RequestId),
	)
	return &v1.UndeleteTenantResponse{Tenant: t}, err
}

// ListTenants implements the service. It asks each tenant of a page for its details, and omits erased ones.
func (s tenantAdmin) ListTenants(ctx context.Context, req *v1.ListTenantsRequest) (*v1.ListTenantsResponse, error) {
	after, err := rpc.ParsePageToken(req.GetPageToken(), "tenants")
	if err != nil {
		return nil, err
	}
	if s.cfg.Tenants == nil {
		return nil, errors.New("gateway: no tenant directory configured")
	}
	limit := rpc.PageLimit(req.GetPageSize())
	ids, err := s.cfg.Tenants.TenantIDs(ctx, after, limit)
	if err != nil {
		return nil, err
	}
	out := &v1.ListTenantsResponse{}
	for _, id := range ids {
		t, err := s.ask(
			ctx,
			id,
			&nodev1.TenantCall{
				Operation: &nodev1.TenantCall_DescribeTenant{DescribeTenant: &v1.DescribeTenantRequest{Name: id}},
			},
			"",
		)
		switch {
		case apierror.Is(err, apierror.ReasonTenantNotFound):
		case err != nil:
			return nil, err
		default:
			out.Tenants = append(out.Tenants, t)
		}
	}
	if len(ids) == limit {
		out.NextPageToken = rpc.PageToken(ids[len(ids)-1], "tenants")
	}
	return out, nil
}
