package personal

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"path"

	"granary.dev/granary/internal/domain/answerlog"
	"granary.dev/granary/internal/domain/answertext"
	"granary.dev/granary/internal/domain/attachment"
	"granary.dev/granary/internal/domain/chathistory"
	"granary.dev/granary/internal/domain/storeapi"
)

// The export and the erasure of the kinds in [Stores.Entries], each for one target.

// StoredAnswerPrefix starts the keys of the conversations that previous_answer_id continues, for one target. A value
// is a JSON array of turns, each with its "question".
func StoredAnswerPrefix(target string) string { return "answers/" + path.Base(target) + "/" }

func (s Stores) history() chathistory.Store {
	return chathistory.Store{Entries: s.Entries, Tenant: s.Tenant}
}

func (s Stores) answerLog() answerlog.Store {
	return answerlog.Store{Entries: s.Entries, Tenant: s.Tenant}
}

func exportStoredAnswers(ctx context.Context, s Stores, target string, out *Export) error {
	keys, err := s.Entries.ListEntries(ctx, s.Tenant, StoredAnswerPrefix(target))
	if err != nil {
		return err
	}

	for _, key := range keys {
		data, err := s.Entries.GetEntry(ctx, s.Tenant, key)
		if errors.Is(err, storeapi.ErrNotFound) { // expired
			continue
		}
		var turns []struct{ Question string }
		if err = cmp.Or(err, json.Unmarshal(data, &turns)); err != nil {
			return err
		}

		var c Conversation
		for _, t := range turns {
			c.Questions = append(c.Questions, t.Question)
		}
		if c.Attachments, err = s.readAttachments(ctx, key); err != nil {
			return err
		}
		out.Conversations = append(out.Conversations, c)
	}
	return nil
}

func eraseStoredAnswers(ctx context.Context, s Stores, target string) (int, error) {
	keys, err := s.Entries.ListEntries(ctx, s.Tenant, StoredAnswerPrefix(target))
	if err != nil {
		return 0, err
	}

	// The text goes first, because a retry finds it only by its question.
	texts := answertext.Store{Entries: s.Entries, Tenant: s.Tenant}
	for _, key := range keys {
		if err := texts.Delete(ctx, key); err != nil {
			return 0, err
		}
		if err := s.Entries.DeleteEntry(ctx, s.Tenant, key); err != nil {
			return 0, err
		}
	}
	return len(keys), nil
}

func exportChatHistory(ctx context.Context, s Stores, target string, out *Export) error {
	all, err := s.history().ListOfUser(ctx, target)
	if err != nil {
		return err
	}

	for _, saved := range all {
		var c Conversation
		for _, t := range saved.Turns {
			question, err := s.history().Question(ctx, t)
			if err != nil {
				return err
			}
			if question != "" {
				c.Questions = append(c.Questions, question)
			}
		}
		if len(c.Questions) == 0 { // expired
			continue
		}

		if c.Title, err = s.history().Title(ctx, saved.Latest()); err != nil {
			return err
		}
		if c.Attachments, err = s.readAttachments(ctx, chathistory.Keys(saved.Turns)...); err != nil {
			return err
		}
		out.Conversations = append(out.Conversations, c)
	}
	return nil
}

func eraseChatHistory(ctx context.Context, s Stores, target string) (int, error) {
	return s.history().EraseUser(ctx, target)
}

// readAttachments returns the files of the questions with these keys.
func (s Stores) readAttachments(ctx context.Context, questions ...string) (all []*attachment.File, _ error) {
	store := s.history().Attachments()
	found, err := store.Find(ctx, questions...)
	if err != nil {
		return nil, err
	}

	for _, question := range questions {
		files, err := store.Read(ctx, found[question])
		if err != nil {
			return nil, err
		}
		all = append(all, files...)
	}
	return all, nil
}

// eraseAttachments counts nothing, because their questions were counted.
func eraseAttachments(ctx context.Context, s Stores, target string) (int, error) {
	store := s.history().Attachments()
	return 0, errors.Join(
		store.Erase(ctx, StoredAnswerPrefix(target)),
		store.Erase(ctx, chathistory.Owner{User: target}.Scope()),
	)
}

func exportAnswerLog(ctx context.Context, s Stores, target string, out *Export) error {
	keys, err := s.answerLog().ListOfUser(ctx, target)
	if err != nil {
		return err
	}

	for _, key := range keys {
		record, err := s.answerLog().Get(ctx, key)
		if err != nil {
			return err
		}
		if record != nil && record.Question != "" {
			out.LoggedQuestions = append(out.LoggedQuestions, record.Question)
		}
	}
	return nil
}

func eraseAnswerLog(ctx context.Context, s Stores, target string) (int, error) {
	return s.answerLog().EraseUser(ctx, target)
}

// HasEntries reports whether [Stores.Entries] has anything under the person's targets. It reads only keys.
func (s Stores) HasEntries(ctx context.Context) (bool, error) {
	for _, target := range s.Targets {
		prefixes := []string{StoredAnswerPrefix(target), chathistory.Owner{User: target}.Scope()}
		questions, err := s.Entries.ListEntriesByPrefixes(ctx, s.Tenant, prefixes)
		if len(questions) > 0 || err != nil {
			return err == nil, err
		}

		logged, err := s.answerLog().ListOfUser(ctx, target)
		if len(logged) > 0 || err != nil {
			return err == nil, err
		}
	}
	return false, nil
}
