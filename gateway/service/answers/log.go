package answers

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"granary.dev/granary/gateway/answering"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/domain/answerlog"
	"granary.dev/granary/internal/domain/answertext"
	"granary.dev/granary/internal/domain/kb"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// trimEvery is how many writes share one trimming on average, which lists all keys of a knowledge base.
	trimEvery = 32
	// calculationBytes is how much of a count or calculation a reviewer sees.
	calculationBytes = 2 << 10
)

// chooseLog returns how a question is logged. It is read when the question arrives, so that no later setting applies
// to it. If the setting cannot be read, the question is answered and not logged.
func (s answers) chooseLog(ctx context.Context, req *v1.AskRequest) v1.AnswerLog {
	if req.GetTrial() || s.cfg.Conversations == nil || req.GetAnnouncedLog() == v1.AnswerLog_ANSWER_LOG_OFF {
		return v1.AnswerLog_ANSWER_LOG_OFF
	}

	settings, err := s.ReadReviewSettings(ctx)
	if err != nil {
		s.Log.WarnContext(ctx, "failed to read the setting of the answer log", "error", err)
		return v1.AnswerLog_ANSWER_LOG_OFF
	}
	return min(settings.GetAnswerLog(), cmp.Or(req.GetAnnouncedLog(), settings.GetAnswerLog()))
}

// passagesOf returns the passages of an answer for its reviewers. They get no text of an attachment but what the answer
// itself quotes.
func passagesOf(hits []*v1.Hit) (out []answerlog.Passage) {
	for _, h := range hits[:min(len(hits), answerlog.MaxPassages)] {
		p := answerlog.Passage{
			Document: h.GetDocument(),
			Version:  h.GetVersion(),
			Start:    h.GetStart(),
			End:      h.GetEnd(),
			Page:     h.GetPage(),
		}
		switch {
		case h.GetAttachment() != "":
			p.Name, p.Text = "Attachment", "The text of an attachment is private."
		case p.Document == "":
			p.Name, p.Text = h.GetDisplayName(), clip.Bytes(h.GetText(), calculationBytes)
		}
		out = append(out, p)
	}
	return out
}

// isReviewable reports whether the answer may reach a reviewer other than through a saved conversation.
func (a *answerStream) isReviewable() bool {
	return a.log > v1.AnswerLog_ANSWER_LOG_OFF || a.req.GetWithAnswerToken()
}

// offerForReview logs a finished answer, and returns its token, each if that is wanted. A failure does not fail the
// answer, which the caller already has.
func (a *answerStream) offerForReview(ctx context.Context, result answering.Result) (token string) {
	if !a.isReviewable() {
		return ""
	}

	record, err := a.newRecord(ctx, result)
	if err == nil && a.req.GetWithAnswerToken() {
		token, err = a.signToken(ctx, record)
	}
	if err == nil && a.log > v1.AnswerLog_ANSWER_LOG_OFF && !a.answers.Full() {
		err = a.logAnswer(ctx, record, result)
	}
	if err != nil {
		a.answers.Log.WarnContext(ctx, "failed to keep an answer for review", "error", err)
	}
	return token
}

// newRecord leaves out the derived queries, which repeat earlier questions, and the list of the user's knowledge bases.
func (a *answerStream) newRecord(ctx context.Context, result answering.Result) (answerlog.Record, error) {
	answer, err := protojson.Marshal(&v1.GetAnswerResponse{
		Statements: a.whole.GetStatements(),
		End:        &v1.AnswerEnd{Outcome: result.End.GetOutcome()},
	})

	p := caller.FromContext(ctx).Principal
	record := answerlog.Record{
		Question: cmp.Or(result.End.GetStandaloneQuestion(), a.req.GetQuestion()),
		User:     cmp.Or(a.req.GetAsUser().GetUser(), p.User, p.Subject),
		Answer:   answer,
		Passages: passagesOf(a.whole.GetFound().GetHits()),
		Sources:  a.sources,
		Asked:    a.turn.Asked,
	}

	// An earlier answer that the caller has sent may quote any document, and this one may repeat it.
	isUntraced := func(t storedTurn) bool { return t.Answer != "" && len(t.Versions) == 0 }
	if a.sources == nil || slices.ContainsFunc(a.history, isUntraced) {
		record.Audience = answerlog.TenantAdmins

		asked, _ := askedKnowledgeBases(a.req, result.FirstSearch)
		for _, id := range asked {
			record.ErasedWith = append(record.ErasedWith, answertext.AnyDocument(rpc.KnowledgeBasesPrefix+id))
		}
	}

	// Without sources, nothing could tell that one was erased while the LLM wrote.
	if a.sources == nil {
		record.Answer, record.Passages = nil, nil
	}
	return record, err
}

