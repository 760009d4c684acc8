package actors

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
)

// A generation may have its vectors in a store of their own. The index has words only then.
// The chunk store has all vectors, too, so that what the store of vectors lost is written
// again without embedding anything.

// embeddedVectors is what the API says of vectors that are with their chunks.
const embeddedVectors = "embedded"

// errNoVectorStore: the server has no settings for the store that has the vectors.
var errNoVectorStore = &journal.VectorStoreError{Reason: journal.ReasonVectorsUnavailable,
	Message: "The vectors are in Qdrant, and this server is not told where that is. An operator must set qdrant.url."}

// vectorStore gives the store that a knowledge base has its vectors in, if they are not with
// its chunks.
func (d *Deps) vectorStore() (journal.VectorStore, error) {
	if d.Vectors == nil {
		return nil, errNoVectorStore
	}
	return d.Vectors, nil
}

// outside searches the vectors that are not in the index; nil when they are.
func (q *query) outside() search.Outside {
	if q.vectors == "" {
		return nil
	}
	model := q.deps.Embedder.Model()
	return func(ctx context.Context, ask search.Ask) (out search.Answer, err error) {
		store, err := q.deps.vectorStore()
		if err != nil {
			return out, err
		}
		n := journal.NearestQuery{Model: model, Limit: ask.Limit, Attempts: ask.Attempts, Except: ask.Except}
		for _, v := range ask.Vectors {
			n.Vectors = append(n.Vectors, journal.SpaceVector{Space: uint8(v.Space), Vector: v.Vector})
		}
		for _, p := range ask.Score {
			n.Score = append(n.Score, journal.PointRef{Document: p.DocumentID, Attempt: p.Attempt, Ordinal: p.Ordinal})
		}
		near, scored, err := store.NearestPoints(ctx, q.scope, n)
		if err != nil {
			return out, err
		}
		out.Near, out.Scored = nearOf(near), nearOf(scored)
		var bySpace [1 << 8]int
		for _, p := range near {
			bySpace[p.Space]++
		}
		out.More = ask.Limit > 0 && slices.Max(bySpace[:]) >= ask.Limit
		return out, nil
	}
}

func nearOf(points []journal.NearPoint) []search.Near {
	out := make([]search.Near, len(points))
	for i, p := range points {
		out[i] = search.Near{Place: search.Place{DocumentID: p.Document, Attempt: p.Attempt, Ordinal: p.Ordinal},
			Space: pipeline.Space(p.Space), Cosine: p.Cosine}
	}
	return out
}

// find searches the newest view. Without the store of vectors it does so by words, and the
// answer says that.
func (q *query) find(ctx context.Context, sq *search.Query) (search.Result, error) {
	res, err := q.view().Search(ctx, *sq)
	away, ok := errors.AsType[*search.OutsideError](err)
	if !ok {
		return res, err
	}
	failed := "the vector store did not answer"
	if errors.Is(away, errNoVectorStore) {
		failed = "the vectors are in a store that this server has no settings for"
	}
	q.fallBack(failed)
	q.deps.Logger.Debug("vector store not searched", "error", away.Err)
	sq.Mode, sq.Vectors, sq.Second, sq.Outside = q.mode(), nil, nil, nil
	return q.view().Search(ctx, *sq)
}

// putPoints writes the vectors of the run's attempt into their store. Until the journal says
// that the attempt is whole, nobody finds them.
func (j *job) putPoints(ctx context.Context, embeddings []pipeline.Embedding) error {
	store, err := j.deps.vectorStore()
	if err != nil {
		return err
	}
	w := pointWriter{deps: j.deps, store: store, fence: j.fence, attempt: j.attempt(), model: j.deps.Embedder.Model()}
	return w.write(ctx, pointsOf(embeddings))
}

// pointsAtOnce is how many points are written before the fence is looked at again.
const pointsAtOnce = 500

// pointWriter writes the vectors of one attempt.
type pointWriter struct {
	deps    *Deps
	store   journal.VectorStore
	fence   journal.Fence
	attempt journal.Attempt
	model   string
	shared  bool // another generation shows the attempt, too
}

// write writes points and counts them.
func (w *pointWriter) write(ctx context.Context, points []journal.Point) error {
	for again := false; ; again = true {
		for some := range slices.Chunk(points, pointsAtOnce) {
			if err := w.some(ctx, some); err != nil {
				return err
			}
		}
		n, err := w.store.CountPoints(ctx, w.attempt, w.model)
		if err != nil || n == len(points) || w.shared && n > len(points) {
			return err
		}
		if again {
			return &journal.VectorStoreError{Reason: journal.ReasonVectorsRejected, Message: "The vector store does not have what was written to it."}
		}
		if w.shared {
			continue
		}
		// An earlier run of the attempt may have had more chunks.
		if err := w.store.DeletePoints(ctx, w.attempt.Scope, []string{w.attempt.ID}); err != nil {
			return err
		}
	}
}

