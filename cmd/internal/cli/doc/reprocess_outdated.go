package doc

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/ctxtime"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// outdatedFlags are the flags of "granary doc reprocess --outdated".
type outdatedFlags struct {
	app                              *cmdutil.App
	isSet, dryRun, yes, wait, cancel bool
}

func addOutdatedFlags(a *cmdutil.App, cmd *cobra.Command) *outdatedFlags {
	f, flags := &outdatedFlags{app: a}, cmd.Flags()
	flags.BoolVar(&f.isSet, "outdated", false, "reprocess all documents that an older reader processed, instead of DOC")
	flags.BoolVar(&f.dryRun, "dry-run", false, "with --outdated: only show the cost")
	flags.BoolVarP(&f.yes, "yes", "y", false, "with --outdated: start without asking")
	flags.BoolVar(&f.wait, "wait", false, "with --outdated: wait, and list the documents whose text has changed")
	flags.BoolVar(&f.cancel, "cancel", false, "with --outdated: stop, and leave the remaining documents as they are")
	return f
}

func (f *outdatedFlags) check() error {
	switch {
	case !f.isSet && (f.dryRun || f.yes || f.wait || f.cancel):
		return cmdutil.Usagef("--dry-run, --yes, --wait and --cancel need --outdated")
	case f.cancel && (f.dryRun || f.wait):
		return cmdutil.Usagef("--cancel cannot be combined with --dry-run or --wait")
	}
	return nil
}

func (f *outdatedFlags) run(ctx context.Context, s *cmdutil.Session, out *output.Printer, kb string) error {
	// This comes first for all flags, because an earlier server would take their filters for all documents.
	cost, err := fetchReprocessingCost(ctx, s, kb)
	if err != nil {
		return err
	}

	r := outdatedRun{outdatedFlags: f, s: s, out: out, kb: kb}
	if f.cancel {
		return r.stop(ctx)
	}

	base, err := r.getKnowledgeBase(ctx)
	if err != nil {
		return err
	}
	if f.dryRun {
		return out.Show(cost, nil, func() { r.printCost(cost, base) })
	}

	// Documents that have kept their text are outdated again, which must not keep a user from following the others.
	onlyFollows := f.wait && !f.yes && base.GetReaders().GetReprocessingCount() > 0
	started := &granaryv1.BatchChangeDocumentsResponse{}
	if !onlyFollows {
		if started, err = r.start(ctx, cost, base); err != nil {
			return err
		}
	}

	pending := int(started.GetChangedCount()) + int(base.GetReaders().GetReprocessingCount())
	if f.wait {
		err := r.awaitResult(ctx)
		if err != nil && ctx.Err() != nil {
			note := fmt.Sprintf("the server continues; to stop it: granary doc reprocess %s --outdated --cancel", kb)
			return &cmdutil.Failure{Message: "interrupted", Notes: []string{note}, Cause: err}
		}
		return err
	}
	return out.Show(started, nil, func() {
		if pending > 0 {
			out.Printf("reprocessing %s in the background\n", output.Plural(pending, "document"))
			out.Notef("to follow it: granary doc reprocess %s --outdated --wait", kb)
		}
	})
}

// fetchReprocessingCost fails if the server does not know the states of readers.
func fetchReprocessingCost(ctx context.Context, s *cmdutil.Session, kb string) (*granaryv1.ReprocessingCost, error) {
	res, err := cmdutil.Call(ctx, s, s.Docs.ListDocuments, &granaryv1.ListDocumentsRequest{
		Parent:      resource.KBName(kb),
		PageSize:    1,
		Count:       true,
		ReaderState: granaryv1.ReaderState_READER_STATE_OUTDATED,
	})
	if err == nil && res.GetReprocessingCost() == nil {
		err = &cmdutil.Failure{Message: "the server does not know which documents are outdated; upgrade it first"}
	}
	return res.GetReprocessingCost(), err
}

// outdatedRun is one run of the command.
type outdatedRun struct {
	*outdatedFlags
	s   *cmdutil.Session
	out *output.Printer
	kb  string
}

func (r outdatedRun) getKnowledgeBase(ctx context.Context) (*granaryv1.KnowledgeBase, error) {
	req := &granaryv1.GetKnowledgeBaseRequest{Name: resource.KBName(r.kb)}
	res, err := cmdutil.CallWithRetry(ctx, r.s, r.s.KBs.GetKnowledgeBase, req)
	return res.GetKnowledgeBase(), err
}

func (r outdatedRun) printCost(cost *granaryv1.ReprocessingCost, base *granaryv1.KnowledgeBase) {
	if cost.GetDocumentCount() == 0 {
		r.out.Printf("no outdated documents\n")
		return
	}

	count := func(n int64, noun string) string { return output.Plural(int(n), noun) }
	line := func(label, format string, args ...any) {
		r.out.Printf("%-11s%s\n", label, fmt.Sprintf(format, args...))
	}

	size := count(cost.GetDocumentCount(), "document")
	if n := cost.GetPageCount(); n > 0 {
		size += " with " + count(n, "page")
	}
	line("outdated", "%s", size)

	var places []string
	if n := cost.GetOcrPageCount(); n > 0 {
		places = append(places, "on up to "+count(n, "page"))
	}
	if n := cost.GetOcrDocumentCount(); n > 0 {
		places = append(places, "in up to "+count(n, "Office or email file"))
	}
	if len(places) > 0 {
		line("OCR", "only for scans and pictures of text, %s", strings.Join(places, " and "))
	}

	if n := cost.GetEmbeddedChunkCount(); n > 0 {
		line("embedding", "only for text that changes, of %s", count(n, "chunk"))
	}

	config := base.GetEffectiveConfig().GetConfig()
	if config.GetFigures().GetDescribe() || config.GetVision().GetPages() > granaryv1.VisionPages_VISION_PAGES_NONE {
		line("LLM", "for the figures or pages that the settings ask for, and that it has not read yet")
	}
}

