package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) draftCommand() *cobra.Command {
	cmd := a.client(a.group(&cobra.Command{
		Use:   "draft",
		Short: "Stage and preview documents before adding them",
		Long: `A draft is a temporary staging area for a knowledge base. Use it to preview chunking, estimate
storage and processing time, and then add all sources atomically. Anyone who can add documents to
the knowledge base can use its drafts. To preview a single file, use "granary doc preview".`,
		Example: `  granary draft create handbook may
  granary draft add handbook may ./docs travel.pdf
  granary draft estimate handbook may
  granary draft commit handbook may`,
	}))
	cmd.AddCommand(a.draftCreate(), a.draftList(), a.draftShow(), a.draftAdd(), a.draftRemove(), a.draftPreview(),
		a.draftEstimate(), a.draftCommit(), a.draftDelete())
	return cmd
}

// draftName is the resource name of a draft that is given by id or name.
func draftName(of, arg string) string {
	if strings.HasPrefix(arg, kbPrefix) {
		return arg
	}
	return kbName(of) + "/drafts/" + arg
}

func (a *app) draftCreate() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "create KB [NAME]",
		Short:   "Create a draft",
		Example: "  granary draft create handbook may --keep 8h",
		Args:    argRange(2, []string{"KB"}),
	}
	keep := cmd.Flags().Duration("keep", kb.DefaultDraftLife, "time until the draft expires, at most 23h")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		req := &granaryv1.CreateDraftRequest{Parent: kbName(args[0]), Ttl: durationpb.New(*keep), RequestId: requestID()}
		if len(args) > 1 {
			req.DraftId = args[1]
		}
		res, err := callWithRetry(ctx, s, s.drafts.CreateDraft, req)
		return out.show(res, err, func() { out.printf("%s\n", lastSegment(res.GetDraft().GetName())) })
	})
	return cmd
}

func (a *app) draftList() *cobra.Command {
	return &cobra.Command{
		Use:     "list KB",
		Short:   "List the drafts of a knowledge base",
		Example: "  granary draft list handbook",
		Args:    exactArgs("KB"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			all, err := call(ctx, s, s.drafts.ListDrafts, &granaryv1.ListDraftsRequest{Parent: kbName(args[0])})
			return out.show(all, err, func() {
				var rows [][]cell
				for _, d := range all.GetDrafts() {
					rows = append(rows, cells(lastSegment(d.GetName()), fmt.Sprint(d.GetSourceCount()), out.bytesText(d.GetSizeBytes()),
						stamp(d.GetCreateTime()), stamp(d.GetExpireTime())))
				}
				out.list("no drafts", []string{"DRAFT", "SOURCES", "BYTES", "CREATED", "EXPIRES"}, rows)
			})
		}),
	}
}

func (a *app) draftShow() *cobra.Command {
	return &cobra.Command{
		Use:     "show KB DRAFT",
		Short:   "List the sources of a draft",
		Example: "  granary draft show handbook may",
		Args:    exactArgs("KB", "DRAFT"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := call(ctx, s, s.drafts.GetDraft, &granaryv1.GetDraftRequest{Name: draftName(args[0], args[1])})
			return out.show(res, err, func() {
				d := res.GetDraft()
				out.notef("%d sources, expires %s", d.GetSourceCount(), stamp(d.GetExpireTime()))
				out.draftSources(d.GetSources(), false)
			})
		}),
	}
}

// draftSources lists sources, with what an estimate says of them.
func (o *output) draftSources(sources []*granaryv1.DraftSource, estimated bool) {
	if len(sources) == 0 {
		return
	}
	header := []string{"SOURCE", "BYTES", "TYPE", "PAGES", "NAME", "ERROR"}
	if estimated {
		header = []string{"SOURCE", "BYTES", "TYPE", "PAGES", "CHUNKS", "EFFECT", "NAME", "ERROR"}
	}
	var rows [][]cell
	for _, s := range sources {
		row := cells(lastSegment(s.GetName()), o.bytesText(s.GetSizeBytes()), dash(s.GetMediaType()), dashZero(s.GetPages()))
		if estimated {
			row = append(row, cells(fmt.Sprint(s.GetChunkCount()), dash(strings.ToLower(enumText(s.GetEffect()))))...)
		}
		rows = append(rows, append(row, cell{cmp.Or(s.GetDisplayName(), s.GetSourceUrl()), plain}, cell{errorText(s.GetError()), red}))
	}
	o.table(header, rows)
}

func (a *app) draftAdd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add KB DRAFT SOURCE...",
		Short: "Add files, folders, URLs or standard input to a draft",
		Long: `Accepts the same sources as "granary doc add". Adding a file again replaces its content in the
draft.`,
		Example: `  granary draft add handbook may ./docs travel.pdf
  granary draft add handbook may https://example.com/policy.html`,
		Args: minArgs("KB", "DRAFT", "SOURCE"),
	}
	o := addOptions{concurrency: 1}
	cmd.Flags().StringVar(&o.id, "id", "", "document id (single source only)")
	cmd.Flags().StringVar(&o.name, "name", "", "display name (single source only)")
	o.describing(cmd.Flags())
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		template, err := o.spec(args[0])
		if err != nil {
			return err
		}
		set, err := o.sources(ctx, a, args[2:])
		if err != nil {
			return err
		}
		return s.fillDraft(ctx, out, draftName(args[0], args[1]), template, set, true)
	})
	return cmd
}

