package tenant

import "granary.dev/granary/internal/domain/kb"

// RepeatMemberRevocation decides to repeat an event that a restore or a failover has lost. It returns no events if the
// tenant has nothing that the event would have ended. The member may have another address than in the event.
func (ms *Members) RepeatMemberRevocation(lost kb.Event) []kb.Event {
	switch e := lost.(type) {
	case *MemberRemoved:
		if m, found := ms.FindID(e.ID); found {
			return ms.RemoveMember(m)
		}
	case *MemberAddressChanged:
		if m, found := ms.FindID(e.ID); found && m.EmailSet.Before(e.Time) {
			events, _ := ms.ChangeAddress(m, e.Email, e.Time) // none if the address has been taken since
			return events
		}
	case *MemberDeactivationSet:
		if m, found := ms.FindID(e.ID); found && e.Deactivated && m.DeactivationSet.Before(e.Time) {
			return m.SetDeactivated(true, e.Time)
		}
	case *MemberAdded:
		return ms.repeatArrival(e.Member)
	case *LeaverRecorded:
		return ms.repeatLeaver(e.Leaver)
	case *PeriodSet:
		return ms.owner.addresses.repeat(e.Period)
	case *SCIMPolicySet:
		return ms.owner.scim.repeatPolicy(e.Policy)
	case *SCIMResourceSet, *SCIMResourceDeleted:
		return ms.owner.scim.repeatResource(e)
	case *SessionEnded:
		return ms.EndSession(e.Digest)
	case *AppDisconnected, *AppTokenRotated:
		return ms.repeatAppRevocation(e)
	case *IdentityRecorded, *IdentityRevoked, *IdentitiesUnlinked, *SSOPolicySet:
		return ms.owner.sso.repeatRevocation(e)
	}
	return ms.repeatCredentialChange(lost)
}

// repeatCredentialChange is [Members.RepeatMemberRevocation] for passwords and second factors.
func (ms *Members) repeatCredentialChange(lost kb.Event) []kb.Event {
	switch e := lost.(type) {
	case *CredentialsSet:
		// A link is not repeated: the event that used it up may be lost for good.
		if m, found := ms.FindID(e.ID); found && m.CredentialsSet.Before(e.Time) {
			return []kb.Event{&CredentialsSet{Email: m.Email, ID: e.ID, Time: e.Time, PasswordHash: e.PasswordHash}}
		}
	case *SecondFactorSet:
		if m, found := ms.FindID(e.ID); found && m.SecondFactorSet.Before(e.Time) {
			return []kb.Event{&SecondFactorSet{Email: m.Email, ID: e.ID, Time: e.Time, SecondFactor: e.SecondFactor}}
		}
	case *CodeUsed:
		for _, m := range ms.list {
			if m.SecondFactor.accepts(e) {
				repeated := *e
				repeated.Email = m.Email
				return []kb.Event{&repeated}
			}
		}
	case *AccountEventRecorded:
		if m, found := ms.FindID(e.ID); found && m.lacks(e.Event) {
			return []kb.Event{m.Record(e.Event)}
		}
	}
	return nil
}
