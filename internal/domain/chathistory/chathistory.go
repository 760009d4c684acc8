// Package chathistory stores the conversations of signed-in users in the TTL store, which encrypts them, shares them
// between nodes and removes them when they expire.
//
// A conversation has no entry of its own. It is the set of its turns, and a turn is up to three entries:
//
//	conversations/{user}/{workspace}/{conversation id}/{turn id}    the question
//	the answer under the turn id, in an [answertext.Store]          erased with any of its sources
//	titles/{key of the question}                                    the title, with the latest turn
//
// Its files are in an [attachment.Store], under the key of the question.
//
// Keys are not encrypted, so they have the user and the workspace as hashes.
//
// Invariants:
//   - A question is written once, so no write brings back what a concurrent deletion removed.
//   - No answer outlives its question. Both are deleted in one transaction, and [Store.PutAnswer] looks for the
//     question after each write. A background answer is written again as it grows.
//   - Only the keys of the question, its files and the title name the user. The citation index has the turn id alone.
//
// Authority: none over access. The caller decides who the user is, and whether they may still read an answer.
package chathistory

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/answertext"
	"granary.dev/granary/internal/domain/attachment"
	"granary.dev/granary/internal/domain/storeapi"
)

// Bounds of one owner's history.
const (
	MaxConversations = 200 // a new one evicts the least recently continued
	MaxTurns         = 50  // of one conversation
)

// Entries is the part of a [storeapi.TTLStore] that conversations need.
type Entries interface {
	answertext.Entries
	ListEntries(ctx context.Context, tenant, prefix string) ([]string, error)
	ShortenEntries(ctx context.Context, tenant string, ttls map[string]time.Duration) error
}

// Store holds the conversations of one tenant.
type Store struct {
	Entries Entries
	Tenant  string
}

const (
	keyPrefix = "conversations/"
	// timeDigits is the length of the time at the start of a turn id: Unix microseconds, in hexadecimal.
	timeDigits = 16
	// batchTurns is the number of turns that one transaction deletes or shortens.
	batchTurns = 500
)

// Owner identifies one chat history.
type Owner struct {
	// User is the target of the user's erasure receipt (kb.UserTarget): the replay of an erasure knows no more.
	User string
	// Alias is the target for another id or spelling of the user, if any. Its turns are part of the history.
	Alias string
	// Workspace is set for a credential that is confined to one. It must not see what the user asked elsewhere.
	Workspace string
}

func userPrefix(user string) string { return keyPrefix + path.Base(user) + "/" }

func (o Owner) prefix() string {
	return fmt.Sprintf("%s%.8x/", userPrefix(o.User), sha256.Sum256([]byte(o.Workspace)))
}

// prefixes returns the beginnings of all keys of the history that go on with rest.
func (o Owner) prefixes(rest string) []string {
	if o.Alias == "" {
		return []string{o.prefix() + rest}
	}
	return []string{o.prefix() + rest, Owner{User: o.Alias, Workspace: o.Workspace}.prefix() + rest}
}

// Turn identifies a question and its answer. It is the key of the question.
type Turn string

// ID is unique, and sorts by the time of the question.
func (t Turn) ID() string { return path.Base(string(t)) }

// Asked returns the time of the question.
func (t Turn) Asked() time.Time {
	micros, _ := strconv.ParseInt(t.ID()[:timeDigits], 16, 64) // newTurn wrote it
	return time.UnixMicro(micros)
}

// withinUser returns the key without the user, so that the turns of an alias sort among the others.
func (t Turn) withinUser() string {
	_, rest, _ := strings.Cut(strings.TrimPrefix(string(t), keyPrefix), "/")
	return rest
}

func (t Turn) conversation() string { return path.Dir(t.withinUser()) }

func (t Turn) answerKey() string { return "turns/" + t.ID() }

func newTurn(owner Owner, conversationID string, asked time.Time) Turn {
	return Turn(
		fmt.Sprintf("%s%s/%0*x-%s", owner.prefix(), conversationID, timeDigits, asked.UnixMicro(), rand.Text()),
	)
}

// Conversation lists the turns of a conversation. Some of them may have expired.
type Conversation struct {
	ID    string
	Turns []Turn // oldest first, and never empty
}

// Latest returns the last turn.
func (c Conversation) Latest() Turn { return c.Turns[len(c.Turns)-1] }

// List returns an owner's conversations, the most recently continued first. It reads only keys.
func (s Store) List(ctx context.Context, owner Owner) ([]Conversation, error) {
	return s.listConversations(ctx, owner.prefixes("")...)
}

