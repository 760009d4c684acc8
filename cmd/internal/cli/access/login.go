package access

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"net/url"
	"strings"
	"time"

	"connectrpc.com/connect/v2"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/cmd/internal/login"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewLoginCmd returns the command "granary login".
func NewLoginCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(&cobra.Command{
		Use:   "login [SERVER]",
		Short: "Log in to a server and save the token",
		Long: `Prompts for a token or API key, or reads it from standard input or --token-file. If the server
accepts it, the token is saved in granary/logins.json in your user configuration directory
(~/.config on Linux). Only you can read that file.

With --email, you sign in as a member instead. The command prompts for your password, and for a code
if you have a second factor. Without a terminal, it reads each from a line of standard input.

With --wait, the command first waits until the server is ready, for five minutes or for --timeout.

Commands look for the server and token in this order: flags, environment variables, the saved login,
and a development server's token in ./data. A saved token is sent only to the server it was saved
for.`,
		Example: `  granary login https://kb.example.com
  granary login https://kb.example.com --tenant acme --email ada@example.com
  granary login http://127.0.0.1:8080 --token-file data/dev-token --wait
  pass show granary | granary login https://kb.example.com`,
		Args: cobra.MaximumNArgs(1),
	})
	operator := cmd.Flags().Bool("operator", false,
		"save an operator token, for \"granary cluster\" and \"granary tenant\"; your tenant token is kept")
	email := cmd.Flags().String("email", "", "sign in as the member with this address, with a password")
	tenant := cmd.Flags().String("tenant", "", "with --email: the ID of your tenant (default: the server's default)")
	wait := cmd.Flags().Bool("wait", false, "wait until a server that is still starting is ready")

	cmd.RunE = a.RunLocal(func(ctx context.Context, out *output.Printer, args []string) error {
		server, err := serverArg(a, args)
		switch {
		case err != nil:
			return err
		case *email == "" && *tenant != "":
			return cmdutil.Usagef("--tenant requires --email")
		case *email != "" && (*operator || a.Flags.TokenFile != ""):
			return cmdutil.Usagef("--email cannot be combined with --operator or --token-file")
		}

		// The wait comes first, because a development server writes its token file while it starts.
		if *wait {
			if err := awaitServer(ctx, a, out, server, cmd.Flags().Changed("timeout")); err != nil {
				return err
			}
		}
		if *email != "" {
			return logInAsMember(ctx, a, out, server, *tenant, *email)
		}

		token, err := promptToken(ctx, a, out, server)
		if err != nil {
			return err
		}
		return saveLogin(ctx, a, out, server, token, *operator)
	})
	return cmd
}

// serverArg returns the server to log in to: the argument if there is one, otherwise the configured server.
func serverArg(a *cmdutil.App, args []string) (*url.URL, error) {
	switch {
	case len(args) == 0:
		return a.ServerURL()
	case a.Flags.Server != "":
		return nil, cmdutil.Usagef("specify the server either as an argument or with --server, not both")
	}
	return cmdutil.ParseServer(args[0])
}

// defaultServerWait is how long --wait lasts without --timeout. A first start may have to download a model.
const defaultServerWait = 5 * time.Minute

