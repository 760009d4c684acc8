// Package signin is the server's side of signing in to the web console. The browser holds the
// credential and speaks to issuers itself; the server keeps no session.
//
// Authority: which ways to sign in are offered, and who gets the tokens of a development server.
//
// Invariants:
//
//   - Reaching the port earns no credential. Tokens are given for the code of a [Link] only,
//     once, and within [LinkLife].
//   - No request waits for an issuer, or makes the server ask one.
package signin

import (
	"encoding/json"
	"net/http"
)

// Routes are the handlers of sign-in, by their patterns. Only development servers have a link;
// for others it is nil.
func Routes(issuers *Issuers, link *Link) map[string]http.Handler {
	routes := map[string]http.Handler{
		"GET /console/sign-in/ways": http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			answer(w, http.StatusOK, ways{Issuers: issuers.offers(), Development: link != nil, Link: link != nil && link.waiting()})
		}),
	}
	if link != nil {
		routes["POST /console/sign-in/link"] = http.HandlerFunc(link.redeem)
	}
	return routes
}

// ways is what the sign-in page offers beside the field for a token.
type ways struct {
	Issuers     []offer `json:"issuers"`
	Development bool    `json:"development"`
	// Link: the server's terminal shows one that is still good.
	Link bool `json:"link"`
}

func answer(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // nobody is left to tell
}
