package oidctest

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/zitadel/oidc/v3/pkg/client/rp"
	"github.com/zitadel/oidc/v3/pkg/oidc"
	"golang.org/x/oauth2"
)

const (
	callback = "http://127.0.0.1/callback"
	verifier = "a-code-verifier-of-at-least-forty-three-characters"
)

// party is a client of a fake, on libraries that were written for the real providers.
type party struct {
	*Fake
	t      *testing.T
	rp     rp.RelyingParty
	config *oauth2.Config
}

func newParty(t *testing.T, flavor Flavor, secret, scopes string) party {
	f := StartFake(t, flavor)
	f.SetClient(Client{ID: "app", Secret: secret, RedirectURIs: []string{callback}, Groups: true})
	f.SetAccount(Account{ID: "ada", Email: "ada@acme.example", Groups: []string{"hr"}})

	all := strings.Fields("openid email profile " + scopes)
	client, err := rp.NewRelyingPartyOIDC(t.Context(), f.Issuer, "app", secret, callback, all)
	if err != nil {
		t.Fatal(err)
	}

	config := client.OAuthConfig()
	config.Endpoint.AuthStyle = oauth2.AuthStyleInHeader
	if secret == "" {
		config.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	return party{f, t, client, config}
}

func (p party) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p party) authorizationURL(options ...oauth2.AuthCodeOption) string {
	options = append(options, oauth2.AccessTypeOffline, oauth2.S256ChallengeOption(verifier))
	return p.config.AuthCodeURL("state", options...)
}

func (p party) authorize(options ...oauth2.AuthCodeOption) url.Values {
	redirect, err := p.Authorize(p.authorizationURL(options...), "ada")
	p.check(err)
	parsed, err := url.Parse(redirect)
	p.check(err)
	return parsed.Query()
}

func (p party) redeem(response url.Values, options ...oauth2.AuthCodeOption) (*oauth2.Token, error) {
	options = slices.Insert(options, 0, oauth2.VerifierOption(verifier))
	return p.config.Exchange(p.t.Context(), response.Get("code"), options...)
}

func (p party) signIn(options ...oauth2.AuthCodeOption) *oauth2.Token {
	token, err := p.redeem(p.authorize(options...))
	p.check(err)
	return token
}

func (p party) refresh(token *oauth2.Token) (*oauth2.Token, error) {
	return p.config.TokenSource(p.t.Context(), &oauth2.Token{RefreshToken: token.RefreshToken}).Token()
}

func (p party) verify(token *oauth2.Token) Claims {
	idToken := token.Extra("id_token").(string)
	claims, err := rp.VerifyIDToken[*oidc.IDTokenClaims](p.t.Context(), idToken, p.rp.IDTokenVerifier())
	p.check(err)
	return claims.Claims
}

func (p party) post(token *oauth2.Token, address, body string) (answer Claims) {
	response, err := p.config.Client(p.t.Context(), token).Post(address, "application/json", strings.NewReader(body))
	p.check(err)
	defer response.Body.Close()

	p.check(json.NewDecoder(response.Body).Decode(&answer))
	return answer
}

func (p party) expectError(err error, want string) {
	p.t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		p.t.Errorf("got %v, want %s", err, want)
	}
}

// distinctive lists the claims that not every provider sends.
func distinctive(claims Claims) string {
	common := strings.Fields("iss aud iat exp sub email name")
	names := slices.Sorted(maps.Keys(claims))
	return strings.Join(slices.DeleteFunc(names, func(n string) bool { return slices.Contains(common, n) }), " ")
}

func TestEachFlavorSignsInAndRefreshesUntilTheAccountIsDisabled(t *testing.T) {
	const full = "email_verified groups preferred_username"
	for flavor, want := range map[Flavor]struct{ scopes, idToken, userinfo string }{
		Standard:   {"offline_access", full, full},
		Google:     {"", "azp email_verified hd", "email_verified hd"},
		Entra:      {"offline_access", "groups oid preferred_username tid ver", ""},
		Okta:       {"offline_access groups", "preferred_username", full},
		OktaCustom: {"offline_access", "groups preferred_username", full},
	} {
		t.Run(string(flavor), func(t *testing.T) {
			p := newParty(t, flavor, "a+secret~", want.scopes)
			token := p.signIn()
			if got := distinctive(p.verify(token)); got != want.idToken {
				t.Errorf("the ID token has %s", got)
			}
			if got := distinctive(p.post(token, p.rp.UserinfoEndpoint(), "")); got != want.userinfo {
				t.Errorf("userinfo has %s", got)
			}

			p.SetDown(true)
			_, err := p.refresh(token)
			p.expectError(err, "temporarily_unavailable")
			p.SetDown(false)

			p.ChangeAccount("ada", func(a *Account) { a.Email = "new@acme.example" })
			token, err = p.refresh(token)
			p.check(err)
			if got := p.verify(token); got["email"] != "new@acme.example" || got["sub"] != p.Subject("app", "ada") {
				t.Errorf("a refresh gives %v", got)
			}

			p.ChangeAccount("ada", func(a *Account) { a.Disabled = true })
			_, err = p.refresh(token)
			p.expectError(err, "invalid_grant")
		})
	}
}

