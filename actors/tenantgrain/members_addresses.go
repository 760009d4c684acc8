package tenantgrain

import (
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The earlier holders of addresses. See [tenant.Addresses].

func (p *membership) moveGrants(c grain.Call, h *nodev1.Header, r *granaryv1.UpdateMemberRequest) {
	p.execute(c, h, command{
		rule: p.withMember(r.GetName(), func(m tenant.Member) ([]kb.Event, error) {
			return p.tenant.Addresses().MoveGrants(adminOf(h), r.GetGrantsFrom(), m, p.cfg.Now())
		}),
		reply: func() *nodev1.TenantReply { return p.memberReply(r.GetName()) },
		warn:  warnIfUnmatched("Nothing was moved: the member has these grants already."),
	})
}

// earlierHolders lists the periods of a member's address whose grants they do not have.
func earlierHolders(t *tenant.Tenant, m tenant.Member) (out []*granaryv1.EarlierHolder) {
	for _, period := range t.Addresses().PeriodsOf(m.Email) {
		if period.Owner == m.ID {
			continue
		}

		owner, _ := t.Members().FindID(period.Owner)
		out = append(out, &granaryv1.EarlierHolder{
			Principal: period.Name(),
			EndTime:   wire.Timestamp(period.Until),
			Member:    owner.Email,
			Vacant:    period.IsVacancy(),
		})
	}
	return out
}

func periodProtos(t *tenant.Tenant) (out []*nodev1.AddressPeriod) {
	for _, period := range t.Addresses().All() {
		p := &nodev1.AddressPeriod{
			Address: period.Address,
			Since:   wire.Timestamp(period.Since),
			Until:   wire.Timestamp(period.Until),
		}
		if owner, _ := t.Members().FindID(period.Owner); !owner.Deactivated {
			p.Owner = owner.Email
		}
		out = append(out, p)
	}
	return out
}

func personProtos(people []tenant.Person) (out []*nodev1.Person) {
	for _, p := range people {
		person := &nodev1.Person{Name: p.Name, Address: p.Address, RemoveTime: wire.Timestamp(p.Removed)}
		for _, c := range p.Claims {
			person.Claims = append(person.Claims, &nodev1.Claim{
				Id:             c.ID,
				ViaApplication: c.ViaApplication,
				Since:          wire.Timestamp(c.Since),
				Until:          wire.Timestamp(c.Until),
			})
		}
		out = append(out, person)
	}
	return out
}
