package kb

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/client"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newRevisionsCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "revisions NAME",
		Short: "List a knowledge base's revisions, newest first",
		Long: `Lists the revisions at which a document became ready, was renamed, had its metadata changed, or was
deleted. You can search, compare and restore the revisions marked as KEPT.`,
		Example: `  granary kb revisions handbook --doc leave.md
  granary kb revisions handbook --until 2d --limit 1`,
		Args: cmdutil.ExactArgs("NAME"),
	}
	doc := cmd.Flags().String("doc", "", "filter by `document`")
	until := cmd.Flags().String("until", "",
		"list revisions up to this `time`: 2027-03-01T12:00:00Z, a date (through its end in UTC), or an age such as 2d")
	limit := cmd.Flags().Int("limit", 50, "maximum number of revisions")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) (err error) {
		if *limit < 1 {
			return cmdutil.Usagef("--limit must be at least 1")
		}
		req := &granaryv1.ListRevisionsRequest{
			Name:     resource.KBName(args[0]),
			PageSize: int32(min(*limit, cmdutil.PageSize)),
		}
		if req.UntilTime, err = parseUntil(*until); err != nil {
			return err
		}
		if *doc != "" {
			if req.DocumentId, err = s.DocumentID(ctx, args[0], *doc); err != nil {
				return err
			}
		}
		all := &granaryv1.ListRevisionsResponse{}
		for page, err := range cmdutil.Pages(ctx, s, s.KBs.ListRevisions, req) {
			if err != nil {
				return err
			}
			all.Revisions, all.History = append(all.Revisions, page.GetRevisions()...), page.GetHistory()
			if len(all.Revisions) >= *limit {
				all.Revisions = all.Revisions[:*limit]
				break
			}
		}
		return out.Show(all, nil, func() { printRevisions(out, all) })
	})
	return cmd
}

func parseUntil(text string) (*timestamppb.Timestamp, error) {
	if text == "" {
		return nil, nil
	}
	if at, err := time.Parse(time.RFC3339, text); err == nil {
		if at.Nanosecond() == 0 { // lists show whole seconds, so include the entire second
			at = at.Add(time.Second - 1)
		}
		return timestamppb.New(at), nil
	}
	if date, err := time.Parse(time.DateOnly, text); err == nil {
		return timestamppb.New(date.Add(cmdutil.Day - 1)), nil
	}
	if age, err := cmdutil.ParseDuration(text); err == nil {
		return timestamppb.New(time.Now().Add(-age)), nil
	}
	return nil, cmdutil.Usagef("--until: %q is not a time such as 2027-03-01T12:00:00Z, a date, or an age such as 2d",
		text)
}

func printRevisions(o *output.Printer, list *granaryv1.ListRevisionsResponse) {
	if len(list.GetRevisions()) == 0 {
		o.Notef("no revisions")
		return
	}
	changes := map[string]string{
		"kb.created":                "created",
		"document.indexed":          "ready",
		"document.updated":          "updated",
		"document.delete_requested": "deleted",
	}
	var rows [][]output.Cell
	for _, r := range list.GetRevisions() {
		kept := output.YesNo(r.GetRevision() >= list.GetHistory().GetOldestRevision())
		rows = append(
			rows,
			output.Cells(
				fmt.Sprint(r.GetRevision()),
				output.Time(r.GetTime()),
				kept,
				cmp.Or(changes[r.GetType()], r.GetType()),
				output.DashZero(r.GetVersion()),
				cmp.Or(r.GetDisplayName(), resource.DocID(r.GetDocument()), "-"),
			),
		)
	}
	o.Table([]string{"REVISION", "TIME", "KEPT", "CHANGE", "VERSION", "DOCUMENT"}, rows)
}

func historyText(o *output.Printer, k *granaryv1.KnowledgeBase) string {
	if k.GetKeepVersions() == nil {
		return ""
	}
	h := k.GetHistory()
	return fmt.Sprintf(
		"%s: %d kept (%s), back to revision %d",
		cmdutil.FormatDuration(k.GetKeepVersions().AsDuration()),
		h.GetFormerVersions(),
		output.SizeWithUnit(o, h.GetFormerBytes()),
		h.GetOldestRevision(),
	)
}

func newRestoreCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore NAME REVISION",
		Short: "Restore all documents to an earlier revision",
		Long: `Restores the content, name and metadata that each document had at the revision. The current content
is kept as a previous version. Deleted documents have been erased and cannot be restored. Documents
added later are kept, unless you pass --delete-newer.`,
		Example: "  granary kb restore handbook 42 --dry-run\n  granary kb restore handbook 42 --delete-newer --wait",
		Args:    cmdutil.ExactArgs("NAME", "REVISION"),
	}
	r := addRestore(cmd)
	cmd.Flags().BoolVar(&r.request.DeleteNewer, "delete-newer", false,
		"permanently erase documents added after the revision")
	yes := cmd.Flags().BoolP("yes", "y", false, "skip the confirmation prompt")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		if err := r.to(args[0], args[1]); err != nil {
			return err
		}
		if r.request.GetDeleteNewer() && !r.request.GetValidateOnly() && !*yes {
			if err := a.Confirm(ctx, fmt.Sprintf("Erase all documents that were added to %q after revision %s?",
				resource.KBID(args[0]), args[1])); err != nil {
				return err
			}
		}
		res, err := cmdutil.Call(ctx, s, s.KBs.RestoreKnowledgeBase, r.request)
		return r.report(ctx, s, out, res, err)
	})
	return cmd
}

