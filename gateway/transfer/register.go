package transfer

import (
	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/service"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Register adds the archive service to the server of tenants.
func Register(s *connect.Server, b *service.Backend) {
	granaryv1connect.RegisterArchiveServiceHandler(s, archives{b})
}
