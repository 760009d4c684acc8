package retrieval

import (
	"fmt"
	"slices"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/search/filter"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A filter on a misspelled key matches nothing, which looks like a correct result. It is no error, because a key may
// appear with the next document. So the response names the keys that no document has, among those that the caller
// may see.

// maxNamedKeys is how many unknown keys a response's message names.
const maxNamedKeys = 3

func metadataKeys(fields []filter.Field) (keys []string) {
	for _, f := range fields {
		if f.Kind == filter.KindMetadata {
			keys = append(keys, f.Key)
		}
	}
	return keys
}

// distinctKeys returns the keys of several lists in order, each once.
func distinctKeys(lists ...[]string) []string {
	keys := slices.Concat(lists...)
	slices.Sort(keys)
	return slices.Compact(keys)
}

// unknownKeys returns the keys of the request that no document has.
func (q *Query) unknownKeys() []*granaryv1.UnknownKey {
	if len(q.keys) == 0 {
		return nil
	}

	unknown := q.source.view().UnknownKeys(q.keys, q.tokenFilter)
	if q.source.rulesChanged() {
		return nil
	}
	return wire.UnknownKeysProto(unknown)
}

// ReportUnknownKeys adds unknown keys to a response and to its message.
func ReportUnknownKeys(out *granaryv1.SearchResponse, unknown []*granaryv1.UnknownKey) {
	out.UnknownKeys = unknown

	for _, k := range unknown[:min(len(unknown), maxNamedKeys)] {
		note := fmt.Sprintf("no document has the metadata key %q", k.GetKey())
		if k.GetSuggestion() != "" {
			note += fmt.Sprintf(" (did you mean %q?)", k.GetSuggestion())
		}
		addNote(out, note)
	}
}
