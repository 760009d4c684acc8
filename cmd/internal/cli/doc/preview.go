package doc

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newPreviewCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "preview KB SOURCE...",
		Short: "Preview chunking without adding documents",
		Long: `Shows the chunks of a file, a web page or standard input, using the knowledge base's chunking
settings or the flags. For several files or a folder, it estimates chunks, storage and processing
time, and whether they fit your quotas. Nothing is added.`,
		Example: `  granary doc preview handbook travel.pdf
  granary doc preview handbook travel.pdf --target-words 200 --max-words 250
  granary doc preview handbook ./docs`,
		Args: cmdutil.MinArgs("KB", "SOURCE"),
	}
	o := addOptions{concurrency: 1, onDuplicate: "return"}
	cmd.Flags().StringVar(&o.mediaType, "type", "", "media type (default: detected from name and content)")
	cmd.Flags().StringVar(&o.name, "name", "", "display name (single source only)")
	cmd.Flags().BoolVar(&o.noRecursive, "no-recursive", false, "skip subfolders")
	cmd.Flags().BoolVar(&o.images, "images", false, "also show the images in folders, such as scans")
	cmd.Flags().BoolVar(
		&o.recordings,
		"recordings",
		false,
		"also show the length of the audio and video files in folders",
	)
	set := cmdutil.AddSettings(cmd, "chunking.")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) (err error) {
		template, err := o.spec(args[0])
		if err != nil {
			return err
		}
		sources, err := o.sources(ctx, a, args[1:])
		if err != nil {
			return err
		}
		res, err := cmdutil.Call(ctx, s, s.Drafts.CreateDraft, &granaryv1.CreateDraftRequest{
			Parent:    resource.KBName(args[0]),
			Ttl:       durationpb.New(previewTTL),
			RequestId: cmdutil.RequestID(),
		})
		if err != nil {
			return err
		}
		draft := res.GetDraft().GetName()
		defer func() {
			ctx := context.WithoutCancel(ctx) // delete the draft even after Ctrl-C
			_, deleteErr := cmdutil.Call(ctx, s, s.Drafts.DeleteDraft, &granaryv1.DeleteDraftRequest{Name: draft})
			if err == nil {
				err = deleteErr
			}
		}()
		err = fillDraft(ctx, s, out, draft, template, sources, false)
		if _, partial := errors.AsType[*cmdutil.Failure](err); err != nil && (!partial || len(sources.list) == 1) {
			return err
		}
		if len(sources.list) > 1 {
			// The estimate covers the sources that could be added.
			return errors.Join(estimateDraft(ctx, s, out, draft, set.Config.GetChunking()), err)
		}
		return previewSource(ctx, s, out, draft+"/sources/1", set.Config.GetChunking())
	})
	return cmd
}

// fillDraft adds sources to a draft, in their order. One that fails does not stop the others.
func fillDraft(
	ctx context.Context,
	s *cmdutil.Session,
	out *output.Printer,
	draft string,
	template *granaryv1.DocumentSpec,
	set *sourceSet,
	printEach bool,
) error {
	if err := s.CheckRuleSupport(ctx, template.GetAccess()); err != nil {
		return err
	}
	if err := set.checkFolders(ctx, s, template); err != nil {
		return err
	}

	failed := 0
	for _, src := range set.list {
		res, err := addToDraft(ctx, s, draft, src.spec(template), src)
		switch {
		case err == nil && !printEach:
		case err == nil && out.JSON:
			err = out.Message(res)
		case err == nil:
			verb := "added"
			if res.GetReplaced() {
				verb = "replaced"
			}
			out.Printf(
				"%s  %s  %s\n",
				out.Paint(output.Cyan, fmt.Sprintf("%-11s", verb)),
				resource.LastSegment(res.GetSource().GetName()),
				output.OneLine(src.name),
			)
		case ctx.Err() != nil || s.IsFatal(err) || len(set.list) == 1 || cmdutil.ReasonOf(err) == apierror.ReasonDraftNotFound:
			return err
		default:
			failed++
			cmdutil.PrintFailure(out.Err, "failed       "+output.OneLine(src.name)+": ", s.Explain(ctx, err))
			continue
		}
		if err != nil {
			return err
		}
	}

	if failed > 0 {
		return &cmdutil.Failure{Message: fmt.Sprintf("%d of %d sources were not added", failed, len(set.list))}
	}
	return nil
}

// maxInlineBytes is the size limit for content that is sent inline, instead of with an upload token.
const maxInlineBytes = 4 << 20

func addToDraft(
	ctx context.Context,
	s *cmdutil.Session,
	draft string,
	spec *granaryv1.DocumentSpec,
	src source,
) (res *granaryv1.AddDraftSourceResponse, err error) {
	if src.err != nil {
		return nil, src.err
	}

	req := &granaryv1.AddDraftSourceRequest{Parent: draft, Spec: spec}
	if src.url != "" {
		req.Source = &granaryv1.AddDraftSourceRequest_Url{Url: src.url}
	} else {
		size, err := src.size()
		switch {
		case err != nil:
			return nil, err
		case size > maxUpload:
			return nil, tooLarge(size)
		case size <= maxInlineBytes:
			data, err := src.read()
			if err != nil {
				return nil, err
			}
			req.Source = &granaryv1.AddDraftSourceRequest_Data{Data: data}
		default:
			token, err := uploadParts(ctx, s, src)
			if err != nil {
				return nil, err
			}
			req.Source = &granaryv1.AddDraftSourceRequest_UploadToken{UploadToken: token}
		}
	}

	return cmdutil.CallWithRetry(ctx, s, s.Drafts.AddDraftSource, req)
}

