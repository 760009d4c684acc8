package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) docPreview() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "preview KB SOURCE...",
		Short: "Preview chunking without adding documents",
		Long: `Shows the chunks of a file, a web page or standard input, using the knowledge base's chunking
settings or the flags. For several files or a folder, it estimates chunks, storage and processing
time, and whether they fit your quotas. Nothing is added.`,
		Example: `  granary doc preview handbook travel.pdf
  granary doc preview handbook travel.pdf --target-words 200 --max-words 250
  granary doc preview handbook ./docs`,
		Args: minArgs("KB", "SOURCE"),
	}
	o := addOptions{concurrency: 1, onDuplicate: "return"}
	cmd.Flags().StringVar(&o.mediaType, "type", "", "media type (default: detected from name and content)")
	cmd.Flags().StringVar(&o.name, "name", "", "display name (single source only)")
	cmd.Flags().BoolVar(&o.noRecursive, "no-recursive", false, "skip subfolders")
	set := addSettings(cmd, "chunking.")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) (err error) {
		template, err := o.spec(args[0])
		if err != nil {
			return err
		}
		sources, err := o.sources(ctx, a, args[1:])
		if err != nil {
			return err
		}
		res, err := call(ctx, s, s.drafts.CreateDraft, &granaryv1.CreateDraftRequest{Parent: kbName(args[0]), Ttl: durationpb.New(previewLife), RequestId: requestID()})
		if err != nil {
			return err
		}
		draft := res.GetDraft().GetName()
		defer func() {
			ctx := context.WithoutCancel(ctx) // also of somebody who has seen enough
			_, gone := call(ctx, s, s.drafts.DeleteDraft, &granaryv1.DeleteDraftRequest{Name: draft})
			if err == nil {
				err = gone
			}
		}()
		err = s.fillDraft(ctx, out, draft, template, sources, false)
		if _, some := errors.AsType[*failure](err); err != nil && (!some || len(sources.list) == 1) {
			return err
		}
		if len(sources.list) > 1 {
			return errors.Join(s.estimate(ctx, out, draft, set.config.GetChunking()), err) // of those that could be read
		}
		return s.preview(ctx, out, draft+"/sources/1", set.config.GetChunking())
	})
	return cmd
}

// fillDraft adds sources to a draft, in their order. One that fails does not stop the others.
func (s *session) fillDraft(ctx context.Context, out *output, draft string, template *granaryv1.DocumentSpec, set *sourceSet, tell bool) error {
	if err := s.checkRuleSupport(ctx, template.GetAccess()); err != nil {
		return err
	}
	failed := 0
	for _, src := range set.list {
		res, err := s.addToDraft(ctx, draft, src.spec(template), src)
		switch {
		case err == nil && !tell:
		case err == nil && out.json:
			err = out.message(res)
		case err == nil:
			verb := "added"
			if res.GetReplaced() {
				verb = "replaced"
			}
			out.printf("%s  %s  %s\n", out.paint(cyan, fmt.Sprintf("%-11s", verb)), lastSegment(res.GetSource().GetName()), oneLine(src.name))
		case ctx.Err() != nil || s.hopeless(err) || len(set.list) == 1 || reasonOf(err) == kb.ReasonDraftNotFound:
			return err
		default:
			failed++
			printFailure(out.err, "failed       "+oneLine(src.name)+": ", s.explain(ctx, err))
			continue
		}
		if err != nil {
			return err
		}
	}
	if failed > 0 {
		return &failure{message: fmt.Sprintf("%d of %d sources were not added", failed, len(set.list))}
	}
	return nil
}

// inlineMost is how many bytes travel with the request itself.
const inlineMost = 4 << 20

func (s *session) addToDraft(ctx context.Context, draft string, spec *granaryv1.DocumentSpec, src source) (res *granaryv1.AddDraftSourceResponse, err error) {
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
		case size <= inlineMost:
			data, err := src.read()
			if err != nil {
				return nil, err
			}
			req.Source = &granaryv1.AddDraftSourceRequest_Data{Data: data}
		default:
			token, err := s.uploadParts(ctx, src)
			if err != nil {
				return nil, err
			}
			req.Source = &granaryv1.AddDraftSourceRequest_UploadToken{UploadToken: token}
		}
	}
	return callWithRetry(ctx, s, s.drafts.AddDraftSource, req)
}

// read gives all bytes of a source.
func (src source) read() ([]byte, error) {
	body, err := src.open()
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }() // of a reader: nothing is lost
	data, err := io.ReadAll(io.LimitReader(body, inlineMost+1))
	if err == nil && len(data) > inlineMost {
		err = errors.New("the file grew while it was being read; run the command again")
	}
	return data, err
}

