package tenant

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/settings"
)

func TestAudiencesHaveEachCombinationOfGroupsThatSomebodyIsIn_M11(t *testing.T) {
	acme, now := New("acme", settings.TierStarter), time.Unix(100, 0)
	for group, members := range map[string]string{
		"hr":       "user:ann user:amy user:named",
		"managers": "user:amy user:max group:managers",
		"staff":    "group:hr",
		"sales":    "user:named",
	} {
		acme.groups.apply(group, strings.Fields(members), nil)
	}

	acme.SSO().provider = &IdentityProvider{Updated: now}
	confirmed := &Confirmation{Expires: now.Add(time.Hour), ProviderVersion: now.UnixNano()}
	acme.members.put(Member{ID: "1", Email: "eve@example.com", Identities: []Identity{
		{Own: true, Account: "eve", Subject: "eve", Groups: []string{"sales", "remote"}, Confirmation: confirmed},
	}})

	named := strings.Fields("group:hr group:managers group:staff group:sales group:remote group:hrr user:named")
	audiences, isComplete := Audiences(acme, "default", "handbook", named, now)

	// Ann is like all of hr, and the user whom the rules name needs no combination.
	var combinations []string
	for _, a := range audiences[len(named):] {
		combinations = append(combinations, fmt.Sprint(a.Principals))
	}
	want := []string{"[group:hr group:managers group:staff]", "[group:remote group:sales]"}
	if !slices.Equal(combinations, want) || !isComplete {
		t.Errorf("the combinations are %v, complete: %t", combinations, isComplete)
	}

	for _, a := range audiences[:len(named)-1] {
		if isTypo := a.Principals[0] == "group:hrr"; a.IsKnown == isTypo || a.HasMembers == isTypo {
			t.Errorf("%+v", a)
		}
	}
}
