package tenantgrain

import (
	"cmp"
	"crypto/rand"
	"strings"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxListedMembers ends a page of large groups early, so that its reply fits into a message between nodes.
const maxListedMembers = 50_000

// provisioning is the part that serves the users and groups of SCIM. All its state is in [tenant.SCIM].
type provisioning struct {
	*base
	execute func(grain.Call, *nodev1.Header, command)
}

func provisioningOf(g *tenantGrain) provisioning {
	return provisioning{base: &g.base, execute: g.execute}
}

func (p provisioning) list(c grain.Call, _ *nodev1.Header, op *nodev1.TenantCall_ListScimResources) {
	r := op.ListScimResources
	found := p.tenant.SCIM().List(tenant.SCIMResource{
		IsGroup:    r.GetGroups(),
		ID:         r.GetId(),
		Name:       r.GetUniqueName(),
		ExternalID: r.GetExternalId(),
		Attributes: r.GetAttributesContain(),
	})

	out := &granaryv1.ListScimResourcesResponse{TotalSize: int32(len(found))}
	members := 0
	for _, resource := range found[min(len(found), int(r.GetOffset())):] {
		if len(out.GetResources()) == int(r.GetLimit()) || members > maxListedMembers {
			break
		}
		listed := p.resourceProto(resource, r.GetWithMembers())
		members += len(listed.GetMembers())
		out.Resources = append(out.Resources, listed)
	}
	p.answer(c, &nodev1.TenantReply{Result: &nodev1.TenantReply_ScimResources{ScimResources: out}})
}

func (p provisioning) put(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_PutScimResource) {
	r := op.PutScimResource.GetResource()
	change := tenant.SCIMChange{
		Resource: tenant.SCIMResource{
			ID:         r.GetId(),
			IsGroup:    r.GetIsGroup(),
			Name:       r.GetUniqueName(),
			ExternalID: r.GetExternalId(),
			Attributes: r.GetAttributes(),
			Email:      r.GetEmail(),
			Inactive:   r.GetInactive(),
		},
		Etag:   r.GetEtag(),
		Add:    op.PutScimResource.GetAddMembers(),
		Remove: op.PutScimResource.GetRemoveMembers(),
		NewID:  strings.ToLower(rand.Text()),
	}

	var refusal error // it may come with events
	p.execute(c, h, command{
		rule: func() (events []kb.Event, _ error) {
			events, refusal = p.tenant.SCIM().Provision(adminOf(h), change, p.cfg.Now())
			return events, nil
		},
		reply: func() *nodev1.TenantReply {
			if refusal != nil {
				return errorReply(refusal)
			}

			stored, _ := p.tenant.SCIM().Find(r.GetIsGroup(), cmp.Or(r.GetId(), change.NewID))
			result := &nodev1.TenantReply_ScimResource{ScimResource: p.resourceProto(stored, true)}
			return &nodev1.TenantReply{Result: result}
		},
		warn: p.describeLeaversKeys,
	})
}

func (p provisioning) remove(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_DeleteScimResource) {
	r := op.DeleteScimResource
	p.execute(c, h, command{
		rule:  func() ([]kb.Event, error) { return p.tenant.SCIM().Delete(r.GetIsGroup(), r.GetName(), p.cfg.Now()) },
		reply: doneReply,
		warn:  p.describeLeaversKeys,
	})
}

// describeLeaversKeys lists the API keys of a member whom the events deactivate.
func (p provisioning) describeLeaversKeys(events []kb.Event) []string {
	for _, e := range events {
		if e, ok := e.(*tenant.MemberDeactivationSet); ok && e.Deactivated {
			return describeRemainingKeys(p.tenant.Members().KeysOfMember(e.Email))
		}
	}
	return nil
}

func (p provisioning) resourceProto(r tenant.SCIMResource, withMembers bool) *granaryv1.ScimResource {
	out := &granaryv1.ScimResource{
		Id:         r.ID,
		IsGroup:    r.IsGroup,
		UniqueName: r.Name,
		ExternalId: r.ExternalID,
		Attributes: r.Attributes,
		Email:      r.Email,
		Inactive:   r.Inactive,
		Etag:       r.Etag(),
		CreateTime: wire.Timestamp(r.Created),
		UpdateTime: wire.Timestamp(r.Updated),
	}
	if withMembers {
		out.Members, out.MemberGroups = p.tenant.SCIM().MembersOf(r)
	}
	return out
}
