package signin

import (
	"cmp"
	"context"
	"log/slog"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/internal/ctxtime"
)

const (
	rereadAfter = 5 * time.Minute
	retryAfter  = 5 * time.Second
)

// Discover finds the endpoints of an issuer, as [auth.DiscoverEndpoints] does.
type Discover func(ctx context.Context, issuer string) (auth.Endpoints, error)

// Issuers are those at which the console is registered as a client. The server, not the browser, discovers their
// endpoints, because a page's content security policy must name them before the page runs.
type Issuers struct {
	list    []*issuer
	stop    context.CancelFunc
	readers sync.WaitGroup
}

type issuer struct {
	config    auth.IssuerConfig
	endpoints atomic.Pointer[auth.Endpoints] // nil until it has answered once
}

// offer is an issuer as the sign-in page gets it.
type offer struct {
	Issuer     string            `json:"issuer"`
	Name       string            `json:"name"`
	ClientID   string            `json:"clientId"`
	Scope      string            `json:"scope"`
	Parameters map[string]string `json:"parameters,omitempty"`
	IDToken    bool              `json:"idToken"`
	Operator   bool              `json:"operator"`
	Tenant     string            `json:"tenant,omitempty"` // whose own provider it is
	Server     bool              `json:"server,omitempty"` // the server performs the sign-in
	Endpoints  *auth.Endpoints   `json:"endpoints,omitempty"`
}

// StartIssuers keeps the endpoints of issuers up to date until [Issuers.Stop].
func StartIssuers(configs []auth.IssuerConfig, discover Discover, log *slog.Logger) *Issuers {
	ctx, stop := context.WithCancel(context.Background())
	s := &Issuers{stop: stop}
	for _, config := range configs {
		if config.Console == nil {
			continue
		}
		i := &issuer{config: config}
		s.list = append(s.list, i)
		s.readers.Go(func() { i.follow(ctx, discover, log) })
	}
	return s
}

// Stop returns when no discovery request is in flight.
func (s *Issuers) Stop() {
	s.stop()
	s.readers.Wait()
}

// Origins returns the origins that the console calls to get, renew and revoke tokens.
func (s *Issuers) Origins(context.Context) []string {
	var origins []string
	for _, i := range s.list {
		if endpoints := i.endpoints.Load(); endpoints != nil {
			origins = append(origins, originsOf(endpoints)...)
		}
	}
	slices.Sort(origins)
	return slices.Compact(origins)
}

// originsOf returns the origins of the endpoints that a script calls, as sources of a content security policy.
func originsOf(endpoints *auth.Endpoints) (origins []string) {
	for _, address := range []string{endpoints.Token, endpoints.Revocation} {
		// The syntax of URLs allows characters in a host that have a meaning in a policy.
		if u, err := url.Parse(address); err == nil && u.Host != "" && !strings.ContainsAny(u.Host, "*;,'") {
			origins = append(origins, u.Scheme+"://"+u.Host)
		}
	}
	return slices.Compact(origins)
}

func (s *Issuers) offers() []offer {
	offers := make([]offer, len(s.list))
	for n, i := range s.list {
		offers[n] = newOffer(i.config, i.endpoints.Load())
	}
	return offers
}

func newOffer(config auth.IssuerConfig, endpoints *auth.Endpoints) offer {
	client := config.Console
	scopes := client.Scopes
	if scopes == nil {
		scopes = config.Scopes
	}
	if !slices.Contains(scopes, "openid") {
		scopes = append([]string{"openid"}, scopes...)
	}
	name := client.Name
	if u, err := url.Parse(config.Issuer); err == nil {
		name = cmp.Or(name, u.Host)
	}
	return offer{
		Issuer:     config.Issuer,
		Name:       name,
		ClientID:   client.ClientID,
		Scope:      strings.Join(scopes, " "),
		Parameters: client.Parameters,
		IDToken:    client.IDToken,
		Operator:   config.Operator,
		Endpoints:  endpoints,
	}
}

// follow refreshes the endpoints periodically. While the issuer is unavailable, the last ones stay.
func (i *issuer) follow(ctx context.Context, discover Discover, log *slog.Logger) {
	for failing := false; ctx.Err() == nil; {
		pause := retryAfter
		endpoints, err := discover(ctx, i.config.Issuer)
		if err == nil {
			i.endpoints.Store(&endpoints)
			pause = rereadAfter
		} else if !failing && ctx.Err() == nil {
			log.Warn("an issuer does not tell where people sign in to the console",
				"issuer", i.config.Issuer, "error", err)
		}
		failing = err != nil
		_ = ctxtime.Sleep(ctx, pause) // the loop checks the context
	}
}
