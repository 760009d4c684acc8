package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// I2: with new data and without a proxy, the commands of the production guide lead to a search over TLS with an API key,
// the multi-tenant tutorial continues from there, and the backup restores. Linux only: elsewhere Go ignores SSL_CERT_FILE.
func TestProductionGuideWorksAsWritten_I2(t *testing.T) {
	runInParallel(t)
	m := newGuideMachine(t)
	step := m.readGuide("guides/production.md")
	m.run(step("Install a TLS certificate", 0))
	m.expect("admin of the tenant main, sets a password", step("Run without a proxy", 0))
	m.run(step("Back up the master key", 0))
	m.run("cat >> ../etc/granary.yaml <<'END'\n" + step("Allow browser requests (CORS)", 0) + "END")

	serve := step("Start the server", 0)
	s := m.serve(serve)
	m.run(step("Create a tenant and an API key", 0))
	m.expect("sixteen weeks", step("Verify the deployment", 0))
	m.expect("401", `curl -s -o /dev/null -w '%{http_code}' -d '{}' "$GRANARY_SERVER/granary.v1.SearchService/Search"`)
	m.expect(
		"access-control-allow-origin: https://app.example.com",
		`curl -si -X OPTIONS -H 'Origin: https://app.example.com' \
		-H 'Access-Control-Request-Method: POST' "$GRANARY_SERVER/granary.v1.SearchService/Search" | tr A-Z a-z`,
	)

	// The production guide has already created the tutorial's other tenant, acme.
	tutorial := m.readGuide("tutorials/multi-tenant.md")
	m.run(tutorial("Go live", 0), "cp admin-token acme.key\n", tutorial("3. Add each customer's documents", 0))
	found := m.expect("twenty weeks", "granary search policies leave --token-file globex-backend.key")
	if strings.Contains(found, "sixteen") {
		t.Errorf("a tenant found another tenant's document:\n%s", found)
	}

	const meter, offboard = "6. Meter usage and change a plan", "7. Offboard a customer"
	m.run(tutorial(meter, 0), tutorial(meter, 2))
	m.run(tutorial(offboard, 0), "granary tenant resume globex\n", tutorial(offboard, 3))
	m.run("unset GRANARY_OPERATOR_TOKEN")

	m.run(step("Back up and restore", 0))
	s.stop()
	m.run("rm ../etc/*.key\n", step("Back up and restore", 1))
	m.serve(serve)
	m.expect("sixteen weeks", step("Back up and restore", 2)+"granary search handbook leave --token-file backend.key")
}

// O5: what the team tutorial has built works on a production server behind the guide's nginx, and what made the server
// a development server does not.
func TestTheTeamTutorialMovesToProduction_O5(t *testing.T) {
	runInParallel(t)
	p := deployTeamTutorial(t)

	t.Log("members keep their passwords and their restrictions, and API keys work")
	ada := p.signIn(tutorialMember, tutorialPassword)
	for _, token := range []string{ada, p.apiKey} {
		if found := p.searchHotels(token); !strings.Contains(found, "130 euros") || strings.Contains(found, "900") {
			t.Errorf("a viewer found %s", found)
		}
	}

	t.Log("the printed link makes an admin")
	admin := p.acceptAdminLink()
	if found := p.searchHotels(admin); !strings.Contains(found, "900 euros") {
		t.Errorf("the admin found %s", found)
	}
	asAdmin := "GRANARY_TOKEN=" + admin + " granary "

	t.Log("development tokens are refused, and the data directory has no key")
	for method, token := range map[string]string{
		"AccessService/WhoAmI":           p.devToken,
		"TenantAdminService/ListTenants": p.devOperatorToken,
	} {
		if status, body := p.post(token, "/granary.v1."+method, "{}"); status != http.StatusUnauthorized {
			t.Errorf("%s with a development token: %d %s", method, status, body)
		}
	}
	if left := p.run("ls ../data | grep -E 'key|token' || true"); left != "" {
		t.Errorf("the data directory still has\n%s", left)
	}

	t.Log("the audit log verifies with checkpoints of both keys, and has each client's own address")
	p.run(asAdmin + "audit checkpoint")
	p.expect("the audit log is intact", asAdmin+"audit verify")
	p.run(`curl -s --interface 127.0.0.9 -H 'X-Forwarded-For: 203.0.113.7' -H "Authorization: Bearer ` + admin +
		`" -d '{}' "$GRANARY_SERVER/granary.v1.AccessService/WhoAmI"`)
	p.run(
		"until " + asAdmin + "audit list --method granary.v1.AccessService/WhoAmI | grep -F 127.0.0.9; do sleep 0.2; done",
	)

	t.Log("the tenant's LLM answers, and large files and streams pass")
	p.expect("130 euros", asAdmin+"ask handbook 'How much is refunded for a hotel?'")
	p.run("head -c 3000000 /dev/urandom > large.bin\n", asAdmin+"file add large.bin")
	p.expect("ready", "echo 'Trains are refunded.' | "+asAdmin+"doc add handbook - --name trains.md --wait")

	t.Log("the command changes nothing while the server runs, and replaces nothing afterwards")
	initialize, files := p.step("Create the keys", 0), "cksum ../etc/*"
	before := p.run(files)
	p.expectFailure("a server is running", initialize)
	p.server.stop()
	p.expect("admin of the tenant dev, signs in at", initialize)
	if after := p.run(files); after != before {
		t.Errorf("the files changed from\n%s\nto\n%s", before, after)
	}
	p.startServer()
	p.searchHotels(admin)
	p.signIn(productionAdmin, productionPassword)

	if log := p.log.String(); strings.Contains(log, "audit checkpoints") {
		t.Errorf("the server warns of its audit key:\n%s", log)
	}
}

