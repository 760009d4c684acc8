package retrieval

import (
	"sync/atomic"

	"granary.dev/granary/actors/models"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
)

// source is the index that a search reads, as its caller may see it. See [Query.useIndex] and [Query.useOverlay].
type source struct {
	index       *Index
	overlay     *Overlay // nil: the serving index is searched
	model       *models.Model
	vectorStore string                       // external vector store; empty: the vectors are in the index
	wholeView   func() *search.View          // returns the newest view; use [source.view]
	docs        func(id string) *kb.Document // looks up a committed document by ID
	isDropped   func() bool                  // reports whether the index was unloaded

	engine                  *search.Index       // the serving one, also under an overlay
	blocks                  *search.BlockReader // see [Query.readIndex]
	lastView, lastWholeView *search.View        // the last result of [source.view], and the view that it came from

	isReplicated       bool
	access             Access
	ruleChanges        *atomic.Int64 // see [source.rulesChanged]
	ruleChangesAtStart int64
}

func newSource(t *Target) source {
	return source{
		isReplicated:       t.IsReplicated,
		access:             t.Access,
		ruleChanges:        &t.Index.RuleChanges,
		ruleChangesAtStart: t.Index.RuleChanges.Load(),
	}
}

// view returns the newest view of the index, as the caller may see it. It is the only way to the index.
func (s *source) view() *search.View {
	v := s.wholeView()
	if s.lastView != nil && s.lastWholeView == v {
		return s.lastView
	}
	s.lastWholeView = v

	switch {
	case s.access.Restricted:
		v = v.Restrict(s.index.masksFor(&s.access), s.access.indexReader(s.index, s.rules()))
	case s.isReplicated:
		v = v.WithoutDeleted()
	}

	if s.blocks != nil {
		v = v.ReadWith(s.blocks)
	}
	s.lastView = v
	return v
}

// rules is [Index.rules] for the query's index. A previous version needs the document's current rule and the one that it had.
func (s *source) rules() func(id string) (rule *kb.AccessRule, known bool) {
	if s.overlay == nil {
		return s.index.rules()
	}
	current := s.overlay.Serving.rules()
	return func(id string) (*kb.AccessRule, bool) {
		if was := s.overlay.Document(id); was != nil {
			return s.ruleInOverlay(was), true
		}
		return current(id)
	}
}

func (s *source) ruleInOverlay(was *kb.Document) *kb.AccessRule {
	if now := s.overlay.Serving.Docs.Load(was.ID); now != nil {
		return now.AccessAt(was.Live.Version)
	}
	return was.AccessAt(was.Live.Version) // its newest version has no text
}

// isVisible checks a hit's document against its current rule.
func (s *source) isVisible(d *kb.Document) bool {
	if d.MayExpose(s.access.Hidden) || d.IsSuspended() {
		return false
	}
	if s.access.Reader == nil || s.overlay == nil {
		return s.access.Allows(d)
	}
	return s.access.Policy.Allows(s.access.Reader, s.ruleInOverlay(d))
}

// isAnswer reports whether a document is a verified answer, even one that needs a review.
func (s *source) isAnswer(id string) bool {
	d := s.docs(id)
	return d != nil && d.Verification != nil
}

// keywordOnlyInOverlay counts the visible documents of an overlay that were embedded by another model.
func (s *source) keywordOnlyInOverlay() (n int) {
	for _, id := range s.overlay.KeywordOnly {
		if s.access.Reader == nil || s.isVisible(s.overlay.Document(id)) {
			n++
		}
	}
	return n
}

// rulesChanged reports whether a document got another access rule since the search began. Metadata changes in
// place, so what was counted meanwhile may come from a document that is now hidden.
func (s *source) rulesChanged() bool {
	return s.access.Reader != nil && s.ruleChanges.Load() != s.ruleChangesAtStart
}
