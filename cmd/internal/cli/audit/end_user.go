package audit

import (
	"context"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewUserCmd returns the command "granary user".
func NewUserCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:   "user",
		Short: "Export or erase one end user's data",
		Long: `USER is the user of scoped tokens, or the subject of access tokens. These commands
need the admin role in the whole tenant.`,
		Example: "  granary user export u17 > u17.json\n  granary user erase u17 --yes",
	}))
	cmd.AddCommand(newUserExportCmd(a), newUserEraseCmd(a))
	return cmd
}

func newUserExportCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "export USER",
		Short:   "Print an end user's feedback, stored questions and groups as JSON",
		Example: "  granary user export u17 > u17.json",
		Args:    cmdutil.ExactArgs("USER"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(ctx, s, s.Erasure.ExportEndUser, &granaryv1.ExportEndUserRequest{User: args[0]})
			return out.Show(res, err, func() { out.Printf("%s\n", protojson.Format(res)) })
		}),
	}
}

func newUserEraseCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "erase USER",
		Short: "Erase an end user's feedback and stored conversations, with a receipt",
		Long: `A member is removed too, with their roles and groups. Those of any other user are not changed, and
neither are access rules or the audit log.`,
		Example: "  granary user erase u17 --yes",
		Args:    cmdutil.ExactArgs("USER"),
	}
	yes := cmd.Flags().BoolP("yes", "y", false, "confirm the erasure, which cannot be undone")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		if !*yes {
			return cmdutil.Usagef("an erasure cannot be undone; confirm it with --yes")
		}
		res, err := cmdutil.Call(ctx, s, s.Erasure.EraseEndUser, &granaryv1.EraseEndUserRequest{User: args[0]})
		return out.Show(res, err, func() {
			r := res.GetReceipt()
			out.Printf(
				"erased %d feedback entries and %d conversations; receipt %s\n",
				r.GetCounts().GetFeedback(),
				r.GetCounts().GetConversations(),
				strings.TrimPrefix(r.GetName(), kb.ReceiptPrefix),
			)
		})
	})
	return cmd
}
