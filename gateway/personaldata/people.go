package personaldata

import (
	"context"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// FindPeople is [tenant.People.Find] in the caller's tenant. It also returns the subjects of the id, for a user who has
// never been a member, or a tenant on a node of an earlier release.
func FindPeople(ctx context.Context, b *service.Backend, id string) (found []tenant.Person, _ []string, _ error) {
	get := &nodev1.TenantCall_GetAccess{GetAccess: &nodev1.GetAccess{Subject: id, AllSubjects: true}}
	header := caller.SystemHeader(caller.FromContext(ctx).Principal.Tenant)
	reply, err := b.AskTenantWith(ctx, &nodev1.TenantCall{Operation: get}, header)

	for _, p := range reply.GetAccess().GetPerson().GetCandidates() {
		found = append(found, personOf(p))
	}
	return found, reply.GetAccess().GetPerson().GetSubjects(), err
}

func personOf(in *nodev1.Person) tenant.Person {
	p := tenant.Person{Name: in.GetName(), Address: in.GetAddress()}
	if in.GetRemoveTime() != nil {
		p.Removed = in.GetRemoveTime().AsTime()
	}

	for _, c := range in.GetClaims() {
		claim := tenant.Claim{ID: c.GetId(), ViaApplication: c.GetViaApplication()}
		if c.GetSince() != nil {
			claim.Since = c.GetSince().AsTime()
		}
		if c.GetUntil() != nil {
			claim.Until = c.GetUntil().AsTime()
		}
		p.Claims = append(p.Claims, claim)
	}
	return p
}