// preview prints the chunks of a source as people read them.
func (s *session) preview(ctx context.Context, out *output, name string, c *granaryv1.ChunkingConfig) error {
	req := &granaryv1.PreviewDraftRequest{Name: name, Chunking: c, PageSize: chunkPage}
	for {
		page, err := callUntilParsed(ctx, s, s.drafts.PreviewDraft, req)
		if err := out.show(page, err, func() { out.cutChunks(page) }); err != nil {
			return err
		}
		if req.PageToken = page.GetNextPageToken(); req.PageToken != "" {
			continue
		}
		src, used := page.GetSource(), page.GetChunking()
		text := fmt.Sprintf("chunks: %d (target %d words, maximum %d)", page.GetChunkCount(), used.GetTargetWords(), used.GetMaxWords())
		if src.GetPages() > 0 {
			text += fmt.Sprintf("; pages: %d", src.GetPages())
		}
		out.notef("%s. Preview only: nothing was added.", text)
		for _, w := range src.GetWarnings() {
			out.notef("warning: %s", oneLine(w))
		}
		return nil
	}
}

// callUntilParsed repeats a call while the server is still parsing the draft's sources.
func callUntilParsed[Req, Res any](ctx context.Context, s *session, rpc func(context.Context, Req) (Res, error), req Req) (Res, error) {
	for {
		res, err := callWithRetry(ctx, s, rpc, req)
		if reasonOf(err) != kb.ReasonDraftReading || ctx.Err() != nil {
			return res, err
		}
	}
}

// cutChunks prints chunks whole, each below a line that says where it is from.
func (o *output) cutChunks(page *granaryv1.PreviewDraftResponse) {
	for i, c := range page.GetChunks() {
		parts := []string{fmt.Sprintf("chunk %d", c.GetOrdinal()+1)}
		if c.GetPage() > 0 {
			parts = append(parts, fmt.Sprintf("page %d", c.GetPage()))
		}
		if words := page.GetWordCounts(); i < len(words) {
			parts = append(parts, fmt.Sprintf("%d words", words[i]))
		}
		if len(c.GetHeadings()) > 0 {
			parts = append(parts, oneLine(strings.Join(c.GetHeadings(), " > ")))
		}
		o.printf("%s\n%s\n\n", o.paint(cyan, "--- "+strings.Join(parts, " · ")), strings.TrimRight(sanitize(c.GetText()), "\n"))
	}
}

// estimate waits until all sources are read, and prints what they come to.
func (s *session) estimate(ctx context.Context, out *output, draft string, c *granaryv1.ChunkingConfig) error {
	for {
		e, err := callUntilParsed(ctx, s, s.drafts.EstimateDraft, &granaryv1.EstimateDraftRequest{Name: draft, Chunking: c})
		if err != nil {
			return err
		}
		if n := e.GetPendingCount(); n > 0 {
			out.notef("%d of %d sources are still being parsed", n, len(e.GetSources()))
			if err := s.sleep(ctx, time.Second); err != nil {
				return err
			}
			continue
		}
		return out.show(e, nil, func() {
			out.draftSources(e.GetSources(), true)
			out.estimate(e)
		})
	}
}

func (o *output) estimate(e *granaryv1.EstimateDraftResponse) {
	took := "not known yet"
	if e.GetProcessingTime() != nil {
		d := e.GetProcessingTime().AsDuration()
		if took = "about " + d.Round(max(time.Millisecond, d.Round(time.Second)/100)).String(); e.GetProcessingTimeGuessed() {
			took += " (estimated from a small sample)"
		}
	}
	fits := "yes"
	if e.GetRefused() {
		fits = "no: " + e.GetRefusalReason() + ": " + e.GetRefusalMessage()
	}
	documents := fmt.Sprintf("%d new, %d new versions, %d unchanged", e.GetNewCount(), e.GetChangedCount(), e.GetUnchangedCount())
	if e.GetFailedCount() > 0 {
		documents += fmt.Sprintf(", %d unreadable", e.GetFailedCount())
	}
	o.pairs(map[string]style{"can be added": stateStyle(map[bool]granaryv1.DocumentState{
		true: granaryv1.DocumentState_DOCUMENT_STATE_FAILED, false: granaryv1.DocumentState_DOCUMENT_STATE_READY}[e.GetRefused()])}, [][2]string{
		{"documents", documents},
		{"chunks", fmt.Sprint(e.GetChunkCount())},
		{"words to embed", fmt.Sprint(e.GetWordCount())},
		{"storage", o.bytesText(e.GetStorageBytes())},
		{"vector operations", fmt.Sprint(e.GetVectorOperations())},
		{"processing time", took},
		{"can be added", fits},
	})
}
