package tenancy

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/answertext"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	concurrentBases = 8   // knowledge bases that are searched for a user's feedback at a time
	eraseBatch      = 200 // feedback entries per commit
)

// ExportEndUser implements the service.
func (s erasures) ExportEndUser(ctx context.Context, req *v1.ExportEndUserRequest) (*v1.ExportEndUserResponse, error) {
	subjects, err := s.subjectsOf(ctx, req.GetUser())
	if err != nil {
		return nil, err
	}

	out := &v1.ExportEndUserResponse{}
	for _, subject := range subjects {
		if err := s.exportSubject(ctx, subject, out); err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(out.Feedback, func(a, b *v1.EndUserFeedback) int {
		return cmp.Compare(a.GetKnowledgeBase(), b.GetKnowledgeBase())
	})

	if out.Member, err = s.findMember(ctx, req.GetUser()); err != nil {
		return nil, err
	}
	reply, err := s.AskTenantWith(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_GetAccess{
		GetAccess: &nodev1.GetAccess{
			Principals: []string{kb.UserPrefix + req.GetUser()},
		},
	}}, caller.SystemHeader(caller.FromContext(ctx).Principal.Tenant))
	for _, p := range reply.GetAccess().GetReader().GetPrincipals() {
		if group, ok := strings.CutPrefix(p, kb.GroupPrefix); ok {
			out.Groups = append(out.Groups, group)
		}
	}
	return out, err
}

// exportSubject adds the feedback and the conversations that are stored under one subject.
func (s erasures) exportSubject(ctx context.Context, subject string, out *v1.ExportEndUserResponse) error {
	for _, user := range principal.Spellings(subject) {
		stored, err := s.readConversations(ctx, user)
		if err != nil {
			return err
		}
		saved, err := s.exportChatHistory(ctx, user)
		if err != nil {
			return err
		}
		out.Conversations = slices.Concat(out.Conversations, stored, saved)

		logged, err := s.exportAnswerLog(ctx, user)
		if err != nil {
			return err
		}
		out.LoggedQuestions = append(out.LoggedQuestions, logged...)
	}

	var mu sync.Mutex
	return s.eachFeedback(ctx, subject, func(_ context.Context, id string, found *nodev1.FoundFeedback) error {
		mu.Lock()
		defer mu.Unlock()
		out.Feedback = append(out.Feedback, &v1.EndUserFeedback{
			KnowledgeBase: rpc.KnowledgeBasesPrefix + id,
			Feedback:      found.GetFeedback(),
		})
		return nil
	})
}

// EraseEndUser implements the service. The receipt is issued last, so it proves that every step succeeded.
func (s erasures) EraseEndUser(ctx context.Context, req *v1.EraseEndUserRequest) (*v1.EraseEndUserResponse, error) {
	subjects, err := s.subjectsOf(ctx, req.GetUser())
	if err != nil {
		return nil, err
	}

	// A member is stopped first, so that they can add nothing more. One who has other subjects is removed only afterwards,
	// because a retry could not find those without the member.
	var removal *nodev1.TenantReply
	var wasActive bool
	hasOtherSubjects := !slices.Equal(subjects, []string{req.GetUser()})
	if hasOtherSubjects {
		wasActive, err = s.deactivateMember(ctx, req.GetUser())
	} else {
		removal, err = s.removeMember(ctx, req.GetUser(), false)
	}
	if err != nil {
		return nil, err
	}

	issue := &nodev1.IssueUserReceipt{User: subjects[0], RequestTime: timestamppb.Now()}
	if slices.Contains(subjects, req.GetUser()) {
		issue.User = req.GetUser()
	}
	for _, subject := range subjects {
		if err := s.eraseSubject(ctx, subject, issue); err != nil {
			return nil, err
		}
	}
	if hasOtherSubjects {
		if removal, err = s.removeMember(ctx, req.GetUser(), wasActive); err != nil {
			return nil, err
		}
	}

	out := &v1.EraseEndUserResponse{Warnings: removal.GetWarnings()}
	if out.Receipt, err = s.issueReceipt(ctx, issue); err != nil {
		return nil, err
	}
	if removal == nil && issue.GetFeedback()+issue.GetConversations() == 0 {
		out.Warnings = []string{
			"Nothing was erased: no member, feedback or conversation has this user id. Check its spelling.",
		}
		rpc.Warn(ctx, out.GetWarnings()...)
	}
	return out, nil
}

