// Package apptest is an OAuth client that connects to a server's MCP address as a member, one request at a time.
package apptest

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"golang.org/x/oauth2"
)

// RedirectURI is what an app registers. Nothing listens there: tests read the URL instead of following it.
const RedirectURI = "http://127.0.0.1:9/callback"

// App is a registered client.
type App struct {
	Server   string // the base URL
	ID       string
	Secret   string
	Verifier string

	t   testing.TB
	web *http.Client
}

// Response is an answer with a JSON object, of which it keeps the strings.
type Response struct {
	Status int
	Body   string
	Fields map[string]string
}

// Tokens are what the token endpoint issues.
type Tokens struct{ Access, Refresh string }

// Register registers an app. authMethod is its token_endpoint_auth_method.
func Register(t testing.TB, server, authMethod string) *App {
	t.Helper()
	a := &App{Server: server, Verifier: oauth2.GenerateVerifier(), t: t, web: http.DefaultClient}

	r := a.PostJSON("/oauth/register", "", map[string]any{
		"client_name":                "Test assistant",
		"redirect_uris":              []string{RedirectURI},
		"token_endpoint_auth_method": authMethod,
	})
	if r.Status != http.StatusCreated {
		t.Fatalf("registration: %d %s", r.Status, r.Body)
	}

	a.ID, a.Secret = r.Fields["client_id"], r.Fields["client_secret"]
	return a
}

// Connect runs the whole flow for the MCP address with a path, as the member who has a credential.
func (a *App) Connect(credential, path string) Tokens {
	a.t.Helper()
	return a.MustIssue(a.Redeem(a.Consent(credential, a.Request(path)).Get("code")))
}

// Request returns the parameters of an authorization request for the MCP address with a path.
func (a *App) Request(path string) url.Values {
	return url.Values{
		"response_type":         {"code"},
		"client_id":             {a.ID},
		"redirect_uri":          {RedirectURI},
		"state":                 {"a & b"},
		"resource":              {a.Server + path},
		"code_challenge":        {oauth2.S256ChallengeFromVerifier(a.Verifier)},
		"code_challenge_method": {"S256"},
	}
}

// Consent approves a request as the console does, and returns the parameters that the app receives.
func (a *App) Consent(credential string, request url.Values) url.Values {
	a.t.Helper()
	back, err := Consent(a.t, a.web, a.Server, credential, request.Encode())
	if err != nil {
		a.t.Fatal(err)
	}
	return back
}

// Consent approves the query of any client's authorization request, and returns the parameters that the client receives.
func Consent(t testing.TB, web *http.Client, server, credential, query string) (url.Values, error) {
	console := &App{Server: server, t: t, web: web}
	r := console.PostJSON("/granary.v1.AppService/DecideAuthorization", credential,
		map[string]any{"query": query, "approve": true})

	back, err := url.Parse(r.Fields["redirectUrl"])
	if err != nil || r.Status != http.StatusOK {
		return nil, fmt.Errorf("consent: %d %s", r.Status, r.Body)
	}
	return back.Query(), nil
}

// Redeem exchanges an authorization code.
func (a *App) Redeem(code string) Response {
	return a.PostForm("/oauth/token", url.Values{
		"grant_type":    {"authorization_code"},
		"code":          {code},
		"code_verifier": {a.Verifier},
		"redirect_uri":  {RedirectURI},
	})
}

// Refresh exchanges a refresh token.
func (a *App) Refresh(token string) Response {
	return a.PostForm("/oauth/token", url.Values{"grant_type": {"refresh_token"}, "refresh_token": {token}})
}

// MustIssue returns the tokens of a response, and ends the test if it has none.
func (a *App) MustIssue(r Response) Tokens {
	a.t.Helper()
	if r.Status != http.StatusOK {
		a.t.Fatalf("token endpoint: %d %s", r.Status, r.Body)
	}
	return Tokens{Access: r.Fields["access_token"], Refresh: r.Fields["refresh_token"]}
}

// CallTool calls a tool at the MCP address with a path.
func (a *App) CallTool(path, token, tool string, arguments map[string]any) Response {
	return a.PostJSON(path, token, map[string]any{
		"jsonrpc": "2.0",
		"id":      1,
		"method":  "tools/call",
		"params":  map[string]any{"name": tool, "arguments": arguments},
	})
}

// PostForm posts a form with the app's credentials.
func (a *App) PostForm(path string, form url.Values) Response {
	form.Set("client_id", a.ID)
	if a.Secret != "" {
		form.Set("client_secret", a.Secret)
	}
	return a.post(path, "", "application/x-www-form-urlencoded", form.Encode())
}

// PostJSON posts a value, with a bearer token unless that is empty.
func (a *App) PostJSON(path, token string, value any) Response {
	body, err := json.Marshal(value)
	if err != nil {
		a.t.Fatal(err)
	}
	return a.post(path, token, "application/json", string(body))
}

func (a *App) post(path, token, contentType, body string) Response {
	req, err := http.NewRequestWithContext(a.t.Context(), http.MethodPost, a.Server+path, strings.NewReader(body))
	if err != nil {
		a.t.Fatal(err)
	}
	req.Close = true // an idle connection would count as a leaked goroutine
	req.Header.Set("Content-Type", contentType)
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}

	res, err := a.web.Do(req)
	if err != nil {
		a.t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	data, err := io.ReadAll(res.Body)
	if err != nil {
		a.t.Fatal(err)
	}

	r := Response{Status: res.StatusCode, Body: string(data)}
	_ = json.Unmarshal(data, &r.Fields) // it skips the other types, and an error may be plain text
	return r
}
