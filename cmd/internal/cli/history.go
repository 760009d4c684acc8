package cli

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) kbRevisions() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "revisions NAME",
		Short: "List a knowledge base's revisions, newest first",
		Long: `Lists the revisions at which a document became ready, was renamed, had its metadata changed, or was
deleted. You can search, compare and restore the revisions marked as KEPT.`,
		Example: `  granary kb revisions handbook --doc leave.md
  granary kb revisions handbook --until 2d --limit 1`,
		Args: exactArgs("NAME"),
	}
	doc := cmd.Flags().String("doc", "", "filter by `document`")
	until := cmd.Flags().String("until", "", "list revisions up to this `time`: 2027-03-01T12:00:00Z, a date (through its end in UTC), or an age such as 2d")
	limit := cmd.Flags().Int("limit", 50, "maximum number of revisions")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) (err error) {
		if *limit < 1 {
			return usagef("--limit must be at least 1")
		}
		req := &granaryv1.ListRevisionsRequest{Name: kbName(args[0]), PageSize: int32(min(*limit, listPage))}
		if req.UntilTime, err = parseUntil(*until); err != nil {
			return err
		}
		if *doc != "" {
			if req.DocumentId, err = s.documentID(ctx, args[0], *doc); err != nil {
				return err
			}
		}
		all := &granaryv1.ListRevisionsResponse{}
		for page, err := range pages(ctx, s, s.kbs.ListRevisions, req) {
			if err != nil {
				return err
			}
			all.Revisions, all.History = append(all.Revisions, page.GetRevisions()...), page.GetHistory()
			if len(all.Revisions) >= *limit {
				all.Revisions = all.Revisions[:*limit]
				break
			}
		}
		return out.show(all, nil, func() { out.revisions(all) })
	})
	return cmd
}

func parseUntil(text string) (*timestamppb.Timestamp, error) {
	if text == "" {
		return nil, nil
	}
	if at, err := time.Parse(time.RFC3339, text); err == nil {
		if at.Nanosecond() == 0 { // lists show whole seconds
			at = at.Add(time.Second - 1)
		}
		return timestamppb.New(at), nil
	}
	if date, err := time.Parse(time.DateOnly, text); err == nil {
		return timestamppb.New(date.Add(day - 1)), nil
	}
	if age, err := parseAge(text); err == nil {
		return timestamppb.New(time.Now().Add(-age)), nil
	}
	return nil, usagef("--until: %q is not a time such as 2027-03-01T12:00:00Z, a date, or an age such as 2d", text)
}

// documentID finds a document by its id or display name.
func (s *session) documentID(ctx context.Context, base, arg string) (string, error) {
	res, err := named(ctx, s, base, arg, func(name string) (*granaryv1.GetDocumentResponse, error) {
		return call(ctx, s, s.docs.GetDocument, &granaryv1.GetDocumentRequest{Name: name})
	})
	return shortDoc(res.GetDocument().GetName()), err
}

func (o *output) revisions(list *granaryv1.ListRevisionsResponse) {
	if len(list.GetRevisions()) == 0 {
		o.notef("no revisions")
		return
	}
	changes := map[string]string{"kb.created": "created", "document.indexed": "ready", "document.updated": "updated", "document.delete_requested": "deleted"}
	var rows [][]cell
	for _, r := range list.GetRevisions() {
		kept := yesNo(r.GetRevision() >= list.GetHistory().GetOldestRevision())
		rows = append(rows, cells(fmt.Sprint(r.GetRevision()), stamp(r.GetTime()), kept, cmp.Or(changes[r.GetType()], r.GetType()),
			dashZero(r.GetVersion()), cmp.Or(r.GetDisplayName(), shortDoc(r.GetDocument()), "-")))
	}
	o.table([]string{"REVISION", "TIME", "KEPT", "CHANGE", "VERSION", "DOCUMENT"}, rows)
}

func (o *output) historyText(k *granaryv1.KnowledgeBase) string {
	if k.GetKeepVersions() == nil {
		return ""
	}
	h := k.GetHistory()
	return fmt.Sprintf("%s: %d kept (%s), back to revision %d", ageText(k.GetKeepVersions().AsDuration()), h.GetFormerVersions(),
		o2bytes(o, h.GetFormerBytes()), h.GetOldestRevision())
}

