package auth

import "granary.dev/granary/internal/domain/kb"

// groups returns the groups that a token lists, and whether it has others. An unreadable claim does not invalidate
// the token, because the claim matters only for access rules and roles of groups.
func (i *issuer) groups(claims map[string]any) (groups []string, incomplete bool) {
	// Microsoft Entra ID leaves out all groups if there are too many. It then names the claim as a distributed one
	// (OpenID Connect Core, section 5.6.2), or sets hasgroups.
	distributed, _ := claims["_claim_names"].(map[string]any)
	incomplete = distributed[i.Claims.Groups] != nil || claims["hasgroups"] == true || claims["hasgroups"] == "true"
	value, there := claim(claims, i.Claims.Groups)
	if !there || value == nil {
		return nil, incomplete
	}
	list, ok := texts(value)
	for _, id := range list {
		if id != "" && kb.ValidPrincipalID(i.SubjectPrefix+id) {
			groups = append(groups, i.SubjectPrefix+id)
		}
	}
	return groups, incomplete || !ok
}
