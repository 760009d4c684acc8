package gateway

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/dify"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/mcp"
	"granary.dev/granary/gateway/oauth"
	"granary.dev/granary/gateway/openai"
	"granary.dev/granary/gateway/openai/chat"
	"granary.dev/granary/gateway/openai/responses"
	"granary.dev/granary/gateway/scim"
	"granary.dev/granary/gateway/scopedtoken"
)

// adapters returns the other protocols that this server speaks. They call the API with their caller's credential.
func (g *Gateway) adapters() []inprocess.Adapter {
	adapters := []inprocess.Adapter{
		dify.Adapter(),
		openai.Adapter(),
		chat.Adapter(g.cfg.PublicURL),
		responses.Adapter(),
		scim.Adapter(g.cfg.PublicURL),
		mcp.Adapter(mcp.Config{
			Version:       g.cfg.Version,
			PublicURL:     g.cfg.PublicURL,
			OriginAllowed: g.originAllowed,
			Issuers:       g.cfg.Issuers,
			Apps:          g.cfg.Apps,
			Logger:        g.log,
		}),
	}
	for i, adapter := range adapters {
		adapters[i] = g.withCitationTokens(adapter)
	}
	return adapters
}

// oauthAdapter serves the endpoints at which apps get a credential, and so need none.
func (g *Gateway) oauthAdapter() inprocess.Adapter {
	return oauth.Adapter(oauth.Config{Settings: g.cfg.Apps, Clients: g.appClients(), PublicURL: g.cfg.PublicURL})
}

func (g *Gateway) appClients() oauth.Clients {
	return oauth.Clients{Key: g.cfg.KeyPepper, Web: g.cfg.AppMetadata}
}

// AdapterRoutes lists the patterns that other protocols serve, so that tests of access control miss none.
func AdapterRoutes() (patterns []string) {
	for _, adapter := range new(Gateway).adapters() {
		patterns = slices.AppendSeq(patterns, maps.Keys(adapter.Routes(new(connect.Client))))
	}
	slices.Sort(patterns)
	return patterns
}

// withCitationTokens makes an adapter cite the viewer when its caller holds a scoped token, which cannot open the console.
func (g *Gateway) withCitationTokens(adapter inprocess.Adapter) inprocess.Adapter {
	wrapped := adapter
	wrapped.Routes = func(api *connect.Client) map[string]http.Handler {
		routes := adapter.Routes(api)
		for pattern, next := range routes {
			routes[pattern] = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				token, _ := caller.BearerToken(r.Header.Get("Authorization"))
				if strings.HasPrefix(token, scopedtoken.Prefix) || caller.IsPublicKey(token) {
					r = r.WithContext(inprocess.WithCitationTokens(r.Context(), func(document string) string {
						return g.auth.CitationToken(token, document)
					}))
				}
				next.ServeHTTP(w, r)
			})
		}
		return routes
	}
	return wrapped
}
