package kbgrain

import (
	"fmt"
	"slices"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
)

// describeMissedMembers warns if the events narrow the rule of an archive, and members keep a wider one of their own.
// It may name them, because only a caller who sees all members can change an archive.
func describeMissedMembers(k *kb.KB, events []kb.Event) []string {
	admitsMore := func(rule, than *kb.AccessRule) bool { return len(k.Access.Policy().Gained(than, rule)) > 0 }

	narrowed := make(map[string]*kb.AccessRule)
	for _, e := range events {
		change, ok := e.(*kb.DocumentAccessChanged)
		if !ok || !k.Documents.HasMembers(change.ID) {
			continue
		}
		if archive := k.Document(change.ID); archive != nil && admitsMore(archive.Access(), change.Access) {
			narrowed[change.ID] = change.Access
		}
	}
	if len(narrowed) == 0 {
		return nil
	}

	follows := make(map[string]bool)
	for _, e := range k.WithMembers(events) {
		if change, ok := e.(*kb.DocumentAccessChanged); ok {
			follows[change.ID] = true
		}
	}

	var missed []string
	for d := range k.Documents.Where(func(d *kb.Document) bool { return narrowed[d.Archive()] != nil }) {
		if !follows[d.ID] && d.State != kb.StateDeleting && admitsMore(d.Access(), narrowed[d.Archive()]) {
			missed = append(missed, d.ID)
		}
	}
	if len(missed) == 0 {
		return nil
	}

	slices.Sort(missed)
	return []string{fmt.Sprintf("Members of the archive keep their own rules, which may admit more readers: %s. "+
		"Change them with granary doc set-access.", wire.NameSome(missed))}
}
