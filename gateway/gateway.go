package gateway

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"sync"
	"sync/atomic"

	"buf.build/go/protovalidate"
	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"
	"connectrpc.com/grpcreflect/v2"

	"granary.dev/granary/gateway/admission"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/console/signin"
	"granary.dev/granary/gateway/httpcompat"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/reference"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/gateway/service/answers"
	"granary.dev/granary/gateway/service/apps"
	"granary.dev/granary/gateway/service/content"
	"granary.dev/granary/gateway/service/members"
	"granary.dev/granary/gateway/service/operator"
	"granary.dev/granary/gateway/service/review"
	"granary.dev/granary/gateway/service/search"
	"granary.dev/granary/gateway/service/tenancy"
	"granary.dev/granary/gateway/sessioncookie"
	"granary.dev/granary/gateway/transfer"
	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Gateway is the API server of one node. Create it with [New]. It is safe for concurrent use.
type Gateway struct {
	cfg       Config
	log       *slog.Logger
	validator protovalidate.Validator
	health    *healthServer
	auth      *caller.Authenticator
	admission *admission.Controller
	backend   *service.Backend
	idle      rpc.IdleTimes
	resources map[string]resourceFields // the resource fields of requests, by procedure
	mux       *httpcompat.Mux
	handler   http.Handler

	untrustedProxy proxyWarning

	server   *http.Server
	base     context.Context // parent of all requests' contexts
	cancel   context.CancelCauseFunc
	inFlight atomic.Int64 // HTTP requests being served
	open     atomic.Int64 // connections

	isQuiescing atomic.Bool  // responses end their connections
	finiteCalls atomic.Int64 // authenticated calls that end by themselves

	shutdown sync.Once
	stopped  chan struct{} // closed when shutdown is done
}

// New validates cfg and builds the gateway; it starts nothing.
func New(cfg Config) (*Gateway, error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	g := &Gateway{
		cfg:     cfg,
		log:     cfg.Logger,
		idle:    rpc.IdleTimes{Read: rpc.IdleReadTime, Write: rpc.IdleWriteTime},
		stopped: make(chan struct{}),
	}
	g.base, g.cancel = context.WithCancelCause(context.Background())
	g.auth = caller.NewAuthenticator(g.base, caller.Config{
		Grains:               cfg.Grains,
		Verifier:             cfg.Verifier,
		Operators:            cfg.Operators,
		Providers:            cfg.Providers,
		Rechecker:            cfg.Providers,
		HasTenant:            cfg.HasTenant,
		Meters:               cfg.Meters,
		Observer:             cfg.Observer,
		KeyPepper:            cfg.KeyPepper,
		AppsDisabled:         cfg.Apps.Disabled,
		Allows:               cfg.Allows,
		AccessTimeout:        cfg.AccessTimeout,
		RefuseUnknownTenants: cfg.RefuseUnknownTenants,
		PasswordsDisabled:    cfg.Passwords.Disabled,
	}, g.log)
	g.admission = admission.New(cfg.RequestMemory, cfg.Spool, cfg.Gate, g.memoryAccountOf)
	g.backend = &service.Backend{
		Auth:      g.auth,
		Grains:    cfg.Grains,
		Blobs:     service.PacedBlobs{Blobs: cfg.Blobs, Gate: cfg.Gate},
		FileStore: cfg.Files,
		Gate:      cfg.Gate,
		UploadKey: cfg.UploadKey,
		MaxUpload: cfg.MaxUpload,
		Allows:    cfg.Allows,
		Full:      cfg.Full,
		Tracer:    cfg.Tracer,
		Log:       g.log,
		Validate:  g.valid,
	}
	api, ops := g.apiServer(), g.operatorServer()
	if err := errors.Join(caller.CheckPermissions(api, false), caller.CheckPermissions(ops, true)); err != nil {
		return nil, err
	}
	var err error
	if g.validator, err = rules(); err != nil {
		return nil, err
	}
	g.resources = resourceFieldsOf(api, ops)
	g.health = newHealthServer(serviceNames(api, ops))
	if g.handler, err = g.newHandler(api, ops, g.openServer(api, ops)); err != nil {
		return nil, err
	}
	g.server = g.newServer()
	return g, nil
}

// InFlight returns the number of HTTP requests being served, including open streams.
func (g *Gateway) InFlight() int64 { return g.inFlight.Load() }

// Connections returns the number of open client connections.
func (g *Gateway) Connections() int64 { return g.open.Load() }

// Handler serves everything: the API in all three protocols, reflection,
// grpc.health.v1, /health and /ready. Serving gRPC needs HTTP/2; [Gateway.Serve] has it.
func (g *Gateway) Handler() http.Handler { return g.handler }

