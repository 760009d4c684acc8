package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// topRows is how many knowledge bases are listed. Each node reports at least that many of its largest.
const topRows = 20

// hostedBase is a knowledge base on a node.
type hostedBase struct {
	*granaryv1.KnowledgeBaseResources
	node string
}

// topOrders has the values of --sort.
var topOrders = map[string]func(hostedBase) float64{
	"cpu":    func(k hostedBase) float64 { return k.GetCpuCores() },
	"memory": func(k hostedBase) float64 { return float64(max(k.GetIndexBytes(), k.GetWorkingSetBytes())) },
}

func newTopCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "top",
		Short: "List the knowledge bases that use the most CPU time and memory",
		Long: `Shows the index memory of each node, and the 20 largest knowledge bases. It works on a single server
too. CORES is an average over the last 15 to 30 seconds. WORKING SET is the memory that the indexes
which were used in the last minute need, including evicted ones. RELOADS counts how often in that
minute an index was loaded again or refused for lack of memory. Replicas count in neither. If there are
any, a third table has their state and their lag.`,
		Example: `  granary cluster top
  granary cluster top --sort memory
  granary cluster top --json | jq '.nodes[].resources'`,
		Args: cobra.NoArgs,
	}
	order := cmd.Flags().String("sort", "cpu", "order of the knowledge bases: cpu or memory")
	orders := cobra.FixedCompletions([]string{"cpu", "memory"}, cobra.ShellCompDirectiveNoFileComp)
	_ = cmd.RegisterFlagCompletionFunc("sort", orders)

	cmd.RunE = a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		size := topOrders[*order]
		if size == nil {
			return cmdutil.Usagef("--sort %s: expected cpu or memory", *order)
		}

		res, err := cmdutil.Call(ctx, s, s.Cluster.GetClusterMap, &granaryv1.GetClusterMapRequest{})
		return out.Show(res, err, func() {
			printNodeResources(out, res.GetNodes())
			printLargest(out, res.GetNodes(), size)
			printReplicas(out, res.GetNodes())
		})
	})
	return cmd
}

func printNodeResources(o *output.Printer, nodes []*granaryv1.MappedNode) {
	var rows [][]output.Cell
	for _, n := range nodes {
		name, r := resource.NodeID(n.GetNode().GetName()), n.GetResources()
		if r == nil {
			rows = append(rows, output.Cells(name, "-", "-", "-", "-", "-"))
			continue
		}

		reloads := output.Cell{Text: fmt.Sprint(r.GetRecentReloads())}
		if r.GetThrashing() {
			reloads = output.Cell{Text: reloads.Text + " (thrashing)", Style: output.Red}
		}

		row := output.Cells(
			name,
			fmt.Sprintf("%.2f", n.GetNode().GetLoad()),
			o.Size(r.GetIndexBytes()),
			o.Size(r.GetWorkingSetBytes()),
			o.Size(r.GetIndexLimitBytes()),
		)
		rows = append(rows, append(row, reloads))
	}
	o.Table([]string{"NODE", "LOAD", "INDEXES", "WORKING SET", "LIMIT", "RELOADS"}, rows)
}

func printLargest(o *output.Printer, nodes []*granaryv1.MappedNode, size func(hostedBase) float64) {
	var all []hostedBase
	for _, n := range nodes {
		for _, k := range n.GetResources().GetKnowledgeBases() {
			node := resource.NodeID(n.GetNode().GetName())
			if isReplica(nodes, k, n.GetNode().GetName()) {
				node += " (replica)"
			}
			all = append(all, hostedBase{k, node})
		}
	}
	slices.SortStableFunc(all, func(a, b hostedBase) int { return cmp.Compare(size(b), size(a)) })

	var rows [][]output.Cell
	for _, k := range all[:min(len(all), topRows)] {
		rows = append(rows, output.Cells(
			subjectText(k.GetTenant(), k.GetKnowledgeBase()),
			k.node,
			fmt.Sprintf("%.2f", k.GetCpuCores()),
			o.Size(k.GetIndexBytes()),
			o.Size(k.GetWorkingSetBytes()),
			fmt.Sprint(k.GetRecentReloads()),
		))
	}
	o.Section([]string{"KNOWLEDGE BASE", "NODE", "CORES", "INDEX", "WORKING SET", "RELOADS"}, rows)
}

// isReplica reports whether a node has a replica of a knowledge base.
func isReplica(owners []*granaryv1.MappedNode, k *granaryv1.KnowledgeBaseResources, node string) bool {
	for _, owner := range owners {
		for _, set := range owner.GetResources().GetReplicaSets() {
			if set.GetTenant() == k.GetTenant() && set.GetKnowledgeBase() == k.GetKnowledgeBase() {
				return slices.ContainsFunc(
					set.GetReplicas(),
					func(r *granaryv1.Replica) bool { return r.GetNode() == node },
				)
			}
		}
	}
	return false
}

func printReplicas(o *output.Printer, nodes []*granaryv1.MappedNode) {
	var rows [][]output.Cell
	for _, owner := range nodes {
		for _, set := range owner.GetResources().GetReplicaSets() {
			for _, r := range set.GetReplicas() {
				rows = append(rows, output.Cells(
					subjectText(set.GetTenant(), set.GetKnowledgeBase()),
					resource.NodeID(owner.GetNode().GetName()),
					resource.NodeID(r.GetNode()),
					output.ReplicaState(r),
					output.Dash(output.ReplicaLag(r)),
					fmt.Sprint(r.GetSearchCount()),
					o.Size(r.GetIndexBytes()),
				))
			}
		}
	}
	o.Section([]string{"KNOWLEDGE BASE", "OWNER", "REPLICA", "STATE", "LAG", "SEARCHES", "INDEX"}, rows)
}

// subjectText formats a tenant, or one of its knowledge bases as TENANT/NAME.
func subjectText(tenant, knowledgeBase string) string {
	if knowledgeBase == "" {
		return resource.TenantID(tenant)
	}
	return resource.TenantID(tenant) + "/" + resource.KBID(knowledgeBase)
}
