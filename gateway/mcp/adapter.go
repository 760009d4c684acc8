package mcp

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net/http"
	"sync"

	"connectrpc.com/connect/v2"
	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"granary.dev/granary/gateway/apptoken"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/mcp/toolserver"
	"granary.dev/granary/gateway/oauth"
	"granary.dev/granary/gateway/restriction"
	"granary.dev/granary/gateway/tools"
	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

const maxBody = 1 << 20

// Config configures the adapter.
type Config struct {
	Version   string
	PublicURL string // the gateway's
	// OriginAllowed reports whether pages of a web origin may call.
	OriginAllowed func(origin string) bool
	// Issuers are the trusted external authorization servers, and Apps configures this server's own.
	Issuers []Issuer
	Apps    oauth.Settings
	Logger  *slog.Logger
}

type adapter struct {
	Config
	access granaryv1connect.AccessServiceClient
	served http.Handler
}

// Adapter serves /mcp, /mcp/ID and the OAuth metadata.
func Adapter(cfg Config) inprocess.Adapter {
	return inprocess.Adapter{Protocol: apptoken.Protocol, Routes: func(api *connect.Client) map[string]http.Handler {
		documents := granaryv1connect.NewDocumentServiceClient(api)
		t := toolserver.Config{
			Version: cfg.Version,
			Logger:  cfg.Logger,
			Tools: tools.Set{
				Documents:      documents,
				Texts:          documents,
				Images:         documents,
				KnowledgeBases: granaryv1connect.NewKnowledgeBaseServiceClient(api),
				Searches:       granaryv1connect.NewSearchServiceClient(api),
				Tables:         granaryv1connect.NewSearchServiceClient(api),
			},
		}
		routes := map[string]http.Handler{
			"GET /.well-known/oauth-protected-resource":          http.HandlerFunc(cfg.metadata),
			"GET /.well-known/oauth-protected-resource/mcp":      http.HandlerFunc(cfg.metadata),
			"GET /.well-known/oauth-protected-resource/mcp/{kb}": http.HandlerFunc(cfg.metadata),
		}
		for path, one := range map[string]bool{"/mcp": false, "/mcp/{kb}": true} {
			server := sync.OnceValue(func() *sdk.Server { // its schemas are over half of the gateway's startup time
				s := toolserver.New(t, one)
				s.AddReceivingMiddleware(traced)
				return s
			})
			routes[path] = &adapter{cfg, granaryv1connect.NewAccessServiceClient(api), sdk.NewStreamableHTTPHandler(
				func(*http.Request) *sdk.Server { return server() }, &sdk.StreamableHTTPOptions{
					Stateless:                    true, // the newest protocol version requires it
					JSONResponse:                 true,
					PropagateRequestCancellation: true,
					MaxRequestBodyBytes:          maxBody,
					// It would reject requests from a local proxy. It guards against DNS rebinding, and such pages have
					// no credential.
					DisableLocalhostProtection: true,
				})}
			routes[path+"/{$}"] = routes[path] // some clients append a slash
		}
		return routes
	}}
}

// ServeHTTP implements http.Handler.
func (d *adapter) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if origin := r.Header.Get("Origin"); origin != "" && origin != d.PublicURL && !d.OriginAllowed(origin) {
		http.Error(
			w,
			"The origin "+origin+" is not allowed (CORS). Add it to allowed_origins in the server configuration.",
			http.StatusForbidden,
		)
		return
	}
	if r.URL.Query().Has("access_token") {
		d.challenge(w, r, `error="invalid_request"`)
		http.Error(w,
			"Do not send tokens in the URL, where they end up in logs. Use the header Authorization: Bearer TOKEN.",
			http.StatusBadRequest)
		return
	}
	if _, err := d.access.WhoAmI(r.Context(), &v1.WhoAmIRequest{}); err != nil {
		d.refuse(w, r, inprocess.ProblemOf(err))
		return
	}
	if path := unreadRestriction(r); path != "" {
		http.Error(w, restriction.Refusal(path), http.StatusBadRequest)
		return
	}

	// The server is stateless and always responds with JSON, whatever session or Accept header a client sends.
	r.Header.Del("Mcp-Session-Id")
	r.Header.Del("Last-Event-Id")
	r.Header.Set("Accept", "application/json, text/event-stream")
	ctx := tools.Within(r.Context(), tools.Scope{
		KnowledgeBase: r.PathValue("kb"),
		Server:        inprocess.BaseURL(d.PublicURL, r),
	})
	d.served.ServeHTTP(w, r.WithContext(ctx))
}

// unreadRestriction returns the path of a user or a filter in the fields that the SDK drops, or "". The tools check their
// arguments and metadata themselves.
func unreadRestriction(r *http.Request) string {
	body, _ := io.ReadAll(io.LimitReader(r.Body, maxBody+1)) // the SDK reports a truncated or oversized one
	r.Body = io.NopCloser(bytes.NewReader(body))
	return restriction.InJSON(body, "params.arguments", "params._meta", "params.capabilities")
}

// refuse reports an invalid or insufficient credential as an OAuth error.
func (d *adapter) refuse(w http.ResponseWriter, r *http.Request, p inprocess.Problem) {
	switch {
	case p.Status == http.StatusUnauthorized:
		d.challenge(w, r, "")
	case p.Reason == apierror.ReasonPermission:
		d.challenge(w, r, `error="insufficient_scope"`)
	}
	http.Error(w, p.Message, p.Status)
}

// traced joins the trace that a request names in its body.
func traced(next sdk.MethodHandler) sdk.MethodHandler {
	return func(ctx context.Context, method string, req sdk.Request) (sdk.Result, error) {
		if sdk.HasParams(req) {
			if parent, ok := req.GetParams().GetMeta()["traceparent"].(string); ok {
				ctx = inprocess.WithTrace(ctx, parent)
			}
		}
		return next(ctx, method, req)
	}
}
