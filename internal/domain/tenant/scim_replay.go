package tenant

import (
	"slices"

	"granary.dev/granary/internal/domain/kb"
)

// A provider sends each change once. So a replay also repeats what it has provisioned: otherwise somebody who came after
// the backup would sign in as a new member, whom no deactivation reaches.

// SCIMName names all users and groups in the reports of restores.
const SCIMName = "scim"

// MemberEmail implements MemberRevocation.
func (e *MemberAdded) MemberEmail() string { return e.Member.Email }

// MemberEmail implements MemberRevocation. Users and groups are repeated all together or not at all.
func (*SCIMResourceSet) MemberEmail() string { return SCIMName }

// MemberEmail implements MemberRevocation.
func (*SCIMResourceDeleted) MemberEmail() string { return SCIMName }

// missedArrivals returns the provisioned and the deactivated members whom only a newer state has, without their
// credentials. It applies the events.
func (ms *Members) missedArrivals(newer *Members, missed []kb.Event) (out []kb.Event) {
	for _, event := range missed {
		added, isArrival := event.(*MemberAdded)
		if !isArrival {
			continue
		}
		m, _ := newer.FindID(added.Member.ID)
		if _, isKnown := ms.FindID(m.ID); isKnown || !m.Deactivated && !newer.owner.scim.IsProvisioned(m) {
			continue
		}

		m.Identities = slices.Clone(m.Identities)
		m.endSSOAccess()
		m.PasswordHash, m.Invitation, m.Sessions, m.Apps = "", nil, nil, nil

		if ms.canRepeatArrival(m) {
			out = append(out, &MemberAdded{Member: m})
			ms.owner.applyToClone(ms.repeatArrival(m))
		} else if twin, found := ms.findByAccountOf(m); found && m.Deactivated && twin.DeactivationSet.IsZero() {
			// They have signed in between the restore and the replay.
			out = append(out, twin.SetDeactivated(true, m.DeactivationSet)...)
		}
	}
	return out
}

// findByAccountOf looks up the member who has an account of a member of another state, or their address if they have none.
func (ms *Members) findByAccountOf(other Member) (Member, bool) {
	if !slices.ContainsFunc(other.Identities, Identity.isLinked) {
		return ms.Find(other.Email)
	}

	for _, i := range other.Identities {
		if m, found := ms.Find(ms.index[i.key()]); found {
			return m, true
		}
	}
	return Member{}, false
}

// canRepeatArrival reports whether all that identifies a member is free, and they were not removed since.
func (ms *Members) canRepeatArrival(m Member) bool {
	_, isTaken := ms.Find(m.Email)
	hasTakenKey := slices.ContainsFunc(m.indexKeys(), func(key string) bool { return ms.index[key] != "" })
	last := ms.owner.addresses.last(m.Email)
	wasRemoved := last.Holder == m.ID && last.Until.After(m.EmailSet)
	return !isTaken && !hasTakenKey && !wasRemoved
}

// repeatArrival is [Members.RepeatMemberRevocation] for a new member. They get the role that a sign-in would give them.
func (ms *Members) repeatArrival(m Member) []kb.Event {
	if !ms.canRepeatArrival(m) {
		return nil
	}

	events := []kb.Event{&MemberAdded{Member: m}}
	for _, g := range ms.defaultGrants(m.Email) {
		events = append(events, &RoleBound{Binding: Binding{Subject: m.Email, Grant: g}})
	}
	return events
}

// missedResources returns the changes of users and groups that only a newer state has. It applies the events.
func (s *SCIM) missedResources(newer *SCIM, missed []kb.Event) (out []kb.Event) {
	repeat := func(e kb.Event) {
		if events := s.repeatResource(e); len(events) > 0 {
			s.owner.applyToClone(events)
			out = append(out, e)
		}
	}

	changed := make(map[string]bool)
	for _, event := range missed {
		switch e := event.(type) {
		case *SCIMResourceDeleted:
			repeat(e)
		case *SCIMResourceSet:
			changed[e.Resource.ID] = true
		}
	}

	for _, r := range slices.Concat(newer.users, newer.groups) {
		if !changed[r.ID] {
			continue
		}

		// A replay activates nobody. The user stays inactive too, so that the next synchronization does.
		restored, _ := s.owner.members.FindID(r.MemberID)
		later, _ := newer.owner.members.FindID(r.MemberID)
		r.Inactive = r.Inactive || restored.Deactivated && !later.Deactivated
		repeat(&SCIMResourceSet{Resource: r})
	}
	return out
}

// repeatResource is [Members.RepeatMemberRevocation] for users and groups.
func (s *SCIM) repeatResource(lost kb.Event) []kb.Event {
	switch e := lost.(type) {
	case *SCIMResourceDeleted:
		_, isUser := s.Find(false, e.ID)
		if _, isGroup := s.Find(true, e.ID); isUser || isGroup {
			return []kb.Event{e}
		}
	case *SCIMResourceSet:
		return s.repeatSet(e.Resource)
	}
	return nil
}

func (s *SCIM) repeatSet(r SCIMResource) (events []kb.Event) {
	stored, _ := s.Find(r.IsGroup, r.ID)
	m, isMember := s.owner.members.FindID(r.MemberID)
	if !r.IsGroup && !isMember || !stored.Updated.Before(r.Updated) {
		return nil
	}

	// An older resource with the name or the member has changed too, and comes back with its own repetition. No order
	// would avoid that, because two may have swapped names.
	for _, other := range append(s.List(SCIMResource{IsGroup: r.IsGroup, Name: r.Name}), s.UserOf(m)) {
		switch {
		case other.ID == "" || other.ID == r.ID:
		case other.Updated.Before(r.Updated):
			events = append(events, &SCIMResourceDeleted{ID: other.ID})
		default:
			return nil
		}
	}
	return append(events, &SCIMResourceSet{Resource: r})
}
