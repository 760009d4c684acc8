package operator

import (
	"context"
	"strings"
	"time"

	"granary.dev/granary/gateway/report"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// GetUsageReport implements the service.
func (s operations) GetUsageReport(
	ctx context.Context,
	req *v1.GetUsageReportRequest,
) (*v1.GetUsageReportResponse, error) {
	if s.cfg.Usage == nil {
		return nil, report.DisabledError()
	}
	period, err := report.PeriodOf(req, time.Now())
	if err != nil {
		return nil, err
	}
	if req.GetByTenant() {
		return s.reportByTenant(ctx, req, period)
	}

	days, total, err := s.cfg.Usage.Report(ctx, strings.TrimPrefix(req.GetTenant(), rpc.TenantsPrefix), period)
	if err != nil {
		return nil, err
	}

	out := &v1.GetUsageReportResponse{Days: report.Encode(days...), Total: report.Encode(total)[0]}
	if req.GetCsv() {
		out.Csv = report.CSVHeader() + report.CSVLines(out.GetDays())
	}
	return out, nil
}

// reportByTenant returns the totals of a page of tenants.
func (s operations) reportByTenant(
	ctx context.Context,
	req *v1.GetUsageReportRequest,
	period report.Period,
) (*v1.GetUsageReportResponse, error) {
	if req.GetTenant() != "" {
		return nil, rpc.Invalid(apierror.ReasonRequestInvalid, "tenant", "Set either tenant or by_tenant, not both.")
	}
	position, err := parseTenantPosition(req.GetPageToken(), period)
	if err != nil {
		return nil, err
	}

	size := rpc.PageLimit(req.GetPageSize())
	tenants, err := s.cfg.Tenants.TenantIDs(ctx, position.after, size)
	if err != nil {
		return nil, err
	}
	totals, err := s.cfg.Usage.Totals(ctx, tenants, position.period)
	if err != nil {
		return nil, err
	}

	out := &v1.GetUsageReportResponse{Tenants: report.Encode(totals...)}
	if len(tenants) == size {
		out.NextPageToken = tenantPosition{period: position.period, after: tenants[size-1]}.token()
	}
	if req.GetCsv() {
		if req.GetPageToken() == "" {
			out.Csv = report.CSVHeader()
		}
		out.Csv += report.CSVLines(out.GetTenants())
	}
	return out, nil
}

// tenantPosition is the page token of a report by tenant. It has the period, which would otherwise move at midnight.
type tenantPosition struct {
	period report.Period
	after  string
}

const usageList = "usage"

func (p tenantPosition) token() string {
	return rpc.PageToken(p.after+" "+p.period.String(), usageList)
}

// parseTenantPosition reads a page token. Without one, it returns the beginning of the requested period.
func parseTenantPosition(token string, requested report.Period) (tenantPosition, error) {
	text, err := rpc.ParsePageToken(token, usageList)
	if err != nil || text == "" {
		return tenantPosition{period: requested}, err
	}

	after, dates, _ := strings.Cut(text, " ")
	start, end, _ := strings.Cut(dates, "/")
	period, err := report.PeriodOf(&v1.GetUsageReportRequest{StartDate: start, EndDate: end}, time.Now())
	if err != nil || !rpc.ValidTenant(after) {
		return tenantPosition{}, rpc.InvalidPageToken()
	}
	return tenantPosition{period: period, after: after}, nil
}
