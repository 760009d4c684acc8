package e2e

import (
	"context"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/auth"
	"github.com/modelcontextprotocol/go-sdk/mcp"
	"github.com/modelcontextprotocol/go-sdk/oauthex"

	"granary.dev/granary/internal/testkit/apptest"
)

const memberPassword = "gravel heron tuba window"

// connectAssistant connects the official Go client to the MCP address of a server. The member with a session consents.
func connectAssistant(t *testing.T, web *http.Client, server, session string) *mcp.ClientSession {
	t.Helper()
	handler, err := auth.NewAuthorizationCodeHandler(&auth.AuthorizationCodeHandlerConfig{
		Client: web,
		DynamicClientRegistrationConfig: &auth.DynamicClientRegistrationConfig{
			Metadata: &oauthex.ClientRegistrationMetadata{
				ClientName:   "Test assistant",
				RedirectURIs: []string{apptest.RedirectURI},
			},
		},
		AuthorizationCodeFetcher: func(_ context.Context, args *auth.AuthorizationArgs) (*auth.AuthorizationResult, error) {
			page, err := url.Parse(args.URL)
			if err != nil {
				return nil, err
			}
			back, err := apptest.Consent(t, web, server, session, page.RawQuery)
			return &auth.AuthorizationResult{
				Code:  back.Get("code"),
				State: back.Get("state"),
				Iss:   back.Get("iss"),
			}, err
		},
	})
	if err != nil {
		t.Fatal(err)
	}

	transport := &mcp.StreamableClientTransport{Endpoint: server + "/mcp", HTTPClient: web, OAuthHandler: handler}
	assistant, err := mcp.NewClient(&mcp.Implementation{Name: "test", Version: "1"}, nil).
		Connect(t.Context(), transport, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = assistant.Close() })
	return assistant
}

// callTool returns the text of a tool's result, or of its error.
func callTool(t *testing.T, assistant *mcp.ClientSession, name string, arguments map[string]any) string {
	result, err := assistant.CallTool(t.Context(), &mcp.CallToolParams{Name: name, Arguments: arguments})
	if err != nil {
		return err.Error()
	}
	return result.Content[0].(*mcp.TextContent).Text
}

// joinAsMember adds a viewer, and returns their session.
func (u user) joinAsMember(t *testing.T, email string) string {
	_, invitation, _ := strings.Cut(strings.TrimSpace(u.run(0, "", "member", "add", email).out), "#")

	browser := apptest.Register(t, "http://"+u.server.addr, "none")
	accepted := browser.PostJSON("/granary.v1.SessionService/AcceptInvitation", "",
		map[string]string{"token": invitation, "password": memberPassword})
	session := regexp.MustCompile(`grnm_\w+`).FindString(accepted.Body)
	if session == "" {
		t.Fatal(accepted.Body)
	}
	return session
}

func TestTheOfficialMCPClientsSignInAsAMember_M8_L1(t *testing.T) {
	runInParallel(t)
	u := newUser(t)
	u.run(0, "", "kb", "create", "handbook")
	u.run(0, "The signing key is rotated each spring.", "doc", "add", "handbook", "-", "--name", "keys.md", "--wait")
	session := u.joinAsMember(t, "ada@example.com")

	assistant := connectAssistant(t, http.DefaultClient, "http://"+u.server.addr, session)
	if found := callTool(t, assistant, "search", map[string]any{"query": "key"}); !strings.Contains(found, "spring") {
		t.Error(found)
	}

	listed := u.run(0, "", "member", "apps", "ada@example.com").out
	id := regexp.MustCompile(`(?m)^(\w{26}) +Test assistant`).FindStringSubmatch(listed)
	if id == nil {
		t.Fatal(listed)
	}
	u.run(0, "", "member", "disconnect", id[1])
	if listed := u.run(0, "", "member", "apps", "ada@example.com").out; strings.Contains(listed, id[1]) {
		t.Error(listed)
	}

	t.Run("Node.js", func(t *testing.T) {
		if out := nodeTools(t, "mcp").run(t, u.server, "mcp/oauth.js", session); strings.Count(out, "spring") != 2 {
			t.Error(out)
		}
	})
}
