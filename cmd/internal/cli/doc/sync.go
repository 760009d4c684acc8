package doc

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/connector"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewSyncCmd returns the command "granary sync".
func NewSyncCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(&cobra.Command{
		Use:   "sync KB SOURCE...",
		Short: "Sync folders and websites into a knowledge base",
		Long: `For a folder, sync adds new files, creates a new version for each edited file, tracks moved files,
and deletes the documents of removed files. It uploads only new and edited files. If it is
interrupted, run it again to resume.

For a website, the server reads the sitemap or follows links, then adds, updates and deletes
documents to match the pages. The URL can point to a section of the site or to a sitemap. Use
--every to recrawl on a schedule. An access rule applies to all its pages immediately, and later
syncs keep it unless you pass another or --no-rule.

If a sync would delete or blank more than half of the documents of a folder or website, for example
because a disk is not mounted, it keeps them unless you pass --force.`,
		Example: `  granary sync handbook ./docs --dry-run
  granary sync handbook ./docs --wait
  granary sync handbook . --origin https://git.example.com/handbook   # same documents from any checkout
  granary sync handbook https://docs.example.com/ --every 24h
  granary sync handbook https://hr.example.com/ --allow group:hr`,
		Args: cmdutil.MinArgs("KB", "SOURCE"),
	})
	o := addOptions{prune: true}
	o.flags(cmd.Flags())
	var f connector.SiteFlags
	f.Add(cmd, &o.access)
	a.AddWideningFlag(cmd)
	cmd.RunE = runSync(a, &o, &f)
	return cmd
}

// plan decides what to do with each source.
func (ad *adder) plan(ctx context.Context, set *sourceSet) (*plan, error) {
	p := &planner{
		session: ad.session,
		kb:      ad.kb,
		set:     set,
		forceUpload: ad.options.mediaType != "" ||
			ad.template.GetOnDuplicate() != granaryv1.OnDuplicate_ON_DUPLICATE_RETURN,
	}
	todo, err := p.plan(ctx)
	if err != nil {
		return nil, err
	}
	if !ad.options.prune {
		todo.missing = nil
	}

	if ad.options.prune && !ad.options.force {
		for _, folder := range set.roots {
			if err := p.checkLoss(folder, todo); err != nil {
				return nil, err
			}
		}
	}

	p.warnOfVanished(todo)
	for _, note := range todo.notes {
		ad.show.note(note)
	}
	return todo, nil
}

// checkLoss fails if the plan deletes or blanks most documents of a folder. Each folder is judged alone,
// so that a large one does not hide an unmounted one.
func (p *planner) checkLoss(folder sourceRoot, todo *plan) error {
	if !folder.whole {
		return nil
	}

	var all, deleted, blanked int
	for origin := range p.known {
		if strings.HasPrefix(origin, folder.base) {
			all++
		}
	}

	for _, d := range todo.missing {
		if strings.HasPrefix(d.GetOrigin(), folder.base) {
			deleted++
		}
	}

	for _, s := range todo.steps {
		if s.send && strings.HasPrefix(s.from, folder.base) && p.known[s.from].GetSizeBytes() > 0 {
			if size, err := s.size(); err == nil && size == 0 {
				blanked++
			}
		}
	}

	lost := deleted + blanked
	if !kb.IsMassLoss(lost, all) {
		return nil
	}

	action, share := "delete", fmt.Sprint(lost, " of")
	if blanked > 0 {
		action = "delete or blank"
	}
	if lost == all {
		share = "all"
	}

	return &cmdutil.Failure{
		Message: fmt.Sprintf("nothing was changed: this would %s %s %d documents of the folder %s",
			action, share, all, folder.dir),
		Notes: []string{"check the path and that the disk is mounted; to sync anyway, pass --force"},
	}
}

