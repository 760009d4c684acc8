package oidctest

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

const codeLifetime = 10 * time.Minute

// consent names an account, and the client that it signed in to.
type consent struct{ client, account string }

// grant is what a code or a token stands for.
type grant struct {
	consent
	scopes  []string
	expires time.Time // of a code or an access token

	// Only a code has these.
	redirectURI, challenge, nonce string
	isOffline                     bool
}

// Authorize acts as a browser that opens an authorization URL and picks an account, or cancels if accountID is empty.
// It returns the URL that the provider redirects to, which has a code or an error. It fails where the provider would
// show an error page: for an unknown client or redirect URI, a disabled account, and an outage.
func (f *Fake) Authorize(authorizationURL, accountID string) (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	address, rawQuery, _ := strings.Cut(authorizationURL, "?")
	query, err := url.ParseQuery(rawQuery)
	if err != nil || address != f.urlOf(f.dialect.authorize) {
		return "", fmt.Errorf("oidctest: %q is no authorization request to %s", authorizationURL, f.Issuer)
	}
	if f.isDown {
		return "", outageError()
	}
	return f.authorize(query, accountID)
}

func (f *Fake) serveAuthorization(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	if r.Method != http.MethodPost && f.checkRedirect(query) == nil && f.checkParameters(query) == nil {
		f.writeChooser(w)
		return
	}

	redirect, err := f.authorize(query, r.PostFormValue("account"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	http.Redirect(w, r, redirect, http.StatusSeeOther)
}

// writeChooser shows a button for each account. The form posts to the page's own URL, which keeps the request.
func (f *Fake) writeChooser(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = io.WriteString(w, `<!doctype html><html lang="en"><title>Sign in</title><link rel="icon" href="data:,">
<h1>Choose an account</h1><form method="post">`)

	for _, id := range slices.Sorted(maps.Keys(f.accounts)) {
		label := html.EscapeString(cmp.Or(f.accounts[id].Email, id))
		_, _ = fmt.Fprintf(w, `<p><button name="account" value="%s">%s</button>`, html.EscapeString(id), label)
	}
	_, _ = io.WriteString(w, `<p><button>Cancel</button></form>`)
}

func (f *Fake) authorize(query url.Values, accountID string) (string, error) {
	if refusal := f.checkRedirect(query); refusal != nil {
		return "", refusal
	}

	refusal := f.checkParameters(query)
	if refusal == nil && accountID == "" {
		refusal = &oauthError{"access_denied", "The user declined to sign in."}
	}
	if refusal != nil {
		return f.redirect(query, url.Values{"error": {refusal.Code}, "error_description": {refusal.Description}}), nil
	}
	if a, found := f.accounts[accountID]; !found || a.Disabled {
		return "", fmt.Errorf("the account %q is unknown or disabled", accountID)
	}

	g := grant{
		consent:     consent{query.Get("client_id"), accountID},
		scopes:      strings.Fields(query.Get("scope")),
		expires:     time.Now().Add(codeLifetime),
		redirectURI: query.Get("redirect_uri"),
		challenge:   query.Get("code_challenge"),
		nonce:       query.Get("nonce"),
	}
	g.isOffline = f.grantsOfflineAccess(g, query)
	f.consents[g.consent] = true

	code := rand.Text()
	f.codes[code] = g
	return f.redirect(query, url.Values{"code": {code}}), nil
}

// checkRedirect finds the errors that a provider must not send to the redirect URI.
func (f *Fake) checkRedirect(query url.Values) *oauthError {
	c, found := f.clients[query.Get("client_id")]
	if !found {
		return &oauthError{"invalid_client", f.dialect.unknownClient}
	}
	if !slices.Contains(c.RedirectURIs, query.Get("redirect_uri")) {
		return &oauthError{"invalid_request", f.dialect.wrongRedirect}
	}
	return nil
}

func (f *Fake) checkParameters(query url.Values) *oauthError {
	scopes := strings.Fields(query.Get("scope"))
	isUnknown := func(scope string) bool { return !slices.Contains(f.dialect.scopes, scope) }

	switch {
	case query.Get("response_type") != "code" || cmp.Or(query.Get("response_mode"), "query") != "query":
		return &oauthError{"unsupported_response_type", "The response must be a code in the query."}
	case !slices.Contains(scopes, "openid") || slices.ContainsFunc(scopes, isUnknown):
		return &oauthError{"invalid_scope", f.dialect.wrongScope}
	case query.Get("state") == "":
		return &oauthError{"invalid_request", "The state is missing."}
	case query.Get("code_challenge") == "" || query.Get("code_challenge_method") != "S256":
		return &oauthError{"invalid_request", "PKCE with S256 is required."}
	case query.Get("prompt") == "none":
		return &oauthError{"login_required", "Nobody is signed in."}
	}
	return nil
}

func (f *Fake) grantsOfflineAccess(g grant, query url.Values) bool {
	if f.clients[g.client].NoRefresh {
		return false
	}
	if !f.dialect.usesAccessType {
		return slices.Contains(g.scopes, "offline_access")
	}

	// Google issues a refresh token only when it shows its consent screen.
	showsConsent := !f.consents[g.consent] || slices.Contains(strings.Fields(query.Get("prompt")), "consent")
	return showsConsent && query.Get("access_type") == "offline"
}

func (f *Fake) redirect(request, response url.Values) string {
	response.Set("state", request.Get("state"))
	if f.dialect.hasIssuerInResponse {
		response.Set("iss", f.Issuer)
	}

	uri := request.Get("redirect_uri")
	if strings.Contains(uri, "?") {
		return uri + "&" + response.Encode()
	}
	return uri + "?" + response.Encode()
}
