package tenant

import (
	"reflect"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

func TestO1_RestoredTenantHasTheAccessOfTheBackup(t *testing.T) {
	apply := func(tenant *Tenant, events ...kb.Event) {
		for _, e := range events {
			if err := tenant.Apply(tenant.Revision()+1, e); err != nil {
				t.Fatal(err)
			}
		}
	}
	from, to := New("acme", settings.TierStarter), New("acme", settings.TierStarter)
	apply(
		from,
		&Created{Tier: settings.TierEnterprise},
		&GroupChanged{ID: "sales", Add: []string{"ada", "bob"}},
		&RoleBound{Binding: Binding{Subject: kb.GroupPrefix + "sales", Group: true, Grant: Grant{Role: RoleViewer}}},
		&KeyCreated{
			Key: APIKey{ID: "valid"},
		},
		&KeyCreated{Key: APIKey{ID: "foreign"}},
		&WebhookSet{Webhook: Webhook{ID: "hook"}},
		&Suspended{Reason: "unpaid"},
		&DeleteRequested{PurgeAt: time.Unix(1, 0)},
	)
	events, err := to.RestoreFrom(from, []string{"valid"}, time.Unix(2, 0))
	if err != nil {
		t.Fatal(err)
	}
	apply(to, events...)
	if !reflect.DeepEqual(to.groups, from.groups) || !reflect.DeepEqual(to.bindings, from.bindings) ||
		to.Tier() != settings.TierEnterprise ||
		len(to.keys) != 1 ||
		to.keys[0].ID != "valid" ||
		to.webhooks[0].Disabled == "" ||
		to.State() != StateSuspended {
		t.Errorf("restored %+v", to)
	}
	if _, err := to.RestoreFrom(from, nil, time.Unix(3, 0)); !apierror.Is(err, apierror.ReasonTenantExists) {
		t.Errorf("a second restore: %v", err)
	}
}
