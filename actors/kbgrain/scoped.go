package kbgrain

import (
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// authorizeScoped enforces the filter of a scoped token. It denies every operation whose row has no check for
// scoped tokens, so a method that the gateway opens to them cannot forget the filter.
func (g *kbGrain) authorizeScoped(m *nodev1.KnowledgeBaseCall) error {
	if m.GetHeader().GetScopedCaller() == nil {
		return nil
	}

	check := g.operations.lookUp(m).scoped
	if check == nil {
		return apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonPermission,
			"A scoped token cannot use this operation.")
	}
	return check(g, m)
}

// checkedByGateway admits every scoped token, because the gateway does not pass the reply on to the caller.
func checkedByGateway(*kbGrain, *nodev1.KnowledgeBaseCall) error { return nil }

// ifSearchable answers an operation on a document outside the token's filter as one on a missing document.
func ifSearchable(g *kbGrain, m *nodev1.KnowledgeBaseCall) error {
	return g.checkInScope(m, g.operations.lookUp(m).document(m))
}

// checkScopedFeedback admits feedback on no document, or on one within the token's filter.
func checkScopedFeedback(g *kbGrain, m *nodev1.KnowledgeBaseCall) error {
	document := m.GetGiveFeedback().GetFeedback().GetDocument()
	if document == "" {
		return nil
	}
	return g.checkInScope(m, document)
}

// checkInScope is checkSearchable as the caller, with the filter of its token and the fields hidden from it.
func (b *base) checkInScope(m *nodev1.KnowledgeBaseCall, document string) (err error) {
	filter := m.GetHeader().GetScopedCaller().GetFilter()
	id := wire.ResourceID(document)
	b.asCaller(m, func() { err = b.checkSearchable(id, filter) })
	if err == nil && b.kb.Document(id).MayExpose(b.hiddenFields(m.GetHeader())) {
		return kb.NoDocument(b.ID().ID, id)
	}
	return err
}

// checkScopedSearch denies the options that reveal more than the documents that match today: earlier
// states had other metadata, and a query plan counts all documents.
func checkScopedSearch(_ *kbGrain, m *nodev1.KnowledgeBaseCall) error {
	if r := m.GetSearch(); needsOverlay(r) || r.GetExplain() {
		return apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonPermission,
			"A scoped token cannot set explain, as_of_revision or generation.")
	}
	return nil
}

// checkSearchable fails as for a missing document, unless a search with the filter can return the document.
func (b *base) checkSearchable(id, filter string) error {
	parsed, err := retrieval.ParseScopeFilter(filter)
	if err != nil {
		return err
	}
	d, err := b.kb.Find(id)
	if err != nil {
		return err
	}
	if d.Live == nil ||
		!storeio.SegmentDoc(d, d.Live.Version, d.Live.Attempt, d.Live.Content, nil, nil).Matches(parsed) {
		return kb.NoDocument(b.ID().ID, id)
	}
	return nil
}

// readableVersion returns the version of d that a read gets. A scoped token always gets the searchable
// one, because its filter says nothing about the others.
func readableVersion(m *nodev1.KnowledgeBaseCall, d *kb.Document, requested int64) int64 {
	if m.GetHeader().GetScopedCaller() != nil && d.Live != nil {
		return d.Live.Version
	}
	return requested
}
