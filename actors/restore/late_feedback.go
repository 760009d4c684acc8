package restore

import (
	"context"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// The erasure of an end user skips a knowledge base that is still invisible, also in its own tenant. It leaves no event,
// and has its receipt before it is acknowledged.

const userPrefix = "endUsers/"

// copiedFeedback is feedback that the restore has written to a journal.
type copiedFeedback struct {
	author string
	given  time.Time
	event  *nodev1.FeedbackEvent
}

func newCopiedFeedback(e storeapi.Event, f *kb.FeedbackGiven) copiedFeedback {
	return copiedFeedback{
		author: f.Author(e.Principal),
		given:  e.Time,
		event:  &nodev1.FeedbackEvent{Revision: e.Seq, DataSha256: storeapi.DataHash(e.Type, e.Data)},
	}
}

// repeatUserErasures erases from the copies the feedback of the end users who were erased while the restore ran.
func (j *job) repeatUserErasures(ctx context.Context) error {
	if !slices.ContainsFunc(j.copies, func(c *restoredCopy) bool { return len(c.feedback) > 0 }) {
		return nil
	}

	err := j.eachReceipt(ctx, j.To, "", func(r kb.Receipt) {
		if strings.HasPrefix(r.Target, userPrefix) && !j.oldReceipts[r.Name] {
			j.noteDeletion(r.Target, r.RequestTime)
		}
	})
	if err == nil {
		err = j.readHolders(ctx)
	}
	for i := 0; err == nil && i < len(j.copies); i++ {
		err = ignoreNotFound(j.eraseLateFeedback(ctx, j.copies[i]))
	}
	return err
}

func (j *job) eraseLateFeedback(ctx context.Context, c *restoredCopy) error {
	var kept []copiedFeedback
	var erased []*nodev1.FeedbackEvent
	for _, f := range c.feedback {
		if j.isUserErased(f.author, f.given) {
			erased = append(erased, f.event)
		} else {
			kept = append(kept, f)
		}
	}
	c.feedback = kept

	for events := range slices.Chunk(erased, pageSize) {
		_, err := j.askKnowledgeBase(ctx, c.to, &nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_EraseFeedback{EraseFeedback: &nodev1.EraseFeedback{Events: events}},
		})
		if err != nil {
			return err
		}
	}
	return nil
}
