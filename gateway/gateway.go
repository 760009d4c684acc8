package gateway

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"buf.build/go/protovalidate"
	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"
	"connectrpc.com/grpcreflect/v2"

	"granary.dev/granary/gateway/inside"
	"granary.dev/granary/gateway/plain"
	"granary.dev/granary/gateway/reference"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/tracing"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Sizes of messages and uploads.
const (
	// MaxUpload is the most bytes a document may have, as the API documents it.
	MaxUpload = settings.MaxFileBytes

	minUploadKey     = 32
	minPepper        = 32
	compressMinBytes = 1 << 10 // below it compression costs more CPU than it saves bytes
	readMaxBytes     = 1 << 20 // most requests are far smaller
	streamMaxBytes   = 3 << 20 // 1 MiB of data, also as base64 in JSON, with room
	inlineMaxBytes   = 16 << 20
)

// Config is what a gateway needs. Grains, Blobs, Verifier and UploadKey must be set.
type Config struct {
	Grains   Grains
	Blobs    Blobs
	Files    Files // nil: no tenant has any
	Verifier Verifier

	// Operators verifies who may call the cluster API; nil: nobody may.
	Operators OperatorVerifier
	// Cluster is what that API shows and steers; nil: this server is no member of
	// one, and most of its methods answer CLUSTER_SINGLE_NODE.
	Cluster Cluster
	// Lone tells how a node is that is no member of a cluster. Needed without Cluster.
	Lone Overview
	// Caches drops what nodes have cached; nil: they cache nothing.
	Caches Caches
	// Reads counts what HTTP caches ask for again; nil: nobody does.
	Reads *Reads
	// Keys are those everything is stored under; nil: this server does not encrypt.
	Keys Keys
	// Backups backs up and restores the store; nil: its service answers UNIMPLEMENTED.
	Backups Backups
	// Bucket manages the bucket of source files; nil: its service answers UNIMPLEMENTED.
	Bucket Bucket

	// MultiSearcher runs paged searches and those in several knowledge bases; nil: they answer UNIMPLEMENTED.
	MultiSearcher MultiSearcher

	// Answers writes answers from what searches find; nil: this server has no model for it.
	// One tenant has at most AnswersAtOnce written at a time; 0: any number.
	Answers       Answerer
	AnswersAtOnce int
	// Conversations is required with Answers.
	Conversations Conversations

	// ConnectorTypes are the types of connectors that the grains can run.
	ConnectorTypes []*v1.ConnectorType

	// Meters counts the calls of tenants; nil: nobody does.
	Meters Meters

	// KeyPepper makes the MACs of API keys: at least 32 random bytes, the same on all
	// nodes and for ever. Without it no API key is good, nor can be made.
	KeyPepper Secret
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
	Tenants TenantDirectory

	// Receipts are the proofs of erasures; nil: there are none. ReceiptKey is what
	// they are checked with.
	Receipts   Receipts
	ReceiptKey ed25519.PublicKey

	// WebhookSecrets makes what requests to webhooks are signed with; nil: there are no webhooks.
	WebhookSecrets WebhookSecrets

	// UploadKey signs the tokens of uploads in parts: at least 32 random bytes,
	// the same on all nodes.
	UploadKey Secret
	// MaxUpload caps a document's bytes; 0 means [MaxUpload], which is also the most.
	MaxUpload int64

	// Audit records every call of both APIs; nil: nothing is recorded.
	Audit Auditor
	// Trail is what the audit's own services show; nil: they answer UNIMPLEMENTED.
	Trail Trail
	// Usage is what operators' reports show; nil: they answer UNIMPLEMENTED.
	Usage Usage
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

// Gateway is the door of one node. Make it with [New]; it is safe for concurrent use.
type Gateway struct {
	cfg       Config
	log       *slog.Logger
	validator protovalidate.Validator
	health    *healthServer
	uploads   uploadSealer
	now       func() time.Time
	idle      idleTimes
	subjects  map[string]subject // what requests are about, by procedure
	plain     *plain.Mux
	handler   http.Handler

	server   *http.Server
	base     context.Context // parent of all requests' contexts
	cancel   context.CancelCauseFunc
	inFlight atomic.Int64 // HTTP requests being served
	open     atomic.Int64 // connections

	answering  turns
	standings  standings
	keyUses    keyUses
	background sync.WaitGroup // questions beside calls
	shutdown   sync.Once
	stopped    chan struct{} // closed when shutdown is done
}

// New checks cfg and builds the gateway; it starts nothing.
func New(cfg Config) (*Gateway, error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	g := &Gateway{
		cfg: cfg, log: cfg.Logger, now: time.Now,
		idle:    idleTimes{idleReadTime, idleWriteTime},
		uploads: uploadSealer{cfg.UploadKey}, stopped: make(chan struct{}),
	}
	api, ops := g.apiServer(), g.operatorServer()
	if err := errors.Join(checkPermissions(api, false), checkPermissions(ops, true)); err != nil {
		return nil, err
	}
	var err error
	if g.validator, err = rules(); err != nil {
		return nil, err
	}
	g.subjects = subjectsOf(api, ops)
	g.health = newHealthServer(serviceNames(api, ops))
	if g.handler, err = g.newHandler(api, ops, g.openServer(api, ops)); err != nil {
		return nil, err
	}
	g.base, g.cancel = context.WithCancelCause(context.Background())
	g.server = g.newServer()
	return g, nil
}

// InFlight is how many HTTP requests are being served, open streams among them.
func (g *Gateway) InFlight() int64 { return g.inFlight.Load() }

// Connections is how many clients' connections are open.
func (g *Gateway) Connections() int64 { return g.open.Load() }

// Handler serves everything: the API in all three protocols, reflection,
// grpc.health.v1, /health and /ready. Serving gRPC needs HTTP/2; [Gateway.Serve] has it.
func (g *Gateway) Handler() http.Handler { return g.handler }

// apiServer holds the RPCs that need a tenant's credential.
func (g *Gateway) apiServer() *connect.Server {
	s := connect.NewServer(requestID, g.traced, g.accessLog, g.audited, g.encodeErrors, recoverPanics,
		g.deadline, g.authenticate, g.refuseWhenFull, g.validate, g.cacheReads)
	granaryv1connect.RegisterTenantServiceHandler(s, tenants{g})
	granaryv1connect.RegisterAccessServiceHandler(s, access{g})
	granaryv1connect.RegisterKnowledgeBaseServiceHandler(s, knowledgeBases{g})
	granaryv1connect.RegisterDocumentServiceHandler(s, documents{g})
	granaryv1connect.RegisterAccessRuleServiceHandler(s, accessRules{g})
	granaryv1connect.RegisterGroupServiceHandler(s, groups{g})
	granaryv1connect.RegisterFileServiceHandler(s, files{documents{g}})
	granaryv1connect.RegisterSiteServiceHandler(s, sites{g})
	granaryv1connect.RegisterConnectorServiceHandler(s, connectors{g})
	granaryv1connect.RegisterDraftServiceHandler(s, drafts{documents{g}})
	granaryv1connect.RegisterQualityServiceHandler(s, qualities{g})
	granaryv1connect.RegisterSearchServiceHandler(s, searches{g})
	granaryv1connect.RegisterAskServiceHandler(s, asking{g})
	granaryv1connect.RegisterEventServiceHandler(s, events{g})
	granaryv1connect.RegisterWebhookServiceHandler(s, webhooks{g})
	granaryv1connect.RegisterErasureServiceHandler(s, erasures{g})
	granaryv1connect.RegisterAuditServiceHandler(s, ownTrail{trails{g}})
	granaryv1connect.RegisterArchiveServiceHandler(s, archives{g})
	s.SetUnknownHandler(g.unknownMethod)
	return s
}

// operatorServer holds the RPCs that need an operator's credential. It is a server
// of its own so that no chain of interceptors ever takes both kinds.
func (g *Gateway) operatorServer() *connect.Server {
	s := connect.NewServer(requestID, g.traced, g.accessLog, g.audited, g.encodeErrors, recoverPanics,
		g.deadline, g.authenticateOperator, g.refuseWhenFull, g.validate, neverCached)
	granaryv1connect.RegisterClusterServiceHandler(s, operations{g})
	granaryv1connect.RegisterAuditAdminServiceHandler(s, anyTrail{trails{g}})
	granaryv1connect.RegisterEncryptionServiceHandler(s, encryption{operations{g}})
	granaryv1connect.RegisterBucketServiceHandler(s, bucket{operations{g}})
	granaryv1connect.RegisterBackupServiceHandler(s, backups{operations{g}})
	granaryv1connect.RegisterTenantAdminServiceHandler(s, tenantAdmin{operations{g}})
	granaryv1connect.RegisterErasureAdminServiceHandler(s, erasures{g})
	s.SetUnknownHandler(g.unknownMethod)
	return s
}

// openServer holds the RPCs anybody may call: health and reflection. The schemas
// reflection shows are public; they are in the repository.
func (g *Gateway) openServer(shown ...*connect.Server) *connect.Server {
	s := connect.NewServer(requestID, g.accessLog, g.encodeErrors, recoverPanics, g.deadline, g.readable)
	g.health.register(s)
	grpcreflect.Register(s, grpcreflect.WithNamer(grpcreflect.NamerFunc(func() []string { return serviceNames(append(shown, s)...) })))
	s.SetUnknownHandler(g.unknownMethod)
	return s
}

// newHandler serves the API, the operators' and what is open to all, and other protocols.
func (g *Gateway) newHandler(api, ops, open *connect.Server) (http.Handler, error) {
	mux := plain.NewMux(plain.Config{PublicURL: g.cfg.PublicURL, Encode: func(e *kb.Error) *connect.Error { return wireError(e, &call{}) },
		Reading: func(ctx context.Context) { connectionOf(ctx).reading() }}, api, ops, open)
	g.plain = mux
	given := newAgain()
	options := []connecthttp.Option{
		connecthttp.WithCodecs(strictCodecs(given)...),
		connecthttp.WithCompressors(newFastGzip(given)),
		connecthttp.WithCompressMinBytes(compressMinBytes),
		connecthttp.WithReadMaxBytes(readMaxBytes),
		connecthttp.WithConditionalOptions(func(spec connect.Spec) []connecthttp.Option {
			switch spec.Procedure {
			case granaryv1connect.DocumentServiceCreateDocumentProcedure, granaryv1connect.DocumentServiceAppendUploadProcedure,
				granaryv1connect.DraftServiceAddDraftSourceProcedure, granaryv1connect.FileServiceCreateFileProcedure,
				granaryv1connect.DocumentServiceBatchCreateDocumentsProcedure:
				// 4 MiB inline; JSON escapes and base64 make more of it.
				return []connecthttp.Option{connecthttp.WithReadMaxBytes(inlineMaxBytes)}
			case granaryv1connect.DocumentServiceUploadDocumentProcedure, granaryv1connect.ArchiveServiceImportKnowledgeBaseProcedure,
				granaryv1connect.ArchiveServiceImportTenantProcedure, granaryv1connect.FileServiceUploadFileProcedure,
				granaryv1connect.FileServiceUploadPartProcedure, granaryv1connect.BackupServiceRestoreBackupProcedure:
				return []connecthttp.Option{connecthttp.WithReadMaxBytes(streamMaxBytes)}
			case granaryv1connect.BackupServiceStreamBackupProcedure: // ciphertext does not compress
				return []connecthttp.Option{connecthttp.WithCompressMinBytes(2 * exportPiece)}
			}
			return nil
		}),
	}
	for _, server := range []*connect.Server{api, ops, open} {
		connecthttp.Mount(mux, server, options...)
	}
	inside.Mount(mux.ServeMux, api, g.log, idOf, g.doors()...)
	inside.Mount(mux.Forms, api, g.log, idOf, mux.Door())
	mux.HandleFunc("GET /health", g.serveAlive)
	mux.HandleFunc("GET /ready", g.serveReady)
	pages, err := reference.Routes(g.cfg.PublicURL)
	if err != nil {
		return nil, err
	}
	maps.Copy(pages, g.cfg.Pages)
	for pattern, page := range pages {
		mux.ServeMux.Handle(pattern, page)
	}
	return g.boundConnections(g.cors(mux)), nil
}
