package cmdutil

import (
	"time"

	"github.com/spf13/cobra"
)

// ReportFlags select the period and the format of a usage report.
type ReportFlags struct {
	CSV bool

	cmd             *cobra.Command
	days            int32
	from, to, month string
}

// Period is the period of a usage report, as the API takes it.
type Period struct {
	Days               int32
	StartDate, EndDate string
}

// AddReportFlags adds the flags to a command.
func AddReportFlags(cmd *cobra.Command) *ReportFlags {
	r := &ReportFlags{cmd: cmd}

	f := cmd.Flags()
	f.Int32Var(&r.days, "days", 30, "number of days up to and including today or --to, at most 400")
	f.StringVar(&r.from, "from", "", "first `day`, such as 2026-11-15")
	f.StringVar(&r.to, "to", "", "last `day` (default: today)")
	f.StringVar(&r.month, "month", "", "calendar `month`, such as 2026-11")
	f.BoolVar(&r.CSV, "csv", false, "print CSV")

	cmd.MarkFlagsMutuallyExclusive("month", "from", "days")
	cmd.MarkFlagsMutuallyExclusive("month", "to")
	return r
}

// Period checks the flags, and returns the period. The server checks the dates.
func (r *ReportFlags) Period() (Period, error) {
	flags := r.cmd.Flags()
	if asJSON, _ := flags.GetBool("json"); asJSON && r.CSV {
		return Period{}, Usagef("--csv and --json cannot be combined")
	}

	// An unset variable in a script must not bill another period.
	for name, value := range map[string]string{"from": r.from, "to": r.to, "month": r.month} {
		if flags.Changed(name) && value == "" {
			return Period{}, Usagef("--%s is empty", name)
		}
	}

	switch {
	case r.month != "":
		first, err := time.Parse("2006-01", r.month)
		if err != nil {
			return Period{}, Usagef("--month: %q is not a month such as 2026-11", r.month)
		}
		last := first.AddDate(0, 1, -1)
		return Period{StartDate: first.Format(time.DateOnly), EndDate: last.Format(time.DateOnly)}, nil
	case r.from != "":
		return Period{StartDate: r.from, EndDate: r.to}, nil
	}
	return Period{Days: r.days, EndDate: r.to}, nil
}