// ListOfUser is [Store.List] for all workspaces of an [Owner.User].
func (s Store) ListOfUser(ctx context.Context, user string) ([]Conversation, error) {
	return s.listConversations(ctx, userPrefix(user))
}

func (s Store) listConversations(ctx context.Context, prefixes ...string) ([]Conversation, error) {
	turns, err := s.listTurns(ctx, prefixes...)

	var all []Conversation
	for i, t := range turns {
		if i == 0 || t.conversation() != turns[i-1].conversation() {
			all = append(all, Conversation{ID: path.Base(t.conversation())})
		}
		last := &all[len(all)-1]
		last.Turns = append(last.Turns, t)
	}

	slices.SortFunc(all, func(a, b Conversation) int { return strings.Compare(b.Latest().ID(), a.Latest().ID()) })
	return all, err
}

// Turns returns the turns of one conversation, oldest first. Some of them may have expired.
func (s Store) Turns(ctx context.Context, owner Owner, conversationID string) ([]Turn, error) {
	return s.listTurns(ctx, owner.prefixes(conversationID+"/")...)
}

func (s Store) listTurns(ctx context.Context, prefixes ...string) (turns []Turn, err error) {
	for _, prefix := range prefixes {
		keys, err := s.Entries.ListEntries(ctx, s.Tenant, prefix)
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			turns = append(turns, Turn(key))
		}
	}

	slices.SortFunc(turns, func(a, b Turn) int { return strings.Compare(a.withinUser(), b.withinUser()) })
	return turns, nil
}

// Question returns the question of a turn, or "" if the turn has expired or was deleted.
func (s Store) Question(ctx context.Context, t Turn) (string, error) {
	question, err := s.Entries.GetEntry(ctx, s.Tenant, string(t))
	if errors.Is(err, storeapi.ErrNotFound) {
		return "", nil
	}
	return string(question), err
}

// Answer returns the answer of a turn, or "" if it has none.
func (s Store) Answer(ctx context.Context, t Turn) (string, error) {
	return s.answers().Get(ctx, t.answerKey())
}

func (s Store) answers() answertext.Store {
	return answertext.Store{Entries: s.Entries, Tenant: s.Tenant}
}

var (
	// ErrFull means that a conversation has [MaxTurns] turns.
	ErrFull = errors.New("chathistory: the conversation is full")
	// ErrNotFound means that a conversation or a turn does not exist.
	ErrNotFound = errors.New("chathistory: not found")
)

// NewQuestion is a question to add to a conversation.
type NewQuestion struct {
	ConversationID string
	Text           string
	Attachments    []*attachment.File
	Retention      time.Duration

	Replaces   string // the id of the first turn that [Store.Commit] will erase, if any
	InProgress bool   // it gets a background answer
}

// AddQuestion appends a turn to a conversation, or starts the conversation with it.
func (s Store) AddQuestion(ctx context.Context, owner Owner, q NewQuestion) (Turn, error) {
	earlier, err := s.Turns(ctx, owner, q.ConversationID)
	if err != nil {
		return "", err
	}

	kept := len(earlier)
	if q.Replaces != "" {
		kept = slices.IndexFunc(earlier, func(t Turn) bool { return t.ID() == q.Replaces })
	}
	switch {
	case kept < 0:
		return "", ErrNotFound
	case kept >= MaxTurns:
		return "", ErrFull
	}

	// The lease comes first, or a reader would take the turn for one that failed.
	t := newTurn(owner, q.ConversationID, timeAfter(earlier))
	if q.InProgress {
		if err := s.RenewProgress(ctx, t); err != nil {
			return "", err
		}
	}
	if err := s.Entries.PutEntry(ctx, s.Tenant, string(t), []byte(q.Text), q.Retention); err != nil {
		return "", err
	}
	if err := s.putAttachments(ctx, t, q.Attachments, q.Retention); err != nil {
		return "", err
	}
	if len(earlier) == 0 {
		return t, s.evict(ctx, owner)
	}

	if err := s.moveTitle(ctx, earlier[len(earlier)-1], t, q.Retention); err != nil {
		return t, err
	}

	// A full conversation has room for one pending replacement, so this one supersedes any other.
	return t, s.Shorten(ctx, earlier[min(len(earlier), MaxTurns):], 0)
}

