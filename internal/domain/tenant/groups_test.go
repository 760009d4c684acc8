package tenant

import (
	"fmt"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

func TestGroupsNestAndSurviveASnapshot_M1(t *testing.T) {
	acme := New("acme", settings.TierStarter)
	change := func(id, add, remove string, replace bool) {
		t.Helper()
		events, err := acme.ChangeGroup(id, strings.Fields(add), strings.Fields(remove), replace)
		if err != nil || acme.Apply(acme.Revision()+1, events[0]) != nil {
			t.Fatal(err)
		}
	}
	change("ops", "user:ada user:bob group:staff", "", false)
	change("staff", "group:ops user:eve", "", false)
	change("board", "user:ada user:eve", "", false)
	change("board", "user:bob", "", true)
	change("ops", "", "user:bob user:nobody", false)
	data, _ := acme.Freeze()()
	restored, err := Restore("acme", settings.TierStarter, data)
	if err != nil {
		t.Fatal(err)
	}
	for _, state := range []*Tenant{acme, restored} {
		ada, _ := state.Expand([]string{"user:ada"})
		bob, _ := state.Expand([]string{"user:bob"})
		if got := fmt.Sprint(
			ada.Principals,
			bob.Principals,
			state.groups.memberships,
		); got != "[group:ops group:staff user:ada] [group:board user:bob] 5" {
			t.Error(got)
		}
	}
}

func TestGroupsNeedTheThirdFormat_M1(t *testing.T) {
	for _, e := range []kb.Event{&GroupChanged{ID: "ops"}, &RoleBound{Binding{Subject: "group:ops", Group: true}}, &RoleBound{Binding{Grant: Grant{AllDocuments: true}}}} {
		if err := kb.Fit(kb.FormatSecond, []kb.Event{e}); !apierror.Is(err, apierror.ReasonUpgradeUnfinished) {
			t.Errorf("%s in the previous format: %v", e.Type(), err)
		}
	}
}