// O5: the file of the Debian package keeps its settings and comments, and so the tokens of its signing key stay valid.
func TestInitCompletesAnExistingConfiguration_O5(t *testing.T) {
	runInParallel(t)
	m := newGuideMachine(t)
	packaged, err := os.ReadFile("../deb/granary.yaml")
	if err != nil {
		t.Fatal(err)
	}
	original := m.localize.Replace(string(packaged))
	m.write("etc/granary.yaml", original)

	const serve = "granary serve --config ../etc/granary.yaml"
	s := m.serve(serve)
	m.run("export GRANARY_SERVER=http://"+m.backend+"\ngranary ready --wait\n",
		"export GRANARY_TOKEN=$(granary token issue --key-file ../data/signing.key --tenant acme --role admin)\n",
		"granary kb create handbook\ngranary audit checkpoint")
	s.stop()

	t.Log("a master key that is not the data's changes nothing")
	const initialize = "granary init --config ../etc/granary.yaml --url https://kb.example.com --admin ada@example.com"
	m.run("granary master-key new ../etc/master.key")
	m.expectFailure("the data has its own key", initialize)
	if config := m.run(
		"test -f ../data/master-key; rm ../etc/master.key; cat ../etc/granary.yaml",
	); config != original {
		t.Errorf("after a failure, the configuration is\n%s", config)
	}

	first := m.expect("admin of the tenant acme, sets a password", initialize)
	m.expect("# for remote access", "cat ../etc/granary.yaml")
	m.run("test -L ../data/signing.key\ncmp ../data/signing.key ../etc/signing.key")
	m.expect(original, "cat ../etc/granary.yaml.previous")

	t.Log("an admin without a password gets a new link")
	if second := m.run(initialize); invitationToken.FindString(second) == invitationToken.FindString(first) ||
		!invitationToken.MatchString(second) {
		t.Errorf("the second run printed\n%s", second)
	}

	t.Log("a lost key is not replaced")
	for key, want := range map[string]string{"master.key": "is encrypted", "audit.key": "could not verify"} {
		m.run("mv ../etc/" + key + " .")
		m.expectFailure(want, initialize)
		m.run("test ! -e ../etc/" + key + "\nmv " + key + " ../etc/")
	}

	m.serve(serve)
	m.expect("the audit log is intact", "granary ready --wait\ngranary kb get handbook\ngranary audit verify")
}

// I1: a server whose audit key was replaced says how to make its log verify again.
func TestAReplacedAuditKeyIsExplained_I1(t *testing.T) {
	runInParallel(t)
	m := newGuideMachine(t)
	m.write("etc/granary.yaml", "log_format: json\n")
	serve := "granary serve --dev --config ../etc/granary.yaml --listen " + m.backend
	const ready = "granary ready --wait\n"

	s := m.serve(serve)
	m.run("export GRANARY_SERVER=http://"+m.backend+"\n", ready, "granary kb create handbook\ngranary audit checkpoint")
	s.stop()

	// token issue creates an Ed25519 key in the same format.
	m.run("granary token issue --operator --key-file ../etc/audit.key")
	m.write("etc/granary.yaml", "log_format: json\naudit: {key_file: "+filepath.Join(m.root, "etc/audit.key")+"}\n")
	s = m.serve(serve)
	m.expectFailure("unknown key", ready+"granary audit verify")
	s.stop()

	_, warning, _ := strings.Cut(m.log.String(), "audit.key_file")
	_, publicKey, _ := strings.Cut(warning, `"public_key":"`)
	publicKey, _, _ = strings.Cut(publicKey, `"`)
	m.run("printf -- '" + publicKey + "' >> ../etc/audit.key")
	m.serve(serve)
	m.expect("the audit log is intact", ready+"granary audit verify")
}
