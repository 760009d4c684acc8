package cli

import (
	"context"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) usageCommand() *cobra.Command {
	cmd := a.client(&cobra.Command{
		Use:   "usage",
		Short: "Show your tenant's usage of quotas and rate limits",
		Long: `Shows the usage and the remainder of each limit. Rate limits on API calls and vector operations
apply to fixed UTC windows. A tenant that stays below a rate limit accumulates burst capacity, which
REMAINING includes. Capacity that a node has reserved but not used counts as neither used nor
remaining.

--recount recomputes usage from the journals and stored sources, and compares it with the counters.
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
			return usagef("--all requires --recount")
		}
		if *tenant != "" || *all {
			return a.operate(func(ctx context.Context, s *session, out *output, _ []string) error {
				switch {
				case *all:
					return recountAll(ctx, s, out)
				case *count:
					return recountTenant(ctx, s, out, *tenant)
				}
				res, err := call(ctx, s, s.admin.DescribeTenantUsage, &granaryv1.DescribeTenantUsageRequest{Name: *tenant})
				return out.usage(res, res.GetUsage(), err)
			})(cmd, args)
		}
		return a.run(func(ctx context.Context, s *session, out *output, _ []string) error {
			if *count {
				return recount(ctx, s, out)
			}
			res, err := call(ctx, s, s.tenants.GetUsage, &granaryv1.GetUsageRequest{})
			return out.usage(res, res.GetUsage(), err)
		})(cmd, args)
	}
	return cmd
}

// usage prints one line for each limit.
func (o *output) usage(res proto.Message, u *granaryv1.Usage, err error) error {
	return o.show(res, err, func() { o.quotas(u.GetQuotas()) })
}

func (o *output) quotas(quotas []*granaryv1.Quota) {
	var rows [][]cell
	for _, q := range quotas {
		number := o.number
		if q.GetMetric() == "storage_bytes" {
			number = o.bytesText
		}
		left := cell{text: number(q.GetRemaining())}
		if q.GetRemaining() <= 0 {
			left.style = red
		}
		burst := "-"
		if q.GetWindowStart() != nil {
			burst = number(q.GetBurstAvailable())
		}
		row := cells(metricText(q), number(q.GetUsed()), number(q.GetBase()))
		row = append(row, left)
		rows = append(rows, append(row, cells(burst, stamp(q.GetResetTime()))...))
	}
	o.table([]string{"LIMIT", "USED", "QUOTA", "REMAINING", "BURST", "RESETS"}, rows)
}

// metricText names a limit, and the knowledge base it is of if each has its own.
func metricText(q *granaryv1.Quota) string {
	text := strings.ReplaceAll(q.GetMetric(), "_", " ")
	if id := q.GetKnowledgeBase(); id != "" {
		text += " (" + shortKB(id) + ")"
	}
	return text
}

// number prints a count; one beyond all use is no limit.
func (o *output) number(n int64) string {
	if n >= 1<<40 {
		return "unlimited"
	}
	return strconv.FormatInt(n, 10)
}

// waitText says why a document waits, and until when.
func waitText(reason string, until *timestamppb.Timestamp) string {
	text := oneLine(reason)
	if reason == kb.ReasonConcurrencyLimit { // the server reports both causes under this one reason
		text += " (the node is at capacity, or the tenant's concurrency limit is reached; granary usage shows which)"
	}
	if reason == "" || until == nil {
		return text
	}
	return text + ", until " + stamp(until)
}
