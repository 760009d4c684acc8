package retrieval

import (
	"fmt"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

// fitModeToModel turns the search of an index without vectors into a keyword search. It rejects a request that asks
// for nothing but vectors, or brings its own. The model is that of the index, which may be of another generation.
func (q *Query) fitModeToModel() error {
	config := q.target.Config
	if !q.source.model.IsNone() || config.Mode == settings.ModeKeyword {
		return nil
	}

	isRequested := q.Override.Retrieval.Mode != nil
	switch {
	case isRequested && config.Mode == settings.ModeVector:
		return kb.NoModelError("semantic search")
	case len(q.request.GetVector()) > 0 && !q.Part.GetShared(): // otherwise it is meant for another knowledge base
		return kb.NoModelError("a search with a vector")
	}

	q.target.Config = config.FitModeToModel()
	q.status.message = ""
	if isRequested {
		q.status.message = fmt.Sprintf("%s has no embedding model, and was searched by keywords only", q.target.KB)
	}
	return nil
}
