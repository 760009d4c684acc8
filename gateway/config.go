package gateway

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"time"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/gateway/service/operator"
	"granary.dev/granary/gateway/service/search"
	"granary.dev/granary/gateway/service/tenancy"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/tracing"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Sizes of messages and uploads.
const (
	// MaxUpload is the most bytes a document may have, as the API documents it.
	MaxUpload = settings.MaxFileBytes

	minUploadKey     = 32
	compressMinBytes = 1 << 10 // below it compression costs more CPU than it saves bytes
	readMaxBytes     = 1 << 20 // most requests are far smaller
	streamMaxBytes   = 3 << 20 // 1 MiB of data, also as base64 in JSON, with room
	inlineMaxBytes   = 16 << 20
)

// Config is what a gateway needs. Grains, Blobs, Verifier and UploadKey must be set.
type Config struct {
	Grains   rpc.Grains
	Blobs    service.Blobs
	Files    service.Files // nil: no tenant has any
	Verifier caller.Verifier

	// Operators verifies who may call the cluster API; nil: nobody may.
	Operators caller.OperatorVerifier
	// Cluster is what that API shows and steers; nil: this server is no member of
	// one, and most of its methods answer CLUSTER_SINGLE_NODE.
	Cluster operator.Cluster
	// SingleNode reports on a node that is not part of a cluster. It is required without Cluster.
	SingleNode operator.Overview
	// Caches drops what nodes have cached; nil: they cache nothing.
	Caches operator.Caches
	// Reads counts what HTTP caches ask for again; nil: nobody does.
	Reads *Reads
	// Keys are those everything is stored under; nil: this server does not encrypt.
	Keys operator.Keys
	// Backups backs up and restores the store; nil: its service answers UNIMPLEMENTED.
	Backups operator.Backups
	// Bucket manages the bucket of source files; nil: its service answers UNIMPLEMENTED.
	Bucket operator.Bucket
	// Doctor diagnoses the cluster; nil: its service answers UNIMPLEMENTED.
	Doctor operator.Doctor

	// MultiSearcher runs paged searches and those in several knowledge bases; nil: they answer UNIMPLEMENTED.
	MultiSearcher search.MultiSearcher

	// Answers writes answers from what searches find; nil: this server has no model for it.
	// One tenant has at most AnswersAtOnce written at a time; 0: any number.
	Answers       search.Answerer
	AnswersAtOnce int
	// Conversations is required with Answers.
	Conversations service.Conversations

	// ConnectorTypes are the types of connectors that the grains can run.
	ConnectorTypes []*v1.ConnectorType

	// Meters counts the calls of tenants; nil: nobody does.
	Meters caller.Meters

	// KeyPepper makes the MACs of API keys: at least 32 random bytes, the same on all
	// nodes and for ever. Without it no API key is good, nor can be made.
	KeyPepper caller.Secret
	// CheckScopeFilter validates the filter of a new scoped token; the error is a *kb.Error. Without
	// it or KeyPepper, which signs them, no scoped token can be created.
	CheckScopeFilter func(filter string) error
	// Upgraded reports whether format 3 is in force, so that no node ignores the restrictions of a
	// scoped token, an API key or an access rule, or rounds a large integer; nil: it is.
	Upgraded func() bool
	// AccessTimeout bounds the wait for a tenant's answer about a caller's permissions. Default 2 s.
	AccessTimeout time.Duration
	// RefuseUnknownTenants refuses tenants that no operator created, as bad
	// credentials; else one comes to be by its first use.
	RefuseUnknownTenants bool

	// Tenants lists all tenants for operators.
	Tenants operator.TenantDirectory

	// Receipts are the proofs of erasures; nil: there are none. ReceiptKey is what
	// they are checked with.
	Receipts   tenancy.Receipts
	ReceiptKey ed25519.PublicKey

	// WebhookSecrets makes what requests to webhooks are signed with; nil: there are no webhooks.
	WebhookSecrets tenancy.WebhookSecrets

	// UploadKey signs the tokens of uploads in parts: at least 32 random bytes,
	// the same on all nodes.
	UploadKey caller.Secret
	// MaxUpload caps a document's bytes; 0 means [MaxUpload], which is also the most.
	MaxUpload int64

	// Audit records every call of both APIs; nil: nothing is recorded.
	Audit Auditor
	// Trail is what the audit's own services show; nil: they answer UNIMPLEMENTED.
	Trail tenancy.Trail
	// Usage is what operators' reports show; nil: they answer UNIMPLEMENTED.
	Usage operator.Usage
	// TrustedProxies are the addresses whose X-Forwarded-For is believed.
	TrustedProxies []netip.Prefix

	// Tracer makes spans of calls; nil: there are none.
	Tracer *tracing.Tracer
	// Observer counts calls and refused credentials; nil: nobody does.
	Observer Observer

	// Ready tells whether this node should get requests; nil: it always should.
	Ready func(context.Context) error
	// Writable returns why grains cannot be loaded or written, in words for anybody; nil: they always can.
	Writable func() error
	// Full tells that the disk is so full that nothing can be added; nil: it never is.
	Full func() bool
	// Logger receives the access log and errors; nil discards.
	Logger *slog.Logger
	// Version is shown by /health and /ready.
	Version string

	// PublicURL is where clients reach the server, such as https://kb.example.com: without a
	// slash at its end. Empty: what they say in their requests is believed.
	PublicURL string
	// Issuers are the addresses at which people log in to get a token for this server, and
	// Scopes what their programs have to ask for there. Both are told to anybody.
	Issuers, Scopes []string
	// AllowedOrigins are web origins, see package origin, whose
	// pages may call. AllowLocalOrigins adds every port of this machine, for development.
	AllowedOrigins    []string
	AllowLocalOrigins bool

	// Pages are served to anybody, by patterns of [http.ServeMux]: the console.
	Pages map[string]http.Handler

	// Grace is how long requests may go on after Shutdown is called; 0 means 0.5 s.
	Grace time.Duration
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
	if c.Grace == 0 {
		c.Grace = defaultGrace
	}
	if c.Ready == nil {
		c.Ready = func(context.Context) error { return nil }
	}
	if c.Upgraded == nil {
		c.Upgraded = func() bool { return true }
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
	return tenancy.Config{KeyPepper: c.KeyPepper, CheckScopeFilter: c.CheckScopeFilter, WebhookSecrets: c.WebhookSecrets,
		Receipts: c.Receipts, ReceiptKey: c.ReceiptKey, Trail: c.Trail, Conversations: c.Conversations, AnswersConfigured: c.Answers != nil}
}
