package answers

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"granary.dev/granary/gateway/answering"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/domain/answerlog"
	"granary.dev/granary/internal/domain/answertext"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/personal"
	"granary.dev/granary/internal/domain/principal"
	"granary.dev/granary/internal/domain/storeapi"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Limits of a stored conversation. The LLM reads no more of a turn than storedTextBytes.
const (
	conversationTTL = 72 * time.Hour
	storedTurns     = 10
	storedTextBytes = 8 << 10
	storedPassages  = 30
)

// storedTurn is a turn of a stored conversation. Its JSON form is stored.
type storedTurn struct {
	Question  string   `json:"question"`
	Answer    string   `json:"answer,omitempty"`
	AnswerKey string   `json:"answer_key,omitempty"` // in an [answertext.Store], which then has the answer
	Documents []string `json:"documents,omitempty"`  // its sources, see [sourcesOf]
	// Versions, by document, and Asked tell their texts from later ones under the same id.
	Versions map[string]int64 `json:"versions,omitempty"`
	Asked    time.Time        `json:"asked,omitzero"`
	// Cited has the versions of the sources that the answer cites. Up to release 0.5.0, those were all.
	Cited map[string]int64 `json:"cited,omitempty"`
	// Passages has the first places that the answer cites. Up to release 0.6.0, they were not stored.
	Passages []answering.Citation `json:"passages,omitempty"`
	// Read has all passages that the LLM was given, for the reviewers of a turn that its user shares.
	Read []answerlog.Passage `json:"read,omitempty"`

	// Attachments has the keys of the stored answers whose files follow-ups read: its own, and those of dropped turns.
	Attachments []string `json:"attachments,omitempty"`
	// Private means that the answer may quote an attachment, so reviewers get it only if its user shares it.
	Private bool `json:"private,omitempty"`
}

func (t storedTurn) isPrivate() bool { return t.Private }

func newTurn(question string) storedTurn {
	return storedTurn{
		Question: clip.Bytes(question, storedTextBytes),
		Cited:    make(map[string]int64),
		Asked:    time.Now(),
	}
}

// add appends a statement to the answer. One without sources of its own is left out, because no document says who may still read it.
func (t *storedTurn) add(s *v1.AnswerStatement) {
	for _, c := range s.GetCitations() {
		place := answering.Citation{Document: c.GetDocument(), Version: c.GetVersion(), End: c.GetEnd()}
		if place.Document != "" && len(t.Passages) < storedPassages && !slices.Contains(t.Passages, place) {
			t.Passages = append(t.Passages, place)
		}
	}

	if !citesOnlyFiles(s) || len(t.Answer) >= storedTextBytes {
		return
	}
	t.Answer = clip.Bytes(t.Answer+s.GetText(), storedTextBytes)
	for _, c := range s.GetCitations() {
		if c.GetDocument() != "" {
			t.Cited[c.GetDocument()] = c.GetVersion()
		}
	}
}

// dependOn makes the answer follow its sources. If they are unknown, or it has none and no attachment, it is dropped.
func (t *storedTurn) dependOn(sources map[string]int64) {
	if t.Answer == "" || sources == nil || len(sources) == 0 && !t.Private {
		t.dropAnswer()
		return
	}
	t.Documents, t.Versions = slices.Sorted(maps.Keys(sources)), sources
}

func (t *storedTurn) dropAnswer() {
	*t = storedTurn{Question: t.Question, Attachments: t.Attachments, Private: t.Private}
}

// conversationKeys returns the key of an answer's conversation, and then those that earlier releases used. A key binds the
// id to its caller, so that nobody else can continue the conversation. It starts with the user, so that their
// conversations can be erased.
func (s answers) conversationKeys(ctx context.Context, user *v1.EndUser, id string) (keys []string) {
	p, asUser := caller.FromContext(ctx).Principal, user.GetUser()
	id = p.StoragePrefix() + id
	hash := func(subject, asUser string) string {
		return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q %t %q %q", subject, p.Scoped, asUser, id)))
	}

	owner, asGiven := cmp.Or(asUser, p.User, p.Subject), hash(p.Subject, asUser)
	for _, spelling := range s.spellingsOf(owner) {
		key := asGiven
		if spelling != owner {
			key = hash(principal.Normalize(principal.Fold(p.Subject)), principal.Fold(asUser))
		}
		keys = append(keys, personal.StoredAnswerPrefix(kb.UserTarget(spelling))+key)
	}

	if subject := s.subjectBehind(ctx, cmp.Or(asUser, p.User)); subject != "" {
		keys = slices.Insert(keys, 0, personal.StoredAnswerPrefix(kb.UserTarget(subject))+path.Base(keys[0]))
	}
	return append(keys, "answers/"+asGiven) // of release 0.3.0
}

