package retrieval

import (
	"context"
	"errors"
	"fmt"
	"time"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/hitfields"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/filter"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func filterError(err error) error {
	why := err.Error()
	if f, ok := errors.AsType[*filter.Error](err); ok {
		why = fmt.Sprintf("%s (at byte %d)", f.Message, f.Position)
	}
	return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonFilterInvalid, "invalid filter: %s",
		why).WithField("filter", why)
}

// Request is a validated search request.
type Request struct {
	Override   settings.Config          // settings of this call, which override those of the knowledge base
	Embeddings []*nodev1.QueryEmbedding // computed by the node that received the request; may be empty
	Part       *nodev1.SearchPart       // nil: the search stands alone
	request    *granaryv1.SearchRequest
	filter     *filter.Filter
	page       *resultsPage         // nil: a plain search
	fields     *hitfields.Selection // nil: all
	keys       []string             // the metadata keys that the request names

	scopeFilter string         // of a scoped token; included in filter
	tokenFilter *filter.Filter // scopeFilter, parsed
	endUser     bool           // see [tenant.IsEndUser]
	user        string         // see [tenant.EndUserOf]
}

// Parse validates a search request. The error is a *apierror.Error.
func Parse(r *granaryv1.SearchRequest) (Request, error) {
	if IsBrowsing(r) && !r.GetCountTotal() {
		return Request{}, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonQueryEmpty, "the query is empty")
	}
	override := settings.Config{Retrieval: wire.RetrievalOf(r.GetRetrieval())}
	if err := kb.ConfigError(override.Violations(nil)); err != nil {
		return Request{}, err
	}
	parsed, err := filter.Parse(r.GetFilter())
	if err != nil {
		return Request{}, filterError(err)
	}

	out := Request{Override: override, request: r, filter: parsed}
	if out.fields, err = hitfields.Parse(r.GetFields()); err != nil {
		return Request{}, err
	}
	if r.GetCountTotal() {
		if out.page, err = parseResultsPage(r); err != nil {
			return Request{}, err
		}
	}
	out.keys = distinctKeys(parsed.Keys(), out.page.keys())
	return out, nil
}

// Generation returns the generation that the request names, or 0 for the serving one.
func (r *Request) Generation() int64 { return r.request.GetGeneration() }

// Target is the committed state of a knowledge base that one search runs on.
type Target struct {
	KB            string
	Scope         storeapi.Scope
	Config        settings.Effective
	ConfigVersion int64 // of the knowledge base's settings
	TenantVersion int64 // of the tenant's defaults
	Retention     kb.Retention
	Access        Access
	HasAnswers    bool // some documents are verified answers

	Index   *Index
	Engine  *search.Index  // the segments of Index
	Overlay *Overlay       // of the requested revision or generation; nil: the present is searched
	Filled  storeio.Filled // what the external vector store should have of it

	Revision       int64
	OldestRevision int64  // see [kb.Versions.OldestRevision]
	StateHash      string // identifies the state across nodes; empty while commits are pending
	Stale          bool   // ownership could not be verified, and the request allows that

	// IsReplicated makes scores independent of when each node has merged its segments, see [search.View.WithoutDeleted].
	IsReplicated bool
	// Refresh waits until the index has all that is committed by now. It is nil on the owner, where that always holds.
	Refresh func(context.Context) error

	Pending *granaryv1.DocumentsOnTheWay // documents that are not fully indexed yet
	Interim Interim                      // documents with interim vectors
	Notice  string                       // shown unless the search is by keywords only

	Results *cache.Group // cached results of this state; nil: none
	Texts   *TextCache   // of Index; nil: none
	Log     SearchLog    // nil: the search is left out of analytics
	Began   time.Time
}

// SearchLog records searches for the analytics of a knowledge base. It is safe for concurrent use.
type SearchLog interface {
	Searched(query string, took time.Duration, answered bool)
}

// NewQuery binds a request to a target. Call it on the knowledge base's mailbox, and then call
// [Query.Run] or [Query.Reply] exactly once, on any goroutine.
func (s *Searcher) NewQuery(r Request, t Target) *Query {
	q := &Query{searcher: s, Request: r, target: t, source: newSource(&t)}
	if t.Access.Hidden.Hides(q.target.Config.DateKey) {
		q.target.Config.DateKey = ""
	}
	q.resolveRankingFields()
	if q.Part != nil { // the cache key does not cover it, and the coordinator modifies the response
		q.target.Results, q.counted = nil, q.Part.GetCharged()
		q.fields = nil // a coordinator of an earlier release passes them on, and needs whole hits
	}
	if IsBrowsing(r.request) { // there is nothing to embed, so it costs no vector operation
		q.target.Config.Mode = settings.ModeKeyword
	}

	q.useIndex(t.Index, t.Engine)
	t.Index.Changes.start(t.Revision)

	if q.scopeFilter != "" {
		q.target.Pending, q.target.Interim = nil, Interim{} // they count documents that the filter hides
	}
	if q.target.Config.Mode != settings.ModeKeyword {
		q.status.message = t.Notice
	}

	if r.request.GetAsOfRevision() != 0 || r.request.GetGeneration() != 0 {
		q.currentRevision, q.target.Results = t.Revision, nil
	} else if !t.Stale {
		q.texts = t.Texts.begin()
	}
	if t.Overlay != nil {
		q.useOverlay(t.Overlay)
	}
	return q
}
