package cli

import (
	"context"
	"errors"
	"io"
	"strings"

	"connectrpc.com/connect/v2"
	"github.com/modelcontextprotocol/go-sdk/mcp"
	"github.com/spf13/cobra"

	"granary.dev/granary/gateway/mcp/tools"
)

func (a *app) mcpCommand() *cobra.Command {
	cmd := a.client(&cobra.Command{
		Use:   "mcp [KB]",
		Short: "Run an MCP server for AI assistants over stdio",
		Long: `Serves the Model Context Protocol (MCP) over standard input and output, with the same tools as the
server's /mcp endpoint. MCP clients such as Claude Desktop and Cursor launch this command
themselves. With KB, access is limited to that knowledge base.`,
		Example: `  claude mcp add granary -- granary mcp --server https://kb.example.com --token-file ~/kb.token
  claude mcp add handbook -- granary mcp handbook`,
		Args: cobra.MaximumNArgs(1),
	})
	cmd.RunE = a.run(func(ctx context.Context, s *session, _ *output, args []string) error {
		scope := tools.Scope{Server: s.server}
		if len(args) > 0 {
			scope.KnowledgeBase = shortKB(args[0])
		}
		server := tools.NewServer(tools.Config{KnowledgeBases: s.kbs, Documents: s.docs, Searches: s.search,
			Version: readVersion(a.env.BuildInfo).Version, Explain: s.tell}, scope.KnowledgeBase != "")
		err := server.Run(tools.Within(ctx, scope), &mcp.IOTransport{Reader: io.NopCloser(a.env.Stdin), Writer: stay{a.env.Stdout}})
		if ctx.Err() != nil || errors.Is(err, io.EOF) {
			return nil // whoever started it has ended it
		}
		return err
	})
	return cmd
}

// stay keeps a writer open that somebody else closes.
type stay struct{ io.Writer }

// Close implements io.Closer.
func (stay) Close() error { return nil }

// tell says to a model what is wrong. What only its user can mend is told with what to do.
func (s *session) tell(ctx context.Context, err error) string {
	if !isDialError(err) && connect.CodeOf(err) != connect.CodeUnauthenticated {
		return tools.Explain(ctx, err)
	}
	err = s.explain(ctx, err)
	out := err.Error()
	if f, ok := errors.AsType[*failure](err); ok {
		out = strings.Join(append([]string{out}, f.notes...), "\n")
	}
	return "Tell your user: " + out
}
