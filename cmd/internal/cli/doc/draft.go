package doc

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewDraftCmd returns the command "granary draft".
func NewDraftCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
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
	cmd.AddCommand(
		newDraftCreateCmd(a),
		newDraftListCmd(a),
		newDraftShowCmd(a),
		newDraftAddCmd(a),
		newDraftRemoveCmd(a),
		newDraftPreviewCmd(a),
		newDraftEstimateCmd(a),
		newDraftCommitCmd(a),
		newDraftDeleteCmd(a),
	)
	return cmd
}

// draftName is the resource name of a draft that is given by id or name.
func draftName(of, arg string) string {
	if strings.HasPrefix(arg, resource.KBPrefix) {
		return arg
	}
	return resource.KBName(of) + "/drafts/" + arg
}

func newDraftCreateCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "create KB [NAME]",
		Short:   "Create a draft",
		Example: "  granary draft create handbook may --keep 8h",
		Args:    cmdutil.ArgRange(2, []string{"KB"}),
	}
	keep := cmd.Flags().Duration("keep", kb.DefaultDraftLife, "time until the draft expires, at most 23h")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		req := &granaryv1.CreateDraftRequest{
			Parent:    resource.KBName(args[0]),
			Ttl:       durationpb.New(*keep),
			RequestId: cmdutil.RequestID(),
		}
		if len(args) > 1 {
			req.DraftId = args[1]
		}
		res, err := cmdutil.CallWithRetry(ctx, s, s.Drafts.CreateDraft, req)
		return out.Show(res, err, func() { out.Printf("%s\n", resource.LastSegment(res.GetDraft().GetName())) })
	})
	return cmd
}

func newDraftListCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "list KB",
		Short:   "List the drafts of a knowledge base",
		Example: "  granary draft list handbook",
		Args:    cmdutil.ExactArgs("KB"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			all, err := cmdutil.Call(
				ctx,
				s,
				s.Drafts.ListDrafts,
				&granaryv1.ListDraftsRequest{Parent: resource.KBName(args[0])},
			)
			return out.Show(all, err, func() {
				var rows [][]output.Cell
				for _, d := range all.GetDrafts() {
					rows = append(
						rows,
						output.Cells(
							resource.LastSegment(d.GetName()),
							fmt.Sprint(d.GetSourceCount()),
							out.Size(d.GetSizeBytes()),
							output.Time(d.GetCreateTime()),
							output.Time(d.GetExpireTime()),
						),
					)
				}
				out.List("no drafts", []string{"DRAFT", "SOURCES", "BYTES", "CREATED", "EXPIRES"}, rows)
			})
		}),
	}
}

func newDraftShowCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "show KB DRAFT",
		Short:   "List the sources of a draft",
		Example: "  granary draft show handbook may",
		Args:    cmdutil.ExactArgs("KB", "DRAFT"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(
				ctx,
				s,
				s.Drafts.GetDraft,
				&granaryv1.GetDraftRequest{Name: draftName(args[0], args[1])},
			)
			return out.Show(res, err, func() {
				d := res.GetDraft()
				out.Notef("%d sources, expires %s", d.GetSourceCount(), output.Time(d.GetExpireTime()))
				printDraftSources(out, d.GetSources(), false)
			})
		}),
	}
}

// printDraftSources prints a table of sources. If estimated is set, it includes the columns of the estimate.
func printDraftSources(o *output.Printer, sources []*granaryv1.DraftSource, estimated bool) {
	if len(sources) == 0 {
		return
	}

	header := []string{"SOURCE", "BYTES", "TYPE", "PAGES", "NAME", "ERROR"}
	if estimated {
		header = []string{"SOURCE", "BYTES", "TYPE", "PAGES", "CHUNKS", "EFFECT", "NAME", "ERROR"}
	}

	var rows [][]output.Cell
	for _, s := range sources {
		row := output.Cells(
			resource.LastSegment(s.GetName()),
			o.Size(s.GetSizeBytes()),
			output.Dash(s.GetMediaType()),
			output.DashZero(s.GetPages()),
		)
		if estimated {
			row = append(
				row,
				output.Cells(
					fmt.Sprint(s.GetChunkCount()),
					output.Dash(strings.ToLower(output.Enum(s.GetEffect()))),
				)...)
		}
		rows = append(
			rows,
			append(
				row,
				output.Cell{Text: cmp.Or(s.GetDisplayName(), s.GetSourceUrl()), Style: output.Plain},
				output.Cell{Text: output.ErrorText(s.GetError()), Style: output.Red},
			),
		)
	}

	o.Table(header, rows)
}

func newDraftAddCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add KB DRAFT SOURCE...",
		Short: "Add files, folders, URLs or standard input to a draft",
		Long: `Accepts the same sources as "granary doc add". Adding a file again replaces its content in the
draft.`,
		Example: `  granary draft add handbook may ./docs travel.pdf
  granary draft add handbook may https://example.com/policy.html`,
		Args: cmdutil.MinArgs("KB", "DRAFT", "SOURCE"),
	}
	o := addOptions{concurrency: 1}
	cmd.Flags().StringVar(&o.id, "id", "", "document id (single source only)")
	cmd.Flags().StringVar(&o.name, "name", "", "display name (single source only)")
	o.sourceFlags(cmd.Flags())
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		template, err := o.spec(args[0])
		if err != nil {
			return err
		}
		set, err := o.sources(ctx, a, args[2:])
		if err != nil {
			return err
		}
		return fillDraft(ctx, s, out, draftName(args[0], args[1]), template, set, true)
	})
	return cmd
}

func newDraftRemoveCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "remove KB DRAFT NUMBER...",
		Short:   "Remove sources from a draft",
		Long:    `Removes sources by their numbers, which "granary draft show" lists.`,
		Example: "  granary draft remove handbook may 3",
		Args:    cmdutil.MinArgs("KB", "DRAFT", "NUMBER"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			for _, n := range args[2:] {
				_, err := cmdutil.Call(
					ctx,
					s,
					s.Drafts.RemoveDraftSource,
					&granaryv1.RemoveDraftSourceRequest{Name: draftName(args[0], args[1]) + "/sources/" + n},
				)
				if err != nil {
					return err
				}
				out.Printf("removed %s\n", output.OneLine(n))
			}
			return nil
		}),
	}
}

func newDraftPreviewCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "preview KB DRAFT [NUMBER]",
		Short:   "Preview the chunks of a source in a draft",
		Example: "  granary draft preview handbook may 3\n  granary draft preview handbook may 3 --target-words 200 --max-words 250",
		Args:    cmdutil.ArgRange(3, []string{"KB", "DRAFT"}),
	}
	set := cmdutil.AddSettings(cmd, "chunking.")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		name := draftName(args[0], args[1])
		if len(args) > 2 {
			return previewSource(ctx, s, out, name+"/sources/"+args[2], set.Config.GetChunking())
		}
		res, err := cmdutil.Call(ctx, s, s.Drafts.GetDraft, &granaryv1.GetDraftRequest{Name: name})
		if err != nil {
			return err
		}
		if n := len(res.GetDraft().GetSources()); n != 1 {
			return cmdutil.Usagef("the draft has %d sources; specify a NUMBER from granary draft show", n)
		}
		return previewSource(ctx, s, out, res.GetDraft().GetSources()[0].GetName(), set.Config.GetChunking())
	})
	return cmd
}

func newDraftEstimateCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "estimate KB DRAFT",
		Short:   "Estimate a draft's documents, chunks, storage and processing time",
		Example: "  granary draft estimate handbook may\n  granary draft estimate handbook may --target-words 200 --max-words 250",
		Args:    cmdutil.ExactArgs("KB", "DRAFT"),
	}
	set := cmdutil.AddSettings(cmd, "chunking.")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		return estimateDraft(ctx, s, out, draftName(args[0], args[1]), set.Config.GetChunking())
	})
	return cmd
}

func newDraftCommitCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "commit KB DRAFT",
		Short: "Add all sources of a draft to the knowledge base atomically",
		Long: `Adds all sources as "granary doc add" would, in one transaction: if one is rejected, none is added.
The command returns when all documents are durably queued, or with --wait when all are processed.`,
		Example: "  granary draft commit handbook may --wait",
		Args:    cmdutil.ExactArgs("KB", "DRAFT"),
	}
	set := cmdutil.AddSettings(cmd, "chunking.")
	wait := cmd.Flags().Bool("wait", false, "wait until all documents are processed; exit with 1 if any fails")
	a.AddWideningFlag(cmd)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		req := &granaryv1.CommitDraftRequest{
			Name:      draftName(args[0], args[1]),
			Chunking:  set.Config.GetChunking(),
			RequestId: cmdutil.RequestID(),
		}
		show := newDisplay(out)
		var waiting *waiter
		if *wait {
			waiting = newWaiter(s, resource.KBName(args[0]), show)
			waiting.start(ctx)
			defer waiting.stop()
		}
		res, err := cmdutil.CallWithRetry(ctx, s, s.Drafts.CommitDraft, req)
		if err := out.Show(res, err, func() { printCommitted(out, res) }); err != nil || waiting == nil {
			return err
		}
		show.total(len(res.GetDocuments()), true)
		for _, d := range res.GetDocuments() {
			waiting.expect(d.GetDocument().GetDisplayName(), addition{
				document:  d.GetDocument(),
				duplicate: d.GetDuplicate(),
				updated:   d.GetUpdated(),
			})
		}
		err = waiting.wait(ctx)
		show.close()
		if err == nil && waiting.failed > 0 {
			err = &cmdutil.Failure{Message: fmt.Sprintf("%d of %d documents were not processed",
				waiting.failed, len(res.GetDocuments()))}
		}
		return err
	})
	return cmd
}

// printCommitted prints the outcome of each source, and the totals.
func printCommitted(o *output.Printer, res *granaryv1.CommitDraftResponse) {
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
		o.Printf("%s  %s  %s\n", o.Paint(verbStyle(verb), fmt.Sprintf("%-11s", verb)),
			output.OneLine(d.GetDocument().GetDisplayName()), resource.DocID(d.GetDocument().GetName()))
	}

	o.Notef("%d added, %d new versions, %d unchanged", added, changed, same)
}

func newDraftDeleteCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "delete KB DRAFT",
		Short:   "Discard a draft without changing the knowledge base",
		Example: "  granary draft delete handbook may",
		Args:    cmdutil.ExactArgs("KB", "DRAFT"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(
				ctx,
				s,
				s.Drafts.DeleteDraft,
				&granaryv1.DeleteDraftRequest{Name: draftName(args[0], args[1])},
			)
			return out.Show(res, err, func() {
				out.Printf("deleted %s\n", output.OneLine(resource.LastSegment(args[1])))
			})
		}),
	}
}

// previewTTL is the TTL of a preview's temporary draft, in case the command exits before it deletes the draft.
const previewTTL = time.Hour
