package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/llm/llmtest"
)

// The people of the team tutorial and of the production guide, and the passwords that they choose.
const (
	tutorialMember     = "ada@example.com"
	tutorialPassword   = "barges load oats by the weir"
	productionAdmin    = "grace@example.com"
	productionPassword = "millers rise before the lark"
)

var invitationToken = regexp.MustCompile(`grni_\w+`)

// production is the team tutorial's data on a server that was set up with the production guide, behind the guide's nginx.
// The knowledge base handbook of the tenant dev has travel.md ("130 euros"), and board.md ("900 euros"), which only
// admins and the group board may read. tutorialMember is a viewer with a password.
//
// The machine's shell has GRANARY_SERVER and SSL_CERT_FILE, but no token.
type production struct {
	*guideMachine
	step   func(heading string, n int) string // the code blocks of the guide
	server *server
	llm    *llmtest.Server

	url    string       // of nginx
	client *http.Client // trusts its certificate

	adminLink                  string // for productionAdmin; not used yet
	apiKey                     string // a viewer's, from the development server
	devToken, devOperatorToken string
}

// deployTeamTutorial follows the team tutorial on a development server, and then the production guide.
func deployTeamTutorial(t *testing.T) *production {
	t.Helper()
	findNginx(t)
	m := newGuideMachine(t)
	p := &production{
		guideMachine: m,
		step:         m.readGuide("guides/production.md"),
		llm:          llmtest.Start(t, "Hotels are refunded up to 130 euros a night [1]."),
	}
	p.followTeamTutorial()

	// The LLM is on this machine, for which the guide asks for the flag.
	p.run(p.step("Bring your data", 0))
	printed := p.run(strings.TrimSpace(p.step("Create the keys", 0)) + " --allow-loopback")
	p.url = "https://" + p.public
	p.adminLink = regexp.MustCompile(regexp.QuoteMeta(p.url) + `/console/invitation#\S+`).FindString(printed)
	if p.adminLink == "" {
		t.Fatalf("granary init printed no link:\n%s", printed)
	}

	p.run(p.step("Back up the master key", 0), p.step("Install a TLS certificate", 0), "export GRANARY_SERVER="+p.url)
	authority := x509.NewCertPool()
	authority.AppendCertsFromPEM([]byte(p.run(`cat "$SSL_CERT_FILE"`)))
	p.client = &http.Client{Timeout: time.Minute, Transport: &http.Transport{
		TLSClientConfig:   &tls.Config{RootCAs: authority},
		ForceAttemptHTTP2: true,
	}}
	t.Cleanup(p.client.CloseIdleConnections)

	startNginx(t, p.public, p.step("Configure nginx", 0))
	p.startServer()
	return p
}

// followTeamTutorial does with the CLI what the tutorial does in the console, and stops the development server.
func (p *production) followTeamTutorial() {
	p.t.Helper()
	tutorial := p.readGuide("tutorials/team-assistant.md")
	p.write("home/travel.md", tutorial("3. Upload documents", 0))
	p.write("home/board.md", tutorial("3. Upload documents", 1))
	p.url, p.client = "http://"+p.backend, http.DefaultClient

	dev := p.serve("granary serve --dev --allow-loopback --listen " + p.backend)
	invitation := p.run(fmt.Sprintf(`export GRANARY_SERVER=%s
		granary ready --wait
		echo %s | granary llm set --url %s --model small --api-key-file -
		granary kb create handbook
		granary doc add handbook travel.md --wait
		granary doc add handbook board.md --wait --allow group:board
		granary member add %s`, p.url, llmtest.Key, p.llm.URL, tutorialMember))
	p.acceptInvitation(invitation, tutorialPassword)

	p.apiKey = strings.TrimSpace(p.run("granary key create app --role viewer 2>/dev/null"))
	p.devToken = strings.TrimSpace(p.run("cat data/dev-token"))
	p.devOperatorToken = strings.TrimSpace(p.run("cat data/dev-operator-token"))
	p.run("granary audit checkpoint")
	dev.stop()
}

// startServer starts the production server, and waits until it answers through nginx.
func (p *production) startServer() {
	p.t.Helper()
	p.server = p.serve(p.step("Start the server", 0))
	p.run("granary ready --wait")
}

// acceptAdminLink gives productionAdmin the password productionPassword, and returns the token of her session.
func (p *production) acceptAdminLink() string {
	p.t.Helper()
	return p.acceptInvitation(p.adminLink, productionPassword)
}

// acceptInvitation uses the link in a text, and returns the token of the new session.
func (p *production) acceptInvitation(text, password string) string {
	p.t.Helper()
	request := fmt.Sprintf(`{"token": %q, "password": %q}`, invitationToken.FindString(text), password)
	return p.sessionToken(p.call("", "SessionService/AcceptInvitation", request))
}

// signIn returns the token of a new session. It names no tenant, as a member who leaves the form's field alone.
func (p *production) signIn(email, password string) string {
	p.t.Helper()
	request := fmt.Sprintf(`{"email": %q, "password": %q}`, email, password)
	return p.sessionToken(p.call("", "SessionService/SignIn", request))
}

func (p *production) sessionToken(response string) string {
	p.t.Helper()
	var got struct{ Session struct{ Token string } }
	if err := json.Unmarshal([]byte(response), &got); err != nil || got.Session.Token == "" {
		p.t.Fatalf("there is no session in %s", response)
	}
	return got.Session.Token
}

// searchHotels returns the response to the tutorial's question, which both documents answer.
func (p *production) searchHotels(token string) string {
	p.t.Helper()
	return p.call(
		token,
		"SearchService/Search",
		`{"knowledgeBase": "handbook", "query": "How much is refunded for a hotel?"}`,
	)
}

// call calls a method such as SearchService/Search with JSON, and fails the test unless it succeeds.
func (p *production) call(token, method, request string) string {
	p.t.Helper()
	status, body := p.post(token, "/granary.v1."+method, request)
	if status != http.StatusOK {
		p.t.Fatalf("%s: %d %s\n%s", method, status, body, p.log)
	}
	return body
}

// post sends JSON to a path. token may be empty.
func (p *production) post(token, path, body string) (status int, response string) {
	p.t.Helper()
	request, err := http.NewRequestWithContext(p.t.Context(), http.MethodPost, p.url+path, strings.NewReader(body))
	if err != nil {
		p.t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/json")
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}

	res, err := p.client.Do(request)
	if err != nil {
		p.t.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		p.t.Fatal(err)
	}
	return res.StatusCode, string(text)
}
