package gateway_test

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/caller"
)

// acceptAny verifies every token as one principal.
type acceptAny caller.Principal

func (p acceptAny) Verify(context.Context, string) (caller.Principal, error) {
	return caller.Principal(p), nil
}

func TestALargeTokenReadsAsItsSubjectAndAliases_M4(t *testing.T) {
	env := start(t, func(c *gateway.Config) {
		c.Verifier = acceptAny{
			Tenant:  "acme",
			Subject: "Ada@x.org",
			Aliases: []string{"ada@x.org"},
			Roles:   []string{"viewer"},
		}
	})
	env.grains.answer(knowledgeBaseReply("handbook", 1))
	if res, body := env.post(
		strings.Repeat("a", 20<<10),
		getKB,
		`{"name":"handbook"}`,
	); res.StatusCode != http.StatusOK {
		t.Fatal(res.Status, body)
	}
	got := env.grains.last(t).kb().GetHeader().GetReader().GetPrincipals()
	if !slices.Equal(got, []string{"user:Ada@x.org", "user:ada@x.org"}) {
		t.Errorf("the reader is %q", got)
	}
}
