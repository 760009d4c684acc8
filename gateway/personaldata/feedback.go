package personaldata

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/principal"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	concurrentBases = 8   // knowledge bases that are searched for a user's feedback at a time
	eraseBatch      = 200 // feedback entries per commit
)

// feedback is a person's feedback in all knowledge bases.
type feedback struct {
	*service.Backend
	person tenant.Person

	mu       sync.Mutex
	exported []*v1.EndUserFeedback
	erased   int
	ofOthers int // entries under the person's ids that somebody else gave
}

// Export implements [personal.Keeper].
func (f *feedback) Export(ctx context.Context) error {
	err := f.eachKnowledgeBase(ctx, func(_ context.Context, id string, found *nodev1.FoundFeedback) error {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.exported = append(f.exported, &v1.EndUserFeedback{
			KnowledgeBase: rpc.KnowledgeBasesPrefix + id,
			Feedback:      found.GetFeedback(),
		})
		return nil
	})

	slices.SortFunc(f.exported, func(a, b *v1.EndUserFeedback) int {
		return cmp.Compare(a.GetKnowledgeBase(), b.GetKnowledgeBase())
	})
	return err
}

// Erase implements [personal.Keeper].
func (f *feedback) Erase(ctx context.Context) (int, error) {
	err := f.eachKnowledgeBase(ctx, func(ctx context.Context, id string, found *nodev1.FoundFeedback) error {
		for from := 0; from < len(found.GetEvents()); from += eraseBatch {
			to := min(from+eraseBatch, len(found.GetEvents()))
			if err := f.eraseSome(ctx, id, found.GetFeedback()[from:to], found.GetEvents()[from:to]); err != nil {
				return err
			}
		}

		f.mu.Lock()
		defer f.mu.Unlock()
		f.erased += len(found.GetEvents())
		return nil
	})
	return f.erased, err
}

// eraseSome erases feedback from a knowledge base. Its queries leave the list of unanswered questions first, while a
// retry can still find them.
func (f *feedback) eraseSome(ctx context.Context, id string, some []*v1.Feedback, at []*nodev1.FeedbackEvent) error {
	unanswered := &v1.DeleteUnansweredQuestionsRequest{}
	for _, given := range some {
		if given.GetQuery() != "" {
			unanswered.Queries = append(unanswered.Queries, given.GetQuery())
		}
	}
	if len(unanswered.GetQueries()) > 0 {
		forget := &nodev1.KnowledgeBaseCall_DeleteUnanswered{DeleteUnanswered: unanswered}
		if _, err := askKnowledgeBase(ctx, f.Backend, id, &nodev1.KnowledgeBaseCall{Operation: forget}); err != nil {
			return err
		}
	}

	erase := &nodev1.KnowledgeBaseCall_EraseFeedback{EraseFeedback: &nodev1.EraseFeedback{Events: at}}
	_, err := askKnowledgeBase(ctx, f.Backend, id, &nodev1.KnowledgeBaseCall{Operation: erase})
	return err
}

// eachKnowledgeBase calls visit, concurrently, for each knowledge base that has feedback of the person.
func (f *feedback) eachKnowledgeBase(
	ctx context.Context,
	visit func(ctx context.Context, id string, found *nodev1.FoundFeedback) error,
) error {
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentBases)

	for list := (&v1.ListKnowledgeBasesRequest{PageSize: 1000}); ; {
		reply, err := f.AskTenant(groupCtx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_List{List: list}}, "")
		for _, k := range reply.GetList().GetKnowledgeBases() {
			id, own := path.Base(k.GetName()), *caller.FromContext(ctx)
			group.Go(func() error {
				ctx := caller.WithCall(groupCtx, &own)
				found, err := f.find(ctx, id)
				if err == nil && len(found.GetEvents()) > 0 {
					err = visit(ctx, id, found)
				}
				if apierror.Is(err, apierror.ReasonKnowledgeBaseNotFound) {
					return nil
				}
				return AwaitUpgrade(err)
			})
		}

		next := reply.GetList().GetNextPageToken()
		if next == "" {
			return cmp.Or(group.Wait(), err)
		}
		list = &v1.ListKnowledgeBasesRequest{PageSize: list.GetPageSize(), PageToken: next}
	}
}

// find returns the person's feedback in a knowledge base, oldest first.
func (f *feedback) find(ctx context.Context, id string) (*nodev1.FoundFeedback, error) {
	type entry struct {
		given *v1.Feedback
		event *nodev1.FeedbackEvent
	}
	var all []entry

	asked := make(map[string]bool)
	for _, user := range f.person.IDs() {
		if user = principal.Fold(user); asked[user] {
			continue
		}
		asked[user] = true

		find := &nodev1.KnowledgeBaseCall_FindFeedback{FindFeedback: &nodev1.FindFeedback{User: user}}
		reply, err := askKnowledgeBase(ctx, f.Backend, id, &nodev1.KnowledgeBaseCall{Operation: find})
		if err != nil {
			return nil, err
		}
		for i, given := range reply.GetFoundFeedback().GetFeedback() {
			all = append(all, entry{given, reply.GetFoundFeedback().GetEvents()[i]})
		}
	}
	slices.SortFunc(all, func(a, b entry) int { return cmp.Compare(a.event.GetRevision(), b.event.GetRevision()) })

	own := &nodev1.FoundFeedback{}
	for _, e := range all {
		if f.person.Wrote(e.given.GetPrincipal(), e.given.GetCreateTime().AsTime()) {
			own.Feedback, own.Events = append(own.Feedback, e.given), append(own.Events, e.event)
		}
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	f.ofOthers += len(all) - len(own.GetEvents())
	return own, nil
}

func (f *feedback) warnings() []string {
	if f.ofOthers == 0 {
		return nil
	}
	return []string{fmt.Sprintf(
		"Feedback entries that were left alone, because somebody else had this person's address then: %d.", f.ofOthers)}
}