// previewSource prints all chunks of a source in a draft.
func previewSource(
	ctx context.Context,
	s *cmdutil.Session,
	out *output.Printer,
	name string,
	c *granaryv1.ChunkingConfig,
) error {
	req := &granaryv1.PreviewDraftRequest{Name: name, Chunking: c, PageSize: chunkPage}
	for {
		page, err := callUntilParsed(ctx, s, s.Drafts.PreviewDraft, req)
		if err := out.Show(page, err, func() { printPreviewChunks(out, page) }); err != nil {
			return err
		}
		if req.PageToken = page.GetNextPageToken(); req.PageToken != "" {
			continue
		}
		src, used := page.GetSource(), page.GetChunking()
		text := fmt.Sprintf("chunks: %d (target %d words, maximum %d)",
			page.GetChunkCount(), used.GetTargetWords(), used.GetMaxWords())
		if src.GetPages() > 0 {
			text += fmt.Sprintf("; pages: %d", src.GetPages())
		}
		out.Notef("%s. Preview only: nothing was added.", text)
		for _, w := range src.GetWarnings() {
			out.Notef("warning: %s", output.OneLine(w))
		}
		return nil
	}
}

// callUntilParsed repeats a call while the server is still parsing the draft's sources.
func callUntilParsed[Req, Res any](
	ctx context.Context,
	s *cmdutil.Session,
	rpc func(context.Context, Req) (Res, error),
	req Req,
) (Res, error) {
	for {
		res, err := cmdutil.CallWithRetry(ctx, s, rpc, req)
		if cmdutil.ReasonOf(err) != apierror.ReasonDraftReading || ctx.Err() != nil {
			return res, err
		}
	}
}

// printPreviewChunks prints each chunk in full, below a line with its number, page and headings.
func printPreviewChunks(o *output.Printer, page *granaryv1.PreviewDraftResponse) {
	for i, c := range page.GetChunks() {
		parts := []string{fmt.Sprintf("chunk %d", c.GetOrdinal()+1)}
		if c.GetTime() != nil {
			parts = append(parts, output.TimeRange(c.GetTime()))
		}
		if c.GetPage() > 0 {
			parts = append(parts, fmt.Sprintf("page %d", c.GetPage()))
		}
		if words := page.GetWordCounts(); i < len(words) {
			parts = append(parts, fmt.Sprintf("%d words", words[i]))
		}
		if len(c.GetHeadings()) > 0 {
			parts = append(parts, output.OneLine(strings.Join(c.GetHeadings(), " > ")))
		}
		o.Printf("%s\n%s\n\n", o.Paint(output.Cyan, "--- "+strings.Join(parts,
			" · ")), strings.TrimRight(output.Sanitize(c.GetText()), "\n"))
	}
}

// estimateDraft waits until all sources are parsed, and prints the estimate.
func estimateDraft(
	ctx context.Context,
	s *cmdutil.Session,
	out *output.Printer,
	draft string,
	c *granaryv1.ChunkingConfig,
) error {
	for {
		e, err := callUntilParsed(
			ctx,
			s,
			s.Drafts.EstimateDraft,
			&granaryv1.EstimateDraftRequest{Name: draft, Chunking: c},
		)
		if err != nil {
			return err
		}
		if n := e.GetPendingCount(); n > 0 {
			out.Notef("%d of %d sources are still being parsed", n, len(e.GetSources()))
			if err := s.Sleep(ctx, time.Second); err != nil {
				return err
			}
			continue
		}
		return out.Show(e, nil, func() {
			printDraftSources(out, e.GetSources(), true)
			printEstimate(out, e)
		})
	}
}

func printEstimate(o *output.Printer, e *granaryv1.EstimateDraftResponse) {
	took := "not known yet"
	if e.GetProcessingTime() != nil {
		d := e.GetProcessingTime().AsDuration()
		took = "about " + d.Round(max(time.Millisecond, d.Round(time.Second)/100)).String()
		if e.GetProcessingTimeGuessed() {
			took += " (estimated from a small sample)"
		}
	}

	fits := "yes"
	if e.GetRefused() {
		fits = "no: " + e.GetRefusalReason() + ": " + e.GetRefusalMessage()
	}

	documents := fmt.Sprintf("%d new, %d new versions, %d unchanged",
		e.GetNewCount(), e.GetChangedCount(), e.GetUnchangedCount())
	if e.GetFailedCount() > 0 {
		documents += fmt.Sprintf(", %d unreadable", e.GetFailedCount())
	}

	var descriptions, pages string
	tokens := fmt.Sprintf("about %d input and %d output tokens of the LLM",
		e.GetLlmInputTokens(), e.GetLlmOutputTokens())
	if n := e.GetDescriptionCount(); n > 0 {
		descriptions = fmt.Sprintf("up to %d, %s", n, tokens)
		tokens = "whose tokens are included above"
	}
	if n := e.GetVisionPageCount(); n > 0 {
		pages = fmt.Sprintf("%d, %s", n, tokens)
	}
	if e.GetLlmInputTokens() > 0 {
		took += ", plus the LLM's time"
	}

	o.Pairs(map[string]output.Style{"can be added": output.StateStyle(map[bool]granaryv1.DocumentState{
		true:  granaryv1.DocumentState_DOCUMENT_STATE_FAILED,
		false: granaryv1.DocumentState_DOCUMENT_STATE_READY,
	}[e.GetRefused()])}, [][2]string{
		{"documents", documents},
		{"chunks", fmt.Sprint(e.GetChunkCount())},
		{"words to embed", fmt.Sprint(e.GetWordCount())},
		{"figures to describe", descriptions},
		{"pages for the LLM", pages},
		{"storage", o.Size(e.GetStorageBytes())},
		{"vector operations", fmt.Sprint(e.GetVectorOperations())},
		{"processing time", took},
		{"can be added", fits},
	})
}
