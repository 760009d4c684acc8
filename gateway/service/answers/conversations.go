package answers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/chathistory"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	titleRunes = 120
	day        = 24 * time.Hour
)

// conversations serves granary.v1.ConversationService.
type conversations struct{ *base }

// historyOwner returns whose chat history the caller has. An API key serves many people, and its holder can
// create a scoped token for any user, so neither has a history.
func (b *base) historyOwner(ctx context.Context) (owner chathistory.Owner, ok bool) {
	p := caller.FromContext(ctx).Principal
	if p.KeyID != "" || p.Scoped || b.cfg.Conversations == nil {
		return owner, false
	}

	// A member also has what they asked with a token before it was linked to them.
	spellings := b.spellingsOf(p.Subject)
	if subjects := p.Person.GetSubjects(); len(subjects) > 1 {
		spellings = append(spellings, principal.Fold(subjects[1]))
	}

	owner = chathistory.Owner{User: kb.UserTarget(spellings[0]), Workspace: p.Workspace}
	if len(spellings) > 1 {
		owner.Alias = kb.UserTarget(spellings[1])
	}
	return owner, true
}

// spellingsOf returns the ids under which a user's conversations may be stored. New ones go under the first.
func (b *base) spellingsOf(user string) []string {
	spellings := principal.Spellings(user)
	if !b.Allows(kb.FeatureFoldedAddresses) { // a node of an earlier release looks only under the given one
		slices.Reverse(spellings)
	}
	return spellings
}

func (b *base) history(ctx context.Context) chathistory.Store {
	return chathistory.Store{Entries: b.cfg.Conversations, Tenant: caller.FromContext(ctx).Principal.Tenant}
}

func conversationSettingsCall() *nodev1.TenantCall {
	return &nodev1.TenantCall{Operation: &nodev1.TenantCall_GetConversationSettings{
		GetConversationSettings: &v1.GetConversationSettingsRequest{},
	}}
}

// retention returns how long the tenant keeps a turn. It is 0 until a rolling upgrade is finished.
func (b *base) retention(ctx context.Context) (time.Duration, error) {
	header := caller.SystemHeader(caller.FromContext(ctx).Principal.Tenant)
	reply, err := b.AskTenantWith(ctx, conversationSettingsCall(), header)
	if apierror.Is(err, apierror.ReasonUnknownOperation) || apierror.Is(err, apierror.ReasonUpgradeUnfinished) {
		return 0, nil
	}

	settings := reply.GetConversationSettings()
	return time.Duration(settings.GetRetentionDays()) * day, rpc.Check(settings, err)
}

// ListConversations implements the service.
func (s conversations) ListConversations(
	ctx context.Context,
	req *v1.ListConversationsRequest,
) (*v1.ListConversationsResponse, error) {
	owner, ok := s.historyOwner(ctx)
	if !ok {
		return &v1.ListConversationsResponse{}, nil
	}
	after, err := rpc.ParsePageToken(req.GetPageToken(), "conversations")
	if err != nil {
		return nil, err
	}

	retention, err := s.retention(ctx)
	if err != nil {
		return nil, err
	}
	all, err := s.history(ctx).List(ctx, owner)
	if err != nil {
		return nil, err
	}

	search := s.newSearch(ctx, req.GetQuery())
	out := &v1.ListConversationsResponse{RetentionDays: int32(retention / day)}
	for _, c := range all {
		if after != "" && c.Latest().ID() >= after {
			continue
		}
		if len(out.GetConversations()) == rpc.PageLimit(req.GetPageSize()) {
			out.NextPageToken = rpc.PageToken(after, "conversations")
			break
		}
		after = c.Latest().ID()

		listed, err := s.describe(ctx, c)
		if err != nil {
			return nil, err
		}
		if listed == nil {
			continue
		}

		snippet, matches, err := search.match(ctx, listed.GetTitle(), c.Turns)
		if err != nil {
			return nil, err
		}
		if matches {
			listed.Snippet = snippet
			out.Conversations = append(out.Conversations, listed)
		}
	}
	return out, nil
}

// describe returns a conversation as the API lists it, or nil if all of its turns have expired.
func (s conversations) describe(ctx context.Context, c chathistory.Conversation) (*v1.Conversation, error) {
	for _, t := range c.Turns {
		question, err := s.history(ctx).Question(ctx, t)
		if err != nil {
			return nil, err
		}
		if question == "" {
			continue
		}

		title, err := s.history(ctx).Title(ctx, c.Latest())
		return &v1.Conversation{
			ConversationId: c.ID,
			Title:          cmp.Or(title, clip.Runes(question, titleRunes)),
			UpdateTime:     timestamppb.New(c.Latest().Asked()),
		}, err
	}
	return nil, nil
}

