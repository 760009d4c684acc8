//go:build unix

package main

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/internal/testkit/apptest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/sealed"
)

// The member of the sixth release's fixtures, and her conversation.
const (
	memberAddress  = "ada@example.com"
	conversationID = "6f1d2c3b-4a59-4e68-8b7a-0c1d2e3f4a5b"
	savedQuestion  = "When does the office open?"
	savedAnswer    = "It opens at eight"
)

// memberCredentials is what the member and her app keep outside the server.
type memberCredentials struct {
	Written      time.Time `json:"written"`
	Password     string    `json:"password"`
	TOTPSecret   string    `json:"totp_secret"`
	UsedCode     string    `json:"used_recovery_code"`
	UnusedCode   string    `json:"unused_recovery_code"`
	ClientID     string    `json:"client_id"`
	RefreshToken string    `json:"refresh_token"`
}

// addMember adds a member with a second factor, a saved conversation and a connected app.
func (m *fixtureBuilder) addMember() {
	m.call("ConversationService/UpdateConversationSettings", `{"settings": {"retentionDays": 3650}}`)
	admin := nodetest.Dial(m.t, m.url, m.token("acme"))
	admin.Join(m.t, memberAddress, "viewer")
	factor := admin.SetUpSecondFactor(m.t, "acme", memberAddress)

	c := memberCredentials{
		Written:    time.Now().UTC(),
		Password:   nodetest.Password,
		TOTPSecret: factor.Secret,
		UsedCode:   factor.RecoveryCodes[0],
		UnusedCode: factor.RecoveryCodes[1],
	}
	session, err := c.signIn(m.server, c.UsedCode)
	check(m.t, err)

	request := &v1.AskRequest{KnowledgeBase: "site", Question: savedQuestion, ConversationId: conversationID}
	stream, err := nodetest.Dial(m.t, m.url, session).Answers.Ask(m.t.Context(), request)
	for err == nil {
		_, err = stream.Receive()
	}
	if !errors.Is(err, io.EOF) {
		m.t.Fatal(err)
	}

	app := apptest.Register(m.t, m.url, "none")
	c.ClientID, c.RefreshToken = app.ID, app.Connect(session, "/mcp/site").Refresh

	m.member, err = json.MarshalIndent(c, "", " ")
	check(m.t, err, stream.Close())
}

func readCredentials(t *testing.T, release, store string) (c memberCredentials) {
	check(t, json.Unmarshal(read(t, release+store+"-member.json"), &c))
	return c
}

func (c memberCredentials) signIn(s *server, code string) (session string, err error) {
	request := &v1.SignInRequest{Tenant: "acme", Email: memberAddress, Password: c.Password, Code: code}
	res, err := nodetest.Dial(s.t, s.url, "").Sessions.SignIn(s.t.Context(), request)
	return res.GetSession().GetToken(), err
}

// checkMember uses what addMember has stored in a fixture of the release with a prefix.
func checkMember(t *testing.T, s *server, release, fixture string) {
	if fixture == "archive" {
		return // an export has no credentials, conversations or usage
	}
	c := readCredentials(t, release, "database")
	if fixture == "folder" {
		c = readCredentials(t, release, fixture)
	}

	for _, code := range []string{"", c.UsedCode} {
		if _, err := c.signIn(s, code); err == nil {
			t.Errorf("the member signs in with the code %q", code)
		}
	}
	session, err := c.signIn(s, c.UnusedCode)
	check(t, err)

	request := &v1.GetConversationRequest{ConversationId: conversationID}
	saved, err := nodetest.Dial(t, s.url, session).Chats.GetConversation(t.Context(), request)
	check(t, err)
	for _, want := range []string{savedQuestion, savedAnswer, "documents/opening"} {
		if !strings.Contains(saved.String(), want) {
			t.Errorf("the conversation lacks %q: %v", want, saved)
		}
	}

	c.checkApp(t, s)

	// A server rejects codes that are older than the last one used, and reports no future days.
	if time.Now().Before(c.Written) {
		t.Log("the clock is behind the fixtures, so the authenticator's code and the usage are not checked")
		return
	}
	_, err = c.signIn(s, nodetest.Authenticator{Secret: c.TOTPSecret}.NextCode(t))
	check(t, err)
	c.checkUsage(t, s)
}

// checkApp refreshes the app's tokens. That must work until the app has been idle for too long, and fail from then on.
func (c memberCredentials) checkApp(t *testing.T, s *server) {
	app := apptest.Register(t, s.url, "none")
	app.ID = c.ClientID
	refreshed := app.Refresh(c.RefreshToken)

	switch idle := time.Since(c.Written); {
	case idle < tenant.AppIdleTimeout:
		found := app.CallTool("/mcp/site", app.MustIssue(refreshed).Access, "search", map[string]any{"query": "opens"})
		if !strings.Contains(found.Body, savedAnswer) {
			t.Errorf("the app finds %s", found.Body)
		}
	case idle > tenant.AppIdleTimeout+time.Hour && refreshed.Fields["error"] != "invalid_grant":
		t.Errorf("an expired app of a known client gets %s", refreshed.Body)
	}
}

func (c memberCredentials) checkUsage(t *testing.T, s *server) {
	day := c.Written.Format(time.DateOnly)
	report := s.run("acme", "usage", "report", "--from", day, "--to", day, "--csv")
	header, row, _ := strings.Cut(report, "\n")

	usage, values := make(map[string]string), strings.Split(row, ",")
	for i, column := range strings.Split(header, ",") {
		usage[column] = values[i]
	}
	for _, column := range []string{"answers", "llm_output_tokens", "documents_processed", "storage_bytes"} {
		if usage[column] == "" || usage[column] == "0" {
			t.Errorf("the usage has no %s:\n%s", column, report)
		}
	}
}

// No server can use the fixtures' app once it has expired, so this test asks the tenant at the time of the release.
func TestSixthReleasesAppIsConnectedAtItsTime_I5(t *testing.T) {
	dir, ctx := t.TempDir(), t.Context()
	unpack(t, sixth+"folder.tar.zst", dir)
	key, err := os.ReadFile(filepath.Join(dir, "master-key"))
	check(t, err)
	master, err := sealed.FixedMaster(key)
	check(t, err)
	inner, err := embedded.Open(ctx, embedded.Config{Dir: dir})
	check(t, err)
	store, err := sealed.Open(ctx, inner, sealed.Config{Master: master, SingleNode: true})
	check(t, err)
	defer store.Close()

	acme := tenant.New("acme", "professional")
	events, err := store.Events(ctx, storeapi.Identity{Kind: "tenant", Tenant: "acme", ID: "acme"}, 0, 1000)
	check(t, err)
	for _, e := range events {
		decoded, err := event.Decode(e.Type, e.Data)
		check(t, err)
		check(t, acme.Apply(e.Seq, decoded))
	}

	ada, _ := acme.Members().Find(memberAddress)
	nextDay := readCredentials(t, sixth, "folder").Written.Add(24 * time.Hour)
	if len(ada.Apps) != 1 || !ada.Apps[0].IsConnected(nextDay) || ada.Apps[0].KnowledgeBase != "site" {
		t.Errorf("the member's apps: %+v", ada.Apps)
	}
}