// logAnswer adds a record to the logs of the knowledge bases that it cites, or else of those that it concerns.
func (a *answerStream) logAnswer(ctx context.Context, record answerlog.Record, result answering.Result) error {
	all, ids := askedKnowledgeBases(a.req, result.FirstSearch)
	if cited := a.turn.citedKnowledgeBases(); len(cited) > 0 {
		ids = cited
	}
	if len(ids) == 0 {
		ids, record.Audience = all, answerlog.TenantAdmins
	}

	if a.turn.Private {
		record.Answer, record.Passages = nil, nil
	}
	if a.log != v1.AnswerLog_ANSWER_LOG_NAMED {
		record.User = ""
	}
	for _, id := range ids {
		tag := answerlog.QuestionTag(record.Question)
		if err := a.answers.keepRecord(ctx, id, answerlog.Logged, tag, record); err != nil {
			return err
		}
	}
	return nil
}

// keepRecord stores a record for the reviewers of a knowledge base.
func (s answers) keepRecord(ctx context.Context, id string, kind answerlog.Kind, tag string, r answerlog.Record) error {
	// The checks after the write must run also if the caller has left.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rpc.DefaultUnaryTime)
	defer cancel()

	var user string
	if r.User != "" {
		user = kb.UserTarget(s.spellingsOf(r.User)[0])
	}
	if p := caller.FromContext(ctx).Principal; r.User != p.Subject { // an application has named the user
		if subject := s.subjectBehind(ctx, r.User); subject != "" {
			user = kb.UserTarget(subject)
		}
	}
	key := answerlog.NewKey(id, kind, tag, user, time.Now())
	r.ErasedWith = append(slices.Clone(r.ErasedWith), rpc.KnowledgeBasesPrefix+id)

	settings, err := s.ReadReviewSettings(ctx)
	policy := service.LogPolicy(settings)
	if err != nil || !policy.Keeps(key) {
		return err
	}
	log := answerlog.Store{Entries: s.cfg.Conversations, Tenant: caller.FromContext(ctx).Principal.Tenant}
	if err := log.Put(ctx, key, r, policy.Retention()); err != nil {
		return err
	}

	if isValid, err := s.isStillValid(ctx, key, &r, settings); !isValid {
		return errors.Join(err, log.Erase(ctx, key))
	}
	if rand.N(trimEvery) == 0 { //nolint:gosec // it only spreads the work
		return log.Trim(ctx, id, kind)
	}
	return nil
}

// isStillValid looks for what happened too early to find a new record: the removal of its user, stricter settings than
// those that it was stored under, or the erasure of a source.
func (s answers) isStillValid(
	ctx context.Context,
	key answerlog.Key,
	r *answerlog.Record,
	before *v1.ReviewSettings,
) (bool, error) {
	if err := s.Auth.Reauthenticate(ctx); err != nil {
		return false, err
	}

	now, err := s.ReadReviewSettings(ctx)
	if err != nil || !service.LogPolicy(now).Keeps(key) || now.GetRetentionDays() < before.GetRetentionDays() {
		return false, err
	}
	return ForSearch(s).NewSourceReader().MayRead(ctx, r)
}
