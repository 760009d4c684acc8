package tenancy

import (
	"context"
	"time"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/report"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// usage serves granary.v1.UsageService.
type usage struct{ *base }

// GetDailyUsage implements the service.
func (s usage) GetDailyUsage(ctx context.Context, req *v1.GetDailyUsageRequest) (*v1.GetDailyUsageResponse, error) {
	if s.cfg.Usage == nil {
		return nil, report.DisabledError()
	}
	period, err := report.PeriodOf(req, time.Now())
	if err != nil {
		return nil, err
	}

	days, total, err := s.cfg.Usage.Report(ctx, caller.FromContext(ctx).Principal.Tenant, period)
	if err != nil {
		return nil, err
	}

	out := &v1.GetDailyUsageResponse{Days: report.Encode(days...), Total: report.Encode(total)[0]}
	if req.GetCsv() {
		out.Csv = report.CSVHeader() + report.CSVLines(out.GetDays())
	}
	return out, nil
}
