package tenant

import (
	"maps"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/kb"
)

// MissedRevocations returns the revocations that a restored tenant lacks. newer is the tenant in a newer backup, and
// missed are the events that only it has. What those events did not touch stays, and so do later changes to it.
func (t *Tenant) MissedRevocations(newer *Tenant, missed []kb.Event) []kb.Event {
	// Revocations name the members and addresses of their time, so those change first. That needs a copy.
	t = t.cloneAccess()
	out := t.followDirectory(newer, missed)

	var roles []Binding
	members := make(map[string][]string) // that were added or removed, by group
	for _, event := range missed {
		switch e := event.(type) {
		case *KeyRevoked:
			out = append(out, t.RevokeKey(e.ID)...)
		case *CredentialsSet, *SessionEnded, *SecondFactorSet, *AccountEventRecorded,
			*IdentityRecorded, *IdentityRevoked, *IdentitiesUnlinked:
			if len(t.members.RepeatMemberRevocation(e)) > 0 {
				out = append(out, e)
			}
		case *MemberDeactivationSet:
			if m, _ := newer.members.FindID(e.ID); m.DeactivationSet.Equal(e.Time) {
				out = append(out, t.members.RepeatMemberRevocation(e)...)
			}
		case *SSOPolicySet:
			if newer.sso.policy.Time.Equal(e.Policy.Time) {
				out = append(out, t.sso.repeatRevocation(e)...)
			}
		case *SCIMPolicySet:
			if newer.scim.policy.Time.Equal(e.Policy.Time) {
				out = append(out, t.scim.repeatPolicy(e.Policy)...)
			}
		case *PeriodSet: // it has renamed members of groups
			for _, group := range slices.Concat(t.groups.groupsOf[e.Period.Name()], newer.groups.groupsOf[e.Period.Name()]) {
				id := strings.TrimPrefix(group, kb.GroupPrefix)
				members[id] = append(members[id], e.Period.Name())
			}
		case *AppDisconnected:
			out = append(out, t.members.repeatAppRevocation(e)...)
		case *AppTokenRotated:
			// An app that is in use rotates every hour, and its last rotation ends all earlier tokens.
			if _, app, _ := newer.members.FindApp(e.ID); app.Generation == e.Generation {
				out = append(out, t.members.repeatAppRevocation(e)...)
			}
		case *CodeUsed: // the codes of an app have long expired, but a recovery code may be one that out brings back
			if e.RecoveryCode != "" &&
				(len(t.members.RepeatMemberRevocation(e)) > 0 || hasEvent[*SecondFactorSet](out)) {
				out = append(out, e)
			}
		case *SignInPolicySet:
			out = append(out, t.members.missedPolicy(&newer.members, e)...)
		case *WebhookRemoved:
			out = append(out, t.DeleteWebhook(e.ID)...)
		case *RoleBound:
			roles = append(roles, e.Binding)
		case *RoleUnbound:
			roles = append(roles, e.Binding)
		case *MemberAddressChanged: // what the member lost before the change has moved with them here
			m, found := t.members.FindID(e.ID)
			if !found {
				continue
			}
			roles = append(roles, t.Bindings(m.Email)...)
			for _, id := range append(t.groupsWithPrefix(m.Email, ""), newer.groupsWithPrefix(m.Email, "")...) {
				members[id] = append(members[id], kb.UserPrefix+m.Email)
			}
		case *GroupChanged:
			members[e.ID] = append(append(members[e.ID], e.Add...), e.Remove...)
		case *GroupDeleted:
			members[e.ID] = append(members[e.ID], t.groups.members[e.ID]...)
		}
	}
	slices.SortFunc(roles, compareBindings)
	for _, b := range t.bindings {
		if _, touched := slices.BinarySearchFunc(roles, b, compareBindings); touched {
			out = append(out, newer.reduce(b)...)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(members)) { // a new member of a denied group is a revocation too
		touched := slices.Compact(slices.Sorted(slices.Values(members[id])))
		have := t.groups.members[id]
		want := newer.groups.members[id]
		e := &GroupChanged{
			ID:     id,
			Add:    without(without(touched, have), without(touched, want)),
			Remove: without(without(touched, want), without(touched, have)),
		}
		if len(e.Add)+len(e.Remove) > 0 {
			out = append(out, e)
		}
	}
	out = append(out, t.missedLLMChange(missed)...)
	out = append(out, t.sso.missedProviderChange(missed)...)
	if review, changed := t.narrowReview(newer); changed {
		out = append(out, &ReviewSettingsSet{review})
	}
	if hasEvent[*Suspended](missed) && newer.lifecycle.Suspended && !t.lifecycle.Suspended {
		out = append(out, &Suspended{Reason: newer.SuspendReason()})
	}
	if hasEvent[*DeleteRequested](missed) && !newer.PurgeAt().IsZero() && t.PurgeAt().IsZero() {
		out = append(out, &DeleteRequested{PurgeAt: newer.PurgeAt()})
	}
	return out
}

// followDirectory applies to a clone who has come, gone or changed their address, and returns the events to repeat.
func (t *Tenant) followDirectory(newer *Tenant, missed []kb.Event) (out []kb.Event) {
	for _, event := range missed {
		switch event.(type) {
		case *PeriodSet, *LeaverRecorded, *MemberRemoved:
			if events := t.members.RepeatMemberRevocation(event); len(events) > 0 {
				t.applyToClone(events)
				out = append(out, event)
			}
		}
	}

	if hasEvent[*MemberAddressChanged](missed) {
		out = append(out, t.members.followAddresses(&newer.members)...)
	}
	out = append(out, t.members.missedArrivals(&newer.members, missed)...)
	return append(out, t.scim.missedResources(&newer.scim, missed)...)
}

// applyToClone applies events about members to a tenant that has no journal.
func (t *Tenant) applyToClone(events []kb.Event) {
	for _, e := range events {
		_ = t.members.apply(e) || t.scim.apply(e) || t.applyAccess(e) || t.applyGroups(e)
	}
}

// cloneAccess returns a copy whose keys, role bindings, groups and members can be changed.
func (t *Tenant) cloneAccess() *Tenant {
	clone := *t
	clone.keys = slices.Clone(t.keys)
	clone.bindings = slices.Clone(t.bindings)
	clone.members.list = slices.Clone(t.members.list)
	clone.members.index = maps.Clone(t.members.index)
	clone.members.leavers = slices.Clone(t.members.leavers)
	clone.addresses.periods = maps.Clone(t.addresses.periods)
	clone.addresses.owned = maps.Clone(t.addresses.owned)
	clone.scim.groups = slices.Clone(t.scim.groups)
	clone.scim.users = slices.Clone(t.scim.users)
	clone.scim.userOf = maps.Clone(t.scim.userOf)

	clone.groups = directory{}
	for id, members := range t.groups.members {
		clone.groups.apply(id, members, nil)
	}
	return clone.attachParts()
}

// reduce returns the event that limits another tenant's binding to what this one grants, if it exceeds that.
func (t *Tenant) reduce(b Binding) []kb.Event {
	at, found := slices.BinarySearchFunc(t.bindings, b, compareBindings)
	switch {
	case found && t.bindings[at].includes(b):
		return nil
	case found && b.includes(t.bindings[at]):
		return []kb.Event{&RoleBound{Binding: t.bindings[at]}}
	}
	return []kb.Event{&RoleUnbound{Binding: b}}
}

// includes reports whether b grants at least what another binding of its subject and scope does.
func (b Binding) includes(other Binding) bool {
	return b.Group == other.Group && b.Grant.Role.Covers(other.Grant.Role) &&
		(b.Grant.seesAll() || !other.Grant.seesAll())
}

func hasEvent[E kb.Event](events []kb.Event) bool {
	return slices.ContainsFunc(events, func(e kb.Event) bool { _, is := e.(E); return is })
}
