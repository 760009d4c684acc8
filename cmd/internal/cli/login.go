package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/url"

	"connectrpc.com/connect/v2"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cmd/internal/login"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) loginCommand() *cobra.Command {
	cmd := a.client(&cobra.Command{
		Use:   "login [SERVER]",
		Short: "Log in to a server and save the token",
		Long: `Prompts for a token or API key, or reads it from standard input or --token-file. If the server
accepts it, the token is saved in granary/logins.json in your user configuration directory
(~/.config on Linux). Only you can read that file.

Commands look for the server and token in this order: flags, environment variables, the saved login,
and a development server's token in ./data. A saved token is sent only to the server it was saved
for.`,
		Example: `  granary login https://kb.example.com
  granary login http://127.0.0.1:8080 --token-file data/dev-token
  pass show granary | granary login https://kb.example.com`,
		Args: cobra.MaximumNArgs(1),
	})
	operator := cmd.Flags().Bool("operator", false, "save an operator token, for \"granary cluster\" and \"granary tenant\"; your tenant token is kept")
	cmd.RunE = a.local(func(ctx context.Context, out *output, args []string) error {
		server, err := a.serverArg(args)
		if err != nil {
			return err
		}
		token, err := a.askToken(ctx, out, server)
		if err != nil {
			return err
		}
		return a.login(ctx, out, server, token, *operator)
	})
	return cmd
}

// serverArg is the server that a login or logout is about.
func (a *app) serverArg(args []string) (*url.URL, error) {
	switch {
	case len(args) == 0:
		return a.server()
	case a.flags.server != "":
		return nil, usagef("specify the server either as an argument or with --server, not both")
	}
	return parseServer(args[0])
}

// maxTokenText is more than any token has.
const maxTokenText = 64 << 10

// askToken reads the token: of the file named, of the terminal, or of standard input.
func (a *app) askToken(ctx context.Context, out *output, server *url.URL) (foundToken, error) {
	if path := a.flags.tokenFile; path != "" {
		t, err := readToken(path)
		if err != nil {
			return foundToken{}, &failure{message: "cannot read the token: " + err.Error(), cause: err}
		}
		return foundToken{text: t, from: path}, nil
	}
	from, read := "standard input", func() (string, error) {
		return interruptible(ctx, func() (string, error) {
			text, err := io.ReadAll(io.LimitReader(a.env.Stdin, maxTokenText))
			return string(text), err
		})
	}
	if a.env.IsTerminal(a.env.Stdin) {
		from, read = "the input", func() (string, error) {
			_, _ = io.WriteString(out.err, "Token for "+server.Redacted()+" (input is hidden): ")
			defer out.notef("")
			return a.env.ReadHidden(ctx)
		}
	}
	text, err := read()
	switch {
	case ctx.Err() != nil:
		return foundToken{}, &failure{message: "interrupted", cause: ctx.Err()}
	case err != nil:
		return foundToken{}, &failure{message: "cannot read the token: " + err.Error(), cause: err}
	}
	t, err := oneToken(text)
	if err != nil {
		return foundToken{}, &failure{message: from + " " + err.Error(), cause: err}
	}
	return foundToken{text: t, from: from}, nil
}

// login keeps a token that the server takes.
func (a *app) login(ctx context.Context, out *output, server *url.URL, token foundToken, operator bool) error {
	if server.User != nil {
		return usagef("the server URL must not contain a user name or password; log in with a token")
	}
	kind := tenantCredential()
	if operator {
		kind = operatorCredential()
	}
	path := a.loginsFile()
	if path == "" {
		return &failure{message: "cannot save the login: " + errNoConfig.Error(), cause: errNoConfig}
	}
	s, err := a.session(server, token)
	if err != nil {
		return err
	}
	defer s.transport.close()
	answer, who, err := s.check(ctx, operator)
	if err != nil {
		err = s.explain(ctx, err)
		if f, ok := errors.AsType[*failure](err); ok && connect.CodeOf(err) == connect.CodeUnauthenticated && !operator {
			f.notes = append(f.notes, "for an operator token, use: granary login --operator")
		}
		return err
	}
	address := addressOf(server)
	err = change(path, func(l *login.Logins) {
		l.Server = address
		tokens := l.Servers[address]
		*kind.of(&tokens) = token.text
		l.Put(address, tokens)
	})
	if err != nil {
		return err
	}
	for _, name := range []string{"GRANARY_SERVER", kind.env} {
		if v := a.env.Getenv(name); v != "" && v != address {
			out.notef("note: %s is set and overrides the saved login", name)
		}
	}
	return out.show(answer, nil, func() { out.printf("logged in to %s as %s\n", s.server, who) })
}

// check asks the server whether it takes the token, and whose it is.
func (s *session) check(ctx context.Context, operator bool) (answer proto.Message, who string, err error) {
	if operator {
		res, err := call(ctx, s, s.admin.ListTenants, &granaryv1.ListTenantsRequest{PageSize: 1})
		return res, "an operator", err
	}
	res, err := call(ctx, s, s.access.WhoAmI, &granaryv1.WhoAmIRequest{})
	who = oneLine(res.GetSubject()) + " of tenant " + shortTenant(res.GetTenant())
	if end := res.GetExpireTime(); end != nil {
		who += ", expires " + stamp(end)
	}
	return res, who, err
}

// change reads the logins, changes them and writes them.
func change(path string, f func(*login.Logins)) error {
	known, err := login.Read(path)
	if err == nil {
		f(&known)
		err = known.Write(path)
	}
	if err != nil {
		return &failure{message: "cannot update the saved logins: " + err.Error(), cause: err}
	}
	return nil
}

func (a *app) logoutCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "logout [SERVER]",
		Short: "Remove a saved login",
		Long: `Removes the saved tokens for SERVER, or for the most recent login. It does not contact the server:
the tokens stay valid until they expire or are revoked.`,
		Example: "  granary logout\n  granary logout https://kb.example.com",
		Args:    cobra.MaximumNArgs(1),
	}
	all := cmd.Flags().Bool("all", false, "remove all saved logins")
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		if *all && len(args) > 0 {
			return usagef("specify a server or --all, not both")
		}
		path := a.loginsFile()
		if path == "" {
			return &failure{message: errNoConfig.Error(), cause: errNoConfig}
		}
		if *all {
			return a.forget(path, func(l *login.Logins) string {
				*l = login.Logins{}
				return "all logins"
			})
		}
		named := ""
		if len(args) > 0 {
			u, err := parseServer(args[0])
			if err != nil {
				return err
			}
			named = addressOf(u)
		}
		return a.forget(path, func(l *login.Logins) string {
			server := cmp.Or(named, l.Server)
			if _, there := l.Servers[server]; !there {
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

// forget changes the logins by f, which says what it took away.
func (a *app) forget(path string, f func(*login.Logins) string) error {
	what := ""
	if err := change(path, func(l *login.Logins) { what = f(l) }); err != nil {
		return err
	}
	if what == "" {
		return &failure{message: errNotLoggedIn.Error(), cause: errNotLoggedIn}
	}
	_, err := io.WriteString(a.env.Stdout, "removed "+what+"\n")
	return err
}
