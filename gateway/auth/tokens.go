package auth

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"granary.dev/granary/gateway/caller"
)

// Config lists the trusted signers of tokens.
type Config struct {
	// Local is this server's own key. It may be nil.
	Local *Authority
	// Issuers are the external issuers. Their keys are fetched on first use.
	Issuers []IssuerConfig
	Logger  *slog.Logger // nil discards
}

// Tokens verifies tokens of this server's own key and of issuers. It is safe for concurrent use; [Tokens.Close] ends
// its background fetches.
type Tokens struct {
	local   *Authority
	issuers map[string]*issuer
	seen    *cache
	now     func() time.Time
	cancel  context.CancelFunc

	operators map[string]bool // the audiences of operators' tokens
}

// NewTokens validates the configuration, without network requests. Errors are [ErrIssuer].
func NewTokens(cfg Config) (*Tokens, error) { return newTokens(cfg, time.Now) }

func newTokens(cfg Config, now func() time.Time) (*Tokens, error) {
	list, err := completeAll(cfg.Issuers)
	if err != nil {
		return nil, err
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	base, cancel := context.WithCancel(context.Background())
	t := &Tokens{
		local:   cfg.Local,
		issuers: make(map[string]*issuer),
		seen:    newCache(cacheEntries, cacheTime),
		now:     now,
		cancel:  cancel,

		operators: map[string]bool{OperatorAudience: true},
	}
	client := newClient()
	for _, c := range list {
		for _, a := range c.Audiences {
			if c.Operator {
				t.operators[a] = true
			}
		}
		keys := &keySet{name: c.Issuer, read: c.source(client), parse: parseSet, now: now, log: cfg.Logger, base: base}
		t.issuers[c.Issuer] = &issuer{IssuerConfig: c, keys: keys, now: now, operators: t.operators}
	}
	return t, nil
}

// Close cancels the fetches in progress. Tokens of issuers whose keys were not fetched are rejected afterwards.
func (t *Tokens) Close() {
	t.cancel()
	for _, i := range t.issuers {
		i.keys.close()
	}
}

// issued parses a token and returns its issuer; nil means this server.
func (t *Tokens) issued(token string) (*issuer, parsed, error) {
	p, err := parse(token)
	if err != nil {
		return nil, p, err
	}
	name, _ := p.claims["iss"].(string)
	if name == Issuer && t.local != nil {
		return nil, p, nil
	}
	if i := t.issuers[name]; i != nil {
		return i, p, nil
	}
	return nil, p, errShape("iss")
}

// Verify implements [caller.Verifier]. Every error is [ErrToken], a context's, or
// of code UNAVAILABLE, when the issuer's keys cannot be read.
func (t *Tokens) Verify(ctx context.Context, token string) (caller.Principal, error) {
	if len(token) > maxTokenBytes {
		return caller.Principal{}, errShape("too long")
	}
	now := t.now()
	if p, ok := t.seen.get(token, now); ok {
		return p, nil
	}
	i, parsed, err := t.issued(token)
	switch {
	case err != nil:
		return caller.Principal{}, err
	case i == nil:
		p, err := t.local.check(token)
		if err == nil {
			t.seen.put(token, entry{principal: p}, p.Expires.Add(-Leeway), now)
		}
		return p, err
	case i.Operator:
		return caller.Principal{}, errShape("iss of operators")
	}
	c, err := i.check(ctx, parsed)
	if err != nil {
		return caller.Principal{}, err
	}
	p, err := i.principal(c)
	if err == nil {
		t.seen.put(token, entry{principal: p, keys: i.keys, generation: c.generation}, c.expires, now)
	}
	return p, err
}

// VerifyOperator implements [caller.OperatorVerifier]; errors are as those of Verify.
func (t *Tokens) VerifyOperator(ctx context.Context, token string) (caller.Operator, error) {
	i, parsed, err := t.issued(token)
	switch {
	case err != nil:
		return caller.Operator{}, err
	case i == nil:
		return t.local.VerifyOperator(ctx, token)
	case !i.Operator:
		return caller.Operator{}, errShape("iss of tenants")
	}
	c, err := i.check(ctx, parsed)
	if err != nil {
		return caller.Operator{}, err
	}
	return i.operator(c)
}

// Warm fetches the keys of all issuers, so that errors show at startup and the first tokens need not wait. Files must
// be valid, but a remote issuer may be unavailable.
func (t *Tokens) Warm(ctx context.Context) error {
	var errs []error
	for _, i := range t.issuers {
		if i.File != "" {
			text, err := i.keys.read(ctx)
			if err == nil {
				_, _, err = parseSet(text)
			}
			errs = append(errs, err)
		}
		i.keys.mu.Lock()
		i.keys.start(t.now())
		i.keys.mu.Unlock()
	}
	return errors.Join(errs...)
}

// Probe fetches and parses the issuer's keys.
func (c IssuerConfig) Probe(ctx context.Context) error {
	client := newClient()
	defer client.CloseIdleConnections()
	text, err := c.source(client)(ctx)
	if err == nil {
		_, _, err = parseSet(text)
	}
	return err
}
