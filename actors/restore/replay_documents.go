package restore

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// repeatInKnowledgeBase makes the calls that change one item, in order.
func (r replayer) repeatInKnowledgeBase(ctx context.Context, id, item string, calls ...*nodev1.KnowledgeBaseCall) {
	r.repeat(item, func() (err error) {
		for i := 0; err == nil && i < len(calls); i++ {
			_, err = r.askKnowledgeBase(ctx, id, calls[i])
		}
		return err
	})
}

// replayKnowledgeBase changes metadata, deletes documents and drafts, narrows rules, and erases feedback. hasReceipts
// means that the newer backup has receipts of its documents, which are all that is left of an erased journal.
func (r replayer) replayKnowledgeBase(ctx context.Context, name string, hasReceipts bool) error {
	id := storeapi.Identity{Kind: grain.KindKB, Tenant: r.tenant(), ID: name}
	var feedback []int64
	var last, lastAdded time.Time
	var isDeleted bool
	common, err := r.eachMissed(ctx, id, func(at time.Time, e kb.Event) {
		switch last = at; e := e.(type) {
		case *kb.DocumentAdded:
			lastAdded = at
		case *kb.DocumentDeleteRequested:
			r.noteDeletion(deletedTarget(id, e), at)
		case *kb.DeleteRequested:
			isDeleted = true
		case *kb.FeedbackErased:
			feedback = append(feedback, e.Seqs...)
		}
	})
	if err != nil || last.IsZero() && !hasReceipts {
		return err
	}
	present, err := r.readKnowledgeBase(ctx, r.To, name)
	if present == nil {
		return err
	}

	var newer *kb.KB // nil if the newer backup no longer has this knowledge base
	if !last.IsZero() {
		var metadata kb.MetadataChanges
		if newer, metadata, err = r.readNewer(ctx, r.From, present, common); err != nil {
			return err
		}
		r.replayMetadata(ctx, present, metadata)
	}

	var rules *ruleComparison
	if newer != nil {
		if rules, err = r.replayNamedRules(ctx, present, newer); err != nil {
			return err
		}
		if err := r.replayConnectorRules(ctx, rules); err != nil {
			return err
		}
		r.hideLostSources(ctx, rules)
	}

	for d := range present.Documents.All {
		item := wire.DocumentName(name, d.ID)
		switch {
		case d.State == kb.StateDeleting:
		case !r.erased[item].Before(d.Created):
			r.repeatInKnowledgeBase(ctx, name, item, deleteDocumentCall(item))
		case newer == nil || d.Created.After(last): // the latter was added after the restore
		default:
			r.replayDocumentRule(ctx, rules, d)
		}
	}

	if isDeleted { // the tenant's journal may not have that yet
		r.repeatInKnowledgeBase(ctx, name, wire.KBName(name), deleteKnowledgeBaseCall())
	}
	if newer == nil {
		return nil
	}

	r.replayFolderRules(ctx, rules) // after the deletions, because a document of a tenant file would prevent it
	r.replayHiddenFields(ctx, present, newer)
	err = r.deleteDrafts(ctx, name, lastAdded)
	for _, seq := range feedback {
		if seq <= common {
			err = cmp.Or(err, r.eraseFeedback(ctx, id, seq))
		}
	}
	return cmp.Or(err, ctx.Err())
}

// deleteDrafts deletes the drafts that may have been committed since the backup. They would keep the text of
// documents that were then erased or restricted.
func (r replayer) deleteDrafts(ctx context.Context, name string, lastAdded time.Time) error {
	if lastAdded.IsZero() || r.Asker == nil {
		return nil
	}
	reply, err := r.askKnowledgeBase(
		ctx,
		name,
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_ListDrafts{ListDrafts: &granaryv1.ListDraftsRequest{}},
		},
	)
	for _, draft := range reply.GetDrafts().GetDrafts() {
		if draft.GetCreateTime().AsTime().Before(lastAdded) {
			r.repeatInKnowledgeBase(
				ctx,
				name,
				draft.GetName(),
				&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_DeleteDraft{
					DeleteDraft: &granaryv1.DeleteDraftRequest{Name: draft.GetName()}}},
			)
		}
	}
	return err
}

func setRuleCall(document string, rule *kb.AccessRule) *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_UpdateDocument{UpdateDocument: &granaryv1.UpdateDocumentRequest{
			Document: &granaryv1.Document{
				Name:   document,
				Access: wire.AccessRuleProto(&kb.AccessRule{Allow: rule.Allow, Deny: rule.Deny}),
			},
			UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"access"}}}},
	}
}

// eraseFeedback erases one entry, and its query among the unanswered questions.
func (r replayer) eraseFeedback(ctx context.Context, id storeapi.Identity, seq int64) error {
	page, err := r.To.Events(ctx, id, seq-1, 1)
	if len(page) == 0 {
		return err
	}
	e := page[0]
	decoded, err := event.Decode(e.Type, e.Data)
	given, ok := decoded.(*kb.FeedbackGiven)
	if !ok || given.IsErased() {
		return err
	}
	users := kb.UserIDsOf(given.Author(e.Principal))
	user := users[max(0, slices.IndexFunc(users, func(id string) bool { return !r.erased[kb.UserTarget(id)].IsZero() }))]
	r.repeatInKnowledgeBase(ctx, id.ID, kb.UserTarget(user),
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_DeleteUnanswered{
			DeleteUnanswered: &granaryv1.DeleteUnansweredQuestionsRequest{Queries: []string{given.Query}}}},
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_EraseFeedback{
			EraseFeedback: &nodev1.EraseFeedback{Events: []*nodev1.FeedbackEvent{{
				Revision:   seq,
				DataSha256: storeapi.DataHash(e.Type, e.Data),
			}}}}})
	return nil
}
