package tenant

import (
	"fmt"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/settings"
)

func TestAccountsAreLinkedOnProofOrByAnAdmin_K7(t *testing.T) {
	const bob = "bob@example.com"
	tm, root := newTeam(t), adminNamed("root")
	tm.apply(tm.tenant.Register(KBEntry{ID: "k", UID: "u"}), nil)
	tm.invite(root, adaEmail, RoleViewer)
	tm.invite(root, bob, RoleViewer)
	tm.apply(tm.tenant.Members().AddMember(root, Member{Email: "outsider@example.com"}, nil, nil))

	report := func(proven map[string]string) {
		names := map[string]string{"site/1": "Ada", "site/2": "Bob"}
		tm.apply(tm.tenant.ReportAccounts(AccountReport{"k", "c", names, true, proven}), nil)
	}
	expect := func(when, want string) {
		t.Helper()
		snapshot, _ := tm.tenant.Freeze()()
		restored, err := Restore("acme", settings.TierStarter, snapshot)
		tm.apply(nil, err)

		accounts, _ := restored.Accounts("", 10, false)
		_, candidates := restored.UnmatchedAccounts("k", "c")
		if got := strings.ReplaceAll(fmt.Sprint(accounts, candidates), "@example.com", ""); got != want {
			t.Errorf("%s: %s, want %s", when, got, want)
		}
	}

	report(nil)
	expect("at first", "[{site/1 Ada } {site/2 Bob }] [ada bob]")
	report(map[string]string{"site/1": adaEmail, "site/2": "stranger@example.com"})
	expect("with proof", "[{site/1 Ada ada} {site/2 Bob }] [bob]")

	tm.apply(tm.tenant.LinkAccount(root, "site/1", ""))
	tm.apply(tm.tenant.LinkAccount(root, "site/2", "Bob@example.com"))
	report(map[string]string{"site/1": adaEmail, "site/2": adaEmail})
	member, _ := tm.tenant.Members().Find(bob)
	tm.apply(tm.tenant.Members().SetMemberGroups(root, member, nil))
	expect("after an admin's decisions", "[{site/1 Ada } {site/2 Bob bob}] []")

	tm.apply(tm.tenant.Members().RemoveMember(member), nil)
	expect("without the member", "[{site/1 Ada } {site/2 Bob }] [ada]")
	if _, err := tm.tenant.LinkAccount(root, "site/typo", adaEmail); err == nil {
		t.Error("an unknown account was linked")
	}

	tm.apply(tm.tenant.Unregister("k", "u"), nil)
	expect("without the knowledge base", "[] []")
}
