package tenant

import (
	"reflect"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

func providerSetAt(issuer string, second int64) *IdentityProviderSet {
	return &IdentityProviderSet{Provider: IdentityProvider{
		Issuer:    issuer,
		Roles:     map[string]string{"staff": "viewer"},
		Endpoints: &ProviderEndpoints{Token: issuer + "/token"},
		Updated:   time.Unix(second, 0).UTC(),
	}}
}

func TestM8_OnlyOtherSettingsAreANewVersionOfTheProvider(t *testing.T) {
	tenant := tenantAfter(t, providerSetAt("a", 5))

	if events := tenant.SSO().SetIdentityProvider(providerSetAt("a", 0).Provider, time.Unix(9, 0)); len(events) > 0 {
		t.Errorf("the same settings: %v", events)
	}

	events := tenant.SSO().SetIdentityProvider(providerSetAt("b", 0).Provider, time.Unix(5, 0))
	if got := events[0].(*IdentityProviderSet).Provider.Updated; !got.After(time.Unix(5, 0)) {
		t.Errorf("with a clock that stands still, the version is %v", got)
	}
}

func TestM8_SnapshotsAndRestoresHaveTheProvider(t *testing.T) {
	set := providerSetAt("a", 1)
	snapshot, err := tenantAfter(t, set).Freeze()()
	if err != nil {
		t.Fatal(err)
	}
	backup, err := Restore("acme", settings.TierStarter, snapshot)
	if err != nil {
		t.Fatal(err)
	}
	events, err := tenantAfter(t).RestoreFrom(backup, nil, time.Unix(2, 0))
	if err != nil {
		t.Fatal(err)
	}

	if got := tenantAfter(t, events...).SSO().IdentityProvider(); !reflect.DeepEqual(got, &set.Provider) {
		t.Errorf("restored %+v", got)
	}
}

func TestM8_AReplayRepeatsOnlyAChangeOfTheRestoredProvider(t *testing.T) {
	first := providerSetAt("a", 1)
	for _, change := range []kb.Event{providerSetAt("b", 2), &IdentityProviderRemoved{At: time.Unix(2, 0)}} {
		newer, missed := tenantAfter(t, first, change), []kb.Event{change}

		if got := tenantAfter(t, first).MissedRevocations(newer, missed); !reflect.DeepEqual(got, missed) {
			t.Errorf("%s: a replay repeats %v", change.Type(), got)
		}
		if got := tenantAfter(t, first, providerSetAt("c", 3)).MissedRevocations(newer, missed); len(got) > 0 {
			t.Errorf("%s: a replay undoes a change after the restore with %v", change.Type(), got)
		}
	}
}

func TestM8_AProviderWaitsForTheEndOfAnUpgrade(t *testing.T) {
	err := kb.Fit(kb.FormatFifth, []kb.Event{providerSetAt("a", 1)})
	if !apierror.Is(err, apierror.ReasonUpgradeUnfinished) {
		t.Errorf("got %v", err)
	}
}
