package kbgrain

import (
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// authorizeScoped enforces the filter of a scoped token. It denies every operation that is not listed
// here, so a method that the gateway opens to scoped tokens cannot forget the filter.
func (b *base) authorizeScoped(m *nodev1.KnowledgeBaseCall) error {
	caller := m.GetHeader().GetScopedCaller()
	if caller == nil {
		return nil
	}
	var document string
	switch op := m.GetOperation().(type) {
	case *nodev1.KnowledgeBaseCall_Search:
		return checkScopedSearch(op) // see [retrieval.Request.Restrict] for the filter
	case *nodev1.KnowledgeBaseCall_Suggest, *nodev1.KnowledgeBaseCall_ListFacets:
		return nil // see [retrieval.ParseDocumentFilter]
	case *nodev1.KnowledgeBaseCall_Get:
		return nil // the gateway only checks that the knowledge base exists
	case *nodev1.KnowledgeBaseCall_GetAssistant:
		return nil // the gateway passes the instructions only to the LLM
	case *nodev1.KnowledgeBaseCall_GiveFeedback:
		if document = op.GiveFeedback.GetFeedback().GetDocument(); document == "" {
			return nil
		}
	case *nodev1.KnowledgeBaseCall_GetDocument:
		document = op.GetDocument.GetName()
	case *nodev1.KnowledgeBaseCall_ListChunks:
		document = op.ListChunks.GetParent()
	case *nodev1.KnowledgeBaseCall_GetText:
		document = op.GetText.GetName()
	case *nodev1.KnowledgeBaseCall_FindSource:
		document = op.FindSource.GetName()
	default:
		return apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonPermission,
			"A scoped token cannot use this operation.")
	}
	var err error
	b.asCaller(m, func() { err = b.checkSearchable(wire.ResourceID(document), caller.GetFilter()) })
	return err
}

// checkScopedSearch denies the options that reveal more than the documents that match today: earlier
// states had other metadata, and a query plan counts all documents.
func checkScopedSearch(op *nodev1.KnowledgeBaseCall_Search) error {
	if needsOverlay(op.Search) || op.Search.GetExplain() {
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
