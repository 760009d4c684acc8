package caller

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/apikey"
	"granary.dev/granary/gateway/apptoken"
	"granary.dev/granary/gateway/membertoken"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/scopedtoken"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/outage"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// MaxTokenBytes bounds what is hashed and parsed for an unauthenticated caller. The 200 group ids that Microsoft
// Entra ID puts into a token take over 10 KiB, and group names take more.
const MaxTokenBytes = 32 << 10

var (
	errNoCredential = withCause(CauseMissing, errors.New("no Authorization header"))
	errNoBearer     = withCause(CauseMalformed, errors.New("the Authorization header is not a single bearer token"))
	errExpired      = withCause(CauseTime, errors.New("the credential has expired"))
	errNoOperators  = causedError{
		errors.New("operator authentication is not configured"),
		CauseOther,
		"operators_not_configured",
	}
)

// BearerToken returns the token of an Authorization header: scheme Bearer in any
// case, one token of RFC 6750's characters, at most [MaxTokenBytes].
func BearerToken(header string) (string, bool) {
	if len(header) > MaxTokenBytes+len("Bearer ") {
		return "", false
	}
	scheme, token, ok := strings.Cut(header, " ")
	token = strings.Trim(token, " ")
	if !ok || !strings.EqualFold(scheme, "Bearer") || token == "" {
		return "", false
	}
	for i := range len(token) {
		c := token[i]
		switch {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', strings.IndexByte("-._~+/=", c) >= 0:
		default:
			return "", false
		}
	}
	return token, true
}

// Unauthenticated returns the same error for every invalid credential, so that probing reveals nothing.
func Unauthenticated() *apierror.Error {
	return apierror.Errorf(apierror.CodeUnauthenticated, apierror.ReasonUnauthenticated,
		"A valid token or API key is required. Send it in the header Authorization: Bearer TOKEN.")
}

// credentialKind verifies and authorizes the credentials of tenants, or those of operators.
type credentialKind struct {
	// verify stores the caller in c, and returns when the credential expires.
	verify func(ctx context.Context, spec connect.Spec, token string, c *Call) (time.Time, error)
	may    func(c *Call, need permission) bool
	// count charges the call to its rate limits. It is nil if there are none.
	count func(ctx context.Context, info *connect.CallInfo) error
}

// Authenticate admits only principals of tenants, except to the public methods with which members sign in.
func (auth *Authenticator) Authenticate(next connect.ServerFunc) connect.ServerFunc {
	authenticated := auth.admit(next, credentialKind{
		verify: auth.verifyPrincipal,
		may:    principalMay,
		count:  auth.countCall,
	})

	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		if permissions[spec.Procedure].scope == scopePublic {
			return next(ctx, spec, stream)
		}
		return authenticated(ctx, spec, stream)
	}
}

func principalMay(c *Call, need permission) bool { return c.Principal.may(need) }

// AuthenticateOperator admits only operators.
func (auth *Authenticator) AuthenticateOperator(next connect.ServerFunc) connect.ServerFunc {
	return auth.admit(next, credentialKind{
		verify: auth.verifyOperator,
		may: func(c *Call, need permission) bool {
			return need.scope == scopeCluster && slices.Contains(c.Operator.Roles, need.role)
		},
	})
}

// admit authenticates the caller and checks the method's role. A call that ends by itself, such as an upload, is
// checked when it begins. A watch ends when its credential expires.
func (auth *Authenticator) admit(next connect.ServerFunc, who credentialKind) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		info, ok := connect.CallInfoForServerContext(ctx)
		if !ok {
			return errors.New("gateway: call without call info")
		}

		credentials := credentialHeaders{
			authorization: info.RequestHeader().Values("Authorization"),
			member:        memberValues(info.RequestHeader()),
		}
		expires, err := auth.identify(ctx, spec, credentials, who)

		// Only the message of a search tells whether it takes stale results, or waits for its tenant like any other call.
		serve := next
		if err == nil && FromContext(ctx).Principal.Unverified && outage.MayHold(ctx) {
			search := peekSearch(stream)
			stream = search
			if search.needsTenant() {
				expires, err = auth.identify(ctx, connect.Spec{}, credentials, who)
			} else {
				serve = auth.servingStale(next, search, credentials, who)
			}
		}

		if err != nil {
			if apierror.Is(err, apierror.ReasonUnauthenticated) {
				info.ResponseHeader().Set("WWW-Authenticate", `Bearer realm="granary"`)
			}
			return err
		}
		if err := confine(FromContext(ctx), info); err != nil {
			return err
		}
		if who.count != nil {
			if err := who.count(ctx, info); err != nil {
				return err
			}
		}
		if spec.Procedure == createScopedToken {
			// a request that never reaches its handler counts too
			defer func() { _ = auth.CountTokenCreation(ctx, "") }()
		}
		if FromContext(ctx).uncharged {
			// Likewise for a search, also if its caller has hung up.
			defer func() { _ = auth.chargeDeferred(context.WithoutCancel(ctx)) }()
		}
		if spec.Schema != nil { // a method this server has
			if err := who.authorize(FromContext(ctx), spec.Procedure); err != nil {
				return err
			}
		}
		if !expires.IsZero() && spec.Procedure == granaryv1connect.EventServiceWatchEventsProcedure {
			expired := Unauthenticated() // one value for the whole life of the context
			var cancel context.CancelFunc
			ctx, cancel = context.WithDeadlineCause(ctx, expires, expired)
			defer cancel()
			defer func() {
				if errors.Is(context.Cause(ctx), expired) {
					FromContext(ctx).AuthFailure = authFailure(errExpired)
				}
			}()
		}
		return rpc.PreferCause(ctx, serve(ctx, spec, stream))
	}
}

