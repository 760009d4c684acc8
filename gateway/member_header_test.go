package gateway_test

import (
	"strings"
	"testing"

	"granary.dev/granary/gateway"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// A node of an earlier release would ignore the header and the requirement, and let the key act for itself.
func TestL12_TheMemberHeaderWaitsUntilTheUpgradeIsFinished(t *testing.T) {
	env := start(t, peppered, func(c *gateway.Config) {
		c.Allows = func(f kb.Feature) bool { return kb.Allows(kb.FormatEighth, f) }
	})
	registry := newFakeRegistry(env)
	key := registry.key(t, "acme", &nodev1.Grant{Role: "viewer"})
	registry.set(func() { registry.keys["acme/"+key.ID].ActForMembers = true })

	_, withHeader := env.post(key.Reveal(), scopedWhoAmI, `{}`, "Granary-Member", "ada@example.com")
	_, creation := env.post(env.token("admin"), "/granary.v1.AccessService/CreateApiKey",
		`{"grants":[{"role":"viewer"}],"actForMembers":true,"requireMember":true}`)

	for _, body := range []string{withHeader, creation} {
		if !strings.Contains(body, apierror.ReasonUpgradeUnfinished) {
			t.Error(body)
		}
	}
}
