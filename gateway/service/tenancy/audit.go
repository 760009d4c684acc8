package tenancy

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/auditchain"
	"granary.dev/granary/internal/domain/storeapi"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Trail reads and verifies audit logs; [auditchain.Service] implements it. Tenants are scopes, see [storeapi.AuditScope].
type Trail interface {
	Accesses(ctx context.Context, q storeapi.AccessQuery) ([]storeapi.Access, error)
	// Checkpoint returns the latest checkpoint; ok is false if there is none. With refresh, it first creates one if the
	// log has changed.
	Checkpoint(ctx context.Context, tenant string, refresh bool) (c storeapi.Checkpoint, ok bool, err error)
	// Export returns the lines of an export. Without data, events carry only hashes.
	Export(ctx context.Context, tenant string, data bool, emit func(line []byte) error) error
	// Verify periodically reports to progress how many rows it has checked.
	Verify(ctx context.Context, tenant string, progress func(items int64) error) (*auditchain.Report, error)
	// Later returns the creation times of later tenants with the same name.
	Later(ctx context.Context, tenant string) ([]time.Time, error)
	// PublicKeys are the keys that checkpoints are verified with, in PEM.
	PublicKeys() (string, error)
}

const (
	exportBytes = 256 << 10 // of one message
	exportEvery = time.Second
)

// auditLogs has what AuditService and AuditAdminService have in common.
type auditLogs struct{ *base }

func (s auditLogs) trail() (Trail, error) {
	if s.cfg.Trail == nil {
		return nil, apierror.Errorf(apierror.CodeUnimplemented, apierror.ReasonUnknownOperation,
			"The audit log is not enabled on this server.")
	}
	return s.cfg.Trail, nil
}

// auditCursor is a position in a list of audit events.
type auditCursor struct {
	T int64
	S string
	N int64
}

func (s auditLogs) list(
	ctx context.Context,
	tenant string,
	f *v1.AuditFilter,
	size int32,
	token string,
) (*v1.ListAuditEventsResponse, error) {
	t, err := s.trail()
	if err != nil {
		return nil, err
	}
	q := storeapi.AccessQuery{
		Tenant:      tenant,
		Principal:   f.GetPrincipal(),
		Method:      f.GetMethod(),
		NewestFirst: f.GetNewestFirst(),
		Limit:       rpc.PageLimit(size),
	}
	if f.GetFrom() != nil {
		q.From = f.GetFrom().AsTime()
	}
	if f.GetTo() != nil {
		q.To = f.GetTo().AsTime()
	}
	list := []string{"audit", tenant, q.Principal, q.Method}
	if q.NewestFirst {
		list = append(list, "newest first")
	}
	at, err := rpc.ParsePageToken(token, list...)
	if err != nil {
		return nil, err
	}
	if at != "" {
		var p auditCursor
		raw, err := base64.RawURLEncoding.DecodeString(at)
		if err != nil || json.Unmarshal(raw, &p) != nil || p.S == "" {
			return nil, rpc.InvalidPageToken()
		}
		q.After = storeapi.AccessPosition{Time: time.UnixMicro(p.T), Stream: p.S, Seq: p.N}
	}
	rows, err := t.Accesses(ctx, q)
	if errors.Is(err, storeapi.ErrChain) {
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonAuditBroken,
			"Audit records in this time range were modified and cannot be read. Run granary audit verify.")
	}
	if err != nil {
		return nil, err
	}
	out := &v1.ListAuditEventsResponse{}
	for i := range rows {
		out.Events = append(out.Events, encodeAccess(&rows[i]))
	}
	if len(rows) == q.Limit {
		last := rows[len(rows)-1]
		raw, err := json.Marshal(auditCursor{last.Time.UnixMicro(), last.Stream, last.Seq})
		if err != nil {
			return nil, err
		}
		out.NextPageToken = rpc.PageToken(base64.RawURLEncoding.EncodeToString(raw), list...)
	}
	return out, nil
}

func encodeAccess(a *storeapi.Access) *v1.AuditEvent {
	return &v1.AuditEvent{
		Time:          timestamppb.New(a.Time),
		Phase:         a.Phase,
		Principal:     a.Principal,
		Credential:    a.Credential,
		KeyId:         a.KeyID,
		Method:        a.Method,
		Resource:      a.Resource,
		RemoteAddress: a.Remote,
		RequestId:     a.RequestID,
		Code:          a.Code,
		Reason:        a.Reason,
		Duration:      durationpb.New(a.Duration),
		Count:         a.Count,
		Stream:        a.Stream,
		Sequence:      a.Seq,
	}
}

