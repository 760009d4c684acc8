package tenant

import (
	"slices"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
)

// A grant names its knowledge base, and a name can be used again. When a knowledge base is deleted, its grants are
// therefore marked as orphaned. They apply again if its owner re-creates it in the same workspace, as a nightly script
// does. They end if anybody else takes the name.

// Ownership says whose a deleted knowledge base was.
type Ownership struct {
	Workspace string `json:"workspace"`
	CreatedBy string `json:"created_by,omitempty"` // "" if unknown
	DeletedBy string `json:"deleted_by,omitempty"` // "" if it expired
}

// passesTo reports whether a new knowledge base continues the deleted one. One without a creator comes from an
// operator's restore, or has claimed its name before.
func (o Ownership) passesTo(e KBEntry) bool {
	isOwner := principal.SameUser(e.CreatedBy, o.CreatedBy) || principal.SameUser(e.CreatedBy, o.DeletedBy)
	return o.Workspace == kb.WorkspaceOr(e.Workspace) && (isOwner || e.CreatedBy == "")
}

// UnregisterDeleted is [Tenant.Unregister] that also orphans the grants of the knowledge base.
func (t *Tenant) UnregisterDeleted(id, uid, deletedBy string) []kb.Event {
	events := t.Unregister(id, uid)
	for _, e := range events {
		if e, ok := e.(*KBUnregistered); ok {
			at, _ := t.find(id)
			e.Ownership = Ownership{
				Workspace: kb.WorkspaceOr(t.kbs[at].Workspace),
				CreatedBy: t.kbs[at].CreatedBy,
				DeletedBy: deletedBy,
			}
		}
	}
	return events
}

// ClaimName decides to end the orphaned grants that must not pass to a new knowledge base. Its creator keeps their own,
// which may be what lets them create it. A key that has no grant left is revoked.
func (t *Tenant) ClaimName(e KBEntry) (events []kb.Event) {
	ends := func(g Grant) bool {
		return g.KnowledgeBase == e.ID && g.Orphaned != (Ownership{}) && !g.Orphaned.passesTo(e)
	}

	for _, b := range t.bindings {
		if ends(b.Grant) && !principal.SameUser(b.Subject, t.members.AddressOf(e.CreatedBy)) {
			events = append(events, &RoleUnbound{Binding: b})
		}
	}

	for _, k := range t.keys {
		if !slices.ContainsFunc(k.Grants, ends) || kb.KeyPrefix+k.ID == e.CreatedBy {
			continue
		}

		k.Grants = slices.DeleteFunc(slices.Clone(k.Grants), ends)
		if len(k.Grants) == 0 {
			events = append(events, &KeyRevoked{ID: k.ID})
		} else {
			events = append(events, &KeyUpdated{Key: k})
		}
	}
	return events
}

// CountHolders counts the role bindings and API keys that have a matching grant.
func (t *Tenant) CountHolders(match func(Grant) bool) (n int) {
	for _, b := range t.bindings {
		if match(b.Grant) {
			n++
		}
	}
	for _, k := range t.keys {
		if slices.ContainsFunc(k.Grants, match) {
			n++
		}
	}
	return n
}

// markGrants sets [Grant.Orphaned] of all grants of a knowledge base.
func (t *Tenant) markGrants(id string, mark Ownership) {
	for i, b := range t.bindings {
		if b.Grant.KnowledgeBase == id {
			t.bindings[i].Grant.Orphaned = mark
		}
	}

	for i, k := range t.keys {
		for j, g := range k.Grants {
			if g.KnowledgeBase == id && g.Orphaned != mark {
				t.keys[i].Grants = slices.Clone(t.keys[i].Grants) // a snapshot may share them
				t.keys[i].Grants[j].Orphaned = mark
			}
		}
	}
}