func (a *app) draftRemove() *cobra.Command {
	return &cobra.Command{
		Use:     "remove KB DRAFT NUMBER...",
		Short:   "Remove sources from a draft",
		Long:    `Removes sources by their numbers, which "granary draft show" lists.`,
		Example: "  granary draft remove handbook may 3",
		Args:    minArgs("KB", "DRAFT", "NUMBER"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			for _, n := range args[2:] {
				_, err := call(ctx, s, s.drafts.RemoveDraftSource, &granaryv1.RemoveDraftSourceRequest{Name: draftName(args[0], args[1]) + "/sources/" + n})
				if err != nil {
					return err
				}
				out.printf("removed %s\n", oneLine(n))
			}
			return nil
		}),
	}
}

func (a *app) draftPreview() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "preview KB DRAFT [NUMBER]",
		Short:   "Preview the chunks of a source in a draft",
		Example: "  granary draft preview handbook may 3\n  granary draft preview handbook may 3 --target-words 200 --max-words 250",
		Args:    argRange(3, []string{"KB", "DRAFT"}),
	}
	set := addSettings(cmd, "chunking.")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		name := draftName(args[0], args[1])
		if len(args) > 2 {
			return s.preview(ctx, out, name+"/sources/"+args[2], set.config.GetChunking())
		}
		res, err := call(ctx, s, s.drafts.GetDraft, &granaryv1.GetDraftRequest{Name: name})
		if err != nil {
			return err
		}
		if n := len(res.GetDraft().GetSources()); n != 1 {
			return usagef("the draft has %d sources; specify a NUMBER from granary draft show", n)
		}
		return s.preview(ctx, out, res.GetDraft().GetSources()[0].GetName(), set.config.GetChunking())
	})
	return cmd
}

func (a *app) draftEstimate() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "estimate KB DRAFT",
		Short:   "Estimate a draft's documents, chunks, storage and processing time",
		Example: "  granary draft estimate handbook may\n  granary draft estimate handbook may --target-words 200 --max-words 250",
		Args:    exactArgs("KB", "DRAFT"),
	}
	set := addSettings(cmd, "chunking.")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		return s.estimate(ctx, out, draftName(args[0], args[1]), set.config.GetChunking())
	})
	return cmd
}

func (a *app) draftCommit() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "commit KB DRAFT",
		Short: "Add all sources of a draft to the knowledge base atomically",
		Long: `Adds all sources as "granary doc add" would, in one transaction: if one is rejected, none is added.
The command returns when all documents are durably queued, or with --wait when all are processed.`,
		Example: "  granary draft commit handbook may --wait",
		Args:    exactArgs("KB", "DRAFT"),
	}
	set := addSettings(cmd, "chunking.")
	wait := cmd.Flags().Bool("wait", false, "wait until all documents are processed; exit with 1 if any fails")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		req := &granaryv1.CommitDraftRequest{Name: draftName(args[0], args[1]), Chunking: set.config.GetChunking(), RequestId: requestID()}
		show := newDisplay(out)
		var waiting *waiter
		if *wait {
			waiting = newWaiter(s, kbName(args[0]), show)
			waiting.start(ctx)
			defer waiting.stop()
		}
		res, err := callWithRetry(ctx, s, s.drafts.CommitDraft, req)
		if err := out.show(res, err, func() { out.committed(res) }); err != nil || waiting == nil {
			return err
		}
		show.total(len(res.GetDocuments()), true)
		for _, d := range res.GetDocuments() {
			waiting.expect(d.GetDocument().GetDisplayName(), addition{document: d.GetDocument(), duplicate: d.GetDuplicate(), updated: d.GetUpdated()})
		}
		err = waiting.wait(ctx)
		show.close()
		if err == nil && waiting.failed > 0 {
			err = &failure{message: fmt.Sprintf("%d of %d documents were not processed", waiting.failed, len(res.GetDocuments()))}
		}
		return err
	})
	return cmd
}

// committed says what became of each source.
func (o *output) committed(res *granaryv1.CommitDraftResponse) {
	added, changed, same := 0, 0, 0
	for _, d := range res.GetDocuments() {
		verb := "added"
		switch {
		case d.GetDuplicate():
			verb = "unchanged"
			same++
		case d.GetDocument().GetVersion() > 1:
			verb = "new version"
			changed++
		default:
			added++
		}
		o.printf("%s  %s  %s\n", o.paint(verbStyle(verb), fmt.Sprintf("%-11s", verb)),
			oneLine(d.GetDocument().GetDisplayName()), shortDoc(d.GetDocument().GetName()))
	}
	o.notef("%d added, %d new versions, %d unchanged", added, changed, same)
}

func (a *app) draftDelete() *cobra.Command {
	return &cobra.Command{
		Use:     "delete KB DRAFT",
		Short:   "Discard a draft without changing the knowledge base",
		Example: "  granary draft delete handbook may",
		Args:    exactArgs("KB", "DRAFT"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := call(ctx, s, s.drafts.DeleteDraft, &granaryv1.DeleteDraftRequest{Name: draftName(args[0], args[1])})
			return out.show(res, err, func() { out.printf("deleted %s\n", oneLine(lastSegment(args[1]))) })
		}),
	}
}

func draftNames(ctx context.Context, s *session, args []string) ([]string, error) {
	res, err := call(ctx, s, s.drafts.ListDrafts, &granaryv1.ListDraftsRequest{Parent: kbName(args[0])})
	return completions(res.GetDrafts(), (*granaryv1.Draft).GetDisplayName), err
}

// previewLife is how long the draft behind a preview is kept if nobody is left to delete it.
const previewLife = time.Hour