// eraseSubject erases what is stored under one subject, and counts it in the user's receipt. Every other id and spelling
// gets a receipt of its own, because a restore repeats an erasure from the hash in its receipt.
func (s erasures) eraseSubject(ctx context.Context, subject string, issue *nodev1.IssueUserReceipt) error {
	var erased atomic.Int64
	err := s.eachFeedback(ctx, subject, func(ctx context.Context, id string, found *nodev1.FoundFeedback) error {
		erased.Add(int64(len(found.GetEvents())))
		return s.eraseFeedback(ctx, id, found)
	})
	if err != nil {
		return err
	}
	issue.Feedback += erased.Load()

	for _, user := range principal.Spellings(subject) {
		n, err := s.eraseConversations(ctx, user)
		if err != nil {
			return err
		}
		issue.Conversations += int64(n)

		if user != issue.GetUser() {
			other := &nodev1.IssueUserReceipt{User: user, RequestTime: issue.GetRequestTime()}
			if _, err := s.askTenantUnkeyed(ctx, receiptCall(other)); err != nil {
				return awaitUpgrade(err)
			}
		}
	}
	return nil
}

// eraseConversations erases the stored and the saved conversations under one spelling of a user id, and counts them.
func (s erasures) eraseConversations(ctx context.Context, user string) (int, error) {
	keys, err := s.conversationKeys(ctx, user)
	if err != nil {
		return 0, err
	}

	tenant := caller.FromContext(ctx).Principal.Tenant
	for _, key := range keys {
		if err := (answertext.Store{Entries: s.cfg.Conversations, Tenant: tenant}).Delete(ctx, key); err != nil {
			return 0, err
		}
		if err := s.cfg.Conversations.DeleteEntry(ctx, tenant, key); err != nil {
			return 0, err
		}
	}

	saved, err := s.eraseChatHistory(ctx, user)
	return len(keys) + saved, err
}

func receiptCall(issue *nodev1.IssueUserReceipt) *nodev1.TenantCall {
	return &nodev1.TenantCall{Operation: &nodev1.TenantCall_IssueUserReceipt{IssueUserReceipt: issue}}
}

func (s erasures) issueReceipt(ctx context.Context, issue *nodev1.IssueUserReceipt) (*v1.ErasureReceipt, error) {
	reply, err := s.AskTenant(ctx, receiptCall(issue), "")
	if err != nil {
		return nil, awaitUpgrade(err)
	}
	return receiptProto(storeapi.Receipt{Body: reply.GetReceipt()})
}

// eachFeedback calls visit, concurrently, for each knowledge base that has feedback of a user.
func (s erasures) eachFeedback(
	ctx context.Context,
	user string,
	visit func(ctx context.Context, id string, found *nodev1.FoundFeedback) error,
) error {
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentBases)
	for list := (&v1.ListKnowledgeBasesRequest{PageSize: 1000}); ; {
		reply, err := s.AskTenant(groupCtx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_List{List: list}}, "")
		for _, k := range reply.GetList().GetKnowledgeBases() {
			id, own := path.Base(k.GetName()), *caller.FromContext(ctx)
			group.Go(func() error {
				ctx := caller.WithCall(groupCtx, &own)
				reply, err := s.askUnkeyed(
					ctx,
					id,
					&nodev1.KnowledgeBaseCall{
						Operation: &nodev1.KnowledgeBaseCall_FindFeedback{
							FindFeedback: &nodev1.FindFeedback{User: user},
						},
					},
				)
				if found := reply.GetFoundFeedback(); len(found.GetEvents()) > 0 {
					err = visit(ctx, id, found)
				}
				if apierror.Is(err, apierror.ReasonKnowledgeBaseNotFound) {
					return nil
				}
				return awaitUpgrade(err)
			})
		}
		next := reply.GetList().GetNextPageToken()
		if next == "" {
			return cmp.Or(group.Wait(), err)
		}
		list = &v1.ListKnowledgeBasesRequest{PageSize: list.GetPageSize(), PageToken: next}
	}
}

