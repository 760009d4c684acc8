package doc

import (
	"context"
	"fmt"
	"sync"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// adder uploads sources concurrently and counts the outcomes.
type adder struct {
	session  *cmdutil.Session
	options  addOptions
	template *granaryv1.DocumentSpec
	kb       string
	show     *display
	refusals storageRefusals
	retries  quotaRetries

	mu                                sync.Mutex
	added, changed, unchanged, failed int
	updated, moved, removed           int
	refused                           []step // by access rules
	undeleted                         int    // documents whose deletion was refused
	fatal                             error  // an error that all remaining sources would fail with too
}

func (ad *adder) run(ctx context.Context, set *sourceSet) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := ad.session.CheckRuleSupport(ctx, ad.template.GetAccess()); err != nil {
		return err
	}
	if err := set.checkFolders(ctx, ad.session, ad.template); err != nil {
		return err
	}

	var waiting *waiter
	if ad.options.wait {
		waiting = newWaiter(ad.session, ad.kb, ad.show)
		// Subscribe before the first upload, so that no event is missed.
		waiting.start(ctx)
		defer waiting.stop()
	}

	todo, err := ad.plan(ctx, set)
	if err != nil {
		return err
	}
	if err := ad.announce(ctx, todo); err != nil {
		return err
	}
	if ad.options.dryRun {
		return ad.dryRun(ctx, set, todo)
	}

	sources := len(todo.steps)
	ad.show.total(sources, ad.options.wait)
	ad.retries.isEnabled = len(todo.missing) > 0
	ad.sendAll(ctx, todo.steps, waiting)
	err = ad.fatal
	if err == nil && ctx.Err() == nil {
		err = ad.remove(ctx, ad.withoutEarlierCopies(todo.missing))
	}
	if err == nil && ctx.Err() == nil {
		err = ad.retryRefused(ctx, waiting)
	}
	if waiting != nil && ctx.Err() == nil && err == nil {
		err = waiting.waitWithMembers(ctx)
	}

	ad.show.close()
	if ctx.Err() != nil {
		return ad.interrupted(sources, waiting, ctx.Err())
	}
	if ad.fatal == nil || ad.done() > 0 {
		ad.summary(waiting)
	}

	switch {
	case err != nil:
		return err
	case ad.failed > 0:
		return &cmdutil.Failure{Message: fmt.Sprintf("%d of %d sources were not added", ad.failed, sources)}
	case ad.undeleted > 0:
		return &cmdutil.Failure{Message: output.Plural(ad.undeleted, "document") + " could not be deleted"}
	case waiting != nil && waiting.failed > 0:
		return &cmdutil.Failure{Message: fmt.Sprintf("%d of %d documents were not processed",
			waiting.failed, waiting.failed+waiting.ready)}
	}

	return nil
}

// sendAll executes the steps, those of small files in batches. It stops early after a fatal error.
func (ad *adder) sendAll(ctx context.Context, steps []step, waiting *waiter) {
	ad.moveInBatches(ctx, steps)

	b := &batchSender{adder: ad, steps: steps, waiting: waiting, isReported: make([]bool, len(steps))}
	if !inParallel(ctx, ad.options.concurrency, b.batches(), b.send) {
		return
	}

	inParallel(ctx, ad.options.concurrency, b.remaining(), func(ctx context.Context, s step) bool {
		verb, added, err := ad.do(ctx, s)
		return ad.report(ctx, s, waiting, verb, added, err)
	})
}

// inParallel calls do for the items on a pool of workers, until it returns false. It reports whether all are done.
func inParallel[T any](ctx context.Context, concurrency int, items []T, do func(context.Context, T) bool) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	work := make(chan T)
	var workers sync.WaitGroup
	for range min(concurrency, len(items)) {
		workers.Go(func() {
			for item := range work {
				if !do(ctx, item) {
					cancel()
				}
			}
		})
	}

	for _, item := range items {
		select {
		case work <- item:
			continue
		case <-ctx.Done():
		}
		break
	}

	close(work)
	workers.Wait()
	return ctx.Err() == nil
}

