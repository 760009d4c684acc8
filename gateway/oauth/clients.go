package oauth

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/zitadel/oidc/v3/pkg/op"

	"granary.dev/granary/gateway/apptoken"
	"granary.dev/granary/internal/domain/apierror"
)

// Limits of a client's metadata.
const (
	maxMetadataBytes = 16 << 10 // of a registration request or a metadata document
	maxClientIDBytes = 4096     // the id of a registered client contains its redirect URIs
	maxNameRunes     = 80
)

// browserSchemes are those that a browser handles itself, instead of passing them to a program.
var browserSchemes = []string{
	"about", "blob", "data", "file", "filesystem", "ftp", "javascript", "vbscript", "view-source", "ws", "wss",
}

// Clients registers and recognizes OAuth clients without storing them. The id of a registered client is its signed
// metadata, and that of any other is the URL of its Client ID Metadata Document.
type Clients struct {
	Key []byte            // signs ids and derives secrets
	Web http.RoundTripper // fetches metadata documents behind the address guard; nil: all clients must register
}

// client is what the server needs to know of a client.
type client struct {
	Name      string   `json:"name,omitempty"`
	URIs      []string `json:"uris"`
	HasSecret bool     `json:"secret,omitempty"`
	Nonce     string   `json:"nonce"` // so that nobody gets a client's secret by registering the same metadata

	publisher string // the host of its metadata document
}

// register returns the id of a new client, and its secret if it has one.
func (cs Clients) register(name string, redirectURIs []string, hasSecret bool) (id, secret string, err error) {
	c := client{Name: cleanName(name), URIs: redirectURIs, HasSecret: hasSecret, Nonce: rand.Text()}
	if id, err = apptoken.ClientID.Sign(c, cs.Key); err != nil {
		return "", "", err
	}
	if len(id) > maxClientIDBytes {
		return "", "", errors.New("the redirect_uris are too long")
	}

	if hasSecret {
		secret = apptoken.ClientSecret(id, cs.Key)
	}
	return id, secret, nil
}

// Authenticate checks the credentials of a client at the token and revocation endpoints. A client with a metadata
// document has no secret. It is identified by the code or token, which is bound to its id.
func (cs Clients) Authenticate(id, secret string) error {
	var c client
	isKnown := isMetadataURL(id) || apptoken.ClientID.Verify(id, cs.Key, &c)
	if !isKnown || c.HasSecret && !hmac.Equal([]byte(secret), []byte(apptoken.ClientSecret(id, cs.Key))) {
		return apierror.Errorf(apierror.CodeUnauthenticated, apierror.ReasonAppClientInvalid,
			"The client is unknown, or its secret is wrong. Register it again.")
	}
	return nil
}

// find returns the client with an id.
func (cs Clients) find(ctx context.Context, id string) (client, error) {
	var c client
	switch {
	case apptoken.ClientID.Verify(id, cs.Key, &c):
		return c, nil
	case cs.Web != nil && isMetadataURL(id):
		return fetchClient(ctx, cs.Web, id)
	}
	return c, errors.New("this server did not issue its client_id. Remove the server from the app, and add it again")
}

// checkRedirectURI accepts a website with HTTPS, a loopback address, and the URL scheme of a program (RFC 8252).
func checkRedirectURI(uri string) error {
	u, err := url.Parse(uri)
	if err != nil || !u.IsAbs() || u.User != nil || strings.Contains(uri, "#") || !isPlainASCII(uri) {
		return errors.New("a redirect URI must be an absolute URI in ASCII, without a user or a fragment")
	}

	_, isLoopback := op.HTTPLoopbackOrLocalhost(uri)
	isInsecure := u.Scheme == "http" && !isLoopback
	if isInsecure || u.Scheme == "https" && u.Hostname() == "" || slices.Contains(browserSchemes, u.Scheme) {
		return errors.New("a redirect URI must use HTTPS, a loopback address, or the URL scheme of a program")
	}
	return nil
}

// isPlainASCII excludes the characters with which a URL could show one host and lead a browser to another.
func isPlainASCII(uri string) bool {
	return !strings.ContainsFunc(uri, func(r rune) bool { return r <= ' ' || r > '~' || r == '\\' })
}

// cleanName makes a client's name one short line without invisible characters, which could disguise the consent page.
func cleanName(name string) string {
	visible := strings.Map(func(r rune) rune {
		if unicode.IsGraphic(r) {
			return r
		}
		return ' '
	}, name)

	runes := []rune(strings.Join(strings.Fields(visible), " "))
	return string(runes[:min(len(runes), maxNameRunes)])
}

// redirectRules presents a client to [op.ValidateAuthReqRedirectURI], which calls only these methods.
type redirectRules struct {
	op.Client
	uris []string
}

// RedirectURIs implements op.Client.
func (r redirectRules) RedirectURIs() []string { return r.uris }

// ApplicationType implements op.Client. Only native clients may choose the port of a loopback address, and many of them
// do not say that they are native.
func (redirectRules) ApplicationType() op.ApplicationType { return op.ApplicationTypeNative }

// DevMode implements op.Client.
func (redirectRules) DevMode() bool { return false }