// eraseFeedback erases feedback from a knowledge base. Its queries leave the list of unanswered questions first, while a
// retry can still find them.
func (s erasures) eraseFeedback(ctx context.Context, id string, found *nodev1.FoundFeedback) error {
	for from := 0; from < len(found.GetEvents()); from += eraseBatch {
		to, unanswered := min(from+eraseBatch, len(found.GetEvents())), &v1.DeleteUnansweredQuestionsRequest{}
		for _, f := range found.GetFeedback()[from:to] {
			if f.GetQuery() != "" {
				unanswered.Queries = append(unanswered.Queries, f.GetQuery())
			}
		}
		if len(unanswered.GetQueries()) > 0 {
			if _, err := s.askUnkeyed(
				ctx,
				id,
				&nodev1.KnowledgeBaseCall{
					Operation: &nodev1.KnowledgeBaseCall_DeleteUnanswered{DeleteUnanswered: unanswered},
				},
			); err != nil {
				return err
			}
		}
		erase := &nodev1.EraseFeedback{Events: found.GetEvents()[from:to]}
		if _, err := s.askUnkeyed(
			ctx,
			id,
			&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_EraseFeedback{EraseFeedback: erase}},
		); err != nil {
			return err
		}
	}
	return nil
}

// askUnkeyed sends one of several operations of a call. It drops the call's idempotency key, which fits only one.
func (s erasures) askUnkeyed(
	ctx context.Context,
	id string,
	msg *nodev1.KnowledgeBaseCall,
) (*nodev1.KnowledgeBaseReply, error) {
	h, err := caller.NewHeader(ctx, "")
	if err != nil {
		return nil, err
	}
	h.Method, h.IdempotencyKey = "", ""
	return s.AskKnowledgeBaseWith(ctx, id, msg, h)
}

// awaitUpgrade explains the error of a node that does not know an operation yet.
func awaitUpgrade(err error) error {
	if apierror.Is(err, apierror.ReasonUnknownOperation) {
		return kb.UpgradeUnfinished()
	}
	return err
}

func (s erasures) conversationKeys(ctx context.Context, user string) ([]string, error) {
	if s.cfg.Conversations == nil {
		return nil, nil
	}
	return s.cfg.Conversations.ListEntries(
		ctx,
		caller.FromContext(ctx).Principal.Tenant,
		service.ConversationPrefix(user),
	)
}

func (s erasures) readConversations(ctx context.Context, user string) (out []*v1.StoredConversation, err error) {
	keys, err := s.conversationKeys(ctx, user)
	for _, key := range keys {
		data, err := s.cfg.Conversations.GetEntry(ctx, caller.FromContext(ctx).Principal.Tenant, key)
		if errors.Is(err, storeapi.ErrNotFound) { // expired
			continue
		}
		var turns []struct{ Question string }
		if err = cmp.Or(err, json.Unmarshal(data, &turns)); err != nil {
			return nil, err
		}
		conversation := &v1.StoredConversation{}
		if conversation.Attachments, err = s.exportAttachments(ctx, key); err != nil {
			return nil, err
		}
		for _, t := range turns {
			conversation.Turns = append(conversation.Turns, &v1.Turn{Question: t.Question})
		}
		out = append(out, conversation)
	}
	return out, err
}
