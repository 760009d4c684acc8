package auditchain

import (
	"maps"
	"slices"

	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/storeapi"
)

// unexplainedRedactions has the last redacted event of each document or file whose deletion has not been seen yet.
// A redaction keeps the chain valid, so someone with the master key could disguise a change as one. The deletion that
// justifies it cannot be forged in that way.
type unexplainedRedactions map[string]int64

func (u unexplainedRedactions) observe(e storeapi.Event) {
	switch {
	case storeapi.IsRedacted(e.Type, e.Data):
		u[event.Subject(e.Data)] = e.Seq
	case event.IsDeletion(e.Type):
		delete(u, event.Subject(e.Data))
	}
}

// items reports those that are left at the end of a journal.
func (u unexplainedRedactions) items(journal storeapi.Owner) (items []Item) {
	chain := journalChain(journal.Identity)
	for _, seq := range slices.Sorted(maps.Values(u)) {
		if seq > journal.Erased { // otherwise the deletion may have been erased during the export
			items = append(items, Item{Unreadable: &Unreadable{Chain: chain, Seq: seq, Redacted: true}})
		}
	}
	return items
}