// credentialHeaders are the values of the request headers that say who calls.
type credentialHeaders struct{ authorization, member []string }

func (auth *Authenticator) identify(
	ctx context.Context,
	spec connect.Spec,
	headers credentialHeaders,
	who credentialKind,
) (time.Time, error) {
	if len(headers.authorization) == 0 {
		return time.Time{}, auth.rejectCredential(ctx, errNoCredential)
	}
	token, ok := BearerToken(headers.authorization[0])
	if !ok || len(headers.authorization) != 1 {
		return time.Time{}, auth.rejectCredential(ctx, errNoBearer)
	}

	expires, err := who.verify(ctx, spec, token, FromContext(ctx))
	if err == nil && !expires.IsZero() && !auth.now().Before(expires) {
		err = errExpired
	}
	if err == nil {
		err = auth.followMemberHeader(ctx, spec.Procedure, headers.member)
	}

	if err == nil || ctx.Err() != nil || IsUnavailable(err) || IsLockedOut(err) {
		return expires, err
	}
	auth.log.DebugContext(ctx, "credential refused",
		slog.String("request_id", FromContext(ctx).RequestID), slog.Any("error", err))
	return time.Time{}, auth.rejectCredential(ctx, err)
}

func (auth *Authenticator) verifyPrincipal(
	ctx context.Context,
	spec connect.Spec,
	token string,
	c *Call,
) (time.Time, error) {
	p, err := auth.principal(ctx, spec, token)
	if err == nil && !p.Valid() {
		err = errors.New("the token has an invalid tenant or subject")
	}
	if err == nil {
		err = auth.resolveGroups(ctx, &p)
	}
	if err == nil || IsLockedOut(err) { // the identity is verified, so the audit record names it
		c.Principal = p
	}
	if err != nil {
		return time.Time{}, err
	}
	return p.Expires, nil
}

// principal returns the holder of a token or an API key, with its permissions.
func (auth *Authenticator) principal(ctx context.Context, spec connect.Spec, token string) (Principal, error) {
	if strings.HasPrefix(token, apikey.Prefix) {
		if key, suffix, isDelegated := strings.Cut(token, delegationSeparator); isDelegated {
			return auth.admitDelegated(ctx, key, suffix)
		}
		k, err := auth.readKey(token)
		if err != nil {
			return Principal{}, err
		}
		return auth.admitKey(ctx, k)
	}
	if strings.HasPrefix(token, string(apptoken.Access)) {
		return auth.admitApp(ctx, token)
	}
	if IsPublicKey(token) {
		return auth.admitPublic(ctx, token)
	}
	if strings.HasPrefix(token, scopedtoken.Prefix) {
		return auth.admitScoped(ctx, token)
	}
	if strings.HasPrefix(token, string(membertoken.Session)) {
		return auth.admitSession(ctx, token)
	}
	if tenant, jwt, namesTenant := strings.Cut(token, ProviderSeparator); namesTenant {
		return auth.admitProviderToken(ctx, spec, tenant, jwt)
	}

	// The server's issuers come first, so that a tenant's provider cannot take their tokens.
	p, err := auth.cfg.Verifier.Verify(ctx, token)
	if tenant := auth.tenantOfRefused(token, err); tenant != "" {
		return auth.admitProviderToken(ctx, spec, tenant, token)
	}
	if err != nil || !p.Valid() {
		return p, err
	}
	return auth.admitToken(ctx, spec, p)
}

func (auth *Authenticator) verifyOperator(
	ctx context.Context,
	_ connect.Spec,
	token string,
	c *Call,
) (time.Time, error) {
	if auth.cfg.Operators == nil {
		return time.Time{}, errNoOperators
	}
	o, err := auth.cfg.Operators.VerifyOperator(ctx, token)
	if err == nil && !o.Valid() {
		err = errors.New("the operator token has an invalid subject")
	}
	if err != nil {
		return time.Time{}, err
	}
	c.Operator = o
	return o.Expires, nil
}

func (who credentialKind) authorize(c *Call, procedure string) error {
	need, ok := permissions[procedure]
	if !ok {
		return errors.New("gateway: no permission is set for " + procedure)
	}
	if !who.may(c, need) && !c.Principal.mayProvision(procedure) {
		return apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonPermission,
			"This request requires the %s role.", need.role).
			With("required_role", need.role)
	}
	return nil
}

// IsLockedOut reports whether err refuses a valid credential: its tenant is suspended or deleted, or admits only
// provisioned people, or it is a key that may not act for a person.
func IsLockedOut(err error) bool {
	if _, isRefused := errors.AsType[delegationRefusal](err); isRefused {
		return true
	}
	return apierror.Is(err, apierror.ReasonTenantSuspended) || apierror.Is(err, apierror.ReasonTenantDeleted) ||
		apierror.Is(err, apierror.ReasonSSORejected)
}

// IsUnavailable reports whether err is a domain error with code UNAVAILABLE.
func IsUnavailable(err error) bool {
	e, ok := errors.AsType[*apierror.Error](err)
	return ok && e.Code == apierror.CodeUnavailable
}