// export sends whole lines, gathered into messages.
func (s auditLogs) export(
	ctx context.Context,
	tenant string,
	data bool,
	send func(*v1.ExportAuditResponse) error,
) error {
	t, err := s.trail()
	if err != nil {
		return err
	}
	rpc.ConnectionOf(ctx).Streaming()
	var lines []byte
	sent := time.Now()
	flush := func() error {
		out := &v1.ExportAuditResponse{Lines: lines}
		lines, sent = nil, time.Now()
		return rpc.ConnectionOf(ctx).Send(func() error { return send(out) })
	}
	err = t.Export(ctx, tenant, data, func(line []byte) error {
		lines = append(lines, line...)
		if len(lines) >= exportBytes || time.Since(sent) >= exportEvery {
			return flush()
		}
		return nil
	})
	if err == nil && len(lines) > 0 {
		err = flush()
	}
	return err
}

func (s auditLogs) checkpoint(ctx context.Context, tenant string, refresh bool) (*v1.GetCheckpointResponse, error) {
	t, err := s.trail()
	if err != nil {
		return nil, err
	}
	c, ok, err := t.Checkpoint(ctx, tenant, refresh)
	switch {
	case errors.Is(err, storeapi.ErrChain):
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonAuditBroken,
			"The audit log does not match its last checkpoint, so it was not signed. Run granary audit verify.")
	case err != nil:
		return nil, err
	case !ok:
		return nil, apierror.Errorf(apierror.CodeNotFound, apierror.ReasonCheckpointNotFound,
			"No checkpoint exists yet.")
	}
	keys, err := t.PublicKeys()
	if err != nil {
		return nil, err
	}
	return &v1.GetCheckpointResponse{
		Number:     c.Number,
		Body:       c.Body,
		KeyId:      c.KeyID,
		Signature:  c.Signature,
		Hash:       auditchain.HashOf(c),
		PublicKeys: keys,
	}, nil
}

func (s auditLogs) verify(
	ctx context.Context,
	tenant string,
	later []*timestamppb.Timestamp,
	send func(*v1.VerifyAuditResponse) error,
) error {
	t, err := s.trail()
	if err != nil {
		return err
	}
	rpc.ConnectionOf(ctx).Streaming()
	put := func(out *v1.VerifyAuditResponse) error {
		return rpc.ConnectionOf(ctx).Send(func() error { return send(out) })
	}
	sent := time.Now()
	r, err := t.Verify(ctx, tenant, func(items int64) error {
		if time.Since(sent) < exportEvery {
			return nil
		}
		sent = time.Now()
		return put(&v1.VerifyAuditResponse{Items: items})
	})
	if err != nil {
		return err
	}
	report := encodeReport(r)
	report.LaterLives = later
	return put(&v1.VerifyAuditResponse{Items: r.Events + r.Accesses + r.Checkpoints, Report: report})
}

func encodeReport(r *auditchain.Report) *v1.AuditReport {
	out := &v1.AuditReport{
		MoreProblems:       r.More,
		Journals:           r.Journals,
		Events:             r.Events,
		Streams:            r.Streams,
		Accesses:           r.Accesses,
		Checkpoints:        r.Checkpoints,
		Uncovered:          r.Uncovered,
		LastCheckpoint:     r.Last,
		LastCheckpointHash: r.LastHash,
		Retired:            r.Retired,
		FirstCheckpoint:    r.First,
	}
	if r.Last > 0 {
		out.LastCheckpointTime, out.FirstCheckpointTime = timestamppb.New(r.LastTime), timestamppb.New(r.FirstTime)
	}
	for _, p := range r.Problems {
		out.Problems = append(out.Problems, &v1.AuditProblem{Chain: p.Chain, Sequence: p.Seq, What: p.What})
	}
	for _, e := range r.Erased {
		out.Erasures = append(out.Erasures, &v1.AuditErasure{Chain: e.Chain, Sequence: e.Seq})
	}
	return out
}

// tenantAudit serves granary.v1.AuditService.
type tenantAudit struct{ auditLogs }

// own returns the caller's audit scope.
func (tenantAudit) own(ctx context.Context) string {
	p := caller.FromContext(ctx).Principal
	return storeapi.AuditScope(p.Tenant, p.TenantSince)
}

