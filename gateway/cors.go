package gateway

import (
	"net"
	"net/http"
	"net/url"
	"strings"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/origin"
)

const (
	corsMethods = "GET, POST, DELETE"
	corsExposed = "ETag, Granary-Warning, Grpc-Message, Grpc-Status, Grpc-Status-Details-Bin, OpenAI-Poll-After-Ms, RateLimit, RateLimit-Policy, " +
		"Retry-After, Retry-After-Ms, WWW-Authenticate, X-Request-Id, X-Should-Retry"
)

// publicParameter in a URL announces a public key. A preflight request has no credential that would show it.
const publicParameter = "public"

// cors lets pages of the allowed origins call with Connect and gRPC-Web. Every call
// needs a token from a script, also beside a session's cookie, so an origin that is not
// allowed simply gets no header and its page cannot read the answer.
func (g *Gateway) cors(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		origin := r.Header.Get("Origin")
		if origin == "" {
			next.ServeHTTP(w, r)
			return
		}
		preflight := r.Method == http.MethodOptions && r.Header.Get("Access-Control-Request-Method") != ""
		allowed, announced := g.originAllowed(origin), r.URL.Query().Has(publicParameter)
		if token, _ := caller.BearerToken(r.Header.Get("Authorization")); caller.IsPublicKey(token) ||
			preflight && announced {
			allowed = true // the key's own origins decide
		}
		h := w.Header()
		h.Add("Vary", "Origin")
		if allowed {
			h.Set("Access-Control-Allow-Origin", origin)
		}
		switch {
		case preflight && allowed:
			h.Set("Access-Control-Allow-Methods", corsMethods)
			// Allow any requested header: clients send their own, which are ignored.
			if asked := r.Header.Values("Access-Control-Request-Headers"); len(asked) > 0 {
				h.Set("Access-Control-Allow-Headers", strings.Join(asked, ", "))
			}
			h.Add("Vary", "Access-Control-Request-Headers")
			h.Set("Access-Control-Max-Age", "7200")
			w.WriteHeader(http.StatusNoContent)
		case preflight, announced && !allowed:
			w.WriteHeader(http.StatusForbidden)
		default:
			if allowed {
				h.Set("Access-Control-Expose-Headers", corsExposed)
			}
			next.ServeHTTP(w, r)
		}
	})
}

func (g *Gateway) originAllowed(sent string) bool {
	if origin.Match(g.cfg.AllowedOrigins, sent) {
		return true
	}
	if !g.cfg.AllowLocalOrigins {
		return false
	}
	u, err := url.Parse(sent)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.User != nil || u.Path != "" {
		return false
	}
	host := strings.ToLower(u.Hostname())
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
