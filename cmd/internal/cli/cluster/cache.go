package cluster

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newCacheCmd(a *cmdutil.App) *cobra.Command {
	cmd := cmdutil.Group(&cobra.Command{
		Use:   "cache",
		Short: "Manage the search and query embedding caches",
		Long: `Nodes cache search results and query embeddings in memory and in Redis. Writes never leave stale
results in the cache. A change of model behind an embedding or reranking service is not detected:
invalidate the cache after one.`,
		Example: `  granary cluster cache invalidate`,
	})
	cmd.AddCommand(newCacheInvalidateCmd(a))
	return cmd
}

func newCacheInvalidateCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "invalidate [PATTERN]",
		Short: "Invalidate caches on all nodes and in Redis",
		Long: `PATTERN is "questions" (query embeddings), "answers" (search results) or "answers/KB", where *
matches any characters. Without PATTERN, everything is invalidated. The exit code is 0 only if all
nodes and Redis confirm.`,
		Example: `  granary cluster cache invalidate
  granary cluster cache invalidate questions
  granary cluster cache invalidate 'answers/news-*' --tenant acme`,
		Args: cobra.MaximumNArgs(1),
	}
	tenant := cmd.Flags().String("tenant", "", "invalidate only this tenant's entries")
	cmd.RunE = a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		if cmd.Flags().Changed("tenant") && *tenant == "" {
			// An unset variable in a script must not invalidate the entries of all tenants.
			return cmdutil.Usagef("--tenant is empty; omit it to select all tenants")
		}
		req := &granaryv1.InvalidateCacheRequest{Tenant: *tenant}
		if len(args) > 0 {
			req.Pattern = args[0]
		}
		res, err := cmdutil.Call(ctx, s, s.Cluster.InvalidateCache, req)
		if err = out.Show(res, err, func() { printInvalidated(out, res) }); err != nil {
			return err
		}
		return unreachableCachesError(res)
	})
	return cmd
}

func printInvalidated(o *output.Printer, r *granaryv1.InvalidateCacheResponse) {
	where := fmt.Sprintf("on %d nodes", len(r.GetNodes()))
	if len(r.GetNodes()) == 1 {
		where = "on " + resource.NodeID(r.GetNodes()[0])
	}
	if r.GetSharedCache() == granaryv1.SharedCacheState_SHARED_CACHE_STATE_DROPPED {
		where += " and in Redis"
	}
	o.Printf("invalidated %s; %d entries were in memory\n", where, r.GetValueCount())
}

// unreachableCachesError returns an error that lists the caches that were unreachable, or nil if all confirmed.
func unreachableCachesError(r *granaryv1.InvalidateCacheResponse) error {
	var who []string
	for _, n := range r.GetUnreachableNodes() {
		who = append(who, resource.NodeID(n))
	}
	if r.GetSharedCache() == granaryv1.SharedCacheState_SHARED_CACHE_STATE_UNREACHABLE {
		who = append(who, "Redis")
	}
	if len(who) == 0 {
		return nil
	}
	return &cmdutil.Failure{Message: "cache not invalidated on " + strings.Join(who, ", ") + ": unreachable; try again"}
}
