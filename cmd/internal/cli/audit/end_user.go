package audit

import (
	"context"
	"errors"
	"io"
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
		Long: `USER is the user of scoped tokens, the subject of access tokens, or an address that a member has or
has had. If several people have had the address, the command lists them, and you pass one of their
names instead. These commands need the admin role in the whole tenant.`,
		Example: "  granary user export u17 > u17.json\n  granary user erase u17 --yes",
	}))
	cmd.AddCommand(newUserExportCmd(a), newUserEraseCmd(a))
	return cmd
}

func newUserExportCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "export USER",
		Short:   "Print an end user's feedback, questions, private files and groups as JSON",
		Example: "  granary user export u17 > u17.json",
		Args:    cmdutil.ExactArgs("USER"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(ctx, s, s.Erasure.ExportEndUser, &granaryv1.ExportEndUserRequest{User: args[0]})
			if err == nil {
				err = downloadLargeFiles(ctx, s, res.GetFiles())
			}
			return out.Show(res, err, func() {
				notePerson(out, res.GetPerson())
				out.Printf("%s\n", protojson.Format(res))
			})
		}),
	}
}

// downloadLargeFiles adds the content of the files that did not fit into the server's response.
func downloadLargeFiles(ctx context.Context, s *cmdutil.Session, files []*granaryv1.EndUserFile) error {
	for _, f := range files {
		if int64(len(f.GetContent())) == f.GetFile().GetSizeBytes() {
			continue
		}

		req := &granaryv1.DownloadFileRequest{Name: f.GetFile().GetName(), IncludePrivate: true}
		stream, err := s.Files.DownloadFile(ctx, req)
		if err != nil {
			return err
		}

		for err == nil {
			var piece *granaryv1.DownloadFileResponse
			piece, err = stream.Receive()
			f.Content = append(f.Content, piece.GetData()...)
		}
		_ = stream.Close() // it has ended
		if !errors.Is(err, io.EOF) {
			return err
		}
	}
	return nil
}

// notePerson says whom the server has meant. A server of release 0.8.0 does not tell.
func notePerson(out *output.Printer, p *granaryv1.EndUserIdentity) {
	if p.GetEmail() != "" {
		out.Notef("this is %s, known as %s", output.OneLine(p.GetDescription()),
			output.OneLine(strings.Join(p.GetIds(), ", ")))
	}
}

func newUserEraseCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "erase USER",
		Short: "Erase an end user's feedback, conversations and private files, with a receipt",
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
			if n := res.GetErasedFiles(); n > 0 {
				out.Notef("private files erased: %d", n)
			}
			notePerson(out, res.GetPerson())
		})
	})
	return cmd
}
