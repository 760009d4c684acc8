package actors_test

import (
	"testing"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

func TestDuringAnUpgradeLinksWorkAndSecondFactorsWait_M8(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{format: kb.FormatFifth}, func(t *testing.T, env *testEnv) {
		r := &resendEnv{testEnv: env}
		r.run(
			createMemberText,
			`tenant.reset_member_password {name: "ada@example.com" invitation {digest: "2" ttl {seconds: 3600}}}`,
			`tenant.start_session {email: "ada@example.com" invitation: "2" new_password_hash: "hash" client: "curl"}`,
		)

		for _, text := range []string{
			`tenant.update_sign_in_policy {require_second_factor: true}`,
			`tenant.start_session {email: "ada@example.com" password_hash: "hash" second_factor_change {id: "a" step: 1}}`,
		} {
			answer, err := r.ask(t.Context(), grain.KindTenant, tenant, r.parse(text))
			reply, _ := answer.(*nodev1.TenantReply)
			const reason = apierror.ReasonUpgradeUnfinished
			if !apierror.Is(err, reason) && reply.GetError().GetReason() != reason {
				t.Errorf("%s: %v, %v", text, answer, err)
			}
		}
	})
}
