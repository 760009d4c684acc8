package doc

import (
	"context"
	"sync"

	"granary.dev/granary/client"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// quotaRetries holds the steps that a quota has refused while a sync still has documents to delete. A sync deletes
// last, so that a replacement is there before its predecessor goes, and at a quota that order cannot work.
type quotaRetries struct {
	isEnabled bool // changes only while no step runs

	mu    sync.Mutex
	steps []step
}

// hold keeps a failed step for a second attempt, and reports whether it has.
func (q *quotaRetries) hold(s step, err error) bool {
	// Standard input cannot be read twice.
	if !q.isEnabled || s.file == "" || !apierror.IsCapacityReason(cmdutil.ReasonOf(err)) {
		return false
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	q.steps = append(q.steps, s)
	return true
}

// retryRefused repeats the held steps once the deletions have made room. What fails now is reported.
func (ad *adder) retryRefused(ctx context.Context, waiting *waiter) error {
	ad.retries.isEnabled = false
	if len(ad.retries.steps) == 0 {
		return nil
	}

	ad.show.note("a quota is exhausted, so the remaining files are sent once the removed ones are erased")
	if err := ad.awaitErasure(ctx); err != nil {
		return err
	}

	ad.refusals = storageRefusals{}
	ad.sendAll(ctx, ad.retries.steps, waiting)
	return ad.fatal
}

// maxStalledPolls ends the wait for an erasure that makes no progress, as when the vector store is unavailable.
const maxStalledPolls = 12

// awaitErasure waits for deleted documents, because they count toward the quotas until they are erased.
func (ad *adder) awaitErasure(ctx context.Context) error {
	request := &granaryv1.GetKnowledgeBaseRequest{Name: ad.kb}
	var fewest int64

	for poll, stalled := 0, 0; stalled < maxStalledPolls; poll++ {
		res, err := cmdutil.CallWithRetry(ctx, ad.session, ad.session.KBs.GetKnowledgeBase, request)
		deleting := res.GetKnowledgeBase().GetDocumentCounts()["DELETING"]
		if err != nil || deleting == 0 {
			return err
		}

		stalled++
		if poll == 0 || deleting < fewest {
			fewest, stalled = deleting, 0
		}
		if err := ctxtime.Sleep(ctx, client.Backoff(poll)); err != nil {
			return err
		}
	}
	return nil
}
