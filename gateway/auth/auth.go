package auth

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"granary.dev/granary/gateway/caller"
)

// Claims that every token of this package has and requires.
const (
	Issuer   = "granary-dev"
	Audience = "granary"
	// OperatorAudience is the audience of operators' tokens, so that no token is valid for both APIs.
	OperatorAudience = "granary-operator"

	// Leeway is the tolerated clock skew.
	Leeway = 30 * time.Second

	// DefaultLife is a token's lifetime if [Grant] sets none; MaxLife is the maximum.
	DefaultLife = 24 * time.Hour
	MaxLife     = 366 * 24 * time.Hour

	maxTokenBytes = caller.MaxTokenBytes
)

// ErrToken is the error for every invalid token. The details are for the log, not for the client.
var ErrToken = errors.New("auth: invalid token")

// ErrGrant is the error for an invalid grant.
var ErrGrant = errors.New("auth: cannot issue token")

// Token is a signed token. It prints as [redacted]; [Token.Reveal] returns the text.
type Token string

const redacted = "[redacted]"

// Reveal returns the token's text, for its owner.
func (t Token) Reveal() string { return string(t) }

// Format implements fmt.Formatter, which unlike a Stringer redacts under every verb.
func (Token) Format(s fmt.State, _ rune) { _, _ = io.WriteString(s, redacted) }

// String implements fmt.Stringer.
func (Token) String() string { return redacted }

// LogValue implements slog.LogValuer.
func (Token) LogValue() slog.Value { return slog.StringValue(redacted) }

// MarshalText implements encoding.TextMarshaler, which JSON uses.
func (Token) MarshalText() ([]byte, error) { return []byte(redacted), nil }

// Grant is the content of a token.
type Grant struct {
	Tenant    string
	Subject   string
	Roles     []string
	Workspace string
	Groups    []string
	Life      time.Duration // 0 = DefaultLife
}

// claims are the fields of a token.
type claims struct {
	jwt.RegisteredClaims
	Tenant    string   `json:"tenant,omitempty"`
	Roles     []string `json:"roles"`
	Workspace string   `json:"workspace,omitempty"`
	Groups    []string `json:"groups,omitempty"`
}

// Authority issues and verifies tokens with one key. It is safe for concurrent use.
type Authority struct {
	key    ed25519.PrivateKey
	public ed25519.PublicKey
	others []jwt.VerificationKey // for key rotation: they only verify
	now    func() time.Time

	parser    *jwt.Parser // of tenants' tokens
	seen      *cache      // verified tokens of tenants
	operators *jwt.Parser // of operators' tokens, which are too few to cache
}

// Open creates an authority that signs with the key file at path, which is created if missing. The keys in others only
// verify, which allows rotation without downtime: add the new key to others on all servers, then make it the signing
// key, then remove the old one. Errors are [ErrKeyFile].
func Open(path string, others ...string) (*Authority, error) {
	key, err := loadKey(path)
	if err != nil {
		return nil, err
	}
	a, err := New(key)
	if err != nil {
		return nil, err
	}
	for _, other := range others {
		k, err := readKey(other)
		if err != nil {
			return nil, err
		}
		if public, ok := k.Public().(ed25519.PublicKey); ok && !public.Equal(a.public) {
			a.others = append(a.others, public)
		}
	}
	return a, nil
}

// New creates an authority from a key. Errors are [ErrKey].
func New(key ed25519.PrivateKey) (*Authority, error) { return newAuthority(key, time.Now) }

// FromPEM creates an authority from a key in the form of [NewKeyPEM]. Errors are [ErrKey].
func FromPEM(text []byte) (*Authority, error) {
	key, err := parseKey(text)
	if err != nil {
		return nil, err
	}
	return New(key)
}

func newAuthority(key ed25519.PrivateKey, now func() time.Time) (*Authority, error) {
	if len(key) != ed25519.PrivateKeySize {
		return nil, fmt.Errorf("%w: %d bytes is not the size of an Ed25519 key", ErrKey, len(key))
	}
	public, ok := key.Public().(ed25519.PublicKey)
	if !ok {
		return nil, fmt.Errorf("%w: not an Ed25519 public key", ErrKey)
	}
	return &Authority{
		key:       key,
		public:    public,
		now:       now,
		seen:      newCache(cacheEntries, cacheTime),
		parser:    newParser(Audience, now),
		operators: newParser(OperatorAudience, now),
	}, nil
}

