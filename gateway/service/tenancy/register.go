package tenancy

import (
	"context"
	"crypto/ed25519"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/report"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Config is what the services need besides the backend. The gateway's Config documents each field.
type Config struct {
	Conversations     service.Conversations
	AnswersConfigured bool
	TenantLLMsAllowed bool
	PasswordsDisabled bool
	KeyPepper         caller.Secret
	CheckScopeFilter  func(filter string) error
	WebhookSecrets    WebhookSecrets
	Receipts          Receipts
	ReceiptKey        ed25519.PublicKey
	Trail             Trail
	Providers         ProviderDiscoverer
	Usage             report.Source

	// BaseURL returns the URL at which the caller reaches this server.
	BaseURL func(ctx context.Context) string
}

// base is embedded in each service.
type base struct {
	*service.Backend
	cfg Config
}

// Register adds the services to the server of tenants.
func Register(s *connect.Server, backend *service.Backend, cfg Config) {
	b := &base{backend, cfg}
	granaryv1connect.RegisterTenantServiceHandler(s, tenants{b})
	granaryv1connect.RegisterUsageServiceHandler(s, usage{b})
	granaryv1connect.RegisterAccessServiceHandler(s, access{b})
	granaryv1connect.RegisterGroupServiceHandler(s, groups{b})
	granaryv1connect.RegisterIdentityProviderServiceHandler(s, identityProviders{b})
	granaryv1connect.RegisterWebhookServiceHandler(s, webhooks{b})
	granaryv1connect.RegisterErasureServiceHandler(s, erasures{b})
	granaryv1connect.RegisterAuditServiceHandler(s, tenantAudit{auditLogs{b}})
}

// RegisterAdmin adds the services that read any tenant's audit log and receipts to the server of operators.
func RegisterAdmin(s *connect.Server, backend *service.Backend, cfg Config) {
	b := &base{backend, cfg}
	granaryv1connect.RegisterAuditAdminServiceHandler(s, operatorAudit{auditLogs{b}})
	granaryv1connect.RegisterErasureAdminServiceHandler(s, erasures{b})
}
