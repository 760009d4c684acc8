package audit

import (
	"cmp"
	"context"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// createCheckpoint signs a checkpoint if the log has changed, and returns the latest checkpoint.
func createCheckpoint(
	ctx context.Context,
	s *cmdutil.Session,
	scope auditScope,
) (*granaryv1.GetCheckpointResponse, error) {
	if scope.asOperator {
		return cmdutil.Call(ctx, s, s.AuditAdmin.GetTenantCheckpoint, &granaryv1.GetTenantCheckpointRequest{
			Tenant:  scope.tenant,
			Life:    scope.incarnation,
			Refresh: true,
		})
	}
	return cmdutil.Call(ctx, s, s.Audit.GetCheckpoint, &granaryv1.GetCheckpointRequest{Refresh: true})
}

func exportAudit(
	ctx context.Context,
	s *cmdutil.Session,
	scope auditScope,
) (cmdutil.ServerStream[*granaryv1.ExportAuditResponse], error) {
	if scope.asOperator {
		return s.AuditAdmin.ExportTenantAudit(ctx, &granaryv1.ExportTenantAuditRequest{
			Tenant: scope.tenant,
			Life:   scope.incarnation,
		})
	}
	return s.Audit.ExportAudit(ctx, &granaryv1.ExportAuditRequest{})
}

// verifyAudit runs a verification on the server and returns its report.
func verifyAudit(
	ctx context.Context,
	s *cmdutil.Session,
	scope auditScope,
	progress func(items int64),
) (report *granaryv1.AuditReport, err error) {
	var stream cmdutil.ServerStream[*granaryv1.VerifyAuditResponse]
	if scope.asOperator {
		stream, err = s.AuditAdmin.VerifyTenantAudit(ctx, &granaryv1.VerifyTenantAuditRequest{
			Tenant: scope.tenant,
			Life:   scope.incarnation,
		})
	} else {
		stream, err = s.Audit.VerifyAudit(ctx, &granaryv1.VerifyAuditRequest{})
	}
	if err != nil {
		return nil, err
	}
	err = cmdutil.ReceiveAll(stream, func(msg *granaryv1.VerifyAuditResponse) error {
		if report = cmp.Or(msg.GetReport(), report); report == nil {
			progress(msg.GetItems())
		}
		return nil
	})
	if report != nil {
		return report, nil
	}
	return nil, cmp.Or[error](err, &cmdutil.Failure{Message: "the server ended the verification without a report"})
}
