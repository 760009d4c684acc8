package members

import (
	"context"

	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// ListSourceAccounts implements the service.
func (s members) ListSourceAccounts(
	ctx context.Context,
	req *v1.ListSourceAccountsRequest,
) (*v1.ListSourceAccountsResponse, error) {
	call := &nodev1.TenantCall{Operation: &nodev1.TenantCall_ListSourceAccounts{ListSourceAccounts: req}}
	reply, err := s.AskTenant(ctx, call, "")
	return rpc.Result(reply.GetSourceAccounts(), service.ExplainUnknownOperation(err))
}

// LinkSourceAccount implements the service.
func (s members) LinkSourceAccount(ctx context.Context, req *v1.LinkSourceAccountRequest) (*emptypb.Empty, error) {
	call := &nodev1.TenantCall{Operation: &nodev1.TenantCall_LinkSourceAccount{LinkSourceAccount: req}}
	done, err := s.ChangeTenant(ctx, call, rpc.TakeRequestID(&req.RequestId))
	return done, service.ExplainUnknownOperation(err)
}
