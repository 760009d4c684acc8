// Package cluster implements "granary cluster", the operator's commands.
package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewCmd returns the command "granary cluster".
func NewCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithCredentialFlags(cmdutil.Group(&cobra.Command{
		Use:   "cluster",
		Short: "Inspect and manage the cluster (operator)",
		Long: `Shows membership, placement and health, and moves tenants between nodes. Any node can answer for the
whole cluster. These commands require an operator token ("granary token issue --operator").`,
		Example: `  granary cluster nodes
  granary cluster placement kb/handbook --tenant acme
  granary cluster drain n2 --wait
  granary cluster health || echo "cluster is unhealthy"`,
	}), cmdutil.OperatorCredential())
	cmd.AddCommand(
		newNodesCmd(a),
		newViewCmd(a),
		newPlacementCmd(a),
		newActivationsCmd(a),
		newTopCmd(a),
		newHealthCmd(a),
		newAdviseCmd(a),
		newReportCmd(a),
		newUpgradeCmd(a),
		newScalingPlanCmd(a),
		newScalingBacktestCmd(a),
		newDrainCmd(a),
		newRelocateCmd(a),
		newRebalanceCmd(a),
		newDeadLettersCmd(a),
		newRetryCmd(a),
		newResumeCmd(a),
		newAcknowledgeRewindCmd(a),
		newRepairVectorsCmd(a),
		newCacheCmd(a),
		newKeysCmd(a),
		newBucketCmd(a),
	)
	return cmd
}

func newNodesCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "nodes",
		Short: "List nodes with their state, load and health",
		Long: `Lists the cluster's nodes. Only hosts own partitions: a running gateway without that role is ROUTING,
and a host that has not joined is ABSENT. LEASE is the time since the node last renewed its lease.
LOAD is 0 when idle, 1 at full utilization, and above 1 when work is queuing. GRAINS counts the
active virtual actors: tenants and knowledge bases in memory.

--json adds versions, all addresses and process start times. Its state is that in the membership
view, where gateways and workers are NODE_STATE_ABSENT.`,
		Example: `  granary cluster nodes
  granary cluster nodes --json | jq -r '.nodes[] | select(.healthy | not) | .name'`,
		Args: cobra.NoArgs,
		RunE: a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			all, err := listNodes(ctx, s)
			return out.Show(all, err, func() { printNodes(out, all.GetNodes()) })
		}),
	}
}

func listNodes(ctx context.Context, s *cmdutil.Session) (*granaryv1.ListNodesResponse, error) {
	return cmdutil.ListAll(ctx, s, s.Cluster.ListNodes, &granaryv1.ListNodesRequest{PageSize: cmdutil.PageSize})
}

// printNodes prints a table of nodes. A terminal may truncate their problems, which "cluster health" shows in
// full.
func printNodes(o *output.Printer, nodes []*granaryv1.Node) {
	var rows [][]output.Cell
	for _, n := range nodes {
		name := output.Cell{Text: resource.NodeID(n.GetName())}
		if n.GetSelf() {
			name.Style = output.Bold
		}
		row := []output.Cell{name, stateCell(n)}
		row = append(
			row,
			output.Cells(
				gossipText(n.GetGossip()),
				output.Dash(n.GetZone()),
				output.Dash(strings.Join(n.GetRoles(), ",")),
				fmt.Sprintf("%.2f", n.GetLoad()),
				fmt.Sprint(n.GetPartitions()),
				fmt.Sprint(n.GetActivations()),
				output.Dash(output.ShortDuration(n.GetLeaseAge())),
				output.Dash(n.GetApiAddress()),
			)...)
		rows = append(rows, append(row, healthCell(n)))
	}
	o.Table(
		[]string{"NAME", "STATE", "GOSSIP", "ZONE", "ROLES", "LOAD", "PARTITIONS", "GRAINS", "LEASE", "API", "HEALTH"},
		rows,
	)
}

// stateCell shows a node's state in the view. Only hosts are members, so a worker or a gateway is not missing from it.
func stateCell(n *granaryv1.Node) output.Cell {
	roles := n.GetRoles()
	isOnlyGateway := slices.Contains(roles, "gateway") && !slices.Contains(roles, "host")

	switch {
	case slices.Equal(roles, []string{"worker"}):
		return output.Cell{Text: "-"}
	case isOnlyGateway && n.GetPartitions() == 0 && n.GetGossip() == granaryv1.GossipState_GOSSIP_STATE_ALIVE:
		return output.Cell{Text: "ROUTING", Style: output.Green}
	case isOnlyGateway && n.GetState() == granaryv1.NodeState_NODE_STATE_ABSENT:
		return output.Cell{Text: "-"}
	}
	return output.Cell{Text: output.Enum(n.GetState()), Style: nodeStateStyle(n.GetState())}
}

func healthCell(n *granaryv1.Node) output.Cell {
	switch {
	case !n.GetHealthy():
		return output.Cell{Text: cmp.Or(strings.Join(n.GetProblems(), "; "), "unhealthy"), Style: output.Red}
	case n.GetState() == granaryv1.NodeState_NODE_STATE_DEAD:
		// The API repeats what the node last reported about itself.
		return output.Cell{Text: "-"}
	}
	return output.Cell{Text: "ok", Style: output.Green}
}

func newViewCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "view",
		Short: "Show the membership view that determines placement",
		Long: `Shows the view: the database record that lists the members and determines which node owns each
tenant and knowledge base.`,
		Example: `  granary cluster view
  granary cluster view --json | jq .view.overrides`,
		Args: cobra.NoArgs,
		RunE: a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			res, err := cmdutil.Call(ctx, s, s.Cluster.GetView, &granaryv1.GetViewRequest{})
			return out.Show(res, err, func() { printView(out, res.GetView()) })
		}),
	}
}

func printView(o *output.Printer, v *granaryv1.ClusterView) {
	moving := "no"
	if v.GetRound() > 0 {
		moving = fmt.Sprintf("step %d of %d", v.GetRound(), v.GetRoundCount())
	}
	o.Pairs(nil, [][2]string{
		{"version", fmt.Sprint(v.GetVersion())},
		{"committed", output.Time(v.GetCommitTime())},
		{"moving partitions", moving},
		{"fingerprint", v.GetFingerprint()},
	})
	var members [][]output.Cell
	for _, m := range v.GetMembers() {
		members = append(members, append([]output.Cell{{Text: resource.NodeID(m.GetNode())}, {
			Text:  output.Enum(m.GetState()),
			Style: nodeStateStyle(m.GetState()),
		}},
			output.Cells(output.Dash(m.GetZone()), output.Dash(m.GetAddress()), m.GetId())...))
	}
	o.Section([]string{"NODE", "STATE", "ZONE", "ADDRESS", "ID"}, members)
	var overrides [][]output.Cell
	for _, r := range v.GetOverrides() {
		by := "operator"
		if r.GetAutomatic() {
			by = "load"
		}
		subject := subjectText(r.GetTenant(), r.GetKnowledgeBase())
		overrides = append(overrides, output.Cells(subject, resource.NodeID(r.GetNode()), by))
	}
	o.Section([]string{"RELOCATED TENANT", "NODE", "BY"}, overrides)
}

func newHealthCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "health",
		Short: "Check cluster health; exit with 1 unless it is OK",
		Long: `Prints the cluster's state and the reasons for it: OK, DEGRADED (all requests are served, with
reduced capacity or features) or UNAVAILABLE (some requests are not served). It also lists circuit
breakers that are not closed: calls to those services are suspended until the next retry. The exit
code is 0 only for OK.`,
		Example: `  granary cluster health
  granary cluster health --json | jq -r '.health.problems[].reason'`,
		Args: cobra.NoArgs,
		RunE: a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			res, err := cmdutil.Call(ctx, s, s.Cluster.GetClusterHealth, &granaryv1.GetClusterHealthRequest{})
			err = out.Show(res, err, func() { printHealth(out, res.GetHealth()) })
			if state := res.GetHealth().GetState(); err == nil && state != granaryv1.HealthState_HEALTH_STATE_OK {
				return &cmdutil.Failure{Message: "the cluster is " + output.Enum(state)}
			}
			return err
		}),
	}
}

func printHealth(o *output.Printer, h *granaryv1.ClusterHealth) {
	o.Printf("%s  %d active nodes, view %d\n", o.Paint(healthStyle(h.GetState()), output.Enum(h.GetState())),
		h.GetActiveMembers(), h.GetViewVersion())
	var rows [][]output.Cell
	for _, p := range h.GetProblems() {
		count := "-"
		if p.GetCount() > 0 {
			count = fmt.Sprint(p.GetCount())
		}
		rows = append(rows, append([]output.Cell{{Text: output.Enum(p.GetState()), Style: healthStyle(p.GetState())}},
			output.Cells(p.GetReason(), output.Dash(resource.NodeID(p.GetNode())), count, p.GetMessage())...))
	}
	o.Section([]string{"STATE", "REASON", "NODE", "COUNT", "MESSAGE"}, rows)
	rows = nil
	for _, b := range h.GetBreakers() {
		rows = append(
			rows,
			append(output.Cells(b.GetService()+":"+b.GetOperation(), output.Dash(resource.NodeID(b.GetNode()))),
				append(
					[]output.Cell{{Text: output.Enum(b.GetState()), Style: output.Yellow}},
					output.Cells(
						output.Time(b.GetSinceTime()),
						output.Time(b.GetNextTryTime()),
						output.Dash(b.GetLastFailure()),
					)...)...),
		)
	}
	o.Section([]string{"BREAKER", "NODE", "STATE", "SINCE", "NEXT RETRY", "LAST FAILURE"}, rows)
}

func nodeStateStyle(s granaryv1.NodeState) output.Style {
	switch s {
	case granaryv1.NodeState_NODE_STATE_LIVE:
		return output.Green
	case granaryv1.NodeState_NODE_STATE_DEAD:
		return output.Red
	case granaryv1.NodeState_NODE_STATE_LEFT, granaryv1.NodeState_NODE_STATE_ABSENT:
		return output.Dim
	default:
		return output.Yellow
	}
}

func gossipText(s granaryv1.GossipState) string {
	if s == granaryv1.GossipState_GOSSIP_STATE_UNSPECIFIED {
		return "-"
	}
	return output.Enum(s)
}

func healthStyle(s granaryv1.HealthState) output.Style {
	switch s {
	case granaryv1.HealthState_HEALTH_STATE_OK:
		return output.Green
	case granaryv1.HealthState_HEALTH_STATE_DEGRADED:
		return output.Yellow
	default:
		return output.Red
	}
}
