package answers

import (
	"context"
	"encoding/json"
	"maps"
	"slices"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/gateway/tools"
	"granary.dev/granary/internal/domain/answerlog"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// reviewedPassageBytes is how much of a passage a reviewer sees without opening its document.
const reviewedPassageBytes = 8 << 10

// SharedRecord implements [service.SharedAnswers].
func (s ForSearch) SharedRecord(ctx context.Context, knowledgeBase, feedbackID string) (*answerlog.Record, error) {
	if s.cfg.Conversations == nil {
		return nil, nil
	}
	data, err := s.history(ctx).SharedAnswer(ctx, knowledgeBase, feedbackID)
	if data == "" || err != nil {
		return nil, err
	}

	var turn storedTurn
	if err := json.Unmarshal([]byte(data), &turn); err != nil {
		return nil, err
	}
	return &answerlog.Record{
		Answer:   []byte(turn.Answer),
		Passages: turn.Read,
		Sources:  turn.Versions,
		Asked:    turn.Asked,
	}, nil
}

// NewSourceReader implements [service.SharedAnswers].
func (s ForSearch) NewSourceReader() service.SourceReader {
	return sourceReader{answers(s).newSourceChecker(nil)}
}

type sourceReader struct{ checker *sourceChecker }

// asViewer returns a context for reading sources. One may be in another knowledge base, in which it is enough to be a
// viewer.
func asViewer(ctx context.Context) context.Context {
	reader := *caller.FromContext(ctx)
	reader.AsProcedure = granaryv1connect.DocumentServiceGetDocumentProcedure
	return caller.WithCall(ctx, &reader)
}

// MayRead implements [service.SourceReader].
func (s sourceReader) MayRead(ctx context.Context, r *answerlog.Record) (bool, error) {
	turn := storedTurn{Documents: slices.Sorted(maps.Keys(r.Sources)), Versions: r.Sources, Asked: r.Asked}
	return s.checker.isReadable(asViewer(ctx), turn)
}

// ReadPassage implements [service.SourceReader].
func (s sourceReader) ReadPassage(ctx context.Context, p answerlog.Passage) (_ *v1.Hit, changed bool, _ error) {
	if p.Document == "" {
		return &v1.Hit{DisplayName: p.Name, Text: p.Text, Page: p.Page}, false, nil
	}

	ctx = asViewer(ctx)
	d, err := s.checker.document(ctx, p.Document)
	hit := &v1.Hit{
		Document:    p.Document,
		DisplayName: d.GetDisplayName(),
		Title:       d.GetTitle(),
		MediaType:   d.GetMediaType(),
		Version:     p.Version,
		Start:       p.Start,
		End:         p.End,
		Page:        p.Page,
		Verified:    tools.IsVerified(d),
	}
	if changed = d.GetSearchableVersion() != p.Version; changed || p.End <= p.Start {
		return hit, changed, err
	}

	req := &v1.GetDocumentTextRequest{
		Name:     p.Document,
		Version:  p.Version,
		Offset:   p.Start,
		MaxBytes: int32(min(p.End-p.Start, reviewedPassageBytes)),
	}
	call := &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_GetText{GetText: req}}
	reply, err := toolAPI{base: s.checker.answers.base}.askOwner(ctx, req, p.Document, call)
	if reply.GetText().GetVersion() != p.Version {
		return hit, true, err
	}

	hit.Text = reply.GetText().GetText()
	return hit, false, nil
}