func TestCodesAndPublicRefreshTokensWorkOnce(t *testing.T) {
	p := newParty(t, Standard, "", "offline_access")
	_, err := p.Authorize(p.authorizationURL(oauth2.SetAuthURLParam("redirect_uri", callback+"/")), "ada")
	p.expectError(err, "redirect URI")
	_, err = p.redeem(p.authorize(), oauth2.SetAuthURLParam("redirect_uri", callback+"/"))
	p.expectError(err, "redirect URI")
	_, err = p.redeem(p.authorize(), oauth2.VerifierOption(verifier+"x"))
	p.expectError(err, "PKCE")

	response := p.authorize()
	token, err := p.redeem(response)
	p.check(err)
	_, err = p.redeem(response)
	p.expectError(err, "invalid_grant")

	_, err = p.refresh(token)
	p.check(err)
	_, err = p.refresh(token)
	p.expectError(err, "invalid_grant")
}

func TestAServerNeedsASecretForGoogleAndEntra(t *testing.T) {
	for flavor, want := range map[Flavor]string{Google: "client_secret is missing", Entra: "AADSTS9002327"} {
		p := newParty(t, flavor, "", "")
		_, err := p.redeem(p.authorize())
		p.expectError(err, want)
	}
}

func TestGoogleGivesARefreshTokenOnlyWithConsent(t *testing.T) {
	p := newParty(t, Google, "secret", "")
	first, second, forced := p.signIn(), p.signIn(), p.signIn(oauth2.ApprovalForce)
	if first.RefreshToken == "" || second.RefreshToken != "" || forced.RefreshToken == "" {
		t.Errorf("the tokens are %q, %q and %q", first.RefreshToken, second.RefreshToken, forced.RefreshToken)
	}

	response := p.authorize(oauth2.SetAuthURLParam("scope", "openid offline_access"))
	if response.Get("error") != "invalid_scope" {
		t.Errorf("offline_access gets %v", response)
	}
}

func TestTooManyGroupsNeedGraphAtEntraAndFailAtOkta(t *testing.T) {
	addGroups := func(a *Account) {
		for i := range entraOverageLimit {
			a.Groups = append(a.Groups, fmt.Sprint(i))
		}
	}

	p := newParty(t, Entra, "secret", "User.Read")
	p.ChangeAccount("ada", addGroups)
	token := p.signIn()
	if claims := p.verify(token); claims["groups"] != nil || claims["_claim_names"] == nil {
		t.Errorf("the ID token has %v", claims)
	}

	graph, body := p.APIURL+"/v1.0/me/getMemberObjects", `{"securityEnabledOnly": false}`
	if groups, _ := p.post(token, graph, body)["value"].([]any); len(groups) != entraOverageLimit+1 {
		t.Errorf("Graph has %d groups", len(groups))
	}
	if got := p.post(p.signIn(oauth2.SetAuthURLParam("scope", "openid")), graph, body); got["error"] == nil {
		t.Error("Graph answers without User.Read")
	}

	p = newParty(t, Okta, "secret", "groups")
	p.ChangeAccount("ada", addGroups)
	_, err := p.redeem(p.authorize())
	p.expectError(err, "too many groups")
}

func TestABrowserChoosesAnAccountThatWasAddedOverHTTP(t *testing.T) {
	p := newParty(t, Okta, "secret", "")
	browser := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	_, err := browser.Post(p.URL+"/control/accounts", "application/json", strings.NewReader(`{"id": "bob"}`))
	p.check(err)

	response, err := browser.Get(p.authorizationURL())
	p.check(err)
	if page, _ := io.ReadAll(response.Body); !strings.Contains(string(page), `name="account" value="bob"`) {
		t.Errorf("the page is %s", page)
	}

	response, err = browser.PostForm(p.authorizationURL(), url.Values{"account": {"bob"}})
	p.check(err)
	redirect, err := response.Location()
	p.check(err)
	token, err := p.redeem(redirect.Query())
	p.check(err)
	if claims := p.verify(token); claims["sub"] != "bob" {
		t.Errorf("the ID token has %v", claims)
	}
}
