package tenant

import (
	"context"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/settings"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewUsageCmd returns the command "granary usage".
func NewUsageCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(&cobra.Command{
		Use:   "usage",
		Short: "Show your tenant's usage of quotas and rate limits",
		Long: `Shows the usage and the remainder of each limit. Rate limits on API calls and vector operations
apply to fixed UTC windows. A tenant that stays below a rate limit accumulates burst capacity, which
REMAINING includes. Nodes and knowledge bases reserve capacity ahead of its use. You can still use
it, but it counts as neither used nor remaining, so a note below the table lists it.

--recount recomputes usage from the journals and source files, and compares it with the counters.
The drift is 0 when no work is in progress.

Operators can pass --tenant to see any tenant, or --recount --all to see every tenant's storage and
drift.`,
		Example: `  granary usage
  granary usage --recount
  granary usage --json | jq -r '.usage.quotas[] | .metric + " " + .used'
  granary usage --tenant acme
  granary usage --recount --tenant acme
  granary usage --recount --all`,
		Args: cobra.NoArgs,
	})
	tenant := cmd.Flags().String("tenant", "", "show this `tenant` (operator only)")
	count := cmd.Flags().Bool("recount", false, "recompute usage and show the drift of each counter")
	all := cmd.Flags().Bool("all", false, "with --recount: all tenants (operator only)")
	cmd.MarkFlagsMutuallyExclusive("tenant", "all")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *all && !*count {
			return cmdutil.Usagef("--all requires --recount")
		}
		if *tenant != "" || *all {
			return a.RunAsOperator(
				func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
					switch {
					case *all:
						return recountAll(ctx, s, out)
					case *count:
						return recountTenant(ctx, s, out, *tenant)
					}
					res, err := cmdutil.Call(
						ctx,
						s,
						s.Admin.DescribeTenantUsage,
						&granaryv1.DescribeTenantUsageRequest{Name: *tenant},
					)
					return showUsage(out, res, res.GetUsage(), err)
				},
			)(
				cmd,
				args,
			)
		}
		return a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			if *count {
				return recount(ctx, s, out)
			}
			res, err := cmdutil.Call(ctx, s, s.Tenants.GetUsage, &granaryv1.GetUsageRequest{})
			return showUsage(out, res, res.GetUsage(), err)
		})(cmd, args)
	}

	cmd.AddCommand(newUsageReportCmd(a))
	return cmd
}

// showUsage prints one line for each limit.
func showUsage(o *output.Printer, res proto.Message, u *granaryv1.Usage, err error) error {
	return o.Show(res, err, func() {
		printQuotas(o, u.GetQuotas())
		explainReservations(o, u.GetQuotas())
		if u.GetAttachmentBytes() > 0 {
			o.Notef("note: attachments take %s of the remaining storage bytes", o.Size(u.GetAttachmentBytes()))
		}
	})
}

// explainReservations accounts for the capacity that is neither used nor remaining. It writes notes instead of a
// column, because scripts read the table by position.
func explainReservations(o *output.Printer, quotas []*granaryv1.Quota) {
	var lines []string
	for _, q := range quotas {
		reserved := q.GetGrantedUnused()
		if reserved == 0 || q.GetBase() >= settings.Unlimited {
			continue
		}

		text := o.Number(reserved) + ", held by nodes for your next requests"
		switch q.GetMetric() {
		case "storage_bytes":
			text = o.Size(reserved) + ", held by knowledge bases for uploads, and released when another needs it"
		case "concurrent_processing":
			text = o.Number(reserved) + ", held by nodes for your next documents"
		}
		lines = append(lines, metricText(q)+": "+text)
	}

	if len(lines) > 0 {
		o.Notef("note: REMAINING leaves out these reservations, which you can still use:")
		o.Notef("  %s", strings.Join(lines, "\n  "))
	}
}

func printQuotas(o *output.Printer, quotas []*granaryv1.Quota) {
	var rows [][]output.Cell
	for _, q := range quotas {
		number := o.Number
		if q.GetMetric() == "storage_bytes" {
			number = o.Size
		}
		left := output.Cell{Text: number(q.GetRemaining())}
		if q.GetWindowStart() != nil && q.GetBase() >= settings.Unlimited {
			left.Text = number(q.GetBase())
		} else if q.GetRemaining() <= 0 {
			left.Style = output.Red
		}
		burst := "-"
		if q.GetWindowStart() != nil {
			burst = number(q.GetBurstAvailable())
		}
		row := output.Cells(metricText(q), number(q.GetUsed()), number(q.GetBase()))
		row = append(row, left)
		rows = append(rows, append(row, output.Cells(burst, output.Time(q.GetResetTime()))...))
	}
	o.Table([]string{"LIMIT", "USED", "QUOTA", "REMAINING", "BURST", "RESETS"}, rows)
}

// metricText formats the name of a limit, with its knowledge base if it has one.
func metricText(q *granaryv1.Quota) string {
	text := strings.ReplaceAll(q.GetMetric(), "_", " ")
	if id := q.GetKnowledgeBase(); id != "" {
		text += " (" + resource.KBID(id) + ")"
	}
	return text
}