// ListAuditEvents implements the service.
func (s tenantAudit) ListAuditEvents(
	ctx context.Context,
	req *v1.ListAuditEventsRequest,
) (*v1.ListAuditEventsResponse, error) {
	return s.list(ctx, s.own(ctx), req.GetFilter(), req.GetPageSize(), req.GetPageToken())
}

// ExportAudit implements the service.
func (s tenantAudit) ExportAudit(
	ctx context.Context,
	_ *v1.ExportAuditRequest,
	stream granaryv1connect.AuditServiceExportAuditServerStream,
) error {
	return s.export(ctx, s.own(ctx), true, stream.Send)
}

// GetCheckpoint implements the service.
func (s tenantAudit) GetCheckpoint(
	ctx context.Context,
	req *v1.GetCheckpointRequest,
) (*v1.GetCheckpointResponse, error) {
	return s.checkpoint(ctx, s.own(ctx), req.GetRefresh())
}

// VerifyAudit implements the service.
func (s tenantAudit) VerifyAudit(
	ctx context.Context,
	_ *v1.VerifyAuditRequest,
	stream granaryv1connect.AuditServiceVerifyAuditServerStream,
) error {
	return s.verify(ctx, s.own(ctx), nil, stream.Send)
}

// operatorAudit serves granary.v1.AuditAdminService, to operators.
type operatorAudit struct{ auditLogs }

// scopeOf returns the audit scope that an operator names.
func scopeOf(name string, life *timestamppb.Timestamp) (string, error) {
	tenant := strings.TrimPrefix(name, rpc.TenantsPrefix)
	switch {
	case life == nil:
		return tenant, nil
	case !life.IsValid() || tenant == "":
		return "", rpc.Invalid(apierror.ReasonRequestInvalid, "life",
			"life must be one of the tenant's later_lives (its incarnations after an erasure).")
	}
	return storeapi.AuditScope(tenant, life.AsTime()), nil
}

// later lists the later tenants of a name.
func (s operatorAudit) later(ctx context.Context, scope string) ([]*timestamppb.Timestamp, error) {
	t, err := s.trail()
	if err != nil {
		return nil, err
	}
	tenant, _ := storeapi.ParseAuditScope(scope)
	if tenant == "" {
		return nil, nil
	}
	list, err := t.Later(ctx, tenant)
	var out []*timestamppb.Timestamp
	for _, since := range list {
		out = append(out, timestamppb.New(since))
	}
	return out, err
}

// ListTenantAuditEvents implements the service.
func (s operatorAudit) ListTenantAuditEvents(
	ctx context.Context,
	req *v1.ListTenantAuditEventsRequest,
) (*v1.ListAuditEventsResponse, error) {
	scope, err := scopeOf(req.GetTenant(), req.GetLife())
	if err != nil {
		return nil, err
	}
	out, err := s.list(ctx, scope, req.GetFilter(), req.GetPageSize(), req.GetPageToken())
	if err != nil {
		return nil, err
	}
	out.LaterLives, err = s.later(ctx, scope)
	return out, err
}

// ExportTenantAudit implements the service.
func (s operatorAudit) ExportTenantAudit(
	ctx context.Context,
	req *v1.ExportTenantAuditRequest,
	stream granaryv1connect.AuditAdminServiceExportTenantAuditServerStream,
) error {
	scope, err := scopeOf(req.GetTenant(), req.GetLife())
	if err != nil {
		return err
	}
	return s.export(ctx, scope, false, stream.Send)
}

// GetTenantCheckpoint implements the service.
func (s operatorAudit) GetTenantCheckpoint(
	ctx context.Context,
	req *v1.GetTenantCheckpointRequest,
) (*v1.GetCheckpointResponse, error) {
	scope, err := scopeOf(req.GetTenant(), req.GetLife())
	if err != nil {
		return nil, err
	}
	return s.checkpoint(ctx, scope, req.GetRefresh())
}

// VerifyTenantAudit implements the service.
func (s operatorAudit) VerifyTenantAudit(
	ctx context.Context,
	req *v1.VerifyTenantAuditRequest,
	stream granaryv1connect.AuditAdminServiceVerifyTenantAuditServerStream,
) error {
	scope, err := scopeOf(req.GetTenant(), req.GetLife())
	if err != nil {
		return err
	}
	later, err := s.later(ctx, scope)
	if err != nil {
		return err
	}
	return s.verify(ctx, scope, later, stream.Send)
}
