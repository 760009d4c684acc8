package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	nodePrefix   = "nodes/"
	tenantPrefix = "tenants/"
)

func shortNode(name string) string { return strings.TrimPrefix(name, nodePrefix) }

func shortTenant(name string) string { return strings.TrimPrefix(name, tenantPrefix) }

func (a *app) clusterCommand() *cobra.Command {
	cmd := a.clientWith(a.group(&cobra.Command{
		Use:   "cluster",
		Short: "Inspect and manage the cluster (operator)",
		Long: `Shows membership, placement and health, and moves tenants between nodes. Any node can answer for the
whole cluster. These commands require an operator token ("granary token issue --operator").`,
		Example: `  granary cluster nodes
  granary cluster placement kb/handbook --tenant acme
  granary cluster drain n2 --wait
  granary cluster health || echo "cluster is unhealthy"`,
	}), operatorCredential())
	cmd.AddCommand(a.clusterNodes(), a.clusterView(), a.clusterPlacement(), a.clusterActivations(), a.clusterHealth(), a.clusterAdvise(), a.clusterReport(), a.clusterUpgrade(), a.clusterScalingPlan(), a.clusterScalingBacktest(),
		a.clusterDrain(), a.clusterRelocate(), a.clusterRebalance(), a.clusterDeadLetters(), a.clusterRetry(),
		a.clusterResume(), a.clusterAcknowledgeRewind(), a.clusterCache(), a.clusterKeys(), a.clusterBucket())
	return cmd
}

// operate wraps a command of the operator.
func (a *app) operate(body clientRun) func(*cobra.Command, []string) error {
	return a.runWith(operatorCredential(), body)
}

func (a *app) clusterNodes() *cobra.Command {
	return &cobra.Command{
		Use:   "nodes",
		Short: "List nodes with their state, load and health",
		Long: `Lists the cluster's members, and nodes known only through gossip (ABSENT). LEASE is the time since
the node last renewed its lease. LOAD is 0 when idle, 1 at full utilization, and above 1 when work
is queuing. GRAINS counts the active virtual actors: tenants and knowledge bases in memory. --json
adds versions, all addresses and process start times.`,
		Example: `  granary cluster nodes
  granary cluster nodes --json | jq -r '.nodes[] | select(.healthy | not) | .name'`,
		Args: cobra.NoArgs,
		RunE: a.operate(func(ctx context.Context, s *session, out *output, _ []string) error {
			all, err := s.nodes(ctx)
			return out.show(all, err, func() { out.nodes(all.GetNodes()) })
		}),
	}
}

// nodes reads all nodes.
func (s *session) nodes(ctx context.Context) (*granaryv1.ListNodesResponse, error) {
	return listAll(ctx, s, s.cluster.ListNodes, &granaryv1.ListNodesRequest{PageSize: listPage})
}

// nodes prints a table. Where a terminal cuts what is wrong with a node, cluster health has all of it.
func (o *output) nodes(nodes []*granaryv1.Node) {
	var rows [][]cell
	for _, n := range nodes {
		name := cell{text: shortNode(n.GetName())}
		if n.GetSelf() {
			name.style = bold
		}
		health := cell{"ok", green}
		if !n.GetHealthy() {
			health = cell{cmp.Or(strings.Join(n.GetProblems(), "; "), "unhealthy"), red}
		}
		row := []cell{name, {enumText(n.GetState()), nodeStateStyle(n.GetState())}}
		row = append(row, cells(gossipText(n.GetGossip()), dash(n.GetZone()), dash(strings.Join(n.GetRoles(), ",")),
			fmt.Sprintf("%.2f", n.GetLoad()), fmt.Sprint(n.GetPartitions()), fmt.Sprint(n.GetActivations()),
			dash(shortDuration(n.GetLeaseAge())), dash(n.GetApiAddress()))...)
		rows = append(rows, append(row, health))
	}
	o.table([]string{"NAME", "STATE", "GOSSIP", "ZONE", "ROLES", "LOAD", "PARTITIONS", "GRAINS", "LEASE", "API", "HEALTH"}, rows)
}

func (a *app) clusterView() *cobra.Command {
	return &cobra.Command{
		Use:   "view",
		Short: "Show the membership view that determines placement",
		Long: `Shows the view: the database record that lists the members and determines which node owns each
tenant and knowledge base.`,
		Example: `  granary cluster view
  granary cluster view --json | jq .view.overrides`,
		Args: cobra.NoArgs,
		RunE: a.operate(func(ctx context.Context, s *session, out *output, _ []string) error {
			res, err := call(ctx, s, s.cluster.GetView, &granaryv1.GetViewRequest{})
			return out.show(res, err, func() { out.view(res.GetView()) })
		}),
	}
}

