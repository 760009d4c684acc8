package search

import (
	"slices"

	"granary.dev/granary/internal/search/filter"
)

// UnknownKeys returns those of some metadata keys that no live document has, each with the nearest key that one has.
// Only the documents that match scope count. It may be nil, and must not refer to pages.
// A hidden key is unknown, and is never suggested.
func (v *View) UnknownKeys(keys []string, scope *filter.Filter) (unknown []filter.UnknownKey) {
	for _, key := range keys {
		if v.hidden.Hides(key) || !v.hasKey(key, scope) {
			unknown = append(unknown, filter.UnknownKey{Key: key})
		}
	}
	if len(unknown) == 0 {
		return nil
	}

	known := v.keys(scope)
	for i := range unknown {
		unknown[i].Suggestion = filter.NearestKey(unknown[i].Key, known)
	}
	return unknown
}

// LacksNumbers reports whether live documents that match scope have a metadata key, but none has a number in it.
func (v *View) LacksNumbers(key string, scope *filter.Filter) bool {
	if v.hidden.Hides(key) {
		return false
	}

	for i := range v.segs {
		s := &v.segs[i]
		if low, high := s.seg.columns().Magnitudes(key).Range(s.isInScope(scope)); low <= high {
			return false
		}
	}
	return v.hasKey(key, scope)
}

// hasKey is part of every search with a filter, and usually ends at the first document that it tests.
func (v *View) hasKey(key string, scope *filter.Filter) bool {
	for i := range v.segs {
		s := &v.segs[i]
		if s.seg.columns().HasKey(key, s.isInScope(scope)) {
			return true
		}
	}
	return false
}

// keys returns the metadata keys of the live documents that match scope.
func (v *View) keys(scope *filter.Filter) (keys []string) {
	for i := range v.segs {
		s := &v.segs[i]
		columns, inScope := s.seg.columns(), s.isInScope(scope)
		for _, key := range columns.Keys(s.selectDocuments(nil)) {
			if !v.hidden.Hides(key) && columns.HasKey(key, inScope) {
				keys = append(keys, key)
			}
		}
	}

	slices.Sort(keys)
	return slices.Compact(keys)
}

// isInScope returns a test for the live documents that match a filter, which may be nil.
func (s *segView) isInScope(scope *filter.Filter) func(doc uint32) bool {
	if scope == nil {
		return func(doc uint32) bool { return !s.deadDocs.has(doc) }
	}

	// A scoped token repeats its filter, so the chunks are usually cached.
	chunks, starts := s.matchingChunks(scope), s.seg.docStart
	return func(doc uint32) bool { return starts[doc] < starts[doc+1] && chunks.has(starts[doc]) }
}
