package transfer

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/principal"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// holders translates between a tenant's rules and those of an archive, where an address means whoever held it when the
// archive was made. That is also true of the archives of earlier releases, and needs no history in another tenant.
type holders struct {
	periods  map[string][]*nodev1.AddressPeriod // by the principal of the address; oldest first
	archived time.Time
	people   *sync.Map // of []tenant.Person by id, see [holders.findPeople]
}

func readHolders(ctx context.Context, b *service.Backend, archived time.Time) (holders, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()

	get := &nodev1.TenantCall_GetSettings{GetSettings: &nodev1.GetSettings{WithPeriods: true}}
	reply, err := b.AskTenant(ctx, &nodev1.TenantCall{Operation: get}, "")

	h := holders{periods: make(map[string][]*nodev1.AddressPeriod), archived: archived, people: new(sync.Map)}
	for _, period := range reply.GetSettings().GetPeriods() {
		p := principal.UserPrefix + period.GetAddress()
		h.periods[p] = append(h.periods[p], period)
	}
	return h, err
}

// exportRule returns a rule as an archive has it. It accepts nil.
func (h holders) exportRule(rule *v1.AccessRule) *v1.AccessRule {
	if rule == nil || len(h.periods) == 0 {
		return rule
	}

	rule = proto.CloneOf(rule)
	for _, list := range rule.GetAllow() {
		list.Principals = h.exportList(list.GetPrincipals())
	}

	// Another tenant knows nobody's former addresses, so a denial also names the present one.
	denied := slices.Concat(rule.GetDeny(), h.exportList(rule.GetDeny()))
	for _, entry := range rule.GetDeny() {
		for _, period := range h.periods[principal.Normalize(entry)] {
			denied = appendOwner(denied, period)
		}
	}
	rule.Deny = slices.Compact(slices.Sorted(slices.Values(denied)))
	return rule
}

// exportMembers returns the members of a group as an archive has them. There, a plain address means its present holder.
func (h holders) exportMembers(members []string) (out []string) {
	for _, m := range members {
		if principal.IsQualified(m) {
			out = append(out, h.exportEntry(m)...)
		} else {
			out = append(out, m)
		}
	}
	return out
}

func (h holders) exportList(list []string) (out []string) {
	for _, entry := range list {
		out = append(out, h.exportEntry(entry)...)
	}
	return out
}

// exportEntry names a period that is over by its end, and by the present address of the member who has its grants.
func (h holders) exportEntry(entry string) []string {
	folded := principal.Normalize(entry)
	p := principal.Unqualified(folded)

	for _, period := range h.periods[p] {
		stored, name := p, principal.Until(p, period.GetUntil().AsTime())
		if since := period.GetSince(); since != nil {
			stored = principal.Since(p, since.AsTime())
		}
		if folded == stored || folded == name {
			return appendOwner([]string{name}, period)
		}
	}

	if entry == h.presentName(p) {
		return []string{p}
	}
	return []string{entry}
}

func appendOwner(list []string, period *nodev1.AddressPeriod) []string {
	if period.GetOwner() == "" {
		return list
	}
	return append(list, principal.UserPrefix+period.GetOwner())
}

func (h holders) presentName(entry string) string {
	p := principal.Normalize(entry)
	if all := h.periods[p]; len(all) > 0 {
		return principal.Since(p, all[len(all)-1].GetUntil().AsTime())
	}
	return entry
}

// importRule qualifies the addresses of an archive's rule in place. It accepts nil.
func (h holders) importRule(rule *v1.AccessRule) {
	for _, list := range rule.GetAllow() {
		for i, entry := range list.GetPrincipals() {
			list.Principals[i] = h.presentName(h.importMember(entry))
		}
	}
}

// importMember qualifies an address that has changed hands since the archive was made.
func (h holders) importMember(entry string) string {
	p := principal.Normalize(entry)
	for _, period := range h.periods[p] {
		if end := period.GetUntil().AsTime(); h.archived.Before(end) {
			return principal.Until(p, end)
		}
	}
	return entry
}