// start shows the cost, and queues the documents if the user agrees.
func (r outdatedRun) start(
	ctx context.Context,
	cost *granaryv1.ReprocessingCost,
	base *granaryv1.KnowledgeBase,
) (*granaryv1.BatchChangeDocumentsResponse, error) {
	if !r.out.JSON {
		r.printCost(cost, base)
	}

	switch {
	case cost.GetDocumentCount() == 0:
		return &granaryv1.BatchChangeDocumentsResponse{}, nil
	case r.yes:
	case !r.app.CanAsk():
		return nil, cmdutil.Usagef("nothing was started: pass --yes to accept the cost")
	default:
		agrees, err := r.app.Prompt(ctx, "Reprocess them?")
		if err != nil {
			return nil, err
		}
		if !agrees {
			return nil, &cmdutil.Failure{Message: "not confirmed, nothing was started"}
		}
	}

	const action = granaryv1.DocumentAction_DOCUMENT_ACTION_REPROCESS_OUTDATED
	return r.change(ctx, action, granaryv1.ReaderState_READER_STATE_OUTDATED)
}

func (r outdatedRun) stop(ctx context.Context) error {
	const action = granaryv1.DocumentAction_DOCUMENT_ACTION_CANCEL
	res, err := r.change(ctx, action, granaryv1.ReaderState_READER_STATE_REPROCESSING)
	return r.out.Show(res, err, func() {
		r.out.Printf("left %s with the old text\n", output.Plural(int(res.GetChangedCount()), "document"))
	})
}

func (r outdatedRun) change(
	ctx context.Context,
	action granaryv1.DocumentAction,
	state granaryv1.ReaderState,
) (*granaryv1.BatchChangeDocumentsResponse, error) {
	req := &granaryv1.BatchChangeDocumentsRequest{
		Parent: resource.KBName(r.kb),
		Filter: &granaryv1.DocumentFilter{ReaderState: state},
		Action: action,
	}
	total := &granaryv1.BatchChangeDocumentsResponse{}
	return total, changeAll(ctx, r.s, req, total)
}

// awaitResult waits until no document is left, and then shows the result.
func (r outdatedRun) awaitResult(ctx context.Context) error {
	const minPause, maxPause = 200 * time.Millisecond, 10 * time.Second

	var reported int64
	for pause := minPause; ; pause = min(pause*5/4, maxPause) {
		base, err := r.getKnowledgeBase(ctx)
		if err != nil {
			return err
		}

		left := base.GetReaders().GetReprocessingCount()
		if left == 0 {
			return r.showResult(ctx)
		}
		if left != reported {
			r.out.Notef("%s left", output.Plural(int(left), "document"))
			reported = left
		}

		if err := ctxtime.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// showResult lists the documents that have changed or are still outdated, and fails if there are any of the latter.
func (r outdatedRun) showResult(ctx context.Context) error {
	list := func(state granaryv1.ReaderState) (*granaryv1.ListDocumentsResponse, error) {
		return cmdutil.ListAll(ctx, r.s, r.s.Docs.ListDocuments, &granaryv1.ListDocumentsRequest{
			Parent:      resource.KBName(r.kb),
			PageSize:    cmdutil.PageSize,
			ReaderState: state,
		})
	}

	all, err := list(granaryv1.ReaderState_READER_STATE_CHANGED)
	if err != nil {
		return err
	}
	changed := len(all.GetDocuments())
	kept, err := list(granaryv1.ReaderState_READER_STATE_OUTDATED)
	all.Documents = append(all.Documents, kept.GetDocuments()...)

	err = r.out.Show(all, err, func() {
		if len(all.GetDocuments()) > 0 {
			printReaderStates(r.out, all.GetDocuments())
		}
		r.out.Notef("the text of %s has changed", output.Plural(changed, "document"))
	})
	if n := len(kept.GetDocuments()); err == nil && n > 0 {
		return &cmdutil.Failure{Message: output.Plural(n, "document") + " kept the old text"}
	}
	return err
}

func printReaderStates(out *output.Printer, docs []*granaryv1.Document) {
	var rows [][]output.Cell
	for _, d := range docs {
		rows = append(rows, output.Cells(resource.DocID(d.GetName()), d.GetDisplayName(), readerStateText(d)))
	}
	out.List("no such documents", []string{"ID", "NAME", "TEXT"}, rows)
}

// readerStateText returns "" for a document that no upgrade has affected.
func readerStateText(d *granaryv1.Document) string {
	labels := map[granaryv1.ReaderState]string{
		granaryv1.ReaderState_READER_STATE_OUTDATED:     "outdated",
		granaryv1.ReaderState_READER_STATE_REPROCESSING: "reprocessing",
		granaryv1.ReaderState_READER_STATE_CHANGED:      "changed",
	}

	state := labels[d.GetReaderState()]
	if e := d.GetReaderError(); e != nil {
		state += fmt.Sprintf(" (%s: %s)", e.GetReason(), e.GetMessage())
	}
	return state
}
