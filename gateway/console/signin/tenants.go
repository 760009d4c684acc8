package signin

import (
	"cmp"
	_ "embed"
	"io"
	"net/http"
	"strings"

	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

//go:embed relay.js
var relayScript string

// FindProvider returns the identity provider of a tenant that a request names, or nil if there is none.
type FindProvider func(r *http.Request, tenant string) (*v1.IdentityProvider, error)

// RedirectURI returns where a tenant's provider sends the browser back to. Each tenant has its own, which prevents
// mix-up attacks (RFC 9700, section 4.4.2.2): a hostile tenant could otherwise forward a user to another's provider,
// and have the console redeem the code at its own.
func RedirectURI(server, tenant string) string { return server + "/console/sign-in/tenants/" + tenant }

// TenantURL returns the address of the console that offers a tenant's provider.
func TenantURL(server, tenant string) string { return server + "/console/?tenant=" + tenant }

// TenantRoutes are the handlers for signing in at a tenant's own provider, by their patterns. They answer only for a
// tenant that the request names, and alike for one without a provider and one that does not exist.
func TenantRoutes(find FindProvider) map[string]http.Handler {
	return map[string]http.Handler{
		"GET /console/sign-in/ways/{tenant}":          find.serve(serveOffer),
		"GET /console/sign-in/ways/{tenant}/relay.js": find.serve(serveRelay),
	}
}

// serve looks up the offer of the tenant in the path. It is nil unless the console has a client at its provider.
func (find FindProvider) serve(respond func(http.ResponseWriter, *offer)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		tenant := r.PathValue("tenant")
		provider, err := find(r, tenant)

		switch {
		case err != nil:
			w.Header().Set("Retry-After", "1")
			answer(w, http.StatusServiceUnavailable, map[string]any{
				"reason":  apierror.ReasonUnavailable,
				"message": "Single sign-on is unavailable right now. Try again in a moment.",
			})
		case provider.GetEndpoints() == nil:
			respond(w, nil)
		default:
			respond(w, tenantOffer(tenant, provider))
		}
	})
}

func tenantOffer(tenant string, provider *v1.IdentityProvider) *offer {
	e := provider.GetEndpoints()
	o := newOffer(auth.ProviderConfig(tenant, provider), &auth.Endpoints{
		Authorization:     e.GetAuthorization(),
		Token:             e.GetToken(),
		Revocation:        e.GetRevocation(),
		EndSession:        e.GetEndSession(),
		IDTokenAlgorithms: e.GetIdTokenAlgorithms(),
		NamesItself:       e.GetSendsIssuer(),
	})
	o.Tenant = tenant
	o.Server = provider.GetPreset() != ""
	return &o
}

func serveOffer(w http.ResponseWriter, o *offer) {
	answer(w, http.StatusOK, struct {
		Issuer *offer `json:"issuer,omitempty"`
	}{o})
}

// serveRelay serves the worker that calls a provider, with a policy that allows only that provider.
func serveRelay(w http.ResponseWriter, o *offer) {
	var origins []string
	if o != nil && !o.Server {
		origins = originsOf(o.Endpoints)
	}

	h := w.Header()
	h.Set("Content-Type", "text/javascript; charset=utf-8")
	h.Set("Content-Security-Policy", "default-src 'none'; connect-src "+cmp.Or(strings.Join(origins, " "), "'none'"))
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
	_, _ = io.WriteString(w, relayScript) // fails only if the client has gone
}
