package gateway

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/inside"
	"granary.dev/granary/gateway/scopedtoken"
)

// withCitationTokens makes a door cite the viewer when its caller holds a scoped token, which cannot open the console.
func (g *Gateway) withCitationTokens(door inside.Door) inside.Door {
	return inside.Door{Protocol: door.Protocol, Routes: func(api *connect.Client) map[string]http.Handler {
		routes := door.Routes(api)
		for pattern, next := range routes {
			routes[pattern] = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if token, _ := BearerToken(r.Header.Get("Authorization")); strings.HasPrefix(token, scopedtoken.Prefix) {
					r = r.WithContext(inside.WithCitationTokens(r.Context(), func(document string) string { return g.citationToken(token, document) }))
				}
				next.ServeHTTP(w, r)
			})
		}
		return routes
	}}
}

// citationToken narrows a scoped token to one document that a call with it has returned. Links get copied and
// shown to LLMs, so they must not carry the token itself. The result keeps the user, parent, expiry and rate limit.
// It has no origins, because the viewer is on this server. It is "" for an invalid token.
func (g *Gateway) citationToken(token, document string) string {
	claims, err := scopedtoken.Verify(token, g.cfg.KeyPepper)
	if err != nil {
		return ""
	}
	base, id, _ := strings.Cut(strings.TrimPrefix(document, "knowledgeBases/"), "/documents/")
	scope := claims.GetScope()
	if !slices.Contains(scope.GetKnowledgeBases(), base) {
		return ""
	}
	filter := fmt.Sprintf("document = %q", id)
	if own := scope.GetFilter(); own != "" {
		filter += " AND (" + own + ")"
	}
	scope.KnowledgeBases, scope.Filter, scope.AllowedOrigins = []string{base}, filter, nil
	narrowed, _ := scopedtoken.Sign(claims, g.cfg.KeyPepper) // "" on an error
	return narrowed
}