// report shows and counts the outcome of a step. It returns false if the remaining steps should be abandoned.
func (ad *adder) report(ctx context.Context, s step, waiting *waiter, verb string, added addition, err error) bool {
	if err != nil {
		if ctx.Err() != nil {
			return false
		}
		if isRefusal(err) {
			ad.noteRefused(s)
		} else if ad.session.IsFatal(err) {
			ad.mu.Lock()
			defer ad.mu.Unlock()
			ad.fatal = err
			return false
		}
		if ad.retries.hold(s, err) {
			return true
		}
		ad.count(&ad.failed)
		ad.show.failed(s.name, ad.session.Explain(ctx, err))
		return true
	}

	switch verb {
	case "unchanged":
		ad.count(&ad.unchanged)
	case "updated":
		ad.count(&ad.updated)
	case "moved":
		ad.count(&ad.moved)
	case "new version":
		ad.count(&ad.changed)
	default:
		ad.count(&ad.added)
	}

	ad.warnIfUnprotected(s, added.document)
	ad.show.accepted(verb, s.name, added)
	if waiting != nil {
		waiting.expect(s.name, added)
	}
	return true
}

// do updates the source's existing document, uploads the source, or does both.
func (ad *adder) do(ctx context.Context, s step) (verb string, added addition, err error) {
	if s.doc != nil {
		verb, added, err = ad.updateExisting(ctx, s)
		if !s.send && !isConflict(err) || err != nil && !isConflict(err) {
			return verb, added, err
		}
	}

	if err := ad.refusals.predict(s); err != nil {
		return "", addition{}, err
	}

	added, err = addSource(ctx, ad.session, s.spec(ad.template), s.source)
	ad.refusals.record(s, err)
	return added.verb(), added, err
}

func (ad *adder) count(n *int) {
	ad.mu.Lock()
	defer ad.mu.Unlock()
	*n++
}

// done returns the number of sources that the server has accepted.
func (ad *adder) done() int { return ad.added + ad.changed + ad.unchanged + ad.updated + ad.moved }

// summary prints the totals to standard error.
func (ad *adder) summary(waiting *waiter) {
	same := 0 // web pages that turned out to be unchanged only after they were fetched
	if waiting != nil {
		same = waiting.same
	}

	text := fmt.Sprintf("%d added, %d new versions, %d unchanged, %d failed",
		ad.added, ad.changed-same, ad.unchanged+same, ad.failed)
	for _, more := range []struct {
		n    int
		what string
	}{{ad.updated, "updated"}, {ad.moved, "moved"}, {ad.removed, "removed"}} {
		if more.n > 0 {
			text += fmt.Sprintf(", %d %s", more.n, more.what)
		}
	}

	if waiting != nil {
		text += fmt.Sprintf("; %d processed, %d not processed", waiting.ready, waiting.failed)
	}

	ad.show.out.Notef("%s", text)
}

// maxDisplayName is the longest display name the API takes, in characters.
const maxDisplayName = 1024

// tail is the last n characters of text.
func tail(text string, n int) string {
	runes := []rune(text)
	if len(runes) <= n {
		return text
	}
	return string(runes[len(runes)-n:])
}

// interrupted returns the error for a canceled `doc add`. Its notes say which documents the server continues to
// process, and how many sources were not uploaded.
func (ad *adder) interrupted(sources int, waiting *waiter, cause error) error {
	sent := ad.done()
	f := &cmdutil.Failure{Message: "interrupted", Cause: cause}
	inProgress := sent
	if waiting != nil {
		inProgress = waiting.remaining()
	}

	if inProgress > 0 {
		f.Notes = append(
			f.Notes,
			fmt.Sprintf("the server continues to process %s; check progress with: granary doc list %s",
				output.Plural(inProgress, "document"), resource.KBID(ad.kb)),
		)
	}

	if remaining := sources - sent - ad.failed; remaining > 0 {
		f.Notes = append(f.Notes, fmt.Sprintf("%s not added; run the same command again to resume",
			output.Plural(remaining, "source")))
	}

	return f
}