func newParser(audience string, now func() time.Time) *jwt.Parser {
	return jwt.NewParser(
		jwt.WithValidMethods([]string{jwt.SigningMethodEdDSA.Alg()}),
		jwt.WithIssuer(Issuer), jwt.WithAudience(audience),
		jwt.WithExpirationRequired(), jwt.WithNotBeforeRequired(),
		jwt.WithLeeway(Leeway), jwt.WithTimeFunc(now), jwt.WithStrictDecoding(),
	)
}

// Issue creates a token. Errors are [ErrGrant].
func (a *Authority) Issue(g Grant) (Token, error) {
	if !(caller.Principal{Tenant: g.Tenant, Subject: g.Subject}).Valid() {
		return "", fmt.Errorf("%w: invalid tenant %q or subject %q", ErrGrant, g.Tenant, g.Subject)
	}
	for _, r := range g.Roles {
		if r != caller.RoleViewer && r != caller.RoleEditor && r != caller.RoleAdmin {
			return "", fmt.Errorf("%w: unknown role %q", ErrGrant, r)
		}
	}
	return a.sign(
		claims{Tenant: g.Tenant, Roles: g.Roles, Workspace: g.Workspace, Groups: g.Groups},
		Audience,
		g.Subject,
		g.Life,
	)
}

// sign fills in the common claims and signs them.
func (a *Authority) sign(c claims, audience, subject string, lifetime time.Duration) (Token, error) {
	if lifetime == 0 {
		lifetime = DefaultLife
	}
	if lifetime < 0 || lifetime > MaxLife {
		return "", fmt.Errorf("%w: lifetime %v must be positive and at most %v", ErrGrant, lifetime, MaxLife)
	}
	now := a.now()
	c.RegisteredClaims = jwt.RegisteredClaims{
		Issuer:    Issuer,
		Audience:  jwt.ClaimStrings{audience},
		Subject:   subject,
		NotBefore: jwt.NewNumericDate(now),
		IssuedAt:  jwt.NewNumericDate(now),
		ExpiresAt: jwt.NewNumericDate(now.Add(lifetime)),
	}
	signed, err := jwt.NewWithClaims(jwt.SigningMethodEdDSA, c).SignedString(a.key)
	if err != nil {
		return "", fmt.Errorf("auth: sign: %w", err)
	}
	if len(signed) > maxTokenBytes {
		return "", fmt.Errorf("%w: the token is too large (%d bytes)", ErrGrant, len(signed))
	}
	return Token(signed), nil
}

// Verify implements [caller.Verifier]. Every error is [ErrToken].
func (a *Authority) Verify(_ context.Context, token string) (caller.Principal, error) {
	if len(token) > maxTokenBytes {
		return caller.Principal{}, errShape("too long")
	}
	now := a.now()
	if p, ok := a.seen.get(token, now); ok {
		return p, nil
	}
	p, err := a.check(token)
	if err == nil {
		a.seen.put(token, entry{principal: p}, p.Expires.Add(-Leeway), now)
	}
	return p, err
}

// check verifies a token that is not cached.
func (a *Authority) check(token string) (caller.Principal, error) {
	if _, err := parse(token); err != nil {
		return caller.Principal{}, err
	}
	var c claims
	if _, err := a.parser.ParseWithClaims(token, &c, a.keyFor); err != nil {
		return caller.Principal{}, refused(err)
	}
	p := caller.Principal{
		Tenant:    c.Tenant,
		Subject:   c.Subject,
		Roles:     c.Roles,
		Workspace: c.Workspace,
		Groups:    c.Groups,
		Expires:   c.ExpiresAt.Add(Leeway),
	}
	// A token with a further audience is not valid for a tenant, whoever signed it.
	if len(c.Audience) != 1 || !p.Valid() {
		return caller.Principal{}, errShape("audience, tenant or subject")
	}
	return p, nil
}

// keyFor returns this server's keys. It rejects a header that names or embeds a key (kid, jku, jwk, x5u, x5c), or has
// critical extensions (crit).
func (a *Authority) keyFor(t *jwt.Token) (any, error) {
	for name, value := range t.Header {
		switch {
		case name == "alg":
		case name == "typ" && value == "JWT":
		default:
			return nil, fmt.Errorf("%w: unsupported header %q", ErrToken, name)
		}
	}
	if len(a.others) == 0 {
		return a.public, nil
	}
	return jwt.VerificationKeySet{Keys: append([]jwt.VerificationKey{a.public}, a.others...)}, nil
}
