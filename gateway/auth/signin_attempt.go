package auth

import (
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/url"
	"strings"
	"time"

	"golang.org/x/crypto/chacha20poly1305"
	"golang.org/x/oauth2"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/tenant"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// attemptLifetime leaves a person the time to sign in at the provider, with a second factor.
const attemptLifetime = 15 * time.Minute

// testStatePrefix tells the console's callback page that a sign-in is a test.
const testStatePrefix = "test."

// Attempt is the state of one sign-in while the browser is at the provider. The client keeps it in sealed form, so any
// node can finish the sign-in, and starting one stores nothing.
type Attempt struct {
	Tenant      string    `json:"tenant"`
	Issuer      string    `json:"issuer"`
	RedirectURI string    `json:"redirect_uri"`
	State       string    `json:"state"`
	Nonce       string    `json:"nonce"`
	Verifier    string    `json:"verifier"` // for PKCE
	Expires     time.Time `json:"expires"`

	// Tested has the settings of a test sign-in, which must never start a session.
	Tested *v1.IdentityProvider `json:"tested,omitempty"`
}

// NewAttempt starts a sign-in at a tenant's provider.
func NewAttempt(tenantID string, provider *v1.IdentityProvider, redirectURI string) Attempt {
	return Attempt{
		Tenant:      tenantID,
		Issuer:      provider.GetIssuer(),
		RedirectURI: redirectURI,
		State:       rand.Text(),
		Nonce:       rand.Text(),
		Verifier:    oauth2.GenerateVerifier(),
		Expires:     time.Now().Add(attemptLifetime),
	}
}

// NewTestAttempt starts a sign-in with settings that are not saved.
func NewTestAttempt(tenantID string, provider *v1.IdentityProvider, redirectURI string) Attempt {
	a := NewAttempt(tenantID, provider, redirectURI)
	a.State = testStatePrefix + a.State
	a.Tested = provider
	return a
}

// BeganAt reports whether the attempt can be finished under a provider's settings, which may be nil.
func (a Attempt) BeganAt(provider *v1.IdentityProvider) bool {
	return provider.GetPreset() != "" && provider.GetIssuer() == a.Issuer
}

// AuthorizationURL returns the address of the provider's sign-in page.
func (a Attempt) AuthorizationURL(provider *v1.IdentityProvider) string {
	p := presetOf(provider)
	parameters := make(map[string]string)
	maps.Copy(parameters, p.parameters)
	if domains := provider.GetDomains(); p.domainClaim != "" && len(domains) == 1 {
		parameters[p.domainClaim] = domains[0] // only a hint for the list of accounts
	}
	maps.Copy(parameters, provider.GetParameters())

	options := []oauth2.AuthCodeOption{oauth2.S256ChallengeOption(a.Verifier), oauth2.SetAuthURLParam("nonce", a.Nonce)}
	for name, value := range parameters {
		options = append(options, oauth2.SetAuthURLParam(name, value))
	}
	return clientOf(a.Tenant, provider, a.RedirectURI).AuthCodeURL(a.State, options...)
}

// codeIn returns the authorization code in the address to which the provider has sent the browser.
func (a Attempt) codeIn(callbackURL string, provider *v1.IdentityProvider) (string, error) {
	callback, err := url.Parse(strings.TrimSpace(callbackURL))
	if err != nil || callback.Query().Get("state") != a.State {
		return "", attemptInvalidError()
	}
	query := callback.Query()

	// A hostile provider can forward a user to another one, whose code it must not get (RFC 9700, section 4.4).
	expected, err := url.Parse(a.RedirectURI)
	isWrongIssuer := query.Has("iss") && query.Get("iss") != provider.GetIssuer()

	switch {
	case err != nil || callback.Path != expected.Path || isWrongIssuer:
		return "", tenant.SSOFailedError("Another provider answered than the one at which you started. Sign in again.")
	case query.Has("error"):
		return "", providerError(query.Get("error"), query.Get("error_description"))
	case query.Get("code") == "" || provider.GetEndpoints().GetSendsIssuer() && !query.Has("iss"):
		return "", tenant.SSOFailedError("The identity provider's response is incomplete. Sign in again.")
	}
	return query.Get("code"), nil
}

// Seal encrypts the attempt under the servers' pepper.
func (a Attempt) Seal(pepper []byte) (string, error) {
	aead, err := attemptCipher(pepper)
	if err != nil {
		return "", err
	}
	plain, err := json.Marshal(a)
	if err != nil {
		return "", err
	}

	nonce := make([]byte, aead.NonceSize())
	_, _ = rand.Read(nonce) // never fails
	return base64.RawURLEncoding.EncodeToString(aead.Seal(nonce, nonce, plain, nil)), nil
}

// OpenAttempt decrypts an attempt that has not expired.
func OpenAttempt(text string, pepper []byte) (a Attempt, err error) {
	aead, err := attemptCipher(pepper)
	if err != nil {
		return a, err
	}
	sealed, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(sealed) < aead.NonceSize() {
		return a, attemptInvalidError()
	}

	plain, err := aead.Open(nil, sealed[:aead.NonceSize()], sealed[aead.NonceSize():], nil)
	if err != nil || json.Unmarshal(plain, &a) != nil || time.Now().After(a.Expires) {
		return Attempt{}, attemptInvalidError()
	}
	return a, nil
}

// attemptCipher has long nonces, because anybody can have any number of attempts sealed.
func attemptCipher(pepper []byte) (cipher.AEAD, error) {
	if len(pepper) < caller.MinPepper {
		return nil, tenant.SSOFailedError("Sessions are not enabled on this server.")
	}

	key, err := hkdf.Key(sha256.New, pepper, nil, "granary sign-in attempt 1", chacha20poly1305.KeySize)
	if err != nil {
		return nil, err
	}
	return chacha20poly1305.NewX(key)
}

func attemptInvalidError() error {
	return tenant.SSOFailedError("This sign-in has expired or was started in another tab. Sign in again.")
}
