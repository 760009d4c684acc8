package gateway

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"runtime"
	"time"

	"granary.dev/granary/gateway/admission"
	"granary.dev/granary/gateway/answering"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/mcp"
	"granary.dev/granary/gateway/oauth"
	"granary.dev/granary/gateway/report"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/gateway/service/answers"
	"granary.dev/granary/gateway/service/content"
	"granary.dev/granary/gateway/service/members"
	"granary.dev/granary/gateway/service/operator"
	"granary.dev/granary/gateway/service/search"
	"granary.dev/granary/gateway/service/tenancy"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/outage"
	"granary.dev/granary/internal/tracing"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Sizes of messages and uploads.
const (
	// MaxUpload is the maximum size of a document in bytes, as the API documents it.
	MaxUpload = settings.MaxFileBytes

	minUploadKey     = 32
	compressMinBytes = 1 << 10 // below it compression costs more CPU than it saves bytes
	readMaxBytes     = 1 << 20 // most requests are far smaller
	streamMaxBytes   = 3 << 20 // 1 MiB of data, also as base64 in JSON, with headroom
	inlineMaxBytes   = 16 << 20
	askMaxBytes      = 32 << 20 // 20 MiB of attachments, also as base64 in JSON
)

// Config holds the gateway's dependencies and settings. The first four are required. The others are grouped by
// the part that uses them.
type Config struct {
	Grains   rpc.Grains
	Blobs    service.Blobs
	Verifier caller.Verifier
	// UploadKey signs the tokens of multipart uploads: at least 32 random bytes, the same on all nodes.
	UploadKey caller.Secret
	// Gate hands out the node's cores. Nil makes one for the gateway alone.
	Gate *fair.Gate

	Access
	TenantAPI
	OperatorAPI
	HTTP
	Status
	Observers
}

// Access configures authentication and rate limits.
type Access struct {
	// Operators authenticates callers of the cluster API; nil: all are rejected.
	Operators caller.OperatorVerifier
	// Meters rate limits the calls of tenants. It may be nil.
	Meters caller.Meters

	// KeyPepper keys the MACs of API keys: at least 32 random bytes, the same on all nodes, never changed. Without it,
	// API keys can be neither used nor created.
	KeyPepper caller.Secret
	// CheckScopeFilter validates the filter of a new scoped token; the error is a *apierror.Error. Without
	// it or KeyPepper, which signs them, no scoped token can be created.
	CheckScopeFilter func(filter string) error
	// AccessTimeout bounds the wait for a tenant's answer about a caller's permissions. Default 2 s.
	AccessTimeout time.Duration
	// RefuseUnknownTenants rejects the credentials of tenants that no operator created. Otherwise a tenant is created
	// on first use.
	RefuseUnknownTenants bool

	// Passwords configures how members sign in. It needs KeyPepper and HasTenant.
	Passwords members.Passwords
	// HasTenant reports whether a tenant has a journal, without activating its grain; nil: nobody can sign in.
	HasTenant func(ctx context.Context, tenant string) (bool, error)

	// Providers checks tenants' own identity providers; nil: the operator forbids them. It needs HasTenant.
	Providers IdentityProviders

	// Issuers are the external authorization servers that MCP clients may be sent to. They are public.
	Issuers []mcp.Issuer
	// Apps configures how members connect MCP clients as themselves. It needs KeyPepper.
	Apps oauth.Settings
	// AppMetadata fetches the documents that describe apps, behind the address guard; nil: apps must register instead.
	AppMetadata http.RoundTripper
}

// IdentityProviders checks the settings and the tokens of tenants' own identity providers.
type IdentityProviders interface {
	tenancy.ProviderDiscoverer
	caller.ProviderVerifier
	caller.Rechecker
}

// TenantAPI backs the tenants' services, as far as grains do not.
type TenantAPI struct {
	Files service.Files // nil: tenants have no files
	// MaxUpload caps a document's bytes; 0 means [MaxUpload], which is also the maximum.
	MaxUpload int64
	// ConnectorTypes are the types of connectors that the grains can run.
	ConnectorTypes []*v1.ConnectorType
	// Importer imports files of records; nil: ImportRecords answers UNIMPLEMENTED.
	Importer content.RecordImporter

	// MultiSearcher runs paged searches and those in several knowledge bases; nil: they answer UNIMPLEMENTED.
	MultiSearcher search.MultiSearcher
	// Answers is the server's LLM, which answers for tenants without their own; nil: none is configured.
	Answers *answering.LLM
	// TenantLLMs calls the LLMs of tenants; nil: the operator forbids them.
	TenantLLMs answers.TenantLLMs
	// AnswersAtOnce limits a tenant's concurrent answers; 0: no limit.
	AnswersAtOnce int
	// OnConsumption receives the answers that tenants are billed for. It may be nil.
	OnConsumption storeapi.ConsumptionFunc
	// Conversations is required with Answers or TenantLLMs.
	Conversations service.Conversations
	// ParseAttachment and AttachedTables are required with Answers or TenantLLMs.
	ParseAttachment answers.AttachmentParser
	AttachedTables  answers.AttachedTables

	// Receipts reads erasure receipts, and may be nil. ReceiptKey verifies them.
	Receipts   tenancy.Receipts
	ReceiptKey ed25519.PublicKey
	// WebhookSecrets derives the signing secrets of webhooks; nil: webhooks are disabled.
	WebhookSecrets tenancy.WebhookSecrets
	// Trail backs the audit services; nil: they answer UNIMPLEMENTED.
	Trail tenancy.Trail
}

