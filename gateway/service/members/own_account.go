package members

import (
	"context"

	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// account serves granary.v1.AccountService. The account is that of the member whom the credential proves, and never
// that of a subject which merely looks like their address.
type account struct {
	*service.Backend
}

// GetAccount implements the service.
func (s account) GetAccount(ctx context.Context, _ *v1.GetAccountRequest) (*v1.GetAccountResponse, error) {
	p := caller.FromContext(ctx).Principal
	get := &nodev1.GetAccount{Email: p.Member, Session: p.Session}

	rpc.NoStore(ctx)
	reply, err := s.AskTenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_GetAccount{GetAccount: get}}, "")
	return rpc.Result(reply.GetAccount(), service.ExplainUnknownOperation(err))
}

// RevokeSessions implements the service.
func (s account) RevokeSessions(ctx context.Context, req *v1.RevokeSessionsRequest) (*emptypb.Empty, error) {
	p := caller.FromContext(ctx).Principal
	revoke := &nodev1.RevokeSessions{Request: req, Email: p.Member, Session: p.Session}

	call := &nodev1.TenantCall{Operation: &nodev1.TenantCall_RevokeSessions{RevokeSessions: revoke}}
	done, err := s.ChangeTenant(ctx, call, "")
	return done, service.ExplainUnknownOperation(err)
}
