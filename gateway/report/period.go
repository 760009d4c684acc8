package report

import (
	"cmp"
	"time"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
)

const (
	defaultDays = 30
	maxDays     = 400
)

// Period is a range of days, including both ends.
type Period struct{ From, To storeapi.Day }

// String returns the period as an interval of ISO 8601, such as 2026-11-01/2026-11-30.
func (p Period) String() string { return formatDay(p.From) + "/" + formatDay(p.To) }

// PeriodRequest is a request for a report.
type PeriodRequest interface {
	GetDays() int32
	GetStartDate() string
	GetEndDate() string
}

// PeriodOf returns the days that a request asks for. The period ends today at the latest, because storage would
// otherwise be billed in advance.
func PeriodOf(req PeriodRequest, now time.Time) (Period, error) {
	to := storeapi.DayOf(now)
	if req.GetEndDate() != "" {
		end, err := parseDay("end_date", req.GetEndDate())
		if err != nil {
			return Period{}, err
		}
		to = min(to, end)
	}

	if req.GetStartDate() == "" {
		days := storeapi.Day(cmp.Or(req.GetDays(), defaultDays))
		return Period{From: to - days + 1, To: to}, nil
	}

	from, err := parseDay("start_date", req.GetStartDate())
	switch {
	case err != nil:
		return Period{}, err
	case req.GetDays() != 0:
		return Period{}, rpc.Invalid(apierror.ReasonPeriodInvalid, "days",
			"Give either a start date or a number of days, not both.")
	case from > to:
		return Period{}, rpc.Invalid(
			apierror.ReasonPeriodInvalid,
			"start_date",
			"The period starts on %s, after its last day, %s. A report ends today (UTC) at the latest.",
			formatDay(from),
			formatDay(to),
		)
	case to-from >= maxDays:
		return Period{}, rpc.Invalid(apierror.ReasonPeriodInvalid, "start_date",
			"The period has %d days, and a report has at most %d. Request it in parts.", to-from+1, maxDays)
	}
	return Period{From: from, To: to}, nil
}

func parseDay(field, text string) (storeapi.Day, error) {
	t, err := time.Parse(time.DateOnly, text)
	if err != nil || t.Unix() < 0 {
		return 0, rpc.Invalid(apierror.ReasonPeriodInvalid, field, "%q is not a date such as 2026-11-30.", text)
	}
	return storeapi.DayOf(t), nil
}

func formatDay(d storeapi.Day) string { return d.Time().Format(time.DateOnly) }