// OperatorAPI backs the operators' services.
type OperatorAPI struct {
	// Cluster backs that API; nil: this server is not in a cluster, and most of its methods answer CLUSTER_SINGLE_NODE.
	Cluster operator.Cluster
	// SingleNode reports on a node that is not part of a cluster. It is required without Cluster.
	SingleNode operator.Overview
	// Caches invalidates the nodes' caches; nil: they have none.
	Caches operator.Caches
	// Keys manages the encryption keys; nil: this server does not encrypt.
	Keys operator.Keys
	// Backups backs up and restores the store; nil: its service answers UNIMPLEMENTED.
	Backups operator.Backups
	// Bucket manages the bucket of source files; nil: its service answers UNIMPLEMENTED.
	Bucket operator.Bucket
	// Doctor diagnoses the cluster; nil: its service answers UNIMPLEMENTED.
	Doctor operator.Doctor
	// Tenants lists all tenants for operators.
	Tenants operator.TenantDirectory
	// Usage backs the usage reports of operators and of tenants; nil: they answer UNIMPLEMENTED.
	Usage report.Source
}

// HTTP configures the server below the APIs.
type HTTP struct {
	// PublicURL is the server's external URL without a trailing slash, such as https://kb.example.com. If it is empty,
	// it is derived from each request.
	PublicURL string
	// AllowedOrigins are the CORS origins, see package origin. AllowLocalOrigins adds every loopback port, for
	// development.
	AllowedOrigins    []string
	AllowLocalOrigins bool
	// TrustedProxies are the addresses whose X-Forwarded-For is trusted.
	TrustedProxies []netip.Prefix
	// Pages are served without authentication, by patterns of [http.ServeMux]: the console.
	Pages map[string]http.Handler
	// RequestMemory is the memory for the bodies of requests in bytes, see package admission; 0 means 1 GiB.
	RequestMemory int64
	// Spool takes the bodies for which there is no memory yet; nil: their senders wait.
	Spool admission.Spool
	// Grace is how long requests may continue after Shutdown is called; 0 means 0.5 s.
	Grace time.Duration
}

// Status reports the state of the node.
type Status struct {
	// Version is shown by /health and /ready.
	Version string
	// Ready is the node's readiness check; nil: always ready.
	Ready func(context.Context) error
	// Writable returns why grains cannot be loaded or written, in a text that is safe to publish; nil: they always can.
	Writable func() error
	// Outages says how long requests wait for the database or another node; by default they do not.
	Outages outage.Config
	// Full reports that the disk is too full to add data; nil: it never is.
	Full func() bool
	// Allows reports whether all nodes know a feature, so that none ignores a part of a request; nil: they do.
	Allows func(kb.Feature) bool
}

// Observers receives a record of each call.
type Observers struct {
	// Logger receives the access log and errors; nil discards.
	Logger *slog.Logger
	// Audit records every call of both APIs; nil: nothing is recorded.
	Audit Auditor
	// Tracer creates the spans of calls. It may be nil.
	Tracer *tracing.Tracer
	// Observer counts calls and rejected credentials. It may be nil.
	Observer Observer
	// Reads counts the revalidations of HTTP caches. It may be nil.
	Reads *Reads
}

func (c *Config) complete() error {
	var problems []error
	for name, missing := range map[string]bool{
		"Grains": c.Grains == nil, "Blobs": c.Blobs == nil, "Verifier": c.Verifier == nil,
	} {
		if missing {
			problems = append(problems, fmt.Errorf("gateway: %s is not set", name))
		}
	}
	if len(c.UploadKey) < minUploadKey {
		problems = append(problems, fmt.Errorf("gateway: UploadKey has fewer than %d bytes", minUploadKey))
	}
	if c.MaxUpload == 0 {
		c.MaxUpload = MaxUpload
	}
	if c.MaxUpload < 0 || c.MaxUpload > MaxUpload {
		problems = append(problems, fmt.Errorf("gateway: MaxUpload is not in 1..%d", MaxUpload))
	}
	if c.Grace < 0 {
		problems = append(problems, errors.New("gateway: Grace is negative"))
	}
	if c.Gate == nil {
		c.Gate = fair.NewGate(runtime.GOMAXPROCS(0))
	}
	if c.RequestMemory <= 0 {
		c.RequestMemory = defaultRequestMemory
	}
	if c.Grace == 0 {
		c.Grace = defaultGrace
	}
	if len(c.KeyPepper) < caller.MinPepper {
		c.Apps.Disabled = true
	}
	if c.Ready == nil {
		c.Ready = func(context.Context) error { return nil }
	}
	if c.Allows == nil {
		c.Allows = func(kb.Feature) bool { return true }
	}
	if c.Full == nil {
		c.Full = func() bool { return false }
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return errors.Join(problems...)
}

func (c *Config) tenantServices() tenancy.Config {
	return tenancy.Config{
		KeyPepper:         c.KeyPepper,
		CheckScopeFilter:  c.CheckScopeFilter,
		WebhookSecrets:    c.WebhookSecrets,
		Receipts:          c.Receipts,
		ReceiptKey:        c.ReceiptKey,
		Trail:             c.Trail,
		Usage:             c.Usage,
		Conversations:     c.Conversations,
		AnswersConfigured: c.Answers != nil,
		TenantLLMsAllowed: c.TenantLLMs != nil,
		Providers:         c.Providers,
		PasswordsDisabled: c.Passwords.Disabled,
		BaseURL:           func(ctx context.Context) string { return inprocess.BaseURL(c.PublicURL, requestOf(ctx)) },
	}
}
