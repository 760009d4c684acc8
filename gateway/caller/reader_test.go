package caller

import (
	"testing"

	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

func TestAnAccountsLoginIsToldFromAnApplicationsUser_M9(t *testing.T) {
	const kim = "kim@example.com"
	for account, want := range map[string]int{"00u7": 1, kim: 0} {
		_, deniedAs := Principal{Subject: kim, Identity: &nodev1.Identity{Account: account}}.principals()
		if len(deniedAs) != want {
			t.Errorf("the account %s is denied as %v", account, deniedAs)
		}
	}
}
