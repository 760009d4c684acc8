// Package apptoken signs and verifies what this server's OAuth endpoints hand to connected apps: client ids,
// authorization codes, access tokens and refresh tokens.
//
// Each reads PREFIX CLAIMS.MAC: a prefix for secret scanners, the claims as JSON, and an HMAC-SHA256 over both under the
// servers' pepper, in unpadded base64url. So any node rejects a forged one without a lookup. Only the tenant knows
// whether an app is still connected.
package apptoken

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"
)

// Protocol names the only protocol adapter that accepts an access token, which makes it the token's audience.
const Protocol = "mcp"

// Kind is the prefix of a text. A text of one kind is never valid as another.
type Kind string

// The kinds of texts.
const (
	ClientID Kind = "grnoc_"
	Code     Kind = "grnoa_"
	Access   Kind = "grnot_"
	Refresh  Kind = "grnor_"

	clientSecret = "grnos_"
)

// Claims is the content of a code or a token.
type Claims struct {
	Tenant  string `json:"tenant"`
	App     string `json:"app"`
	Expires int64  `json:"exp"` // in Unix seconds

	Client        string `json:"client"`       // the [Digest] of the client id
	KnowledgeBase string `json:"kb,omitempty"` // of the MCP address

	Generation int64 `json:"gen,omitempty"` // of a refresh token

	Challenge   string `json:"challenge,omitempty"` // of a code: for PKCE
	RedirectURI string `json:"redirect,omitempty"`  // of a code: its [Digest]
}

// HasExpired reports whether the code or token has reached its time limit.
func (c Claims) HasExpired(now time.Time) bool { return now.Unix() >= c.Expires }

// Sign returns the text for claims.
func (k Kind) Sign(claims any, pepper []byte) (string, error) {
	data, err := json.Marshal(claims)
	if err != nil {
		return "", err
	}

	body := string(k) + base64.RawURLEncoding.EncodeToString(data)
	return body + "." + mac(body, pepper), nil
}

// Verify reports whether a holder of the pepper signed a text of this kind, and if so decodes its claims.
func (k Kind) Verify(text string, pepper []byte, claims any) bool {
	body, sum, _ := strings.Cut(text, ".")
	encoded, isKind := strings.CutPrefix(body, string(k))
	if len(pepper) == 0 || !isKind || !hmac.Equal([]byte(sum), []byte(mac(body, pepper))) {
		return false
	}

	data, err := base64.RawURLEncoding.DecodeString(encoded)
	return err == nil && json.Unmarshal(data, claims) == nil
}

// ClientSecret derives the secret of a client from its id.
func ClientSecret(clientID string, pepper []byte) string {
	return clientSecret + mac(clientSecret+clientID, pepper)
}

// Digest stands for a long text in claims.
func Digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

func mac(body string, pepper []byte) string {
	h := hmac.New(sha256.New, pepper)
	_, _ = h.Write([]byte("granary app token 1\x00" + body)) // the label separates the pepper's other uses
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil))
}