// NewDocRestoreCmd returns the command "granary doc restore".
func NewDocRestoreCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore KB DOC REVISION",
		Short: "Restore a document to an earlier revision",
		Long: `Restores the content, name and metadata that the document had at a revision of its knowledge base.
List its revisions with "granary kb revisions --doc".`,
		Example: "  granary doc restore handbook leave.md 42 --wait",
		Args:    cmdutil.ExactArgs("KB", "DOC", "REVISION"),
	}
	r := addRestore(cmd)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		if err := r.to(args[0], args[2]); err != nil {
			return err
		}
		res, err := cmdutil.WithDocument(
			ctx,
			s,
			args[0],
			args[1],
			func(name string) (*granaryv1.RestoreKnowledgeBaseResponse, error) {
				if name != resource.DocName(args[0], resource.DocID(name)) {
					return nil, cmdutil.Usagef("%s is not in %s", output.OneLine(name), resource.KBID(args[0]))
				}
				r.request.DocumentIds, r.request.RequestId = []string{resource.DocID(name)}, cmdutil.RequestID()
				return cmdutil.Call(ctx, s, s.KBs.RestoreKnowledgeBase, r.request)
			},
		)
		err = r.report(ctx, s, out, res, err)
		if err == nil && len(res.GetDocuments()) > 0 && res.GetCounts()["RESTORED"] == 0 {
			return &cmdutil.Failure{Message: "the document cannot be restored to this revision"}
		}
		return err
	})
	return cmd
}

// restore holds the flags that "kb restore" and "doc restore" share.
type restore struct {
	request *granaryv1.RestoreKnowledgeBaseRequest
	wait    bool
}

func addRestore(cmd *cobra.Command) *restore {
	r := &restore{request: &granaryv1.RestoreKnowledgeBaseRequest{}}
	cmd.Flags().BoolVar(&r.request.ValidateOnly, "dry-run", false, "show the planned changes without applying them")
	cmd.Flags().BoolVar(&r.wait, "wait", false, "wait until all documents in the knowledge base are processed")
	return r
}

func (r *restore) to(base, revision string) error {
	n, err := strconv.ParseInt(revision, 10, 64)
	if err != nil || n < 1 {
		return cmdutil.Usagef("%q is not a revision number; list them with: granary kb revisions", revision)
	}
	r.request.Name, r.request.Revision, r.request.RequestId = resource.KBName(base), n, cmdutil.RequestID()
	return nil
}

func (r *restore) report(
	ctx context.Context,
	s *cmdutil.Session,
	out *output.Printer,
	res *granaryv1.RestoreKnowledgeBaseResponse,
	err error,
) error {
	switch err := out.Show(res, err, func() { printRestored(out, res) }); {
	case err != nil:
		return err
	case r.request.GetValidateOnly():
		out.Notef("dry run: nothing was changed")
		return nil
	case res.GetCounts()["RESTORED"] > 0:
		out.Notef("restored documents become searchable once processed; the revision before the restore was %d",
			res.GetPreviousRevision())
	}
	if !r.wait {
		return nil
	}
	return awaitProcessed(ctx, s, out, r.request.GetName())
}

// awaitProcessed polls until no document is being processed, and prints the counts by state.
func awaitProcessed(ctx context.Context, s *cmdutil.Session, out *output.Printer, name string) error {
	for n := 0; ; n++ {
		res, err := cmdutil.Call(ctx, s, s.KBs.GetKnowledgeBase, &granaryv1.GetKnowledgeBaseRequest{Name: name})
		if err != nil {
			return err
		}
		if counts := res.GetKnowledgeBase().GetDocumentCounts(); resource.AllTerminal(counts) {
			out.Notef("documents now: %s", output.CountsText(counts))
			return nil
		}
		if err := s.Sleep(ctx, client.Backoff(n)); err != nil {
			return err
		}
	}
}

func printRestored(o *output.Printer, res *granaryv1.RestoreKnowledgeBaseResponse) {
	var rows [][]output.Cell
	for _, d := range res.GetDocuments() {
		rows = append(
			rows,
			output.Cells(
				output.Enum(d.GetOutcome()),
				cmp.Or(d.GetDisplayName(), resource.DocID(d.GetDocument())),
				outcomeNote(d),
			),
		)
	}
	o.List("nothing to restore: the documents already match this revision",
		[]string{"OUTCOME", "DOCUMENT", "NOTE"}, rows)
	if len(rows) > 1 {
		o.Notef("listed %d of %s", len(rows), output.CountsText(res.GetCounts()))
	}
}

func outcomeNote(d *granaryv1.RestoredDocument) string {
	switch d.GetOutcome() {
	case granaryv1.RestoreOutcome_RESTORE_OUTCOME_RESTORED:
		if d.GetFormerVersion() == d.GetVersion() {
			return "name and metadata"
		}
		return fmt.Sprintf("version %d as version %d", d.GetFormerVersion(), d.GetVersion())
	case granaryv1.RestoreOutcome_RESTORE_OUTCOME_NEWER:
		return "not searchable at that revision; kept"
	case granaryv1.RestoreOutcome_RESTORE_OUTCOME_DELETED:
		return "added after that revision"
	case granaryv1.RestoreOutcome_RESTORE_OUTCOME_ERASED:
		return "erased after that revision; cannot be restored"
	case granaryv1.RestoreOutcome_RESTORE_OUTCOME_NOT_KEPT:
		return fmt.Sprintf("the source of version %d is no longer stored; left unchanged", d.GetFormerVersion())
	}
	return "-"
}