// awaitServer returns when the server is ready. It sends no credential.
func awaitServer(ctx context.Context, a *cmdutil.App, out *output.Printer, server *url.URL, hasTimeout bool) error {
	s, err := a.NewSession(server, cmdutil.Token{})
	if err != nil {
		return err
	}
	defer s.Transport.Close()

	limit := defaultServerWait
	if hasTimeout {
		limit = s.Timeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	// Waiting does not mend a wrong scheme or an untrusted certificate.
	if _, err := s.ProbeReady(ctx, server); err == nil || errors.As(err, new(*cmdutil.TLSError)) || ctx.Err() != nil {
		return err
	}

	out.Notef("waiting up to %s until %s is ready", limit, s.Server)
	_, err = s.AwaitReady(ctx, server)
	return err
}

// maxTokenBytes limits how many bytes are read as a token. Real tokens are much shorter.
const maxTokenBytes = 64 << 10

// promptToken reads the token from --token-file, a terminal prompt or standard input, in that order.
func promptToken(ctx context.Context, a *cmdutil.App, out *output.Printer, server *url.URL) (cmdutil.Token, error) {
	if path := a.Flags.TokenFile; path != "" {
		t, err := cmdutil.ReadToken(path)
		if err != nil {
			return cmdutil.Token{}, &cmdutil.Failure{Message: "cannot read the token: " + err.Error(), Cause: err}
		}
		return cmdutil.Token{Text: t, From: path}, nil
	}

	from, read := "standard input", func() (string, error) {
		return cmdutil.Interruptible(ctx, func() (string, error) {
			text, err := io.ReadAll(io.LimitReader(a.Env.Stdin, maxTokenBytes))
			return string(text), err
		})
	}
	if a.Env.IsTerminal(a.Env.Stdin) {
		from, read = "the input", func() (string, error) {
			_, _ = io.WriteString(out.Err, "Token for "+server.Redacted()+" (input is hidden): ")
			defer out.Notef("")
			return a.Env.ReadHidden(ctx)
		}
	}

	text, err := read()
	switch {
	case ctx.Err() != nil:
		return cmdutil.Token{}, &cmdutil.Failure{Message: "interrupted", Cause: ctx.Err()}
	case err != nil:
		return cmdutil.Token{}, &cmdutil.Failure{Message: "cannot read the token: " + err.Error(), Cause: err}
	}

	t, err := cmdutil.OneToken(text)
	if err != nil {
		return cmdutil.Token{}, &cmdutil.Failure{Message: from + " " + err.Error(), Cause: err}
	}
	return cmdutil.Token{Text: t, From: from}, nil
}

// saveLogin saves the token if the server accepts it.
func saveLogin(
	ctx context.Context,
	a *cmdutil.App,
	out *output.Printer,
	server *url.URL,
	token cmdutil.Token,
	operator bool,
) error {
	if server.User != nil {
		return cmdutil.Usagef("the server URL must not contain a user name or password; log in with a token")
	}

	kind := cmdutil.TenantCredential()
	if operator {
		kind = cmdutil.OperatorCredential()
	}

	path := a.LoginsFile()
	if path == "" {
		return &cmdutil.Failure{
			Message: "cannot save the login: " + cmdutil.ErrNoConfig.Error(),
			Cause:   cmdutil.ErrNoConfig,
		}
	}

	s, err := a.NewSession(server, token)
	if err != nil {
		return err
	}
	defer s.Transport.Close()

	answer, who, err := checkToken(ctx, s, operator)
	if err != nil {
		err = s.Explain(ctx, err)
		if f, ok := errors.AsType[*cmdutil.Failure](err); ok && connect.CodeOf(err) == connect.CodeUnauthenticated &&
			!operator {
			f.Notes = append(f.Notes, "for an operator token, use: granary login --operator")
		}
		return err
	}

	address := cmdutil.AddressOf(server)
	err = updateLogins(path, func(l *login.Logins) {
		l.Server = address
		tokens := l.Servers[address]
		*kind.Slot(&tokens) = token.Text
		l.Put(address, tokens)
	})
	if err != nil {
		return err
	}

	for _, name := range []string{"GRANARY_SERVER", kind.EnvVar} {
		if v := a.Env.Getenv(name); v != "" && v != address {
			out.Notef("note: %s is set and overrides the saved login", name)
		}
	}

	return out.Show(answer, nil, func() { out.Printf("logged in to %s as %s\n", s.Server, who) })
}

// checkToken verifies the token with the server, and describes the identity that it belongs to.
func checkToken(ctx context.Context, s *cmdutil.Session, operator bool) (answer proto.Message, who string, err error) {
	if operator {
		res, err := cmdutil.Call(ctx, s, s.Admin.ListTenants, &granaryv1.ListTenantsRequest{PageSize: 1})
		return res, "an operator", err
	}
	res, err := cmdutil.Call(ctx, s, s.Access.WhoAmI, &granaryv1.WhoAmIRequest{})
	name := cmp.Or(strings.TrimPrefix(res.GetMember(), "members/"), res.GetSubject())
	who = output.OneLine(name) + " of tenant " + resource.TenantID(res.GetTenant())
	if end := res.GetExpireTime(); end != nil {
		who += ", expires " + output.Time(end)
	}
	return res, who, err
}

// updateLogins applies f to the saved logins and writes them back.
func updateLogins(path string, f func(*login.Logins)) error {
	known, err := login.Read(path)
	if err == nil {
		f(&known)
		err = known.Write(path)
	}
	if err != nil {
		return &cmdutil.Failure{Message: "cannot update the saved logins: " + err.Error(), Cause: err}
	}
	return nil
}

// NewLogoutCmd returns the command "granary logout".
func NewLogoutCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "logout [SERVER]",
		Short: "Remove a saved login",
		Long: `Removes the saved tokens for SERVER, or for the most recent login. A member's session is also
ended on the server. Other tokens stay valid until they expire or are revoked.`,
		Example: "  granary logout\n  granary logout https://kb.example.com",
		Args:    cobra.MaximumNArgs(1),
	}
	all := cmd.Flags().Bool("all", false, "remove all saved logins")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *all && len(args) > 0 {
			return cmdutil.Usagef("specify a server or --all, not both")
		}
		path := a.LoginsFile()
		if path == "" {
			return &cmdutil.Failure{Message: cmdutil.ErrNoConfig.Error(), Cause: cmdutil.ErrNoConfig}
		}
		if *all {
			return removeLogin(cmd.Context(), a, path, func(l *login.Logins) string {
				*l = login.Logins{}
				return "all logins"
			})
		}
		named := ""
		if len(args) > 0 {
			u, err := cmdutil.ParseServer(args[0])
			if err != nil {
				return err
			}
			named = cmdutil.AddressOf(u)
		}
		return removeLogin(cmd.Context(), a, path, func(l *login.Logins) string {
			server := cmp.Or(named, l.Server)
			if _, exists := l.Servers[server]; !exists {
				return ""
			}
			l.Put(server, login.Tokens{})
			if l.Server == server {
				l.Server = ""
			}
			return "the login to " + server
		})
	}
	return cmd
}

var errNotLoggedIn = errors.New("no saved login for this server")

// removeLogin applies f to the saved logins. f describes what it removed, or returns "" if nothing matched.
func removeLogin(ctx context.Context, a *cmdutil.App, path string, f func(*login.Logins) string) error {
	var what string
	var removed map[string]login.Tokens
	err := updateLogins(path, func(l *login.Logins) {
		removed = maps.Clone(l.Servers)
		what = f(l)
		maps.DeleteFunc(removed, func(server string, t login.Tokens) bool { return l.Servers[server] == t })
	})
	if err != nil {
		return err
	}
	if what == "" {
		return &cmdutil.Failure{Message: errNotLoggedIn.Error(), Cause: errNotLoggedIn}
	}

	for server, tokens := range removed {
		if err := endMemberSession(ctx, a, server, tokens.Tenant); err != nil {
			a.Warnings.Printf("the session at %s could not be ended; end it under Account in the console", server)
		}
	}
	_, err = io.WriteString(a.Env.Stdout, "removed "+what+"\n")
	return err
}
