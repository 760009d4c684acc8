package access

import (
	"context"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newMemberRemoveCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove ADDRESS",
		Short: "Remove a member with their sessions, roles and groups",
		Long: `All nodes reject the member's sessions within a second. API keys that the member created stay valid
unless you pass --revoke-keys. On a terminal, the command lists them and offers to revoke them.
The member's conversations and private files are erased. Their feedback stays, unless
you run "granary user erase" instead.`,
		Example: "  granary member remove ada@example.com --revoke-keys",
		Args:    cmdutil.ExactArgs("ADDRESS"),
	}
	revoke := cmd.Flags().Bool(
		"revoke-keys",
		false,
		"also revoke the API keys that the member created, except for SCIM; --revoke-keys=false keeps them without asking",
	)

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) (err error) {
		isInteractive := a.CanAsk()
		switch {
		case *revoke:
			err = checkKeyRevocationSupport(ctx, s)
		case isInteractive && !cmd.Flags().Changed("revoke-keys"):
			*revoke, err = offerKeyRevocation(ctx, a, s, out, args[0])
		}
		if err != nil {
			return err
		}

		res, err := cmdutil.Call(ctx, s, s.Members.DeleteMember, &granaryv1.DeleteMemberRequest{
			Name:          args[0],
			RevokeApiKeys: *revoke,
			RequestId:     cmdutil.RequestID(),
		})
		return out.Show(res, err, func() {
			out.Printf("removed %s\n", output.OneLine(args[0]))
			if *revoke {
				out.Notef("no API key that they created is valid any more, unless it has the role scim")
			}
		})
	})
	return cmd
}

// checkKeyRevocationSupport fails if the server would ignore revoke_api_keys. That field came with the release that
// added access rules for connectors, which a server announces.
func checkKeyRevocationSupport(ctx context.Context, s *cmdutil.Session) error {
	types, err := cmdutil.Call(ctx, s, s.Connectors.ListConnectorTypes, &granaryv1.ListConnectorTypesRequest{})
	if err == nil && !types.GetSupportsAccessRules() {
		return &cmdutil.Failure{
			Message: "the server does not support --revoke-keys, so the member was not removed",
			Notes:   []string{"remove them without it, and revoke their keys with: granary key revoke"},
		}
	}
	return err
}

// offerKeyRevocation lists the API keys that a member created, and reports whether the user wants them revoked.
func offerKeyRevocation(
	ctx context.Context,
	a *cmdutil.App,
	s *cmdutil.Session,
	out *output.Printer,
	address string,
) (bool, error) {
	found, err := cmdutil.Call(ctx, s, s.Members.GetMember, &granaryv1.GetMemberRequest{Name: address})
	names := found.GetMember().GetApiKeys()
	if err != nil || len(names) == 0 {
		return false, err
	}

	out.Notef("%s created %s:", output.OneLine(address), output.Plural(len(names), "API key"))
	for _, name := range names {
		// A key that cannot be described, such as one that was just revoked, must not prevent the removal.
		details := ""
		if res, err := cmdutil.Call(ctx, s, s.Access.GetApiKey, &granaryv1.GetApiKeyRequest{Name: name}); err == nil {
			details = res.GetApiKey().GetDisplayName() + " (" + keyPermissions(res.GetApiKey()) + ")"
		}
		out.Notef("  %s  %s", resource.KeyID(name), output.OneLine(details))
	}

	return a.Prompt(ctx, "Revoke them too? Applications that use them stop working.")
}
