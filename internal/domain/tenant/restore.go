package tenant

import (
	"maps"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

// RestoreFrom decides to give an empty tenant the settings and access of a tenant in a backup. Only
// the API keys in keyIDs are restored. Members lose their sessions, apps and links, and webhooks are
// disabled. A suspension is restored, but a pending deletion is not.
func (t *Tenant) RestoreFrom(from *Tenant, keyIDs []string, now time.Time) ([]kb.Event, error) {
	switch {
	case t.State() == StatePurging:
		return nil, apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
			"tenant %q is being erased; retry later", t.id).After(time.Second)
	case t.State() != StateActive || len(t.members.list) > 0 ||
		len(t.kbs)+len(t.keys)+len(t.bindings)+len(t.workspaces)+len(t.webhooks)+len(t.groups.members) > 0:
		return nil, apierror.Errorf(
			apierror.CodeAlreadyExists,
			apierror.ReasonTenantExists,
			"tenant %q already exists and is not empty; restore it under another name, or restore single knowledge bases",
			t.id,
		).With("tenant", t.id)
	}
	spec := from.Spec()
	events := []kb.Event{&Created{DisplayName: spec.DisplayName, Tier: spec.Tier, Overrides: spec.Overrides}}
	if from.version > 0 {
		events = append(events, &Configured{Config: from.config, Version: t.version + 1})
	}
	if from.review != (ReviewSettings{}) {
		events = append(events, &ReviewSettingsSet{from.review})
	}
	if from.conversationDays != nil {
		events = append(events, &ConversationRetentionSet{Days: *from.conversationDays})
	}
	for _, w := range from.workspaces {
		events = append(events, &WorkspaceSet{Workspace: w})
	}
	for _, p := range from.addresses.All() { // before the groups, which have been through them
		events = append(events, &PeriodSet{Period: p})
	}
	for _, id := range slices.Sorted(maps.Keys(from.groups.members)) {
		events = append(events, &GroupChanged{ID: id, Add: from.groups.members[id]})
	}
	for _, b := range from.bindings {
		events = append(events, &RoleBound{Binding: b})
	}
	for _, m := range from.members.list {
		m.Identities = slices.Clone(m.Identities)
		m.endSSOAccess()
		m.Invitation = nil
		m.Sessions = nil
		m.Apps = nil
		events = append(events, &MemberAdded{Member: m})
	}
	events = append(events, t.members.SetSignInPolicy(from.members.requireSecondFactor, now)...)
	events = append(events, from.scim.restoreEvents()...)
	events = append(events, t.scim.repeatPolicy(from.scim.policy)...)
	for _, l := range from.members.leavers {
		events = append(events, &LeaverRecorded{Leaver: l})
	}
	for _, issuer := range from.sso.retired {
		events = append(events, &IssuerRetired{Issuer: issuer})
	}
	for _, k := range from.keys {
		if slices.Contains(keyIDs, k.ID) {
			events = append(events, &KeyCreated{Key: k})
		}
	}
	for _, w := range from.webhooks {
		if w.Disabled == "" {
			w.Disable(WebhookRequested, now)
		}
		events = append(events, &WebhookSet{Webhook: w})
	}
	if from.llm != nil {
		events = append(events, &LLMSet{LLM: *from.llm})
	}
	if from.sso.provider != nil {
		events = append(events, &IdentityProviderSet{Provider: *from.sso.provider})
	}
	if from.sso.policy.Required {
		events = append(events, &SSOPolicySet{Policy: from.sso.policy})
	}
	if from.lifecycle.Suspended {
		events = append(events, &Suspended{Reason: from.lifecycle.Reason})
	}
	return events, nil
}

// KeepRevoked changes a tenant that was read from a backup so that it grants nothing that its present state has
// revoked. withhold decides for each item by its name. Groups get their present members, since a new member of a denied
// group is a revocation too.
func (t *Tenant) KeepRevoked(present *Tenant, withhold func(name string) bool) {
	t.keys = slices.DeleteFunc(t.keys, func(k APIKey) bool {
		return !slices.ContainsFunc(present.keys, func(p APIKey) bool { return p.ID == k.ID }) &&
			withhold("apiKeys/"+k.ID)
	})
	if present.sso.policy.Required {
		t.sso.policy = present.sso.policy
	}
	if len(present.sso.retired) > len(t.sso.retired) {
		t.sso.retired = present.sso.retired
	}
	for _, p := range present.addresses.All() {
		t.applyToClone(t.addresses.repeat(p))
	}
	t.members.followAddresses(&present.members)
	t.members.keepRevoked(&present.members, withhold)
	t.scim.keepPresent(&present.scim, withhold)
	for i, k := range t.keys {
		if now, found := present.Key(k.ID); found {
			t.keys[i].Public = now.Public // its limits may have been tightened
			t.keys[i].Grants = now.Grants
		}
	}
	t.bindings = slices.DeleteFunc(t.bindings, func(b Binding) bool {
		return len(present.reduce(b)) > 0 && withhold("roles/"+b.Subject)
	})
	if t.llm != nil && !t.llm.isSame(present.llm) && withhold("llm") {
		t.llm = present.llm // the tenant has left that provider, or replaced its key
	}
	if t.sso.provider != nil && !t.sso.provider.hasSettingsOf(present.sso.provider) && withhold(IdentityProviderName) {
		t.sso.provider = present.sso.provider
	}
	if review, changed := t.narrowReview(present); changed && withhold(ReviewSettingsName) {
		t.review = review
	}

	// A rule can deny a group that got its first member only after the backup.
	ids := slices.AppendSeq(slices.Collect(maps.Keys(t.groups.members)), maps.Keys(present.groups.members))
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		before, now := t.groups.members[id], present.groups.members[id]
		if !slices.Equal(before, now) && withhold("groups/"+id) {
			t.groups.apply(id, without(now, before), without(before, now))
		}
	}
}
