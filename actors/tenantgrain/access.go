package tenantgrain

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// callerGrants returns the caller's permissions, which bound what it may grant to others. Internal calls
// act as admin.
func callerGrants(h *nodev1.Header) []tenant.Grant {
	if h.GetInternal() {
		return []tenant.Grant{{Role: tenant.RoleAdmin}}
	}
	return wire.GrantsOf(h)
}

// dependsOnBindings reports whether a change of bindings or groups could take the admin role from the caller.
func dependsOnBindings(h *nodev1.Header) bool {
	return !h.GetInternal() && !strings.HasPrefix(h.GetPrincipal(), kb.KeyPrefix) &&
		!slices.Contains(h.GetRoles(), string(tenant.RoleAdmin))
}

// getAccess returns the permissions of a credential to a gateway. Expired keys are included, because a
// call that began earlier may continue unless its key was revoked.
func (g *tenantGrain) getAccess(h *nodev1.Header, op *nodev1.TenantCall_GetAccess) *nodev1.TenantReply {
	q := op.GetAccess
	out := &nodev1.Access{
		State:         granaryv1.TenantState(g.tenant.State()),
		UnknownTenant: !g.tenant.Known(),
		Since:         wire.Timestamp(g.tenant.Since()),
		HasGroups:     g.tenant.HasGroups(),
	}

	switch {
	case q.GetIdentityProvider() && h.GetInternal():
		out.IdentityProvider = wire.IdentityProviderWithSecret(g.tenant.SSO().IdentityProvider())
	case q.GetIdentityProvider():
		out.IdentityProvider = wire.IdentityProviderProto(g.tenant.SSO().IdentityProvider())
		if q.GetAuthor() {
			out.Author = g.ensureSSO().describeAuthor(h.GetPrincipal(), q.GetIdentity())
		}
	case q.GetKeyId() == "":
		g.ensureSSO().completeAccess(q, out)
	}

	if k, ok := g.tenant.Key(q.GetKeyId()); ok {
		out.Grants = grantProtos(k.Grants)
		out.Key = &nodev1.KeyRecord{
			Id:                 k.ID,
			Mac:                k.MAC,
			Subject:            "key:" + k.ID,
			ExpireTime:         wire.Timestamp(k.Expires),
			CallsPerMinute:     k.CallsPerMinute,
			CreateScopedTokens: k.CreateScopedTokens,
			ActForMembers:      k.ActForMembers,
			RequireMember:      k.RequireMember,
			PublicKey:          publicKeyProto(g.tenant, k),
		}
	}
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_Access{Access: out}}
}

func grantProtos(grants []tenant.Grant) []*nodev1.Grant {
	out := make([]*nodev1.Grant, len(grants))
	for i, g := range grants {
		out[i] = &nodev1.Grant{
			Role:          string(g.Role),
			Workspace:     g.Workspace,
			KnowledgeBase: g.KnowledgeBase,
			AllDocuments:  g.AllDocuments,
		}
	}
	return out
}

func accessGrants(grants []tenant.Grant) []*granaryv1.AccessGrant {
	out := make([]*granaryv1.AccessGrant, len(grants))
	for i, g := range grants {
		out[i] = &granaryv1.AccessGrant{
			Role:          string(g.Role),
			Workspace:     g.Workspace,
			KnowledgeBase: g.KnowledgeBase,
			AllDocuments:  g.AllDocuments,
		}
	}
	return out
}

func grantOf(g *granaryv1.AccessGrant) tenant.Grant {
	return tenant.Grant{
		Role:          tenant.Role(g.GetRole()),
		Workspace:     g.GetWorkspace(),
		KnowledgeBase: g.GetKnowledgeBase(),
		AllDocuments:  g.GetAllDocuments(),
	}
}

// lastUsedCounter names the counter that holds a key's last use, in Unix seconds. Uses are not events,
// because they would flood the journal.
func lastUsedCounter(id string) string { return "key/" + id }

