package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// grainPrefix is how a knowledge base is written among grains: kb/NAME.
	grainPrefix = "kb/"
	// devTenant is the tenant of a development server.
	devTenant = "dev"
	// activationLimit is how many activations are shown unless more are asked for.
	activationLimit = 1000
)

// grainKB is the resource name of a knowledge base given as kb/NAME, by name or by id.
func grainKB(arg string) string { return kbName(strings.TrimPrefix(arg, grainPrefix)) }

// grainDoc is the resource name of a document given as kb/NAME/DOC or by name.
func grainDoc(arg string) (string, error) {
	if strings.HasPrefix(arg, kbPrefix) {
		return arg, nil
	}
	rest, ok := strings.CutPrefix(arg, grainPrefix)
	kb, doc, found := strings.Cut(rest, "/")
	if !ok || !found || kb == "" || doc == "" {
		return "", usagef("%s: expected kb/NAME/DOC", arg)
	}
	return docName(kb, doc), nil
}

// shortGrain is a document as grainDoc reads it.
func shortGrain(doc string) string {
	return grainPrefix + strings.Replace(strings.TrimPrefix(doc, kbPrefix), docInfix, "/", 1)
}

// tenantFlag adds --tenant. Whoever operates a development server may leave it out.
func tenantFlag(cmd *cobra.Command) func(*session) (string, error) {
	tenant := cmd.Flags().String("tenant", "", "tenant name (default: dev, with a development server's token)")
	return func(s *session) (string, error) {
		switch {
		case *tenant != "":
			return *tenant, nil
		case s.token.dev:
			return devTenant, nil
		}
		return "", usagef("--tenant is required: an operator token has no tenant")
	}
}

func (a *app) clusterPlacement() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "placement [kb/NAME]",
		Short: "Show which node owns a knowledge base or tenant",
		Long: `Shows the node that the view assigns a knowledge base to, and the node that the store currently
accepts its writes from. Without kb/NAME, it shows the tenant's own placement. Names that do not
exist yet have a placement too.`,
		Example: `  granary cluster placement kb/handbook --tenant acme
  granary cluster placement --tenant acme --json | jq -r .placement.node`,
		Args: cobra.MaximumNArgs(1),
	}
	tenant := tenantFlag(cmd)
	cmd.RunE = a.operate(func(ctx context.Context, s *session, out *output, args []string) error {
		req := &granaryv1.GetPlacementRequest{}
		var err error
		if req.Tenant, err = tenant(s); err != nil {
			return err
		}
		if len(args) > 0 {
			req.KnowledgeBase = grainKB(args[0])
		}
		res, err := call(ctx, s, s.cluster.GetPlacement, req)
		return out.show(res, err, func() { out.placement(res.GetPlacement()) })
	})
	return cmd
}

func (o *output) placement(p *granaryv1.Placement) {
	by := "partition table"
	if p.GetOverridden() {
		by = "tenant relocation; the partition table assigns " + shortNode(p.GetTableNode())
	}
	active := "unknown (the node is unreachable)"
	if p.Active != nil {
		active = yesNo(p.GetActive())
	}
	holder := "none"
	if p.GetHolder() != "" {
		holder = fmt.Sprintf("%s (epoch %d)", p.GetHolder(), p.GetEpoch())
	}
	since := fmt.Sprintf("view %d", p.GetSinceVersion())
	if p.GetSinceTime() != nil {
		since += ", " + stamp(p.GetSinceTime())
	}
	o.pairs(map[string]style{"node": cyan}, [][2]string{
		{"tenant", shortTenant(p.GetTenant())},
		{"knowledge base", shortKB(p.GetKnowledgeBase())},
		{"node", shortNode(p.GetNode())},
		{"placed by", by},
		{"partition", fmt.Sprintf("%d of %d", p.GetPartition(), p.GetPartitionCount())},
		{"placed since", since},
		{"active", active},
		{"current writer", holder},
		{"view", fmt.Sprint(p.GetViewVersion())},
	})
}

func (a *app) clusterActivations() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "activations",
		Short: "List the knowledge bases and tenants loaded in memory",
		Long: `Lists active grains (virtual actors) by node. QUEUED counts the calls waiting in a grain's mailbox,
PENDING the calls in progress. The list is not a consistent snapshot: entries may be missing or
stale.`,
		Example: `  granary cluster activations --node n2
  granary cluster activations --tenant acme --limit 0 --json | jq '.activations | length'`,
		Args: cobra.NoArgs,
	}
	node := cmd.Flags().String("node", "", "filter by node")
	tenant := cmd.Flags().String("tenant", "", "filter by tenant")
	limit := cmd.Flags().Int("limit", activationLimit, "maximum number of entries; 0 shows all")
	cmd.RunE = a.operate(func(ctx context.Context, s *session, out *output, _ []string) error {
		if *limit < 0 {
			return usagef("--limit must not be negative")
		}
		all, err := s.activations(ctx, &granaryv1.ListActivationsRequest{Node: *node, Tenant: *tenant}, *limit)
		if err != nil {
			return err
		}
		err = out.show(all, nil, func() { out.activations(all.GetActivations()) })
		if all.GetNextPageToken() != "" {
			out.notef("showing the first %d; use --limit 0 to show all", *limit)
		}
		for _, n := range all.GetUnreachableNodes() {
			out.notef("node %s is unreachable: its activations are not listed", shortNode(n))
		}
		return err
	})
	return cmd
}

// activations reads pages until there are limit entries; 0 reads all.
func (s *session) activations(ctx context.Context, req *granaryv1.ListActivationsRequest, limit int) (*granaryv1.ListActivationsResponse, error) {
	all := &granaryv1.ListActivationsResponse{}
	size := func() int32 {
		if limit == 0 {
			return listPage
		}
		return int32(min(listPage, limit-len(all.GetActivations())))
	}
	silent := map[string]bool{}
	req.PageSize = size()
	for page, err := range pages(ctx, s, s.cluster.ListActivations, req) {
		if err != nil {
			return nil, err
		}
		all.Activations = append(all.Activations, page.GetActivations()...)
		for _, n := range page.GetUnreachableNodes() {
			if !silent[n] {
				silent[n] = true
				all.UnreachableNodes = append(all.UnreachableNodes, n)
			}
		}
		if req.PageSize = size(); req.PageSize <= 0 {
			all.NextPageToken = page.GetNextPageToken()
			break
		}
	}
	return all, nil
}

func (o *output) activations(list []*granaryv1.Activation) {
	var rows [][]cell
	for _, g := range list {
		id, state := g.GetKind()+"/"+g.GetId(), cell{"active", green}
		if g.GetStopping() {
			state = cell{"stopping", yellow}
		}
		rows = append(rows, append(cells(shortNode(g.GetNode()), shortTenant(g.GetTenant()), id, stamp(g.GetStartTime()),
			dash(shortDuration(g.GetIdle())), fmt.Sprint(g.GetQueued()), fmt.Sprint(g.GetPending()), fmt.Sprint(g.GetServed())), state))
	}
	o.list("no activations", []string{"NODE", "TENANT", "GRAIN", "SINCE", "IDLE", "QUEUED", "PENDING", "SERVED", "STATE"}, rows)
}
