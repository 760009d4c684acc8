package answers

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"google.golang.org/protobuf/encoding/protojson"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/answertext"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// citesOnlyFiles reports whether a statement cites documents or attachments, and no count or calculation.
func citesOnlyFiles(s *v1.AnswerStatement) bool {
	return !s.GetUncited() && !slices.ContainsFunc(s.GetCitations(), func(c *v1.Citation) bool {
		return c.GetDocument() == "" && c.GetAttachment() == ""
	})
}

// citedPlaces returns the hits of an answer with only the positions of the cited ones.
func citedPlaces(whole *v1.GetAnswerResponse) *v1.SearchResponse {
	found := whole.GetFound()
	out := &v1.SearchResponse{Revision: found.GetRevision(), KnowledgeBases: found.GetKnowledgeBases()}
	for range found.GetHits() {
		out.Hits = append(out.Hits, &v1.Hit{})
	}
	for _, s := range whole.GetStatements() {
		for _, c := range s.GetCitations() {
			h := found.GetHits()[c.GetHit()-1]
			out.Hits[c.GetHit()-1] = &v1.Hit{
				Document:     h.GetDocument(),
				DisplayName:  h.GetDisplayName(),
				Title:        h.GetTitle(),
				DocumentTime: h.GetDocumentTime(),
				MediaType:    h.GetMediaType(),
				Version:      h.GetVersion(),
				Chunk:        h.GetChunk(),
				Headings:     h.GetHeadings(),
				Start:        h.GetStart(),
				End:          h.GetEnd(),
				Page:         h.GetPage(),
				Figure:       h.GetFigure(),
				Time:         h.GetTime(),
				SourceUrl:    h.GetSourceUrl(),
				Verified:     h.GetVerified(),
				Attachment:   h.GetAttachment(),
			}
		}
	}
	return out
}

// encodeWhole returns a turn whose answer is the message whole, and the stored form of that turn. It reduces the hits
// of whole to the cited places.
func encodeWhole(whole *v1.GetAnswerResponse, sources map[string]int64, isPrivate bool) (storedTurn, string, error) {
	read := passagesOf(whole.GetFound().GetHits())
	whole.Found = citedPlaces(whole)
	message, err := protojson.Marshal(whole)
	if err != nil {
		return storedTurn{}, "", err
	}

	turn := storedTurn{
		Answer:    string(message),
		Documents: slices.Sorted(maps.Keys(sources)),
		Versions:  sources,
		Asked:     whole.GetCreateTime().AsTime(),
		Read:      read,
		Private:   isPrivate,
	}
	data, err := json.Marshal(turn)
	if len(data) > maxSavedAnswerBytes { // its user needs only the answer
		turn.Read = nil
		data, err = json.Marshal(turn)
	}
	return turn, string(data), err
}

// storeWhole stores what GetAnswer returns. It is erased with any of its sources, and so is not stored if they are nil.
func (s answers) storeWhole(
	ctx context.Context,
	req *v1.AskRequest,
	id string,
	whole *v1.GetAnswerResponse,
	sources map[string]int64,
) {
	if sources == nil {
		return
	}
	turn, data, err := encodeWhole(whole, sources, false) // follow-ups do not read this form
	if err == nil {
		key := s.conversationKeys(ctx, req.GetAsUser(), id)[0]
		turn.Answer = data
		err = s.storeAnswer(ctx, answertext.WholeKey(key), turn, req.GetAsUser())
	}
	if err != nil {
		s.Log.WarnContext(ctx, "failed to store an answer", "error", err)
	}
}

// GetAnswer implements the service.
func (s answers) GetAnswer(ctx context.Context, req *v1.GetAnswerRequest) (*v1.GetAnswerResponse, error) {
	_, key, err := s.readConversation(ctx, req.GetAsUser(), req.GetAnswerId())
	if err != nil {
		return nil, err
	}
	data, err := s.texts(ctx).Get(ctx, answertext.WholeKey(key))
	stored := make([]storedTurn, 1)
	if data != "" {
		if err = json.Unmarshal([]byte(data), &stored[0]); err == nil {
			err = s.dropUnreadableAnswers(ctx, stored, req.GetAsUser())
		}
	}
	if err != nil || stored[0].Answer == "" {
		return nil, cmp.Or(err, answerNotFound())
	}
	out := &v1.GetAnswerResponse{}
	return out, protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal([]byte(stored[0].Answer), out)
}

// DeleteAnswer implements the service.
func (s answers) DeleteAnswer(ctx context.Context, req *v1.DeleteAnswerRequest) (*v1.DeleteAnswerResponse, error) {
	_, key, err := s.readConversation(ctx, req.GetAsUser(), req.GetAnswerId())
	if err != nil {
		return nil, err
	}
	if err := s.attachments(ctx).Erase(ctx, key); err != nil {
		return nil, err
	}
	if err := s.texts(ctx).Delete(ctx, key); err != nil {
		return nil, err
	}
	return &v1.DeleteAnswerResponse{}, s.cfg.Conversations.DeleteEntry(
		ctx,
		caller.FromContext(ctx).Principal.Tenant,
		key,
	)
}