// reportKeyUse records when API keys were last used. A lost report makes the times a minute stale.
func (g *tenantGrain) reportKeyUse(c grain.Call, _ *nodev1.Header, op *nodev1.TenantCall_ReportKeyUse) {
	r := op.ReportKeyUse
	var set []storeapi.Counter
	for _, u := range r.GetUses() {
		at := u.GetTime().GetSeconds()
		if _, ok := g.tenant.Key(u.GetKeyId()); !ok || at <= g.keyUses[u.GetKeyId()] {
			continue
		}
		if g.keyUses == nil {
			g.keyUses = make(map[string]int64)
		}
		g.keyUses[u.GetKeyId()] = at
		set = append(set, storeapi.Counter{Name: lastUsedCounter(u.GetKeyId()), Value: at})
	}
	if len(set) == 0 {
		g.answer(c, doneReply())
		return
	}
	g.commitCounters(c, doneReply(), set, g.forgetRevokedKeys()...)
}

// forgetRevokedKeys drops the last uses of keys that no longer exist, and returns the names of their counters.
// Keys end in several ways, but only a report adds counters, so cleaning up there bounds them.
func (g *tenantGrain) forgetRevokedKeys() (counters []string) {
	for id := range g.keyUses {
		if _, exists := g.tenant.Key(id); !exists {
			delete(g.keyUses, id)
			counters = append(counters, lastUsedCounter(id))
		}
	}
	return counters
}

// parseKeyUses reads the last use of each API key from the counters.
func parseKeyUses(counters []storeapi.Counter) map[string]int64 {
	var used map[string]int64
	for _, c := range counters {
		if id, ok := strings.CutPrefix(c.Name, "key/"); ok {
			if used == nil {
				used = make(map[string]int64)
			}
			used[id] = c.Value
		}
	}
	return used
}

func (g *tenantGrain) createKey(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_CreateKey) {
	r := op.CreateKey
	q := r.GetRequest()
	k := tenant.APIKey{
		ID:                 r.GetId(),
		DisplayName:        q.GetDisplayName(),
		MAC:                r.GetMac(),
		Created:            g.cfg.Now(),
		CreatedBy:          h.GetPrincipal(),
		CreatorEmail:       r.GetCreatorEmail(),
		CallsPerMinute:     q.GetCallsPerMinute(),
		CreateScopedTokens: q.GetCreateScopedTokens(),
		ActForMembers:      q.GetActForMembers(),
		RequireMember:      q.GetRequireMember(),
		Expires:            wire.TimeOf(q.GetExpireTime()),
	}
	for _, a := range q.GetGrants() {
		k.Grants = append(k.Grants, grantOf(a))
	}
	g.execute(c, h, command{
		reply: func() *nodev1.TenantReply { return g.keyReply(k.ID) },
		rule: func() ([]kb.Event, error) {
			return g.tenant.CreateKey(callerGrants(h), k, g.cfg.Now())
		},
	})
}

func (g *tenantGrain) revokeKey(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_RevokeKey) {
	id := wire.ResourceID(op.RevokeKey.GetName())
	g.execute(c, h, command{
		reply: doneReply,
		rule:  func() ([]kb.Event, error) { return g.tenant.RevokeKey(id), nil },
		// The text may be a secret that was taken for an id, so it is not repeated.
		warn: warnIfUnmatched("Nothing was revoked: no API key has this id."),
	})
}

func (g *tenantGrain) getKey(_ *nodev1.Header, op *nodev1.TenantCall_GetKey) *nodev1.TenantReply {
	return g.keyReply(wire.ResourceID(op.GetKey.GetName()))
}

func (g *tenantGrain) keyReply(id string) *nodev1.TenantReply {
	k, ok := g.tenant.Key(id)
	if !ok {
		return errorReply(apierror.Errorf(apierror.CodeNotFound, apierror.ReasonKeyNotFound,
			"API key %q does not exist", id).With("api_key", id))
	}
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_Key{Key: g.keyProto(k)}}
}