// dryRun prints the plan. It fails if the real run would fail before sending a source.
func (ad *adder) dryRun(ctx context.Context, set *sourceSet, todo *plan) error {
	if len(set.roots) == 0 { // planning made no call, so the knowledge base may not exist
		if _, err := cmdutil.Call(
			ctx,
			ad.session,
			ad.session.Docs.ListDocuments,
			&granaryv1.ListDocumentsRequest{Parent: ad.kb, PageSize: 1},
		); err != nil {
			return err
		}
	}

	var sent, moved, kept int
	for _, s := range todo.steps {
		verb := ""
		switch err := s.check(); {
		case err != nil:
			ad.failed++
			ad.show.failed(s.name, err)
			continue
		case s.oldOrigin != "":
			moved++
			verb = "moved"
		case s.send:
			sent++
			verb = "sent"
		default:
			kept++
			continue
		}
		ad.show.printAction(verb, s.name, s.doc)
	}

	for _, d := range todo.missing {
		ad.show.printAction("removed", d.GetDisplayName(), d)
	}

	ad.show.note(fmt.Sprintf("dry run: %d to upload, %d moved, %d to delete, %d unchanged",
		sent, moved, len(todo.missing), kept))
	if ad.failed > 0 {
		return &cmdutil.Failure{Message: fmt.Sprintf("%d of %d sources cannot be added", ad.failed, len(todo.steps))}
	}
	return nil
}

// maxBatchDocuments is how many documents one call can list or delete.
const maxBatchDocuments = 1000

// remove deletes the documents whose files no longer exist.
func (ad *adder) remove(ctx context.Context, missing []*granaryv1.Document) error {
	for batch := range slices.Chunk(missing, maxBatchDocuments) {
		if err := ad.removeBatch(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

// removeBatch deletes documents in one call. If an access rule refuses that, as for an archive with a hidden member, it
// halves the batch until only that document is left.
func (ad *adder) removeBatch(ctx context.Context, batch []*granaryv1.Document) error {
	req := &granaryv1.BatchDeleteDocumentsRequest{Parent: ad.kb, RequestId: cmdutil.RequestID()}
	for _, d := range batch {
		req.Names = append(req.Names, d.GetName())
	}

	switch _, err := cmdutil.CallWithRetry(ctx, ad.session, ad.session.Docs.BatchDeleteDocuments, req); {
	case isRefusal(err) && len(batch) == 1:
		ad.undeleted++
		ad.show.failed(batch[0].GetDisplayName(), err)
		return nil
	case isRefusal(err):
		if err := ad.removeBatch(ctx, batch[:len(batch)/2]); err != nil {
			return err
		}
		return ad.removeBatch(ctx, batch[len(batch)/2:])
	case err != nil:
		return err
	}

	for _, d := range batch {
		ad.removed++
		ad.show.printAction("removed", d.GetDisplayName(), d)
	}
	return nil
}

// runSync returns the RunE of "granary sync". The client syncs folders, and the server syncs websites.
func runSync(a *cmdutil.App, o *addOptions, f *connector.SiteFlags) func(*cobra.Command, []string) error {
	folders := runAdd(a, o)
	return func(cmd *cobra.Command, args []string) error {
		kb, dirs, addresses := args[0], []string{args[0]}, []string(nil)
		for _, arg := range args[1:] {
			if strings.HasPrefix(arg, "http://") || strings.HasPrefix(arg, "https://") {
				addresses = append(addresses, arg)
			} else {
				dirs = append(dirs, arg)
			}
		}

		if err := checkSyncFlags(cmd, a.Warnings, len(dirs) > 1, len(addresses) > 0); err != nil {
			return err
		}
		if len(addresses) == 0 {
			return folders(cmd, dirs)
		}

		site, paths, err := f.Site(cmd)
		if err != nil {
			return err
		}

		return a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			if err := s.CheckSourceRuleSupport(ctx, site.GetAccess()); err != nil {
				return err
			}
			if len(dirs) > 1 {
				if err := folders(cmd, dirs); err != nil {
					return err
				}
			}

			for _, address := range addresses {
				site.Address = address
				y := &connector.SiteSync{Session: s, Out: out, Kb: kb, DryRun: o.dryRun, Force: o.force, Wait: o.wait}
				if err := y.Run(ctx, site, paths); err != nil {
					return err
				}
			}
			return nil
		})(cmd, args)
	}
}