func (a *app) kbRestore() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore NAME REVISION",
		Short: "Restore all documents to an earlier revision",
		Long: `Restores the content, name and metadata that each document had at the revision. The current content
is kept as a previous version. Deleted documents have been erased and cannot be restored. Documents
added later are kept, unless you pass --delete-newer.`,
		Example: "  granary kb restore handbook 42 --dry-run\n  granary kb restore handbook 42 --delete-newer --wait",
		Args:    exactArgs("NAME", "REVISION"),
	}
	r := addRestore(cmd)
	cmd.Flags().BoolVar(&r.request.DeleteNewer, "delete-newer", false, "permanently erase documents added after the revision")
	yes := cmd.Flags().BoolP("yes", "y", false, "skip the confirmation prompt")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		if err := r.to(args[0], args[1]); err != nil {
			return err
		}
		if r.request.GetDeleteNewer() && !r.request.GetValidateOnly() && !*yes {
			if err := a.confirm(ctx, fmt.Sprintf("Erase all documents that were added to %q after revision %s?", shortKB(args[0]), args[1])); err != nil {
				return err
			}
		}
		res, err := call(ctx, s, s.kbs.RestoreKnowledgeBase, r.request)
		return r.report(ctx, s, out, res, err)
	})
	return cmd
}

func (a *app) docRestore() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore KB DOC REVISION",
		Short: "Restore a document to an earlier revision",
		Long: `Restores the content, name and metadata that the document had at a revision of its knowledge base.
List its revisions with "granary kb revisions --doc".`,
		Example: "  granary doc restore handbook leave.md 42 --wait",
		Args:    exactArgs("KB", "DOC", "REVISION"),
	}
	r := addRestore(cmd)
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		if err := r.to(args[0], args[2]); err != nil {
			return err
		}
		res, err := named(ctx, s, args[0], args[1], func(name string) (*granaryv1.RestoreKnowledgeBaseResponse, error) {
			if name != docName(args[0], shortDoc(name)) {
				return nil, usagef("%s is not in %s", oneLine(name), shortKB(args[0]))
			}
			r.request.DocumentIds, r.request.RequestId = []string{shortDoc(name)}, requestID()
			return call(ctx, s, s.kbs.RestoreKnowledgeBase, r.request)
		})
		if err = r.report(ctx, s, out, res, err); err == nil && len(res.GetDocuments()) > 0 && res.GetCounts()["RESTORED"] == 0 {
			return &failure{message: "the document cannot be restored to this revision"}
		}
		return err
	})
	return cmd
}

// restore is what both commands of that name share.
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
		return usagef("%q is not a revision number; list them with: granary kb revisions", revision)
	}
	r.request.Name, r.request.Revision, r.request.RequestId = kbName(base), n, requestID()
	return nil
}

func (r *restore) report(ctx context.Context, s *session, out *output, res *granaryv1.RestoreKnowledgeBaseResponse, err error) error {
	switch err := out.show(res, err, func() { out.restored(res) }); {
	case err != nil:
		return err
	case r.request.GetValidateOnly():
		out.notef("dry run: nothing was changed")
		return nil
	case res.GetCounts()["RESTORED"] > 0:
		out.notef("restored documents become searchable once processed; the revision before the restore was %d", res.GetPreviousRevision())
	}
	if !r.wait {
		return nil
	}
	return s.awaitProcessed(ctx, out, r.request.GetName())
}

// awaitProcessed asks until no document is on its way, and tells how they stand then.
func (s *session) awaitProcessed(ctx context.Context, out *output, name string) error {
	for n := 0; ; n++ {
		res, err := call(ctx, s, s.kbs.GetKnowledgeBase, &granaryv1.GetKnowledgeBaseRequest{Name: name})
		if err != nil {
			return err
		}
		if counts := res.GetKnowledgeBase().GetDocumentCounts(); allTerminal(counts) {
			out.notef("documents now: %s", countsText(counts))
			return nil
		}
		if err := s.sleep(ctx, backoff(min(n, 10))); err != nil {
			return err
		}
	}
}

func (o *output) restored(res *granaryv1.RestoreKnowledgeBaseResponse) {
	var rows [][]cell
	for _, d := range res.GetDocuments() {
		rows = append(rows, cells(enumText(d.GetOutcome()), cmp.Or(d.GetDisplayName(), shortDoc(d.GetDocument())), outcomeNote(d)))
	}
	o.list("nothing to restore: the documents already match this revision", []string{"OUTCOME", "DOCUMENT", "NOTE"}, rows)
	if len(rows) > 1 {
		o.notef("listed %d of %s", len(rows), countsText(res.GetCounts()))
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
