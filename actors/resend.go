package actors

import (
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/kbgrain"
	"granary.dev/granary/actors/tenantgrain"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// MayResend reports whether a call that reached its grain and got no reply may be sent again. The operation's row
// in the grain's operations.go decides.
func MayResend(m proto.Message) bool {
	switch m := m.(type) {
	case *nodev1.KnowledgeBaseCall:
		return kbgrain.ResendPolicy(m).Allows(m.GetHeader())
	case *nodev1.TenantCall:
		return tenantgrain.ResendPolicy(m).Allows(m.GetHeader())
	default:
		return false
	}
}