// timeAfter returns the time of a new question. The previous one may have been asked on a node whose clock is ahead.
func timeAfter(earlier []Turn) time.Time {
	now := time.Now().Truncate(time.Microsecond)
	if n := len(earlier); n > 0 && !now.After(earlier[n-1].Asked()) {
		return earlier[n-1].Asked().Add(time.Microsecond)
	}
	return now
}

// evict deletes an owner's conversations beyond [MaxConversations].
func (s Store) evict(ctx context.Context, owner Owner) error {
	all, err := s.List(ctx, owner)
	if err != nil || len(all) <= MaxConversations {
		return err
	}
	return s.deleteConversations(ctx, all[MaxConversations:])
}

// PutAnswer stores the answer of a turn, which is then erased with any of the documents with these resource names. One
// of them may have been erased meanwhile, so the caller checks them afterwards.
func (s Store) PutAnswer(
	ctx context.Context,
	t Turn,
	answer string,
	documents []string,
	retention time.Duration,
) error {
	ttl := time.Until(t.Asked().Add(retention))
	if ttl <= 0 {
		return nil
	}
	if err := s.answers().Put(ctx, t.answerKey(), answer, documents, ttl); err != nil {
		return err
	}

	// The conversation may have been deleted while the LLM wrote.
	question, err := s.Question(ctx, t)
	if question == "" {
		return errors.Join(err, s.DeleteAnswer(ctx, t))
	}
	return nil
}

// DeleteAnswer erases the answer of a turn, and keeps its question.
func (s Store) DeleteAnswer(ctx context.Context, t Turn) error {
	return s.answers().Delete(ctx, t.answerKey())
}

// Delete erases a conversation, if it exists.
func (s Store) Delete(ctx context.Context, owner Owner, conversationID string) error {
	turns, err := s.Turns(ctx, owner, conversationID)
	if err != nil {
		return err
	}
	return s.Shorten(ctx, turns, 0)
}

// EraseUser erases all conversations of an [Owner.User], and returns their number. Repeat it after an error.
func (s Store) EraseUser(ctx context.Context, user string) (int, error) {
	all, err := s.ListOfUser(ctx, user)
	if err != nil {
		return 0, err
	}
	if err := s.shortenTitled(ctx, userPrefix(user), 0); err != nil {
		return 0, err
	}
	if err := s.Attachments().Erase(ctx, userPrefix(user)); err != nil {
		return 0, err
	}
	return len(all), s.deleteConversations(ctx, all)
}

func (s Store) deleteConversations(ctx context.Context, conversations []Conversation) error {
	var turns []Turn
	for _, c := range conversations {
		turns = append(turns, c.Turns...)
	}
	return s.Shorten(ctx, turns, 0)
}

// ApplyRetention shortens the life of every turn of the tenant to a retention period. Repeat it after an error.
func (s Store) ApplyRetention(ctx context.Context, retention time.Duration) error {
	// Take the users by the first digit of their hash, so that a part of the keys is in memory at a time.
	for _, digit := range "0123456789abcdef" {
		turns, err := s.listTurns(ctx, keyPrefix+string(digit))
		if err != nil {
			return err
		}
		if err := s.Shorten(ctx, turns, retention); err != nil {
			return err
		}
		if err := s.shortenTitled(ctx, keyPrefix+string(digit), retention); err != nil {
			return err
		}
	}
	return nil
}

// Shorten makes turns expire at most retention after their question. It erases those that are older, and all of them if
// retention is 0.
func (s Store) Shorten(ctx context.Context, turns []Turn, retention time.Duration) error {
	for batch := range slices.Chunk(turns, batchTurns) {
		ttls := make(map[string]time.Duration, 3*len(batch))
		for _, t := range batch {
			var ttl time.Duration
			if retention > 0 { // a deletion must not depend on the clock of the node that stored the turn
				ttl = time.Until(t.Asked().Add(retention))
			}
			ttls[string(t)] = ttl
			ttls[t.titleKey()] = ttl
			ttls[answertext.EntryKey(t.answerKey())] = ttl
		}

		// Files go first, because a retry finds them only by their questions. The second pass is for those that were being
		// written meanwhile, whose writer has still seen its question.
		if err := s.shortenAttachments(ctx, batch, ttls); err != nil {
			return err
		}
		if err := s.Entries.ShortenEntries(ctx, s.Tenant, ttls); err != nil {
			return err
		}
		if err := s.shortenAttachments(ctx, batch, ttls); err != nil {
			return err
		}
	}
	return nil
}
