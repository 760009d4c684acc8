package oidctest

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

const tokenLifetime = time.Hour

// The lengths of a code verifier, from RFC 7636, section 4.1.
const minVerifier, maxVerifier = 43, 128

type tokenResponse struct {
	TokenType    string `json:"token_type"`
	AccessToken  string `json:"access_token"`
	ExpiresIn    int    `json:"expires_in"`
	Scope        string `json:"scope"`
	IDToken      string `json:"id_token,omitempty"`
	RefreshToken string `json:"refresh_token,omitempty"`
}

func (f *Fake) serveToken(w http.ResponseWriter, r *http.Request) {
	c, refusal := f.authenticate(r)
	if refusal != nil {
		refusal.write(w)
		return
	}

	var response *tokenResponse
	switch r.PostFormValue("grant_type") {
	case "authorization_code":
		response, refusal = f.redeem(c, r.PostForm)
	case "refresh_token":
		response, refusal = f.refresh(c, r.PostFormValue("refresh_token"))
	default:
		refusal = &oauthError{"unsupported_grant_type", "The grant type is not supported."}
	}
	if refusal != nil {
		refusal.write(w)
		return
	}
	writeJSON(w, http.StatusOK, response)
}

// authenticate returns the client of a request, by RFC 6749, section 2.3.1.
func (f *Fake) authenticate(r *http.Request) (Client, *oauthError) {
	id, secret := r.PostFormValue("client_id"), r.PostFormValue("client_secret")
	if user, password, isBasic := r.BasicAuth(); isBasic {
		if secret != "" {
			return Client{}, &oauthError{"invalid_request", "Cannot supply multiple client credentials."}
		}
		id, _ = url.QueryUnescape(user)
		secret, _ = url.QueryUnescape(password)
	}

	c, found := f.clients[id]
	if !found {
		return c, &oauthError{"invalid_client", f.dialect.unknownClient}
	}
	if check := f.dialect.checkClient; check != nil {
		if refusal := check(c, r, secret); refusal != nil {
			return c, refusal
		}
	}
	if secret != c.Secret {
		return c, &oauthError{"invalid_client", f.dialect.wrongSecret}
	}
	return c, nil
}

func (f *Fake) redeem(c Client, form url.Values) (*tokenResponse, *oauthError) {
	g, found := f.codes[form.Get("code")]
	delete(f.codes, form.Get("code"))

	switch verifier := form.Get("code_verifier"); {
	case !found || g.client != c.ID || time.Now().After(g.expires):
		return nil, &oauthError{"invalid_grant", "The authorization code is invalid or has expired."}
	case form.Get("redirect_uri") != g.redirectURI:
		return nil, &oauthError{"invalid_grant", "The redirect URI is not that of the authorization request."}
	case len(verifier) < minVerifier || len(verifier) > maxVerifier || digest(verifier) != g.challenge:
		return nil, &oauthError{"invalid_grant", "PKCE verification failed."}
	}

	response, refusal := f.issue(g)
	if refusal == nil && g.isOffline {
		response.RefreshToken = f.addRefreshToken(g)
	}
	return response, refusal
}

func (f *Fake) refresh(c Client, token string) (*tokenResponse, *oauthError) {
	f.refreshes++
	g, found := f.refreshTokens[token]
	if !found || g.client != c.ID {
		return nil, &oauthError{"invalid_grant", "The refresh token is invalid or expired."}
	}
	response, refusal := f.issue(g)
	if refusal != nil {
		return nil, refusal
	}

	if c.NoRefreshedIDToken {
		response.IDToken = ""
	}

	switch renewal := f.dialect.renewal; {
	case renewal == addToken:
		response.RefreshToken = f.addRefreshToken(g)
	case renewal == rotateIfPublic && c.Secret == "":
		delete(f.refreshTokens, token)
		response.RefreshToken = f.addRefreshToken(g)
	case renewal == rotateIfPublic:
		response.RefreshToken = token
	}
	return response, nil
}

func (f *Fake) addRefreshToken(g grant) string {
	token := rand.Text()
	f.refreshTokens[token] = grant{consent: g.consent, scopes: g.scopes}
	return token
}

// issue returns an opaque access token and an ID token, with what is true of the account now.
func (f *Fake) issue(g grant) (*tokenResponse, *oauthError) {
	if f.accounts[g.account].Disabled {
		return nil, &oauthError{"invalid_grant", f.dialect.disabled}
	}
	_, userinfo := f.claimsOf(g)
	if groups, _ := userinfo["groups"].([]string); f.dialect.maxGroups > 0 && len(groups) > f.dialect.maxGroups {
		return nil, &oauthError{"server_error", "The groups claim matched too many groups."}
	}

	accessToken := rand.Text()
	idToken, err := f.signIDToken(g)
	if err != nil {
		return nil, &oauthError{"server_error", err.Error()}
	}

	g.expires = time.Now().Add(tokenLifetime)
	f.accessTokens[accessToken] = g
	return &tokenResponse{
		TokenType:   "Bearer",
		AccessToken: accessToken,
		ExpiresIn:   int(tokenLifetime.Seconds()),
		Scope:       strings.Join(g.scopes, " "),
		IDToken:     idToken,
	}, nil
}

func (f *Fake) claimsOf(g grant) (idToken, userinfo Claims) {
	idToken, userinfo = f.dialect.claims(disclosure{
		account: f.accounts[g.account],
		client:  f.clients[g.client],
		scopes:  g.scopes,
		apiURL:  f.APIURL,
	})
	idToken["sub"] = f.Subject(g.client, g.account)
	userinfo["sub"] = idToken["sub"]
	return idToken, userinfo
}

func (f *Fake) signIDToken(g grant) (string, error) {
	claims, _ := f.claimsOf(g)
	claims["iss"] = f.Issuer
	claims["aud"] = g.client
	claims["iat"] = time.Now().Unix()
	claims["exp"] = time.Now().Add(tokenLifetime).Unix()
	if g.nonce != "" {
		claims["nonce"] = g.nonce
	}

	maps.Copy(claims, f.accounts[g.account].Claims)
	maps.DeleteFunc(claims, func(_ string, value any) bool { return value == nil })

	token := jwt.NewWithClaims(jwt.SigningMethodRS256, jwt.MapClaims(claims))
	token.Header["kid"] = f.keyID
	return token.SignedString(f.key)
}

func (f *Fake) serveUserinfo(w http.ResponseWriter, r *http.Request) {
	g, isValid := f.bearerGrant(r)
	if !isValid {
		w.Header().Set("WWW-Authenticate", `Bearer error="invalid_token"`)
		w.WriteHeader(http.StatusUnauthorized)
		return
	}

	_, userinfo := f.claimsOf(g)
	writeJSON(w, http.StatusOK, userinfo)
}

// bearerGrant returns the grant of a request's access token, and whether it is valid.
func (f *Fake) bearerGrant(r *http.Request) (grant, bool) {
	token, isBearer := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	g := f.accessTokens[token]
	return g, isBearer && time.Now().Before(g.expires) && !f.accounts[g.account].Disabled
}

func (f *Fake) serveRevocation(w http.ResponseWriter, r *http.Request) {
	c, refusal := f.authenticate(r)
	if refusal != nil {
		refusal.write(w)
		return
	}

	token := r.PostFormValue("token")
	for _, tokens := range []map[string]grant{f.accessTokens, f.refreshTokens} {
		if tokens[token].client == c.ID {
			delete(tokens, token)
		}
	}
}

// digest is the transformation S256 of PKCE.
func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}
