package tenancy

import (
	"context"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/answerlog"
	"granary.dev/granary/internal/domain/chathistory"
	"granary.dev/granary/internal/domain/kb"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func (b *base) chatHistory(ctx context.Context) chathistory.Store {
	return chathistory.Store{Entries: b.cfg.Conversations, Tenant: caller.FromContext(ctx).Principal.Tenant}
}

// exportChatHistory returns the questions and titles of a user's saved conversations.
func (b *base) exportChatHistory(ctx context.Context, user string) ([]*v1.StoredConversation, error) {
	if b.cfg.Conversations == nil {
		return nil, nil
	}
	all, err := b.chatHistory(ctx).ListOfUser(ctx, kb.UserTarget(user))
	if err != nil {
		return nil, err
	}

	var out []*v1.StoredConversation
	for _, c := range all {
		var turns []*v1.Turn
		for _, t := range c.Turns {
			question, err := b.chatHistory(ctx).Question(ctx, t)
			if err != nil {
				return nil, err
			}
			if question != "" {
				turns = append(turns, &v1.Turn{Question: question})
			}
		}

		title, err := b.chatHistory(ctx).Title(ctx, c.Latest())
		if err != nil {
			return nil, err
		}
		files, err := b.exportAttachments(ctx, chathistory.Keys(c.Turns)...)
		if err != nil {
			return nil, err
		}
		if len(turns) > 0 {
			out = append(out, &v1.StoredConversation{Turns: turns, Title: title, Attachments: files})
		}
	}
	return out, nil
}

// exportAttachments returns the text of the files of the questions with these keys.
func (b *base) exportAttachments(ctx context.Context, questions ...string) (out []*v1.Attachment, _ error) {
	store := b.chatHistory(ctx).Attachments()
	found, err := store.Find(ctx, questions...)
	if err != nil {
		return nil, err
	}

	for _, question := range questions {
		files, err := store.Read(ctx, found[question])
		if err != nil {
			return nil, err
		}
		for _, f := range files {
			out = append(out, &v1.Attachment{Name: f.Name, Text: f.Text()})
		}
	}
	return out, nil
}

// eraseChatHistory erases a user's saved conversations and logged answers, and returns their number. It also erases the
// attachments of their stored answers.
func (b *base) eraseChatHistory(ctx context.Context, user string) (int, error) {
	if b.cfg.Conversations == nil {
		return 0, nil
	}

	if err := b.chatHistory(ctx).Attachments().Erase(ctx, service.ConversationPrefix(user)); err != nil {
		return 0, err
	}
	saved, err := b.chatHistory(ctx).EraseUser(ctx, kb.UserTarget(user))
	if err != nil {
		return 0, err
	}
	logged, err := b.answerLog(ctx).EraseUser(ctx, kb.UserTarget(user))
	return saved + logged, err
}

func (b *base) answerLog(ctx context.Context) answerlog.Store {
	return answerlog.Store{Entries: b.cfg.Conversations, Tenant: caller.FromContext(ctx).Principal.Tenant}
}

// exportAnswerLog returns the questions that are kept for review under a user's name.
func (b *base) exportAnswerLog(ctx context.Context, user string) (questions []string, _ error) {
	if b.cfg.Conversations == nil {
		return nil, nil
	}

	keys, err := b.answerLog(ctx).ListOfUser(ctx, kb.UserTarget(user))
	for _, key := range keys {
		record, err := b.answerLog(ctx).Get(ctx, key)
		if err != nil {
			return nil, err
		}
		if record != nil && record.Question != "" {
			questions = append(questions, record.Question)
		}
	}
	return questions, err
}
