package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) clusterRelocate() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "relocate TENANT",
		Short: "Move a tenant and its knowledge bases to a node",
		Long: `Pins a tenant to the node given by --to, overriding the partition table. Without --to, it removes
the override.`,
		Example: `  granary cluster relocate acme --to n3
  granary cluster relocate acme`,
		Args: exactArgs("TENANT"),
	}
	to := cmd.Flags().String("to", "", "target node (default: follow the partition table)")
	cmd.RunE = a.operate(func(ctx context.Context, s *session, out *output, args []string) error {
		if cmd.Flags().Changed("to") && *to == "" {
			// A script's empty variable must not move a tenant.
			return usagef("--to is empty; omit it to place the tenant by the partition table")
		}
		res, err := call(ctx, s, s.cluster.RelocateTenant, &granaryv1.RelocateTenantRequest{Tenant: args[0], Node: *to})
		return out.show(res, err, func() {
			if *to == "" {
				out.printf("%s is placed by the partition table\n", shortTenant(args[0]))
				return
			}
			out.printf("%s is placed on %s\n", shortTenant(args[0]), shortNode(*to))
		})
	})
	return cmd
}

func (a *app) clusterRebalance() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rebalance",
		Short: "Move tenants off overloaded and unhealthy nodes",
		Long: `Moves tenants off nodes that are unhealthy or have a load of 0.8 or more. A tenant moves only to a
node with a clearly better score (0.4 locality + 0.4 headroom + 0.2 nearness). Relocated tenants
return when their original node has capacity again. The cluster also rebalances periodically on its
own.`,
		Example: `  granary cluster rebalance --dry-run
  granary cluster rebalance --json | jq '.moves | length'`,
		Args: cobra.NoArgs,
	}
	dryRun := cmd.Flags().Bool("dry-run", false, "show the planned moves without applying them")
	cmd.RunE = a.operate(func(ctx context.Context, s *session, out *output, _ []string) error {
		res, err := call(ctx, s, s.cluster.Rebalance, &granaryv1.RebalanceRequest{DryRun: *dryRun})
		return out.show(res, err, func() {
			if len(res.GetMoves()) == 0 {
				out.notef("nothing to move")
				return
			}
			out.moves(res.GetMoves())
			if *dryRun {
				out.notef("dry run: %d tenants would move", len(res.GetMoves()))
			}
		})
	})
	return cmd
}

func (o *output) moves(moves []*granaryv1.TenantMove) {
	var rows [][]cell
	for _, m := range moves {
		from, to := m.GetFromScore(), m.GetToScore()
		rows = append(rows, cells(shortTenant(m.GetTenant()), dash(shortNode(m.GetFrom())), shortNode(m.GetTo()), m.GetReason(),
			scoreTotalText(from)+" -> "+scoreTotalText(to), scorePartsText(from)+" -> "+scorePartsText(to)))
	}
	o.table([]string{"TENANT", "FROM", "TO", "REASON", "SCORE", "LOCALITY/HEADROOM/NEARNESS"}, rows)
}

func scoreTotalText(s *granaryv1.PlacementScore) string {
	if s == nil {
		return "?"
	}
	return fmt.Sprintf("%.2f", s.GetTotal())
}

func scorePartsText(s *granaryv1.PlacementScore) string {
	if s == nil {
		return "?"
	}
	return fmt.Sprintf("%.2f/%.2f/%.2f", s.GetLocality(), s.GetHeadroom(), s.GetNearness())
}
