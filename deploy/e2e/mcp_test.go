package e2e

import (
	"context"
	"io"
	"log"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"granary.dev/granary/internal/testkit/testsize"
)

// L1: MCP clients find and read a document, with both protocol versions and the official SDKs. The Python
// SDK takes long to install, so only `make test-mcp` runs it.
func TestAssistantsReadKnowledgeBases_L1(t *testing.T) {
	runInParallel(t)
	u := newUser(t)
	u.run(0, "", "kb", "create", "handbook")
	u.run(0, "The signing key is rotated each spring.", "doc", "add", "handbook", "-", "--name", "keys.md", "--wait")
	const found = "keys.md The signing key is rotated each spring."
	t.Run("granary mcp", func(t *testing.T) {
		t.Parallel()
		u.overPipes(t)
	})
	t.Run("Node.js", func(t *testing.T) {
		t.Parallel()
		if out := nodeTools(t, "mcp").run(t, u.server, "mcp/clients.js"); strings.Count(out, found) != 4 {
			t.Error(out)
		}
	})
	t.Run("conformance", func(t *testing.T) {
		testsize.Long(t)
		t.Parallel()
		u.conforms(t)
	})
	if os.Getenv("GRANARY_TEST_MCP") == "" {
		return
	}
	for name, clients := range map[string]int{"mcp": 2, "mcp-former": 1} {
		t.Run("Python "+name, func(t *testing.T) {
			t.Parallel()
			if out := pythonTools(t, name).run(t, u.server, "mcp/client.py"); strings.Count(out, found) != clients {
				t.Error(out)
			}
		})
	}
}

// overPipes connects to `granary mcp` over stdio.
func (u user) overPipes(t *testing.T) {
	for _, version := range []string{"2025-11-25", "2026-07-28"} {
		c, err := mcp.NewClient(&mcp.Implementation{Name: "test", Version: "1"}, nil).Connect(t.Context(),
			&mcp.CommandTransport{
				Command:           u.command(context.Background(), "mcp", "handbook"),
				TerminateDuration: time.Minute,
			},
			&mcp.ClientSessionOptions{ProtocolVersion: version})
		if err != nil {
			t.Fatal(err)
		}
		r, err := c.CallTool(t.Context(), &mcp.CallToolParams{
			Name:      "query",
			Arguments: map[string]any{"query": "when is the signing key rotated?"},
		})
		if err != nil || r.IsError || !strings.Contains(r.Content[0].(*mcp.TextContent).Text, "each spring") {
			t.Errorf("%s: %v %+v", version, err, r)
		}
		if err := c.Close(); err != nil { // the command must exit cleanly
			t.Errorf("%s: %v", version, err)
		}
	}
}

// conforms runs the official conformance suite. It cannot authenticate, so a proxy adds the token.
func (u user) conforms(t *testing.T) {
	to, err := url.Parse("http://" + u.server.addr)
	if err != nil {
		t.Fatal(err)
	}
	token := u.server.token()
	door := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(to)
		r.Out.Host = r.In.Host
		r.Out.Header.Set("Authorization", "Bearer "+token)
	}, ErrorLog: log.New(io.Discard, "", 0)}) // the suite breaks off some requests
	defer door.Close()
	args := []string{door.URL + "/mcp"}
	for _, version := range []string{"2025-11-25", "2026-07-28"} {
		path, err := filepath.Abs(filepath.Join("testdata", "tools", "mcp", "expected-"+version+".yml"))
		if err != nil {
			t.Fatal(err)
		}
		args = append(args, path)
	}
	if out := nodeTools(t, "mcp").run(t, u.server, "mcp/conformance.js", args...); strings.Count(out,
		"Baseline check passed") != 2 {
		t.Error(out)
	}
}
