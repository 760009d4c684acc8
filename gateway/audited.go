package gateway

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Auditor makes records of calls durable; [granary.dev/granary/gateway/audit.Log] is one.
type Auditor interface {
	// Ready reports whether a record could be written now; storeapi.ErrFull means that only the reserve is left.
	Ready() error
	// Record returns once the record is durable, or fails.
	Record(a storeapi.Access) error
}

// audited records each call, including rejected ones, before its response is sent (I1). A stream is recorded when it
// opens and when it ends. It wraps encodeErrors, so that it records the error that the client sees.
func (g *Gateway) audited(next connect.ServerFunc) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		caller.FromContext(ctx).Remote = g.remote(ctx)
		if g.cfg.Audit == nil {
			return next(ctx, spec, stream)
		}
		s := &auditedStream{ServerStream: stream, g: g, ctx: ctx, spec: spec, start: time.Now()}
		err := g.cfg.Audit.Ready()
		if errors.Is(err, storeapi.ErrFull) && hasVerb(spec.Procedure, freeing) {
			err = nil // the remaining space is for calls that free more
		}
		if err != nil {
			return s.refuse(err, false)
		}
		return s.end(next(ctx, spec, s))
	}
}

// auditedStream is one call. Receive and Send may run concurrently in a stream; what
// they share is written before the first Receive returns.
type auditedStream struct {
	connect.ServerStream
	g     *Gateway
	ctx   context.Context
	spec  connect.Spec
	start time.Time

	received bool
	tenant   string // the tenant whose audit log an operator's request concerns
	resource string
	targets  []string // of a search in several knowledge bases; each gets a record
	recorded bool     // the end of the call has been recorded
	refused  bool     // rejected, because it could not be recorded
}

// Receive implements connect.ServerStream.
func (s *auditedStream) Receive(msg any) error {
	if err := s.ServerStream.Receive(msg); err != nil || s.received {
		return err
	}
	s.received = true
	s.tenant, s.resource = s.g.resources[s.spec.Procedure].of(msg)
	s.targets = targetsOf(msg)
	if caller.FromContext(s.ctx).Operator.Subject != "" { // before the call, which may end the tenant
		s.tenant = s.g.auth.AuditScope(s.ctx, s.tenant)
	}
	if s.spec.StreamType == connect.StreamTypeUnary {
		return nil
	}
	if err := s.record(storeapi.PhaseOpen, nil); err != nil {
		return s.refuse(err, false)
	}
	return nil
}

// Send implements connect.ServerStream.
func (s *auditedStream) Send(msg any) error {
	if single := s.spec.StreamType == connect.StreamTypeUnary ||
		s.spec.StreamType == connect.StreamTypeClient; single &&
		!s.recorded {
		if err := s.record(s.last(), nil); err != nil {
			return s.refuse(err, s.changes())
		}
		s.recorded = true
	}
	return s.ServerStream.Send(msg)
}

// end records how the call ended, unless that was recorded with its response.
func (s *auditedStream) end(err error) error {
	if s.recorded || s.refused {
		return err
	}
	if failed := s.record(s.last(), err); failed != nil {
		return s.refuse(failed, err != nil && s.changes())
	}
	return err
}

// last returns the phase of the call's final record.
func (s *auditedStream) last() string {
	if s.spec.StreamType == connect.StreamTypeUnary {
		return storeapi.PhaseCall
	}
	return storeapi.PhaseEnd
}

func (s *auditedStream) changes() bool {
	return s.spec.IdempotencyLevel != connect.IdempotencyNoSideEffects
}

// isCredentialCheck reports whether a protocol adapter makes the call only to authenticate its caller.
func (s *auditedStream) isCredentialCheck() bool {
	if s.spec.Procedure != granaryv1connect.AccessServiceWhoAmIProcedure {
		return false
	}
	_, _, _, isAdapter := inprocess.Caller(s.ctx)
	return isAdapter
}

func (s *auditedStream) record(phase string, err error) error {
	c := caller.FromContext(s.ctx)
	a := storeapi.Access{
		Time:      s.start,
		Phase:     phase,
		Tenant:    storeapi.AuditScope(c.Principal.Tenant, c.Principal.TenantSince),
		Principal: c.Principal.Subject,
		Method:    "unknown",
		Resource:  s.resource,
		Remote:    c.Remote,
		RequestID: c.RequestID,
		Code:      "ok",
		Reason:    c.Bypass,
		Duration:  time.Since(s.start),
		Count:     1,
	}
	switch {
	case c.Operator.Subject != "":
		a.Tenant, a.Principal, a.Credential = s.tenant, c.Operator.Subject, caller.CredentialOperator
	case c.Principal.App != "":
		a.Credential, a.KeyID = caller.CredentialApp, c.Principal.App
	case c.Principal.Scoped:
		a.Credential, a.KeyID = caller.CredentialScoped, c.Principal.ParentID()
	case c.Principal.IsDelegated():
		a.Credential, a.KeyID = caller.CredentialDelegated, c.Principal.KeyID
	case c.Principal.KeyID != "":
		a.Credential, a.KeyID = caller.CredentialAPIKey, c.Principal.KeyID
	case c.Principal.Session != "":
		a.Credential = caller.CredentialSession
	case c.SignedInWith != "":
		a.Credential = c.SignedInWith
	case c.Principal.ProviderVersion != 0:
		a.Credential = caller.CredentialProvider
	case c.Principal.Subject != "":
		a.Credential = caller.CredentialToken
	}
	if s.isCredentialCheck() && err == nil {
		a.Count = 0 // usage reports count what the adapter then calls, which may be nothing
	}
	if s.spec.Schema != nil { // only known methods: other names are untrusted input
		a.Method = strings.TrimPrefix(s.spec.Procedure, "/")
	}
	switch {
	case connecthttp.IsNotModifiedError(err):
		a.Code = "not_modified"
	case err != nil:
		a.Code = connect.CodeOf(err).String()
		if e, ok := errors.AsType[*apierror.Error](err); ok {
			a.Reason = e.Reason
		}
		if connect.CodeOf(err) == connect.CodeInvalidArgument {
			a.Resource = "" // an invalid name is untrusted input
		}
	}
	if len(s.targets) == 0 || connect.CodeOf(err) == connect.CodeInvalidArgument {
		return s.g.cfg.Audit.Record(a)
	}
	return s.g.recordEach(a, s.targets, c.FailedTargets)
}

