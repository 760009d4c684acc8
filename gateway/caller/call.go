package caller

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Kinds of credentials in the audit log.
const (
	CredentialToken     = "token"
	CredentialProvider  = "provider_token" // of the tenant's own identity provider
	CredentialAPIKey    = "api_key"
	CredentialScoped    = "scoped_token"
	CredentialDelegated = "delegated_key" // an API key that acts for a person
	CredentialApp       = "app"
	CredentialSession   = "session"
	CredentialPassword  = "password" // also an invitation, with which a password is set
	CredentialSSO       = "sso"      // a sign-in at the tenant's own identity provider
	CredentialOperator  = "operator"
)

// WithCall returns a context that carries c.
func WithCall(ctx context.Context, c *Call) context.Context {
	return context.WithValue(ctx, callKey{}, c)
}

const headerIdempotencyKey = "Idempotency-Key"

// NewHeader returns the header that identifies the caller to a grain. The tenant comes from the credential, never from
// the request (B1).
func NewHeader(ctx context.Context, key string) (*nodev1.Header, error) {
	c := FromContext(ctx)
	if !c.Principal.Valid() {
		return nil, errors.New("gateway: call without a principal")
	}
	h := &nodev1.Header{
		Tenant:       c.Principal.Tenant,
		Principal:    c.Principal.Subject,
		Roles:        c.Principal.Roles,
		RequestId:    c.RequestID,
		Remote:       c.Remote,
		Unproven:     c.Principal.Unverified,
		Grants:       grantProtos(c.Principal.Grants),
		ScopedCaller: c.Principal.scopedCaller(),
		Reader:       c.Principal.Reader,
		ForAnswer:    c.ForAnswer,
		ByMember:     c.Principal.isColleague(),
	}
	if info, ok := connect.CallInfoForServerContext(ctx); ok {
		h.RequiredRole = RequiredRole(cmp.Or(c.AsProcedure, info.Spec.Procedure))
	}
	return h, completeHeader(ctx, h, key)
}

// completeHeader adds the remaining time and, for a write, the idempotency key.
func completeHeader(ctx context.Context, h *nodev1.Header, key string) error {
	if end, ok := ctx.Deadline(); ok {
		left := time.Until(end)
		if left <= 0 {
			return context.DeadlineExceeded
		}
		h.Remaining = durationpb.New(left)
	}
	info, ok := connect.CallInfoForServerContext(ctx)
	if !ok {
		return errors.New("gateway: call without call info")
	}
	if info.Spec.IdempotencyLevel == connect.IdempotencyNoSideEffects {
		return nil
	}

	for _, value := range info.RequestHeader().Values(rpc.HeaderWidening) {
		if value != "warn" && value != "refuse" {
			return rpc.Invalid(apierror.ReasonRequestInvalid, "",
				"The %s header must be warn or refuse.", rpc.HeaderWidening)
		}
		h.RefuseWidening = h.GetRefuseWidening() || value == "refuse"
	}

	key, err := idempotencyKey(info.RequestHeader().Values(headerIdempotencyKey), key)
	if err != nil {
		return err
	}
	if key != "" {
		h.Method, h.IdempotencyKey = strings.TrimPrefix(info.Spec.Procedure, "/"), key
	}
	return nil
}

// idempotencyKey takes the key from the header or the request_id field. Both may be set if they agree.
func idempotencyKey(headers []string, field string) (string, error) {
	if len(headers) == 0 {
		return field, nil
	}
	key := headers[0]
	if len(headers) > 1 || key == "" || len(key) > 128 {
		return "", rpc.Invalid(apierror.ReasonRequestInvalid, "",
			"The %s header must be a single key of 1 to 128 characters.", headerIdempotencyKey)
	}
	for i := range len(key) {
		if key[i] < ' ' || key[i] > '~' {
			return "", rpc.Invalid(apierror.ReasonRequestInvalid, "",
				"The %s header must contain only printable ASCII characters.", headerIdempotencyKey)
		}
	}
	if field != "" && field != key {
		return "", rpc.Invalid(apierror.ReasonRequestInvalid, "request_id",
			"The request_id field and the %s header must match.", headerIdempotencyKey)
	}
	return key, nil
}

// Call is the state of the RPC being served. It is not safe for concurrent use.
type Call struct {
	RequestID string
	Principal Principal // of the tenants' API
	Operator  Operator  // of the operators' API
	Remote    string    // address of the client
	Revision  int64     // of the knowledge base, from the last reply of its grain
	Bypass    string    // how the call bypassed access rules, for the audit log; see NoteBypass

	SignedInWith string // the kind of credential by which a sign-in has proved who Principal is

	AsUser *v1.EndUser // applies to operations that have no as_user of their own

	AsProcedure string // if set, knowledge bases require the role of this RPC instead of the call's own
	ForAnswer   bool   // its searches leave their query out of analytics, which get it when the answer has ended

	FailedTargets map[string]*apierror.Error // of a search in several knowledge bases, by name; for the audit log

	counted   bool // see [Authenticator.CountTokenCreation]
	uncharged bool // see [Authenticator.CountSearch]

	AuthFailure string // why the credential was rejected; for the log, never for the caller
}

type callKey struct{}

// FromContext returns the call of ctx; an empty one when there is none.
func FromContext(ctx context.Context) *Call {
	if c, ok := ctx.Value(callKey{}).(*Call); ok {
		return c
	}
	return &Call{}
}

// NewOperatorHeader returns the header of an operator's call to a grain of any tenant.
func NewOperatorHeader(ctx context.Context, tenant, key string) (*nodev1.Header, error) {
	c := FromContext(ctx)
	if !c.Operator.Valid() {
		return nil, errors.New("gateway: call without an operator")
	}
	h := &nodev1.Header{
		Tenant:    tenant,
		Principal: operatorSubject + c.Operator.Subject,
		RequestId: c.RequestID,
		Remote:    c.Remote,
		Internal:  true,
	}
	return h, completeHeader(ctx, h, key)
}

// SystemHeader returns the header of a call that the server makes on its own behalf.
func SystemHeader(tenant string) *nodev1.Header {
	return &nodev1.Header{Tenant: tenant, Principal: systemSubject, Internal: true}
}
