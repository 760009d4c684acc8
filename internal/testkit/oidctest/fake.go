package oidctest

import (
	"crypto/rand"
	"crypto/rsa"
	"fmt"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"
)

// Client is an application's registration at a [Fake].
type Client struct {
	ID string `json:"id"`
	// Secret is empty for a public client, which Entra ID and Okta call a single-page application. Google has none.
	Secret       string   `json:"secret"`
	RedirectURIs []string `json:"redirect_uris"`

	// Groups says that the admin has configured the groups claim, which no provider sends by default.
	Groups bool `json:"groups"`
	// NoRefresh withholds refresh tokens, as Okta does until the admin allows that grant type.
	NoRefresh bool `json:"no_refresh"`
	// NoRefreshedIDToken leaves the ID token out of the response to a refresh.
	NoRefreshedIDToken bool `json:"no_refreshed_id_token"`
}

// Account is a person at a [Fake].
type Account struct {
	// ID never changes. It is the subject, except at Entra ID, where it is the oid. See [Fake.Subject].
	ID       string   `json:"id"`
	Email    string   `json:"email"`
	Username string   `json:"username"` // by default the address
	Name     string   `json:"name"`
	Groups   []string `json:"groups"`

	Unverified bool `json:"unverified"`
	Disabled   bool `json:"disabled"`
	// Personal is a Google account outside any organization. It has no hd claim, whatever its address.
	Personal bool `json:"personal"`

	// Claims adds to the ID token, such as roles or xms_edov, or overrides it, such as aud. Nil removes a claim.
	Claims Claims `json:"claims"`
}

// Fake is a running provider of one [Flavor]. It is safe for concurrent use.
//
// All flavors require a state and PKCE with S256, which the real providers leave optional for some clients.
type Fake struct {
	Issuer string
	// URL is the origin of the issuer. APIURL stands for the other hosts of Google and Entra ID.
	URL, APIURL string
	// Ports are those of URL and APIURL.
	Ports []uint16

	dialect dialect
	key     *rsa.PrivateKey
	keyID   string
	servers []*http.Server

	mu       sync.Mutex
	clients  map[string]Client
	accounts map[string]Account
	isDown   bool

	codes, accessTokens, refreshTokens map[string]grant
	consents                           map[consent]bool
	refreshes                          int
}

// StartFake starts a provider without clients or accounts, until the end of the test.
func StartFake(t testing.TB, flavor Flavor) *Fake {
	t.Helper()
	f, err := ListenFake(flavor, 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Close)
	return f
}

// ListenFake starts a provider on two loopback ports, where 0 picks a free one.
func ListenFake(flavor Flavor, port, apiPort int) (*Fake, error) {
	d, err := dialectOf(flavor)
	if err != nil {
		return nil, err
	}
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return nil, err
	}

	f := &Fake{
		dialect:       d,
		key:           key,
		keyID:         rand.Text(),
		clients:       map[string]Client{},
		accounts:      map[string]Account{},
		codes:         map[string]grant{},
		accessTokens:  map[string]grant{},
		refreshTokens: map[string]grant{},
		consents:      map[consent]bool{},
	}

	// Requests wait for the lock, and so until the addresses are known.
	f.mu.Lock()
	defer f.mu.Unlock()

	login, api := f.routes()
	if f.URL, err = f.listen(port, login); err != nil {
		return nil, err
	}
	if f.APIURL, err = f.listen(apiPort, api); err != nil {
		f.Close()
		return nil, err
	}
	f.Issuer = f.URL + d.issuerPath
	return f, nil
}

// listen serves a handler until Close, and returns its origin.
func (f *Fake) listen(port int, handler http.Handler) (string, error) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
	if err != nil {
		return "", err
	}

	server := &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute}
	f.servers = append(f.servers, server)
	go func() { _ = server.Serve(listener) }()

	f.Ports = append(f.Ports, listener.Addr().(*net.TCPAddr).AddrPort().Port())
	return "http://" + listener.Addr().String(), nil
}

// Close stops the provider.
func (f *Fake) Close() {
	for _, server := range f.servers {
		_ = server.Close()
	}
}

// SetClient adds or replaces a client.
func (f *Fake) SetClient(c Client) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.clients[c.ID] = c
}

// SetAccount adds or replaces an account.
func (f *Fake) SetAccount(a Account) {
	f.ChangeAccount(a.ID, func(old *Account) { *old = a })
}

// ChangeAccount edits an account, which it adds if necessary. Userinfo and the next refresh show the change.
func (f *Fake) ChangeAccount(id string, change func(*Account)) {
	f.mu.Lock()
	defer f.mu.Unlock()

	a := f.accounts[id]
	change(&a)
	a.ID = id
	f.accounts[id] = a
}

// SetDown starts or ends an outage, in which the provider's endpoints answer 503.
func (f *Fake) SetDown(isDown bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.isDown = isDown
}

// Refreshes returns how often clients have presented a refresh token, outside outages.
func (f *Fake) Refreshes() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.refreshes
}

// Subject returns the sub claim that a client gets for an account.
func (f *Fake) Subject(clientID, accountID string) string {
	if f.dialect.hasPairwiseSubjects {
		return digest(clientID + " " + accountID)
	}
	return accountID
}

// IDToken returns an ID token for all scopes without a sign-in, for use as a bearer token.
func (f *Fake) IDToken(clientID, accountID string) (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.clients[clientID].ID == "" || f.accounts[accountID].ID == "" {
		return "", fmt.Errorf("oidctest: the client %q or the account %q is unknown", clientID, accountID)
	}
	return f.signIDToken(grant{consent: consent{clientID, accountID}, scopes: f.dialect.scopes})
}
