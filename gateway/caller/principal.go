package caller

import (
	"context"
	"strings"
	"time"
	"unicode"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Verifier authenticates a token. Every error except a context's and a *apierror.Error of code UNAVAILABLE means that the
// token is invalid; its text is only logged.
type Verifier interface {
	Verify(ctx context.Context, token string) (Principal, error)
}

// OperatorVerifier authenticates an operator's token, with the errors of [Verifier]. Neither accepts the other's
// tokens.
type OperatorVerifier interface {
	VerifyOperator(ctx context.Context, token string) (Operator, error)
}

// Meters provides the rate limiters of tenants.
type Meters interface {
	// Account looks up a tenant's rate limiter. Callers may keep it.
	Account(tenant string, m tenant.Meter) Account
}

// Account is one rate limiter of one tenant.
type Account interface {
	// Take spends one token. The error is a *apierror.Error if the limit is reached or unavailable, or the context's.
	Take(ctx context.Context) (tenant.TokenState, error)
	// TakeForEndUser is like Take, but leaves the share that is reserved for editors and admins.
	TakeForEndUser(ctx context.Context) (tenant.TokenState, error)
	// Ended reports whether the account was evicted. It still works, but more slowly than its successor.
	Ended() bool
}

// Roles of tenants' principals, weakest first. Each includes the previous ones.
const (
	RoleViewer = "viewer"
	RoleEditor = "editor"
	RoleAdmin  = "admin"
)

// RoleOperator may view and manage the cluster. No principal of a tenant can have it.
const RoleOperator = "operator"

// Operator is the cluster operator that a verified credential identifies. It belongs to no tenant.
type Operator struct {
	Subject string
	Roles   []string  // unknown ones grant nothing
	Expires time.Time // zero = never
}

// Valid reports whether the subject is safe to record.
func (o Operator) Valid() bool { return ValidSubject(o.Subject) }

// Principal is the caller that a verified credential identifies.
type Principal struct {
	Tenant    string
	Subject   string
	Roles     []string  // unknown ones grant nothing
	Workspace string    // optional: the token is valid only in this workspace
	Expires   time.Time // no call begins after it, and a watch ends then; zero = never

	// Grants say which role holds where. A verified token's are its roles, in its
	// workspace if it names one, and what the tenant bound to its subject; an API
	// key's are the key's.
	Grants []tenant.Grant
	KeyID  string // of the API key that was presented, or that created the scoped token; "" for an access token

	User    string   // the end user that the credential acts for; empty if none
	Groups  []string // the user's groups, as the credential states them
	Aliases []string // further user ids of the subject in access rules
	Scoped  bool     // the credential is a scoped token, which never sees all documents
	// GroupsIncomplete means that the token has groups that it does not list. See [kb.Reader].
	GroupsIncomplete bool

	Member        string // the address of the member who calls; the Subject is then theirs
	Session       string // the digest of the member's session token; "" for other credentials
	VerifiedEmail string // of an access token whose issuer may link it to a member
	linkedSubject string // the subject in an access token, if the tenant knows its holder by another one

	Identity *nodev1.Identity     // what a token of an identity provider states; never changed
	Person   *nodev1.PersonAccess // what the tenant knows about the caller; nil for keys and scoped tokens

	App      string // the id of the connected app that calls as Member; "" for other credentials
	appScope string // the only knowledge base that the app may read; "" for all of the member's

	actsForMembers bool       // the credential is an API key that may do so
	requiresMember bool       // and that may not act for itself
	delegation     delegation // for whom it acts
	memberID       string     // of the member for whom it acts

	// ProviderVersion is set if the tenant's own identity provider issued the token, or the parent of a scoped token.
	ProviderVersion   int64
	providerCheckedAt time.Time // when that version was last known to be current

	Reader    *nodev1.Reader // the user or key with all its groups; see [Authenticator.resolveGroups]
	hasGroups bool           // the tenant has a group directory, or roles that are bound to groups

	calls      Account // the tenant's call limiter; nil if it is not cached
	Unverified bool    // the tenant was unavailable, so only the token's own roles apply

	Claims   *nodev1.ScopedTokenClaims // of a scoped token
	Public   *v1.PublicKey             // set for a public key, which also has Scoped and Claims
	keyLimit int32                     // calls per minute of the API key; 0: no limit

	checkedAt   time.Time // when the cached access was requested
	TenantSince time.Time // when a former tenant of the same name was erased; zero: there was none
}

// Reserved subject prefixes: those of API keys, and of operators in a tenant's journal.
const (
	keySubject      = "key:"
	operatorSubject = "operator:"
)

// IsReserved reports whether a subject is one that no token may have.
func IsReserved(subject string) bool {
	return subject == systemSubject || strings.HasPrefix(subject, keySubject) ||
		strings.HasPrefix(subject, operatorSubject)
}

// Valid reports whether tenant and subject are safe to address and record. A token cannot impersonate an API key, and
// no credential the cluster.
func (p Principal) Valid() bool {
	return rpc.ValidTenant(p.Tenant) && ValidSubject(p.Subject) &&
		(!IsReserved(p.Subject) || p.KeyID != "" && p.Subject == keySubject+p.KeyID)
}

// ValidSubject reports whether s has 1 to 256 bytes, and no control or invisible characters.
func ValidSubject(s string) bool {
	if s == "" || len(s) > 256 {
		return false
	}
	for _, r := range s {
		// Reject invisible characters and bidirectional controls, which could disguise a log line.
		if r == '\uFFFD' || unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp) {
			return false
		}
	}
	return true
}
