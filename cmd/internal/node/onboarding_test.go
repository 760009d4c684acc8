package node_test

import (
	"errors"
	"testing"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestAnOperatorOnboardsATenantByTheAPIAlone_M3(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	onboard := func(tenant, requestID string) (*granaryv1.CreateTenantResponse, error) {
		return s.Operator.Admin.CreateTenant(t.Context(), &granaryv1.CreateTenantRequest{
			TenantId:       tenant,
			Tier:           "unlimited",
			CreateAdminKey: true,
			RequestId:      requestID,
		})
	}
	created, err := onboard("acme", "first")
	if err != nil || created.GetTenant().GetTier() != "unlimited" {
		t.Fatal(created.GetTenant(), err)
	}
	s.CreateKB(t, "private") // the tenant dev now has data, although no operator created it
	for _, c := range []struct{ tenant, requestID, want string }{
		{"acme", "first", apierror.ReasonKeyExists}, {"acme", "second", apierror.ReasonTenantExists}, {"dev", "third", apierror.ReasonTenantExists},
	} {
		if _, err := onboard(c.tenant, c.requestID); reasonOrNone(t, err) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
	s.Restart()
	admin := nodetest.Dial(t, s.URL, created.GetAdminKeySecret())
	admin.CreateKB(t, "7handbook")
	keys, err := admin.Access.ListApiKeys(t.Context(), &granaryv1.ListApiKeysRequest{})
	if all := keys.GetApiKeys(); err != nil || len(all) != 1 || all[0].GetName() != created.GetAdminKey().GetName() {
		t.Errorf("the tenant's keys are %v: %v", all, err)
	}
}

func TestProductionSettingsForSelfHosting_M3(t *testing.T) {
	complete := func(origin string) error {
		c := node.Config{Tier: "unlimited", AllowedOrigins: []string{origin}}
		c.Auth.KeyFile = "signing.key"
		_, err := c.Complete()
		return err
	}
	if err := complete("https://*.example.com"); err != nil {
		t.Error(err)
	}
	for _, origin := range []string{"*", "https://app.example.com/"} {
		if err := complete(origin); !errors.Is(err, node.ErrConfig) {
			t.Errorf("%s: %v", origin, err)
		}
	}
}