// apiServer holds the RPCs that need a tenant's credential.
func (g *Gateway) apiServer() *connect.Server {
	s := connect.NewServer(requestID, g.traced, g.accessLog, g.audited, g.encodeErrors, recoverPanics,
		g.deadline, g.holdThroughOutages(), g.auth.Authenticate, g.countFiniteCalls, g.noticeSearches,
		g.refuseWhenFull, reserveMemory, g.validate, receiveUpload, g.cacheReads)
	tenancy.Register(s, g.backend, g.cfg.tenantServices())
	members.Register(s, g.backend, members.Config{
		Passwords:     g.cfg.Passwords,
		Providers:     g.cfg.Providers,
		Pepper:        g.cfg.KeyPepper,
		HasTenant:     g.cfg.HasTenant,
		Conversations: g.cfg.Conversations,
		BaseURL:       func(ctx context.Context) string { return inprocess.BaseURL(g.cfg.PublicURL, requestOf(ctx)) },
	})
	apps.Register(s, g.backend, apps.Config{
		Settings: g.cfg.Apps,
		Clients:  g.appClients(),
		Pepper:   g.cfg.KeyPepper,
		BaseURL:  func(ctx context.Context) string { return inprocess.BaseURL(g.cfg.PublicURL, requestOf(ctx)) },
	})
	content.Register(s, g.backend, g.cfg.ConnectorTypes, g.cfg.Importer)

	searcher := search.Searcher{Backend: g.backend, Multi: g.cfg.MultiSearcher}
	answerer := answers.Register(s, g.backend, answers.Config{
		Searcher:        searcher,
		Answers:         g.cfg.Answers,
		TenantLLMs:      g.cfg.TenantLLMs,
		ParseAttachment: g.cfg.ParseAttachment,
		AttachedTables:  g.cfg.AttachedTables,
		AnswersAtOnce:   g.cfg.AnswersAtOnce,
		OnConsumption:   g.cfg.OnConsumption,
		Conversations:   g.cfg.Conversations,
		Lifetime:        g.base,
	})
	search.Register(s, searcher, answerer, review.New(g.backend, g.cfg.Conversations, answerer))

	transfer.Register(s, g.backend)
	s.SetUnknownHandler(g.unknownMethod)
	return s
}

// operatorServer holds the RPCs that need an operator's credential. It is separate so that no interceptor chain accepts
// both kinds of credential.
func (g *Gateway) operatorServer() *connect.Server {
	s := connect.NewServer(requestID, g.traced, g.accessLog, g.audited, g.encodeErrors, recoverPanics,
		g.deadline, g.auth.AuthenticateOperator, g.countFiniteCalls, g.refuseWhenFull, reserveMemory, g.validate,
		neverCached)
	operator.Register(s, g.backend, operator.Config{
		Cluster:    g.cfg.Cluster,
		SingleNode: g.cfg.SingleNode,
		Caches:     g.cfg.Caches,
		Keys:       g.cfg.Keys,
		Backups:    g.cfg.Backups,
		Bucket:     g.cfg.Bucket,
		Doctor:     g.cfg.Doctor,
		Tenants:    g.cfg.Tenants,
		Usage:      g.cfg.Usage,
		KeyPepper:  g.cfg.KeyPepper,
	})
	tenancy.RegisterAdmin(s, g.backend, g.cfg.tenantServices())
	s.SetUnknownHandler(g.unknownMethod)
	return s
}

// openServer holds the unauthenticated RPCs: health and reflection. The schemas that reflection shows are public; they
// are in the repository.
func (g *Gateway) openServer(shown ...*connect.Server) *connect.Server {
	s := connect.NewServer(requestID, g.accessLog, g.encodeErrors, recoverPanics, g.deadline, g.readable)
	g.health.register(s)
	grpcreflect.Register(
		s,
		grpcreflect.WithNamer(grpcreflect.NamerFunc(func() []string { return serviceNames(append(shown, s)...) })),
	)
	s.SetUnknownHandler(g.unknownMethod)
	return s
}

// findProvider implements [signin.FindProvider].
func (g *Gateway) findProvider(r *http.Request, tenant string) (*v1.IdentityProvider, error) {
	return g.auth.FindProvider(r.Context(), tenant, g.clientAddress(r.RemoteAddr, r.Header.Values("X-Forwarded-For")))
}

// newHandler serves the tenants', the operators' and the unauthenticated API, and the protocol adapters.
func (g *Gateway) newHandler(api, ops, open *connect.Server) (http.Handler, error) {
	mux := httpcompat.NewMux(httpcompat.Config{
		PublicURL: g.cfg.PublicURL,
		Encode:    func(e *apierror.Error) *connect.Error { return wireError(e, &caller.Call{}) },
		Reading:   func(ctx context.Context) { rpc.ConnectionOf(ctx).Reading() },
	}, api, ops, open)
	g.mux = mux
	given := newResponseCache()
	options := []connecthttp.Option{
		connecthttp.WithCodecs(strictCodecs(given)...),
		connecthttp.WithCompressors(newFastGzip(given)),
		connecthttp.WithCompressMinBytes(compressMinBytes),
		connecthttp.WithReadMaxBytes(readMaxBytes),
		connecthttp.WithConditionalOptions(func(spec connect.Spec) []connecthttp.Option {
			limit := connecthttp.WithReadMaxBytes(maxMessageBytes(spec))
			if spec.Procedure == granaryv1connect.BackupServiceStreamBackupProcedure { // ciphertext does not compress
				return []connecthttp.Option{limit, connecthttp.WithCompressMinBytes(2 * rpc.PieceBytes)}
			}
			return []connecthttp.Option{limit}
		}),
	}
	for _, server := range []*connect.Server{api, ops, open} {
		connecthttp.Mount(mux, server, options...)
	}
	inprocess.Mount(mux.ServeMux, api, g.log, idOf, g.adapters()...)
	inprocess.Mount(mux.ServeMux, api, g.log, idOf, g.oauthAdapter())
	inprocess.Mount(mux.Forms, api, g.log, idOf, mux.Adapter())
	mux.HandleFunc("GET /health", g.serveAlive)
	mux.HandleFunc("GET /ready", g.serveReady)
	pages, err := reference.Routes(g.cfg.PublicURL)
	if err != nil {
		return nil, err
	}
	maps.Copy(pages, g.cfg.Pages)
	maps.Copy(pages, signin.TenantRoutes(g.findProvider))
	for pattern, page := range pages {
		mux.ServeMux.Handle(pattern, page)
	}

	routes := disableProxyBuffering(g.cors(sessioncookie.Resolve(g.admission.Handler(mux))))
	return g.boundConnections(g.dismissClients(routes)), nil
}
