package retrieval

import (
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	popularitySetting = "retrieval.popularity_field"
	groupSetting      = "retrieval.group_by"
)

func popularityOf(e *settings.Effective) search.Popularity {
	if e.PopularityField == "" {
		return search.Popularity{}
	}

	key, ascending := settings.ParsePopularityField(e.PopularityField)
	return search.Popularity{Key: key, Ascending: ascending, Weight: e.PopularityWeight}
}

func (q *Query) groupKey() string {
	if q.target.Config.GroupBy == "" {
		return ""
	}
	return settings.MetadataKeyOf(q.target.Config.GroupBy)
}

// resolveRankingFields decides whether the settings for popularity and groups apply to this search.
func (q *Query) resolveRankingFields() {
	config := &q.target.Config
	if q.request.GetContextBytes() > 0 { // an LLM needs every variant, and several passages of each
		config.GroupBy = ""
	}

	q.resolveField(popularitySetting, &config.PopularityField, popularityOf(config).Key)
	q.resolveField(groupSetting, &config.GroupBy, q.groupKey())
}

func (q *Query) resolveField(path string, setting *string, key string) {
	if key == "" {
		return
	}

	switch layer := q.target.Config.Sources.Of(path); {
	case layer != settings.LayerCall && q.target.Access.Hidden.Hides(key):
		*setting = "" // the index would ignore it too, but the response must not name it
	case layer != settings.LayerTenant: // a default need not fit every knowledge base
		q.keys = distinctKeys(q.keys, []string{key})
	}
}

// reportUnusedPopularity explains why a popularity field with only words, dates or lists changes nothing.
func (q *Query) reportUnusedPopularity(out *granaryv1.SearchResponse) {
	key := popularityOf(&q.target.Config).Key
	if key == "" || !slices.Contains(q.keys, key) {
		return
	}

	if q.source.view().LacksNumbers(key, q.tokenFilter) && !q.source.rulesChanged() {
		addNote(out, fmt.Sprintf("no document has a number in the popularity field %q", key))
	}
}

// groupOf returns the value by which a document is grouped, or "". d may be nil.
func (q *Query) groupOf(d *kb.Document) string {
	if q.target.Config.GroupBy == "" || d == nil {
		return ""
	}

	metadata, _ := d.VisibleMetadata(q.source.access.Hidden)
	return strings.TrimSpace(metadata[q.groupKey()])
}

// fieldRankingText continues the plan of explain with the fields that affect the search.
func (q *Query) fieldRankingText() (text string) {
	if p := popularityOf(&q.target.Config); p.Key != "" && p.Weight > 0 {
		text = fmt.Sprintf(", popularity %.2f by %s", p.Weight, q.target.Config.PopularityField)
	}
	if key := q.groupKey(); key != "" {
		text += ", grouped by " + key
	}
	return text
}
