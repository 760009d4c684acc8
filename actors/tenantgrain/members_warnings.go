package tenantgrain

import (
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
)

// These warnings name the access that a change of members gives or leaves without being asked to.

// describeInheritance names the roles and groups that an address has before the events make it a member.
func (p *membership) describeInheritance(email string, events []kb.Event) (warnings []string) {
	grants := p.tenant.GrantsOf(email)
	for _, e := range events {
		if e, ok := e.(*tenant.RoleBound); ok {
			grants = slices.DeleteFunc(grants, e.Binding.Grant.HasScopeOf)
		}
	}

	reader, throughGroups := p.tenant.Expand([]string{kb.UserPrefix + email})
	isReused := len(p.tenant.Addresses().PeriodsOf(email)) > 0
	var roles, groups []string
	for _, g := range append(grants, throughGroups...) {
		roles = append(roles, g.String())
	}
	for _, name := range reader.Principals {
		if id, isGroup := strings.CutPrefix(name, kb.GroupPrefix); isGroup && (!isReused || !tenant.IsSourceGroup(id)) {
			groups = append(groups, id)
		}
	}

	if len(roles) > 0 {
		warnings = warningf("The address inherits these roles: %s.", strings.Join(roles, ", "))
	}
	if len(groups) > 0 {
		warnings = append(warnings, fmt.Sprintf("The address inherits these groups: %s.", strings.Join(groups, ", ")))
	}
	return warnings
}

// describeRaises names the roles that a change raises for one subject. It returns "" if there are none.
func describeRaises(raises []tenant.Raise) string {
	if len(raises) == 0 {
		return ""
	}

	changes := make([]string, len(raises))
	for i, r := range raises {
		changes[i] = fmt.Sprintf("from %s to %s", r.From, r.Grant)
		if r.Grant.AllDocuments {
			changes[i] += " with all documents"
		}
	}
	return fmt.Sprintf("This change widens access: %s goes %s.", raises[0].Subject, strings.Join(changes, ", and "))
}

// describeRemainingKeys lists the API keys that outlive the member who created them.
func describeRemainingKeys(keys []tenant.APIKey) []string {
	if len(keys) == 0 {
		return nil
	}

	names := make([]string, len(keys))
	for i, k := range keys {
		names[i] = k.ID
		if k.DisplayName != "" {
			names[i] += " (" + k.DisplayName + ")"
		}
	}
	return warningf(
		"API keys that the member created stay valid until you run granary key revoke: %s.",
		strings.Join(names, ", "),
	)
}

// describeEndingLinks reports the invitation and reset links that end with the admin who issued them.
func describeEndingLinks(count int) []string {
	if count == 0 {
		return nil
	}
	return warningf(
		"Unused links that the member issued no longer work: %d. Replace them with granary member reset.",
		count,
	)
}

// describeWaysBack names the access that a member's accounts at providers have after the member's removal.
func (p *membership) describeWaysBack(m tenant.Member) (warnings []string) {
	m.Deactivated = m.Deactivated && p.cfg.Allows(kb.FeatureHandovers) // until then, nothing remembers it
	if p.tenant.SSO().MayReturn(m) {
		warnings = warningf("Until the identity provider disables %s, they may sign in as a new member, "+
			"outside the groups that rules deny them.", m.Email)
	}

	removal := p.tenant.Members().RemoveMember(m)
	for _, subject := range m.TokenSubjects {
		isUnbound := slices.ContainsFunc(removal, func(e kb.Event) bool {
			unbound, ok := e.(*tenant.RoleUnbound)
			return ok && unbound.Binding.Subject == subject
		})
		if !isUnbound && len(p.tenant.GrantsOf(subject)) > 0 {
			warnings = append(
				warnings,
				fmt.Sprintf(
					"The subject %q of their tokens keeps its roles until you run granary role revoke.",
					subject,
				),
			)
		}
	}
	return warnings
}
