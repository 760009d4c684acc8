// Package signin is the server side of the web console's sign-in. The browser talks to the server's issuers, and to
// providers without a preset. Passwords and presets sign in through the API, see package members.
//
// Authority: which ways to sign in are offered, and who gets the tokens of a development server.
//
// Invariants:
//
//   - Access to the port grants no credential. Tokens are issued only for the code of a [Link], once, and within
//     [LinkLife].
//   - No request waits for an issuer, or makes the server contact one.
//   - No response lists the providers of tenants, and no page's content security policy names one.
package signin

import (
	"encoding/json"
	"net/http"
)

// Routes are the handlers of sign-in, by their patterns. Only development servers have a link;
// for others it is nil. passwords is nil if they are turned off.
func Routes(issuers *Issuers, link *Link, passwords *Passwords) map[string]http.Handler {
	routes := map[string]http.Handler{
		"GET /console/sign-in/ways": http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			answer(w, http.StatusOK, ways{
				Issuers:     issuers.offers(),
				Passwords:   passwords,
				Development: link != nil,
				Link:        link != nil && link.waiting(),
			})
		}),
	}
	if link != nil {
		routes["POST /console/sign-in/link"] = http.HandlerFunc(link.redeem)
	}
	return routes
}

// Passwords describes the form with which members sign in.
type Passwords struct {
	// Tenant is the default tenant, or "".
	Tenant string `json:"tenant"`
}

// ways lists the sign-in methods besides pasting a token.
type ways struct {
	Issuers     []offer    `json:"issuers"`
	Passwords   *Passwords `json:"passwords,omitempty"`
	Development bool       `json:"development"`
	// Link reports that the link in the server's terminal is still valid.
	Link bool `json:"link"`
}

func answer(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // fails only if the client has gone
}
