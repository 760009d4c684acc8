package operator

import (
	"context"
	"math"
	"strings"
	"time"

	"granary.dev/granary/gateway/report"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Usage reports the service's usage; [report.Keeper] implements it.
type Usage interface {
	// Report returns each of the last days and their total, for one tenant or, with "", for all.
	Report(ctx context.Context, tenant string, days int) (each []report.Figures, total report.Figures, err error)
}

// reportDays is the default number of days in a report.
const reportDays = 30

// GetUsageReport implements the service.
func (s operations) GetUsageReport(
	ctx context.Context,
	req *v1.GetUsageReportRequest,
) (*v1.GetUsageReportResponse, error) {
	if s.cfg.Usage == nil {
		return nil, apierror.Errorf(apierror.CodeUnimplemented, apierror.ReasonUnknownOperation,
			"Usage reporting is not enabled on this server.")
	}
	days := int(req.GetDays())
	if days == 0 {
		days = reportDays
	}
	each, total, err := s.cfg.Usage.Report(ctx, strings.TrimPrefix(req.GetTenant(), rpc.TenantsPrefix), days)
	if err != nil {
		return nil, err
	}
	out := &v1.GetUsageReportResponse{Total: encodeFigures(total)}
	for _, f := range each {
		out.Days = append(out.Days, encodeFigures(f))
	}
	return out, nil
}

func encodeFigures(f report.Figures) *v1.UsageFigures {
	return &v1.UsageFigures{
		Date:                         f.From.Time().Format(time.DateOnly),
		ActiveUsers:                  f.Users,
		ActiveUsersMonth:             f.MonthUsers,
		Calls:                        f.Calls,
		FailedCalls:                  f.Failed,
		Searches:                     f.Searches,
		SearchRelevance:              averageOf(f.Relevance),
		KnowledgeBasesCreated:        f.KnowledgeBases,
		KnowledgeBaseCompletion:      averageOf(f.Completion),
		KnowledgeBaseCreationMinutes: averageOf(f.FillMinutes),
		DocumentsProcessed:           f.Documents,
		DocumentProcessingSeconds:    averageOf(f.DocumentSeconds),
		Ratings:                      f.Ratings,
		Satisfaction:                 averageOf(f.Satisfaction),
		AvailabilityPercent:          averageOf(f.Availability),
	}
}

// averageOf returns an average, or nil if there were no values.
func averageOf(x float64) *float64 {
	if math.IsNaN(x) {
		return nil
	}
	return &x
}