func (o *output) view(v *granaryv1.ClusterView) {
	moving := "no"
	if v.GetRound() > 0 {
		moving = fmt.Sprintf("step %d of %d", v.GetRound(), v.GetRoundCount())
	}
	o.pairs(nil, [][2]string{
		{"version", fmt.Sprint(v.GetVersion())},
		{"committed", stamp(v.GetCommitTime())},
		{"moving partitions", moving},
		{"fingerprint", v.GetFingerprint()},
	})
	var members [][]cell
	for _, m := range v.GetMembers() {
		members = append(members, append([]cell{{text: shortNode(m.GetNode())}, {enumText(m.GetState()), nodeStateStyle(m.GetState())}},
			cells(dash(m.GetZone()), dash(m.GetAddress()), m.GetId())...))
	}
	o.section([]string{"NODE", "STATE", "ZONE", "ADDRESS", "ID"}, members)
	var overrides [][]cell
	for _, r := range v.GetOverrides() {
		by := "operator"
		if r.GetAutomatic() {
			by = "load"
		}
		overrides = append(overrides, cells(shortTenant(r.GetTenant()), shortNode(r.GetNode()), by))
	}
	o.section([]string{"RELOCATED TENANT", "NODE", "BY"}, overrides)
}

// section prints a table below an empty line, and nothing when there are no rows.
func (o *output) section(header []string, rows [][]cell) {
	if len(rows) == 0 {
		return
	}
	o.printf("\n")
	o.table(header, rows)
}

func (a *app) clusterHealth() *cobra.Command {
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
		RunE: a.operate(func(ctx context.Context, s *session, out *output, _ []string) error {
			res, err := call(ctx, s, s.cluster.GetClusterHealth, &granaryv1.GetClusterHealthRequest{})
			err = out.show(res, err, func() { out.health(res.GetHealth()) })
			if state := res.GetHealth().GetState(); err == nil && state != granaryv1.HealthState_HEALTH_STATE_OK {
				return &failure{message: "the cluster is " + enumText(state)}
			}
			return err
		}),
	}
}

func (o *output) health(h *granaryv1.ClusterHealth) {
	o.printf("%s  %d active nodes, view %d\n", o.paint(healthStyle(h.GetState()), enumText(h.GetState())),
		h.GetActiveMembers(), h.GetViewVersion())
	var rows [][]cell
	for _, p := range h.GetProblems() {
		count := "-"
		if p.GetCount() > 0 {
			count = fmt.Sprint(p.GetCount())
		}
		rows = append(rows, append([]cell{{enumText(p.GetState()), healthStyle(p.GetState())}},
			cells(p.GetReason(), dash(shortNode(p.GetNode())), count, p.GetMessage())...))
	}
	o.section([]string{"STATE", "REASON", "NODE", "COUNT", "MESSAGE"}, rows)
	rows = nil
	for _, b := range h.GetBreakers() {
		rows = append(rows, append(cells(b.GetService()+":"+b.GetOperation(), dash(shortNode(b.GetNode()))),
			append([]cell{{enumText(b.GetState()), yellow}},
				cells(stamp(b.GetSinceTime()), stamp(b.GetNextTryTime()), dash(b.GetLastFailure()))...)...))
	}
	o.section([]string{"BREAKER", "NODE", "STATE", "SINCE", "NEXT RETRY", "LAST FAILURE"}, rows)
}

func nodeStateStyle(s granaryv1.NodeState) style {
	switch s {
	case granaryv1.NodeState_NODE_STATE_LIVE:
		return green
	case granaryv1.NodeState_NODE_STATE_DEAD:
		return red
	case granaryv1.NodeState_NODE_STATE_LEFT, granaryv1.NodeState_NODE_STATE_ABSENT:
		return dim
	default:
		return yellow
	}
}

func gossipText(s granaryv1.GossipState) string {
	if s == granaryv1.GossipState_GOSSIP_STATE_UNSPECIFIED {
		return "-"
	}
	return enumText(s)
}

func healthStyle(s granaryv1.HealthState) style {
	switch s {
	case granaryv1.HealthState_HEALTH_STATE_OK:
		return green
	case granaryv1.HealthState_HEALTH_STATE_DEGRADED:
		return yellow
	default:
		return red
	}
}

// dash stands where a table has nothing to say, so that columns can be counted.
func dash(text string) string { return cmp.Or(text, "-") }

// shortDuration prints a duration as people read it, "" when it is unknown.
func shortDuration(d *durationpb.Duration) string {
	if d == nil {
		return ""
	}
	t := d.AsDuration()
	if t < time.Minute {
		return t.Round(100 * time.Millisecond).String()
	}
	return t.Round(time.Second).String()
}
