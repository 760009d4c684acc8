// Package apps implements AppService, with which members connect MCP clients as themselves.
//
// Authority: it issues and checks authorization codes and refresh tokens. Package oauth validates the requests of
// clients, and the tenant's grain decides which apps are connected.
//
// Invariants:
//
//   - Only a member connects an app, and an app connects no other.
//   - A request without a code or token that a server signed activates no grain.
package apps

import (
	"context"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/oauth"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Config is what the service needs besides the backend.
type Config struct {
	oauth.Settings
	Clients oauth.Clients
	// Pepper signs codes and tokens.
	Pepper caller.Secret
	// BaseURL returns the URL at which the caller reaches this server.
	BaseURL func(ctx context.Context) string
}

// apps serves granary.v1.AppService.
type apps struct {
	*service.Backend
	cfg Config
}

// Register adds the service to the server of tenants.
func Register(s *connect.Server, backend *service.Backend, cfg Config) {
	granaryv1connect.RegisterAppServiceHandler(s, apps{Backend: backend, cfg: cfg})
}
