package retrieval

import (
	"context"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Embedding a query costs more than searching the index, and all searches of a knowledge base meet on its
// owner. So the node that receives a request embeds the query and sends the vectors along. It learns the
// models from the owner's previous reply. The owner embeds whatever it needs and did not receive.

// maxRemembered limits the knowledge bases whose models a forwarder remembers.
const maxRemembered = 50_000

type kbKey struct{ tenant, id string }

// forwarder adds query embeddings to searches.
type forwarder struct {
	searcher *Searcher
	next     grain.Asker

	mu     sync.Mutex
	models map[kbKey][]string
}

// Forwarder returns an asker that embeds the query of each search before it calls next.
func (s *Searcher) Forwarder(next grain.Asker) grain.Asker {
	return &forwarder{searcher: s, next: next, models: make(map[kbKey][]string)}
}

// Ask implements [grain.Asker].
func (f *forwarder) Ask(ctx context.Context, kind, tenant, id string, m proto.Message) (proto.Message, error) {
	call, _ := m.(*nodev1.KnowledgeBaseCall)
	r := call.GetSearch()
	// Explain reports the time of each step, which only the owner measures.
	// A search in several knowledge bases has one of them embed the query.
	// Only the owner can complete the last word of a query that is being typed.
	isPart := call.GetSearchPart().GetStage() != 0 || call.GetSearchPart().GetCorpus() != nil
	isOwnersWork := isPart || r.GetExplain() || r.GetAsYouType()
	hasNoVector := IsBrowsing(r) || r.GetRetrieval().GetMode() == granaryv1.SearchMode_SEARCH_MODE_KEYWORD
	if r == nil || isOwnersWork || hasNoVector {
		return f.next.Ask(ctx, kind, tenant, id, m)
	}
	key := kbKey{tenant, id}
	known := f.recall(key)
	call.QueryEmbeddings = f.embed(ctx, tenant, known, embed.Input{Text: r.GetQuery(), Language: r.GetLanguage()})
	out, err := f.next.Ask(ctx, kind, tenant, id, m)
	if reply, _ := out.(*nodev1.KnowledgeBaseReply); reply.GetSearch() != nil &&
		!slices.Equal(known, reply.GetQueryModels()) {
		f.remember(key, reply.GetQueryModels())
	}
	return out, err
}

func (f *forwarder) recall(key kbKey) []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.models[key]
}

func (f *forwarder) remember(key kbKey, names []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.models) >= maxRemembered {
		clear(f.models)
	}
	f.models[key] = names
}

// embed embeds a query with the named models. It skips those that this node lacks or that fail.
func (f *forwarder) embed(
	ctx context.Context,
	tenant string,
	names []string,
	in embed.Input,
) (out []*nodev1.QueryEmbedding) {
	turn, err := f.searcher.Queue.Enter(ctx, tenant)
	if err != nil {
		return nil // the owner embeds the query, or rejects it
	}
	defer turn.End()

	for _, name := range names {
		if vectors := f.embedWith(turn, tenant, name, in); len(vectors) > 0 {
			encoded, _ := writeVectors(vectors) // never fails
			out = append(out, &nodev1.QueryEmbedding{Model: name, Vectors: encoded})
		}
	}
	return out
}

func (f *forwarder) embedWith(ctx context.Context, tenant, name string, in embed.Input) []pipeline.QueryVector {
	m := f.searcher.Models.Named(name)
	switch {
	case m.Name() == name && m.IsInProcess():
		vectors, _ := f.searcher.cachedEmbedding(ctx, m, tenant, in)
		return vectors
	case m.Rescorer != nil && m.Rescorer.Model() == name && m.Rescorer.SupportsPassage(in):
		in.Language = embed.English // the owner detects the language, and ignores the vector for any other
		if v, _ := f.searcher.cachedRescoringEmbedding(ctx, m, tenant, in); v != nil {
			return []pipeline.QueryVector{{Space: pipeline.SpaceRescoring, Vector: v}}
		}
	}
	return nil
}

// Models returns the models that the receiving node should embed the next query with. Call it after
// [Query.Run]. Calls to a service stay with the owner, which checks permissions and rate limits first.
func (q *Query) Models() (names []string) {
	if !q.embeds() || !q.source.model.IsInProcess() {
		return nil
	}
	names = append(names, q.source.model.Name())
	if q.needsInterimModel() {
		names = append(names, q.source.model.Interim.Name())
	}
	if q.source.model.Rescorer != nil && q.source.view().UsesRescoringModel() {
		names = append(names, q.source.model.Rescorer.Model())
	}
	return names
}

// received returns the vectors of a model that came with the request, or nil. They are of no use if a typo
// in the query was corrected, unless a coordinator had them made after that.
func (q *Query) received(model string) []pipeline.QueryVector {
	if q.Part.GetCorpus() == nil && q.text() != q.request.GetQuery() {
		return nil
	}
	for _, e := range q.Embeddings {
		if e.GetModel() == model {
			vectors, _, _ := readVectors(e.GetVectors())
			return vectors
		}
	}
	return nil
}

// embedWith returns the query's vectors in a model: those received, if they are what the model would return
// for the language that the index has detected.
func (q *Query) embedWith(ctx context.Context, m *models.Model) ([]pipeline.QueryVector, error) {
	in, vectors := embed.Input{Text: q.text(), Language: q.reading.language}, q.received(m.Name())
	builtin, ok := m.Embedder.(*embed.Builtin)
	if len(vectors) > 0 && (!ok || builtin.Supports(in) == (vectors[0].Space == pipeline.SpaceModel)) {
		return vectors, nil
	}
	return q.searcher.cachedEmbedding(ctx, m, q.target.Scope.Tenant, in)
}
