package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pquerna/otp/totp"
)

func TestInProductionAMemberWithASecondFactorConnectsAnAssistant_O5_M8(t *testing.T) {
	runInParallel(t)
	p := deployTeamTutorial(t)

	t.Log("the admin requires a second factor, so a password no longer suffices")
	admin := p.acceptAdminLink()
	adminKey := strings.TrimSpace(p.run("GRANARY_TOKEN=" + admin + " granary key create ops --role admin 2>/dev/null"))
	asAdmin := "GRANARY_TOKEN=" + adminKey + " granary "
	p.setUpSecondFactor(productionAdmin, productionPassword)
	p.run(asAdmin + "member policy --require-second-factor")

	credentials := fmt.Sprintf(`"email": %q, "password": %q`, tutorialMember, tutorialPassword)
	expectRefusal := func(reason string) {
		t.Helper()
		status, body := p.post("", "/granary.v1.SessionService/SignIn", "{"+credentials+"}")
		if status == http.StatusOK || !strings.Contains(body, reason) {
			t.Fatalf("a password alone: %d %s", status, body)
		}
	}
	expectRefusal("SECOND_FACTOR_REQUIRED")
	secret := p.setUpSecondFactor(tutorialMember, tutorialPassword)
	expectRefusal("CODE_REQUIRED")

	t.Log("the member signs in with a code, and connects the official client through nginx")
	code := codeAt(t, secret, time.Now().Add(30*time.Second)) // the setup has used up the present one
	session := p.sessionToken(p.call("", "SessionService/SignIn", fmt.Sprintf(`{%s, "code": %q}`, credentials, code)))
	assistant := connectAssistant(t, p.client, p.url, session)

	t.Log("no tool shows the board's document, even when asked for it by its id")
	board := strings.TrimSpace(p.run(asAdmin + "doc list handbook | grep -o 'board.md-[0-9a-f]*' | head -n 1"))
	travel := strings.TrimSpace(p.run(asAdmin + "doc list handbook | grep -o 'travel.md-[0-9a-f]*' | head -n 1"))
	read := func(document string) (texts []string) {
		for tool, arguments := range map[string]map[string]any{
			"search": {"query": "How much is refunded for a hotel?"},
			"query":  {"query": "How much is refunded for a hotel?", "knowledge_base": "handbook"},
			"grep":   {"pattern": "euros", "knowledge_base": "handbook"},
			"fetch":  {"id": "handbook/" + document},
			"read":   {"id": "handbook/" + document},
		} {
			texts = append(texts, tool+": "+callTool(t, assistant, tool, arguments))
		}
		return texts
	}
	for _, text := range read(travel) {
		if !strings.Contains(text, "130 euros") {
			t.Errorf("the member's own document is missing from %s", text)
		}
	}
	for _, text := range read(board) {
		if strings.Contains(text, "900 euros") {
			t.Errorf("leak: %s", text)
		}
	}

	t.Log("the assistant follows the member's groups, which also shows that those requests were valid")
	p.run(asAdmin + "member update " + tutorialMember + " --group board")
	pollUntil(t, "each tool shows the board's document", func() bool {
		return !slices.ContainsFunc(read(board), func(text string) bool { return !strings.Contains(text, "900 euros") })
	})

	t.Log("removing the member ends it")
	p.run(asAdmin + "member remove " + tutorialMember)
	pollUntil(t, "the assistant is rejected", func() bool {
		return !strings.Contains(callTool(t, assistant, "search", map[string]any{"query": "hotel"}), "euros")
	})
}

// setUpSecondFactor gives a member an authenticator app, and returns its secret.
func (p *production) setUpSecondFactor(email, password string) string {
	p.t.Helper()
	credentials := fmt.Sprintf(`"email": %q, "password": %q`, email, password)

	var factor struct{ ID, Secret string }
	prepared := p.call("", "SessionService/PrepareSecondFactor", "{"+credentials+"}")
	if err := json.Unmarshal([]byte(prepared), &factor); err != nil {
		p.t.Fatal(err)
	}

	p.call("", "SessionService/ChangeSecondFactor", fmt.Sprintf(`{%s, "newSecondFactor": {"id": %q, "code": %q}}`,
		credentials, factor.ID, codeAt(p.t, factor.Secret, time.Now())))
	return factor.Secret
}

func codeAt(t *testing.T, secret string, at time.Time) string {
	code, err := totp.GenerateCode(secret, at)
	if err != nil {
		t.Fatal(err)
	}
	return code
}
