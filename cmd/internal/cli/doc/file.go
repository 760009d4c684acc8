package doc

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const filesPrefix = "files/"

// NewFileCmd returns the command "granary file".
func NewFileCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:   "file",
		Short: "Manage files shared between knowledge bases",
		Long: `Files belong to your tenant, not to a knowledge base. Attach a file to any number of knowledge bases
to make it searchable there. Its content is stored once and counts once toward the storage quota.`,
		Example: `  granary file add terms.pdf
  granary file attach handbook file-0199c1f2a3b47c5d8e6f708192a3b4c5`,
	}))
	cmd.AddCommand(
		newFileAddCmd(a),
		newFileAttachCmd(a),
		newFileListCmd(a),
		newFileGetCmd(a),
		newFileDownloadCmd(a),
		newFileDeleteCmd(a),
	)
	return cmd
}

func newFileAddCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "add PATH...",
		Short:   "Upload files and print their ids",
		Example: "  granary file add terms.pdf prices.xlsx --purpose assistants\n  granary file add draft.md --ttl 7d",
		Args:    cmdutil.MinArgs("PATH"),
	}
	purpose := cmd.Flags().String("purpose", "", "label to filter by; user_data makes a member's file private")
	ttl := cmd.Flags().String("ttl", "", "delete the files and their documents after this duration, such as 30d or 12h")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		var age time.Duration
		if *ttl != "" {
			var err error
			if age, err = cmdutil.ParseDuration(*ttl); err != nil {
				return cmdutil.Usagef("--ttl: %s", err)
			}
		}
		for _, path := range args {
			spec := &granaryv1.FileSpec{
				DisplayName: filepath.Base(path),
				Purpose:     *purpose,
				RequestId:   cmdutil.RequestID(),
			}
			if age > 0 {
				spec.Expiration = &granaryv1.FileSpec_Ttl{Ttl: durationpb.New(age)}
			}
			var res *granaryv1.UploadFileResponse
			err := s.Retry(ctx, func(ctx context.Context) (err error) {
				res, err = uploadFile(ctx, s, spec, path)
				return err
			})
			if err := out.Show(res, err, func() {
				out.Printf("%s %s\n",
					shortFile(res.GetFile().GetName()), output.Sanitize(path))
			}); err != nil {
				return err
			}
		}
		return nil
	})
	return cmd
}

func shortFile(name string) string { return strings.TrimPrefix(name, filesPrefix) }

// uploadFile streams a file to the server.
func uploadFile(
	ctx context.Context,
	s *cmdutil.Session,
	spec *granaryv1.FileSpec,
	path string,
) (*granaryv1.UploadFileResponse, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()

	info, err := f.Stat()
	if err != nil {
		return nil, err
	}

	// Canceling ctx on return aborts an unfinished stream, so the server never accepts a partial file.
	ctx, cancel := context.WithTimeout(ctx, s.Timeout+time.Duration(info.Size()/minUploadRate)*time.Second)
	defer cancel()

	return cmdutil.Upload(
		ctx,
		s.Files.UploadFile,
		&granaryv1.UploadFileRequest{Part: &granaryv1.UploadFileRequest_Spec{Spec: spec}},
		f,
		uploadPart,
		func(data []byte) *granaryv1.UploadFileRequest {
			return &granaryv1.UploadFileRequest{Part: &granaryv1.UploadFileRequest_Data{Data: data}}
		},
	)
}

func newFileAttachCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "attach KB FILE...",
		Short: "Attach files to a knowledge base as documents",
		Long: `Creates one document for each file, atomically: if one file is unavailable, none is attached. The
document has the file's id and is deleted with the file. Attaching a file again does not create a
duplicate.`,
		Example: "  granary file attach handbook file-0199c1f2a3b47c5d8e6f708192a3b4c5",
		Args:    cmdutil.MinArgs("KB", "FILE"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			req := &granaryv1.BatchCreateDocumentsRequest{
				Parent:    resource.KBName(args[0]),
				RequestId: cmdutil.RequestID(),
			}
			for _, id := range args[1:] {
				req.Documents = append(req.Documents, &granaryv1.FileDocument{File: id})
			}
			res, err := cmdutil.CallWithRetry(ctx, s, s.Docs.BatchCreateDocuments, req)
			return out.Show(res, err, func() { out.Printf("%s\n", output.CountsText(res.GetStateCounts())) })
		}),
	}
}

func newFileListCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List files, oldest first",
		Example: "  granary file list\n  granary file list --purpose assistants --json | jq -r '.files[].name'",
		Args:    cobra.NoArgs,
	}
	purpose := cmd.Flags().String("purpose", "", "filter by purpose")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		all, err := cmdutil.ListAll(ctx, s, s.Files.ListFiles, &granaryv1.ListFilesRequest{
			PageSize: cmdutil.PageSize,
			Purpose:  *purpose,
		})
		return out.Show(all, err, func() {
			var rows [][]output.Cell
			for _, f := range all.GetFiles() {
				rows = append(
					rows,
					output.Cells(
						shortFile(f.GetName()),
						out.Size(f.GetSizeBytes()),
						output.Time(f.GetCreateTime()),
						output.Dash(output.Time(f.GetExpireTime())),
						output.Dash(f.GetPurpose()),
						f.GetDisplayName(),
					),
				)
			}
			out.List("no files", []string{"ID", "BYTES", "CREATED", "EXPIRES", "PURPOSE", "NAME"}, rows)
		})
	})
	return cmd
}

func newFileGetCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "get FILE",
		Short:   "Show a file's metadata",
		Example: "  granary file get file-0199c1f2a3b47c5d8e6f708192a3b4c5",
		Args:    cmdutil.ExactArgs("FILE"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(ctx, s, s.Files.GetFile, &granaryv1.GetFileRequest{Name: args[0]})
			f := res.GetFile()
			return out.Show(res, err, func() {
				out.Pairs(
					nil,
					[][2]string{
						{"id", shortFile(f.GetName())},
						{"name", f.GetDisplayName()},
						{"purpose", f.GetPurpose()},
						{"type", f.GetMediaType()},
						{
							"bytes",
							out.Size(f.GetSizeBytes()),
						},
						{"sha256", f.GetSha256()},
						{"created", output.Time(f.GetCreateTime())},
						{"created by", f.GetCreator()},
						{"expires", output.Time(f.GetExpireTime())},
					},
				)
			})
		}),
	}
}

func newFileDownloadCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "download FILE",
		Short:   "Download a file to standard output",
		Example: "  granary file download file-0199c1f2a3b47c5d8e6f708192a3b4c5 > terms.pdf",
		Args:    cmdutil.ExactArgs("FILE"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, _ *output.Printer, args []string) error {
			stream, err := s.Files.DownloadFile(ctx, &granaryv1.DownloadFileRequest{Name: args[0]})
			if err != nil {
				return err
			}
			var size, got int64
			err = cmdutil.ReceiveAll(stream, func(msg *granaryv1.DownloadFileResponse) error {
				n, err := a.Env.Stdout.Write(msg.GetData())
				size, got = size+msg.GetFile().GetSizeBytes(), got+int64(n)
				return err
			})
			if err == nil && got != size {
				err = fmt.Errorf("the download is incomplete (%d of %d bytes); run the command again", got, size)
			}
			return err
		}),
	}
}

func newFileDeleteCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "delete FILE...",
		Short:   "Delete files and their documents in all knowledge bases",
		Example: "  granary file delete file-0199c1f2a3b47c5d8e6f708192a3b4c5",
		Args:    cmdutil.MinArgs("FILE"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			for _, id := range args {
				req := &granaryv1.DeleteFileRequest{Name: id, RequestId: cmdutil.RequestID()}
				res, err := cmdutil.CallWithRetry(ctx, s, s.Files.DeleteFile, req)
				if err := out.Show(res, err, func() {
					out.Printf("deleted %s\n",
						shortFile(output.Sanitize(id)))
				}); err != nil {
					return err
				}
			}
			return nil
		}),
	}
}