// some writes points while the fence holds, or soon after: the store has none of its own, and
// whoever erases counts on the time that a write takes at most.
func (w *pointWriter) some(ctx context.Context, points []journal.Point) error {
	within, cancel := context.WithTimeout(ctx, journal.VectorWriteTime)
	defer cancel()
	if !w.deps.lone {
		if err := w.deps.Store.Verify(within, w.fence); err != nil {
			return err
		}
	}
	err := w.store.PutPoints(within, w.attempt, w.model, points)
	if err != nil && ctx.Err() == nil && within.Err() != nil {
		return &journal.VectorStoreError{Reason: journal.ReasonVectorsTimeout, Message: "The vector store did not answer in time.", Err: err}
	}
	return err
}

// pointsOf leaves out the chunks without vectors.
func pointsOf(embeddings []pipeline.Embedding) []journal.Point {
	points := make([]journal.Point, 0, len(embeddings))
	for i, e := range embeddings {
		if len(e.Vectors) > 0 {
			points = append(points, journal.Point{Ordinal: i, Space: uint8(e.Space), Vectors: e.Vectors})
		}
	}
	return points
}

// erasePoints removes the vectors of documents from their store, or all of the knowledge base
// when none are named; it runs beside the mailbox. What an earlier owner began to write has
// come, or will not come any more, when it does.
func (g *kbGrain) erasePoints(ctx context.Context, scope journal.Scope, since time.Time, documents []string) error {
	store, err := g.deps.vectorStore()
	if err != nil {
		return err
	}
	if !g.deps.lone {
		if err := sleep(ctx, since.Add(journal.VectorWriteTime).Sub(g.deps.Now())); err != nil {
			return err
		}
	}
	if documents == nil {
		return store.DeleteScopePoints(ctx, scope, "")
	}
	return store.DeleteDocumentPoints(ctx, scope, documents)
}

// collectStrays looks the store of vectors through, when it is time, for what nobody needs:
// former versions, what runs left that failed, and what a former owner wrote late. When the
// store does not answer, the wake-up row that is due has it done again.
func (g *kbGrain) collectStrays() {
	due := g.kb.StraysDue()
	if !g.deciding() || g.kb.Phase() != kb.PhaseActive || due.IsZero() || due.After(g.deps.Now()) || g.busy().collectingStrays {
		return
	}
	w, s := g.work, &strayHunt{deps: g.deps, scope: g.scope(), fence: g.fence, models: g.outsideModels()}
	w.collectingStrays = true
	until := g.deps.Now().Add(-kb.StrayTime)
	end := func(err error) {
		w.collectingStrays = false
		if err != nil {
			g.log().Info("vectors that nobody needs not removed yet", "error", err)
			return
		}
		g.record([]kb.Event{&kb.StraysCollected{Until: until}}, nil)
	}
	g.inBackground(s.list, func(err error) {
		if err != nil {
			end(err)
			return
		}
		// Whoever wrote what was listed had begun by then, which the state knows now.
		needed := g.neededPoints()
		s.attempts, s.models = slices.DeleteFunc(s.attempts, func(a string) bool { return needed[a] }), g.outsideModels()
		g.inBackground(s.remove, end)
	})
}

// outsideModels are those whose vectors some generation has in the store of vectors.
func (g *kbGrain) outsideModels() []string {
	var models []string
	serving := g.kb.Serving()
	for _, of := range []*kb.Generation{&serving, g.kb.Building(), g.kb.FormerGeneration()} {
		if of != nil && of.Vectors != "" {
			models = append(models, of.Model)
			// A server without that model uses the one that it has.
			if m := g.deps.with(of.Model).Embedder.Model(); m != of.Model {
				models = append(models, m)
			}
		}
	}
	return models
}

// strayHunt is one look through the store of vectors. It runs beside the mailbox.
type strayHunt struct {
	deps     *Deps
	scope    journal.Scope
	fence    journal.Fence
	models   []string
	there    map[string]map[string]int // points by model and attempt
	attempts []string                  // that have any
}

func (s *strayHunt) list(ctx context.Context) error {
	store, err := s.deps.vectorStore()
	if err != nil {
		return err
	}
	s.there = make(map[string]map[string]int, len(s.models))
	for _, model := range s.models {
		if s.there[model], err = store.AttemptPoints(ctx, s.scope, model); err != nil {
			return err
		}
		s.attempts = slices.AppendSeq(s.attempts, maps.Keys(s.there[model]))
	}
	if s.deps.lone {
		return nil
	}
	return s.deps.Store.Verify(ctx, s.fence) // else there may be a successor's
}

func (s *strayHunt) remove(ctx context.Context) error {
	if err := s.deps.Vectors.DeletePoints(ctx, s.scope, s.attempts); err != nil {
		return err
	}
	return s.deps.Vectors.DeleteScopePoints(ctx, s.scope, s.models...)
}