// refuse returns the error of a call that could not be recorded. doubt means that the call may have been executed.
func (s *auditedStream) refuse(err error, doubt bool) error {
	s.refused = true
	s.g.log.DebugContext(s.ctx, "request rejected: cannot write the audit log", slog.String("method", s.spec.Procedure),
		slog.String("request_id", caller.FromContext(s.ctx).RequestID), slog.Any("error", err))
	e := apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonAuditUnavailable,
		"The request was rejected because the audit log is unavailable. Retry later.")
	if errors.Is(err, storeapi.ErrFull) {
		e.Message = "The request was rejected because the server has no disk space for the audit log. Deletes still work and free up space."
	}
	if doubt {
		e = apierror.Errorf(
			apierror.CodeUnavailable,
			apierror.ReasonAuditUnavailable,
			"The request may have been applied, but its audit record could not be written. Retry with the same idempotency key.",
		).
			With("outcome", "unknown")
	}
	e = e.After(time.Second)
	if info, ok := connect.CallInfoForServerContext(s.ctx); ok {
		setErrorHeaders(info, e)
	}
	return wireError(e, caller.FromContext(s.ctx))
}

// maxHops bounds the X-Forwarded-For entries that are examined.
const maxHops = 32

// remote returns the client's address: the peer's or, if that is a trusted proxy, the last untrusted one in
// X-Forwarded-For. Entries that a client forged are to the left of it, and are ignored.
func (g *Gateway) remote(ctx context.Context) string {
	info, ok := connect.CallInfoForServerContext(ctx)
	if !ok {
		return ""
	}
	return g.clientAddress(info.PeerAddr, info.RequestHeader().Values("X-Forwarded-For"))
}

// clientAddress returns the address of the peer, or the one that trusted proxies have forwarded.
func (g *Gateway) clientAddress(peerAddr string, forwardedFor []string) string {
	peer, ok := hostOf(peerAddr)
	if !ok || !g.trusts(peer) {
		if ok && len(forwardedFor) > 0 {
			g.untrustedProxy.warn(g.log, peer)
		}
		return textOf(peer, ok)
	}
	hops := strings.Split(strings.Join(forwardedFor, ","), ",")
	for i := len(hops) - 1; i >= max(0, len(hops)-maxHops); i-- {
		hop, ok := hostOf(strings.TrimSpace(hops[i]))
		if !ok {
			break // the previous proxy gave no valid address
		}
		if peer = hop; !g.trusts(hop) {
			break
		}
	}
	return peer.String()
}

func (g *Gateway) trusts(a netip.Addr) bool {
	for _, p := range g.cfg.TrustedProxies {
		if p.Contains(a) {
			return true
		}
	}
	return false
}

// hostOf parses an address with or without a port.
func hostOf(s string) (netip.Addr, bool) {
	if host, _, err := net.SplitHostPort(s); err == nil {
		s = host
	}
	a, err := netip.ParseAddr(strings.Trim(s, "[]"))
	return a.Unmap().WithZone(""), err == nil
}

func textOf(a netip.Addr, ok bool) string {
	if !ok {
		return ""
	}
	return a.String()
}

// targetsOf returns the knowledge bases of a request that names several, for the audit log.
func targetsOf(msg any) (names []string) {
	m, ok := msg.(interface{ GetKnowledgeBases() []*v1.SearchTarget })
	if !ok || len(m.GetKnowledgeBases()) > maxSearchTargets {
		return nil
	}
	for _, t := range m.GetKnowledgeBases() {
		if id := strings.TrimPrefix(t.GetKnowledgeBase(), rpc.KnowledgeBasesPrefix); rpc.ValidKnowledgeBase(id) {
			names = append(names, rpc.KnowledgeBasesPrefix+id)
		}
	}
	return names
}

// maxSearchTargets is the limit of SearchRequest.knowledge_bases.
const maxSearchTargets = 16

// recordEach writes an audit record for each resource, with its own outcome. They are written concurrently, to share one disk sync.
func (g *Gateway) recordEach(a storeapi.Access, resources []string, failed map[string]*apierror.Error) error {
	var all sync.WaitGroup
	errs := make([]error, len(resources))

	// Usage reports count the call once, by a record that has the outcome of the whole call.
	counted := max(0, slices.IndexFunc(resources, func(r string) bool { return failed[r] == nil }))

	for i, resource := range resources {
		record := a
		record.Resource = resource
		if i != counted {
			record.Count = 0
		}
		if e := failed[resource]; e != nil {
			record.Code, record.Reason = rpc.Codes[e.Code].String(), e.Reason
		}
		all.Go(func() { errs[i] = g.cfg.Audit.Record(record) })
	}
	all.Wait()
	return errors.Join(errs...)
}