func (g *tenantGrain) keyProto(k tenant.APIKey) *granaryv1.ApiKey {
	out := &granaryv1.ApiKey{
		Name:               "apiKeys/" + k.ID,
		DisplayName:        k.DisplayName,
		Grants:             accessGrants(k.Grants),
		CreateTime:         wire.Timestamp(k.Created),
		CreatedBy:          k.CreatedBy,
		ExpireTime:         wire.Timestamp(k.Expires),
		CallsPerMinute:     k.CallsPerMinute,
		CreateScopedTokens: k.CreateScopedTokens,
		ActForMembers:      k.ActForMembers,
		RequireMember:      k.RequireMember,
		PublicKey:          publicKeyProto(g.tenant, k),
	}
	if at := g.keyUses[k.ID]; at > 0 {
		out.LastUsedTime = timestamppb.New(time.Unix(at, 0))
	}
	return out
}

func (g *tenantGrain) listKeys(_ *nodev1.Header, op *nodev1.TenantCall_ListKeys) *nodev1.TenantReply {
	r := op.ListKeys
	after, ok := wire.ParseNameToken(r.GetPageToken())
	if !ok {
		return errorReply(wire.PageTokenError())
	}
	page, more := g.tenant.Keys(after, wire.PageSize(r.GetPageSize(), 1000))
	out := &granaryv1.ListApiKeysResponse{}
	for _, k := range page {
		out.ApiKeys = append(out.ApiKeys, g.keyProto(k))
	}
	if more {
		out.NextPageToken = wire.FormatNameToken(page[len(page)-1].ID)
	}
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_Keys{Keys: out}}
}

func (g *tenantGrain) bindRole(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_BindRole) {
	b := tenant.Binding{Subject: op.BindRole.GetSubject(), Grant: grantOf(op.BindRole.GetGrant())}
	if g.cfg.Allows(kb.FeatureFoldedAddresses) {
		b.Subject = principal.Fold(b.Subject)
	}

	g.execute(c, h, command{
		reply: doneReply,
		rule:  func() ([]kb.Event, error) { return g.tenant.Bind(callerGrants(h), b) },
		warn: func([]kb.Event) []string {
			if id, hasPrefix := strings.CutPrefix(b.Subject, kb.UserPrefix); hasPrefix {
				return warningf("Roles name a user without a prefix, so this one does not apply to %q.", id)
			}
			return nil
		},
		replacesRoles: true,
	})
}

func (g *tenantGrain) unbindRole(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_UnbindRole) {
	r := op.UnbindRole
	b := tenant.Binding{
		Subject: r.GetSubject(),
		Grant:   tenant.Grant{Workspace: r.GetWorkspace(), KnowledgeBase: r.GetKnowledgeBase()},
	}
	g.execute(c, h, command{
		reply: doneReply,
		rule:  func() ([]kb.Event, error) { return g.tenant.Unbind(callerGrants(h), b) },
		warn:  warnIfUnmatched("Nothing was revoked: %q has no role binding in this scope.", b.Subject),
	})
}

func (g *tenantGrain) listRoles(_ *nodev1.Header, op *nodev1.TenantCall_ListRoles) *nodev1.TenantReply {
	r := op.ListRoles
	after, ok := wire.ParseNameToken(r.GetPageToken())
	if !ok {
		return errorReply(wire.PageTokenError())
	}
	page := slices.DeleteFunc(g.tenant.BindingsInAnyCase(r.GetSubject()), func(b tenant.Binding) bool {
		return after != "" && bindingKey(b) <= after
	})
	out := &granaryv1.ListRoleBindingsResponse{}
	if size := wire.PageSize(r.GetPageSize(), 1000); len(page) > size {
		page = page[:size]
		out.NextPageToken = wire.FormatNameToken(bindingKey(page[size-1]))
	}
	for _, b := range page {
		out.Bindings = append(out.Bindings, &granaryv1.RoleBinding{
			Subject: b.Subject,
			Grant:   accessGrants([]tenant.Grant{b.Grant})[0],
		})
	}
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_Roles{Roles: out}}
}

// bindingKey returns the sort key of a binding, in the order that [tenant.Tenant] uses.
func bindingKey(b tenant.Binding) string {
	return b.Subject + "\x00" + b.Grant.Workspace + "\x00" + b.Grant.KnowledgeBase
}
