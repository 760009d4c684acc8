package access

import (
	"context"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxListBytes is the server's limit for a list of addresses.
const maxListBytes = 64 << 10

func newMemberInviteCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "invite [FILE]",
		Short: "Add the people in a pasted list, and print their links",
		Long: `Reads up to 200 addresses from FILE or standard input. They may be separated by commas, semicolons or
lines, and have names, as in "Ada Lovelace <ada@example.com>". Standard output has a line for each new
member: the address, a tab and the link. The command fails if it skipped anything but existing members.`,
		Example: "  granary member invite team.txt --group finance\n  pbpaste | granary member invite",
		Args:    cobra.MaximumNArgs(1),
	}
	role := cmd.Flags().String("role", "viewer", "role of the members: viewer, editor or admin")
	scopes := addScopeFlags(cmd).withAllDocuments(cmd)
	groups := cmd.Flags().StringSlice("group", nil, "add the members to this group (repeatable)")
	expires := cmd.Flags().String("expires", "", "how long the links work, such as 12h or 7d (default: 3d)")
	noLink := cmd.Flags().Bool("no-link", false, "issue no links, for members who use only single sign-on")

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		ttl, err := parseLinkTTL(*expires)
		if err != nil {
			return err
		}
		list, err := readAddressList(ctx, a, out, args)
		if err != nil {
			return &cmdutil.Failure{Message: "cannot read the list: " + err.Error(), Cause: err}
		}

		res, err := cmdutil.Call(ctx, s, s.Members.BatchCreateMembers, &granaryv1.BatchCreateMembersRequest{
			List:           list,
			Grants:         scopes.grants(*role),
			Groups:         groupIDs(*groups),
			InvitationTtl:  ttl,
			SkipInvitation: *noLink,
		})
		if err := out.Show(res, err, func() { printInvited(out, res) }); err != nil {
			return err
		}

		isFailure := func(e *granaryv1.SkippedEntry) bool { return e.GetReason() != apierror.ReasonMemberExists }
		if slices.ContainsFunc(res.GetSkipped(), isFailure) {
			return &cmdutil.Failure{Message: "parts of the list were skipped"}
		}
		return nil
	})
	return cmd
}

// readAddressList reads one byte more than the server accepts, so that a long list is refused and not cut.
func readAddressList(ctx context.Context, a *cmdutil.App, out *output.Printer, args []string) (string, error) {
	in := a.Env.Stdin
	if len(args) > 0 && args[0] != "-" {
		file, err := os.Open(args[0])
		if err != nil {
			return "", err
		}
		defer func() { _ = file.Close() }()
		in = file
	} else if a.Env.IsTerminal(in) {
		out.Notef("Paste the addresses, then press Ctrl-D on an empty line:")
	}

	return cmdutil.Interruptible(ctx, func() (string, error) {
		text, err := io.ReadAll(io.LimitReader(in, maxListBytes+1))
		return strings.ToValidUTF8(string(text), "\uFFFD"), err // names in another encoding do no harm
	})
}

func printInvited(out *output.Printer, res *granaryv1.BatchCreateMembersResponse) {
	for _, added := range res.GetAdded() {
		email := added.GetMember().GetEmail()
		out.Printf("%s\t%s\n", email, added.GetInvitation().GetUrl())
		for _, warning := range added.GetWarnings() {
			out.Notef("warning: %s: %s", email, output.OneLine(warning))
		}
	}
	for _, e := range res.GetSkipped() {
		out.Notef("skipped %s: %s", output.OneLine(e.GetText()), output.OneLine(e.GetMessage()))
	}
	out.Notef("added %s", output.Plural(len(res.GetAdded()), "member"))
}
