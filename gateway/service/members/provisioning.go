package members

import (
	"context"

	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// provisioning serves granary.v1.ProvisioningService.
type provisioning struct {
	*service.Backend
}

// ListScimResources implements the service.
func (s provisioning) ListScimResources(
	ctx context.Context,
	req *v1.ListScimResourcesRequest,
) (*v1.ListScimResourcesResponse, error) {
	call := &nodev1.TenantCall{Operation: &nodev1.TenantCall_ListScimResources{ListScimResources: req}}
	reply, err := s.AskTenant(ctx, call, "")
	return rpc.Result(reply.GetScimResources(), service.ExplainUnknownOperation(err))
}

// PutScimResource implements the service.
func (s provisioning) PutScimResource(
	ctx context.Context,
	req *v1.PutScimResourceRequest,
) (*v1.PutScimResourceResponse, error) {
	call := &nodev1.TenantCall{Operation: &nodev1.TenantCall_PutScimResource{PutScimResource: req}}
	reply, err := s.AskTenant(ctx, call, "")
	stored, err := rpc.Result(reply.GetScimResource(), service.ExplainUnknownOperation(err))
	return &v1.PutScimResourceResponse{Resource: stored}, err
}

// DeleteScimResource implements the service.
func (s provisioning) DeleteScimResource(
	ctx context.Context,
	req *v1.DeleteScimResourceRequest,
) (*emptypb.Empty, error) {
	call := &nodev1.TenantCall{Operation: &nodev1.TenantCall_DeleteScimResource{DeleteScimResource: req}}
	done, err := s.ChangeTenant(ctx, call, "")
	return done, service.ExplainUnknownOperation(err)
}
