package client

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// ScopedToken creates a short-lived token for one end user, which is safe to send to a browser. A ttl of 0
// selects the default of 10 minutes.
func (c *Client) ScopedToken(ctx context.Context, scope *granaryv1.TokenScope, ttl time.Duration) (string, error) {
	request := &granaryv1.CreateScopedTokenRequest{Scope: scope}
	if ttl != 0 {
		request.Ttl = durationpb.New(ttl)
	}
	created, err := Call(ctx, granaryv1connect.NewAccessServiceClient(c.conn).CreateScopedToken, request)
	return created.GetToken(), err
}

// CreateTenant creates a tenant and returns its first admin API key. The client needs an operator token.
func (c *Client) CreateTenant(ctx context.Context, id string) (adminKey string, err error) {
	created, err := Call(ctx, granaryv1connect.NewTenantAdminServiceClient(c.conn).CreateTenant,
		&granaryv1.CreateTenantRequest{TenantId: id, CreateAdminKey: true})
	return created.GetAdminKeySecret(), err
}