func answerNotFound() error {
	return apierror.Errorf(
		apierror.CodeNotFound,
		apierror.ReasonAnswerNotFound,
		"The answer was not found. Answers are kept for 72 hours, only if store is set, and only for their caller. To continue, send the earlier turns instead.",
	)
}

// readConversation returns the turns up to a stored answer, and their key.
func (s answers) readConversation(
	ctx context.Context,
	asUser *v1.EndUser,
	id string,
) (turns []storedTurn, key string, err error) {
	if s.cfg.Conversations == nil {
		return nil, "", answerNotFound()
	}
	tenant := caller.FromContext(ctx).Principal.Tenant
	var data []byte
	for _, key = range s.conversationKeys(ctx, asUser, id) {
		if data, err = s.cfg.Conversations.GetEntry(ctx, tenant, key); !errors.Is(err, storeapi.ErrNotFound) {
			break
		}
	}
	if err == nil {
		turns, err = s.decodeTurns(ctx, data)
	}
	switch {
	case errors.Is(err, storeapi.ErrNotFound):
		return nil, "", answerNotFound()
	case err != nil:
		s.Log.WarnContext(ctx, "failed to read a conversation", "error", err)
		return nil, "", apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
			"The stored answer cannot be read at the moment. Retry later.")
	}
	return turns, key, nil
}

// loadConversation returns the turns of the conversation that a request continues, followed by its history.
func (s answers) loadConversation(ctx context.Context, req *v1.AskRequest) (turns []storedTurn, err error) {
	if id := req.GetPreviousAnswerId(); id != "" {
		if turns, _, err = s.readConversation(ctx, req.GetAsUser(), id); err != nil {
			return nil, err
		}
		if err := s.dropUnreadableAnswers(ctx, turns, req.GetAsUser()); err != nil {
			return nil, err
		}
		if err := s.dropOutdatedAnswers(ctx, turns, req.GetAsUser()); err != nil {
			return nil, err
		}
	}
	for _, t := range req.GetHistory() {
		turns = append(turns, storedTurn{
			Question: clip.Bytes(t.GetQuestion(), storedTextBytes),
			Answer:   clip.Bytes(t.GetAnswer(), storedTextBytes),
		})
	}
	return turns, nil
}

func (s answers) texts(ctx context.Context) answertext.Store {
	return answertext.Store{Entries: s.cfg.Conversations, Tenant: caller.FromContext(ctx).Principal.Tenant}
}

// decodeTurns returns the turns of a stored conversation with the answers that still exist.
func (s answers) decodeTurns(ctx context.Context, data []byte) (turns []storedTurn, err error) {
	err = json.Unmarshal(data, &turns)
	for i, t := range turns {
		if err == nil && t.AnswerKey != "" {
			turns[i].Answer, err = s.texts(ctx).Get(ctx, t.AnswerKey)
		}
	}
	return turns, err
}

// storeConversation stores the latest turns. A failure does not fail the answer, which the caller already has.
func (s answers) storeConversation(
	ctx context.Context,
	req *v1.AskRequest,
	id string,
	turns []storedTurn,
) (stored bool) {
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()
	key := s.conversationKeys(ctx, req.GetAsUser(), id)[0]

	// The oldest turn that stays takes over the files of those that go.
	first := max(0, len(turns)-storedTurns)
	inherited := attachmentKeysOf(turns[:first+1])
	turns = slices.Clone(turns[first:])
	turns[0].Attachments = inherited

	var last storedTurn // the new one, if it cites anything
	if n := len(turns) - 1; turns[n].Answer != "" && turns[n].AnswerKey == "" {
		last, turns[n].AnswerKey = turns[n], key
	}
	for i, t := range turns {
		if t.AnswerKey != "" {
			turns[i].Answer = ""
		}
	}
	data, err := json.Marshal(turns)
	if err == nil {
		err = s.cfg.Conversations.PutEntry(ctx, caller.FromContext(ctx).Principal.Tenant, key, data, conversationTTL)
	}
	if err == nil && last.Answer != "" {
		err = s.storeAnswer(ctx, key, last, req.GetAsUser())
	}
	if err != nil {
		s.Log.WarnContext(ctx, "failed to store a conversation", "error", err)
	}
	return err == nil
}

// storeAnswer stores the text of an answer, and takes it back if a source was deleted while the LLM wrote.
func (s answers) storeAnswer(ctx context.Context, key string, turn storedTurn, asUser *v1.EndUser) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rpc.DefaultUnaryTime)
	defer cancel()
	checked := []storedTurn{turn}
	err := s.texts(ctx).Put(ctx, key, turn.Answer, turn.Documents, conversationTTL)
	if err == nil {
		err = s.dropUnreadableAnswers(ctx, checked, asUser)
	}
	if err != nil || checked[0].Answer == "" {
		return errors.Join(err, s.texts(ctx).Delete(ctx, key))
	}
	return nil
}