// RenameConversation implements the service.
func (s conversations) RenameConversation(
	ctx context.Context,
	req *v1.RenameConversationRequest,
) (*v1.RenameConversationResponse, error) {
	owner, ok := s.historyOwner(ctx)
	if !ok {
		return nil, conversationNotFound()
	}
	if !s.Allows(kb.FeatureConversationEdits) { // a node of an earlier release would not erase the title
		return nil, kb.UpgradeUnfinished()
	}

	// The check for a concurrent deletion must run also if the caller has left.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rpc.DefaultUnaryTime)
	defer cancel()
	retention, err := s.retention(ctx)
	if err != nil {
		return nil, err
	}

	c, err := s.history(ctx).Rename(ctx, owner, req.GetConversationId(), singleLine(req.GetTitle()), retention)
	if errors.Is(err, chathistory.ErrNotFound) {
		return nil, conversationNotFound()
	}
	if err != nil {
		return nil, err
	}

	// An admin may have shortened the retention period, too early to find this title.
	current, err := s.retention(ctx)
	if err == nil && current < retention {
		err = s.history(ctx).Shorten(ctx, c.Turns, current)
	}
	if err != nil {
		return nil, err
	}

	renamed, err := s.describe(ctx, c)
	if renamed == nil && err == nil {
		return nil, conversationNotFound()
	}
	return &v1.RenameConversationResponse{Conversation: renamed}, err
}

func conversationNotFound() error {
	return apierror.Errorf(apierror.CodeNotFound, apierror.ReasonConversationNotFound,
		"The conversation was not found. It was deleted, has expired, or belongs to another user.")
}

// GetConversation implements the service.
func (s conversations) GetConversation(
	ctx context.Context,
	req *v1.GetConversationRequest,
) (*v1.GetConversationResponse, error) {
	owner, ok := s.historyOwner(ctx)
	if !ok {
		return nil, conversationNotFound()
	}

	keys, err := s.history(ctx).Turns(ctx, owner, req.GetConversationId())
	if err != nil {
		return nil, err
	}
	turns, _, err := s.readTurns(ctx, keys)
	if err != nil {
		return nil, err
	}
	if len(turns) == 0 {
		return nil, conversationNotFound()
	}
	return &v1.GetConversationResponse{Turns: turns}, s.showAttachments(ctx, keys, turns...)
}

// readTurns returns the turns that have not expired, with the answers that the caller may still read. For each turn
// it also returns the stored form of the answer, which names its sources.
func (s conversations) readTurns(
	ctx context.Context,
	keys []chathistory.Turn,
) (turns []*v1.ConversationTurn, stored []storedTurn, err error) {
	for _, key := range keys {
		question, err := s.history(ctx).Question(ctx, key)
		if err != nil {
			return nil, nil, err
		}
		if question == "" {
			continue
		}

		// This is read before the answer, which is final once the turn is no longer in progress.
		inProgress, err := s.history(ctx).InProgress(ctx, key)
		if err != nil {
			return nil, nil, err
		}

		var answer storedTurn
		data, err := s.history(ctx).Answer(ctx, key)
		if data != "" {
			err = json.Unmarshal([]byte(data), &answer)
		}
		if err != nil {
			return nil, nil, err
		}
		turns = append(turns, &v1.ConversationTurn{
			TurnId:     key.ID(),
			Question:   question,
			CreateTime: timestamppb.New(key.Asked()),
			InProgress: inProgress,
		})
		stored = append(stored, answer)
	}

	if err := answers(s).dropUnreadableAnswers(ctx, stored, nil); err != nil {
		return nil, nil, err
	}

	decoder := protojson.UnmarshalOptions{DiscardUnknown: true}
	for i, answer := range stored {
		if answer.Answer == "" {
			continue
		}
		turns[i].Answer = &v1.GetAnswerResponse{}
		if err := decoder.Unmarshal([]byte(answer.Answer), turns[i].GetAnswer()); err != nil {
			return nil, nil, err
		}
		if turns[i].GetAnswer().GetEnd() != nil { // the lease ends a moment later
			turns[i].InProgress = false
		}
	}
	return turns, stored, nil
}

// DeleteConversation implements the service.
func (s conversations) DeleteConversation(
	ctx context.Context,
	req *v1.DeleteConversationRequest,
) (*emptypb.Empty, error) {
	owner, ok := s.historyOwner(ctx)
	if !ok {
		return &emptypb.Empty{}, nil
	}
	return &emptypb.Empty{}, s.history(ctx).Delete(ctx, owner, req.GetConversationId())
}

// GetConversationSettings implements the service.
func (s conversations) GetConversationSettings(
	ctx context.Context,
	_ *v1.GetConversationSettingsRequest,
) (*v1.GetConversationSettingsResponse, error) {
	reply, err := s.AskTenant(ctx, conversationSettingsCall(), "")
	settings := reply.GetConversationSettings()
	return &v1.GetConversationSettingsResponse{Settings: settings}, rpc.Check(settings, err)
}

// UpdateConversationSettings implements the service.
func (s conversations) UpdateConversationSettings(
	ctx context.Context,
	req *v1.UpdateConversationSettingsRequest,
) (*v1.UpdateConversationSettingsResponse, error) {
	update := &nodev1.TenantCall_UpdateConversationSettings{UpdateConversationSettings: req.GetSettings()}
	reply, err := s.AskTenant(ctx, &nodev1.TenantCall{Operation: update}, req.GetRequestId())
	if err := rpc.Check(reply.GetConversationSettings(), err); err != nil {
		return nil, err
	}

	// Read the period again: the reply to a repeated call has the one of its first attempt, which may be shorter.
	current, err := s.GetConversationSettings(ctx, nil)
	if err != nil {
		return nil, err
	}
	retention := time.Duration(current.GetSettings().GetRetentionDays()) * day
	if err := s.history(ctx).ApplyRetention(ctx, retention); err != nil {
		return nil, err
	}
	return &v1.UpdateConversationSettingsResponse{Settings: reply.GetConversationSettings()}, nil
}
