package cli

import (
	"cmp"
	"context"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// checkpoint makes and gives the last checkpoint.
func (s *session) checkpoint(ctx context.Context, of auditScope) (*granaryv1.GetCheckpointResponse, error) {
	if of.given {
		return call(ctx, s, s.audits.GetTenantCheckpoint, &granaryv1.GetTenantCheckpointRequest{Tenant: of.tenant, Life: of.life, Refresh: true})
	}
	return call(ctx, s, s.audit.GetCheckpoint, &granaryv1.GetCheckpointRequest{Refresh: true})
}

// exportAudit opens an export.
func (s *session) exportAudit(ctx context.Context, of auditScope) (serverStream[*granaryv1.ExportAuditResponse], error) {
	if of.given {
		return s.audits.ExportTenantAudit(ctx, &granaryv1.ExportTenantAuditRequest{Tenant: of.tenant, Life: of.life})
	}
	return s.audit.ExportAudit(ctx, &granaryv1.ExportAuditRequest{})
}

// verifyAudit has the server verify, and gives its report.
func (s *session) verifyAudit(ctx context.Context, of auditScope, progress func(items int64)) (report *granaryv1.AuditReport, err error) {
	var stream serverStream[*granaryv1.VerifyAuditResponse]
	if of.given {
		stream, err = s.audits.VerifyTenantAudit(ctx, &granaryv1.VerifyTenantAuditRequest{Tenant: of.tenant, Life: of.life})
	} else {
		stream, err = s.audit.VerifyAudit(ctx, &granaryv1.VerifyAuditRequest{})
	}
	if err != nil {
		return nil, err
	}
	err = receiveAll(stream, func(msg *granaryv1.VerifyAuditResponse) error {
		if report = cmp.Or(msg.GetReport(), report); report == nil {
			progress(msg.GetItems())
		}
		return nil
	})
	if report != nil {
		return report, nil
	}
	return nil, cmp.Or[error](err, &failure{message: "the server ended the verification without a report"})
}
