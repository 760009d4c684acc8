package cli

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const filesPrefix = "files/"

func (a *app) fileCommand() *cobra.Command {
	cmd := a.client(a.group(&cobra.Command{
		Use:   "file",
		Short: "Manage files shared between knowledge bases",
		Long: `Files belong to your tenant, not to a knowledge base. Attach a file to any number of knowledge bases
to make it searchable there. Its content is stored once and counts once toward the storage quota.`,
		Example: `  granary file add terms.pdf
  granary file attach handbook file-0199c1f2a3b47c5d8e6f708192a3b4c5`,
	}))
	cmd.AddCommand(a.fileAdd(), a.fileAttach(), a.fileList(), a.fileGet(), a.fileDownload(), a.fileDelete())
	return cmd
}

func (a *app) fileAdd() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "add PATH...",
		Short:   "Upload files and print their ids",
		Example: "  granary file add terms.pdf prices.xlsx --purpose assistants\n  granary file add draft.md --ttl 7d",
		Args:    minArgs("PATH"),
	}
	purpose := cmd.Flags().String("purpose", "", "label to filter the files by")
	ttl := cmd.Flags().String("ttl", "", "delete the files and their documents after this duration, such as 30d or 12h")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		var age time.Duration
		if *ttl != "" {
			var err error
			if age, err = parseAge(*ttl); err != nil {
				return usagef("--ttl: %s", err)
			}
		}
		for _, path := range args {
			spec := &granaryv1.FileSpec{DisplayName: filepath.Base(path), Purpose: *purpose, RequestId: requestID()}
			if age > 0 {
				spec.Expiration = &granaryv1.FileSpec_Ttl{Ttl: durationpb.New(age)}
			}
			var res *granaryv1.UploadFileResponse
			err := s.retry(ctx, func(ctx context.Context) (err error) {
				res, err = s.uploadFile(ctx, spec, path)
				return err
			})
			if err := out.show(res, err, func() { out.printf("%s %s\n", shortFile(res.GetFile().GetName()), sanitize(path)) }); err != nil {
				return err
			}
		}
		return nil
	})
	return cmd
}

func shortFile(name string) string { return strings.TrimPrefix(name, filesPrefix) }

// uploadFile streams a file to the server.
func (s *session) uploadFile(ctx context.Context, spec *granaryv1.FileSpec, path string) (*granaryv1.UploadFileResponse, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	// Ending ctx, on any return, abandons an unfinished stream: half a file is never taken for one.
	ctx, cancel := context.WithTimeout(ctx, s.timeout+time.Duration(info.Size()/slowestUpload)*time.Second)
	defer cancel()
	stream, err := s.files.UploadFile(ctx)
	if err != nil {
		return nil, err
	}
	err = sendParts(stream.Send, &granaryv1.UploadFileRequest{Part: &granaryv1.UploadFileRequest_Spec{Spec: spec}}, f, uploadPart,
		func(data []byte) *granaryv1.UploadFileRequest {
			return &granaryv1.UploadFileRequest{Part: &granaryv1.UploadFileRequest_Data{Data: data}}
		})
	if err != nil {
		return nil, err
	}
	return stream.CloseAndReceive()
}

func (a *app) fileAttach() *cobra.Command {
	return &cobra.Command{
		Use:   "attach KB FILE...",
		Short: "Attach files to a knowledge base as documents",
		Long: `Creates one document for each file, atomically: if one file is unavailable, none is attached. The
document has the file's id and is deleted with the file. Attaching a file again does not create a
duplicate.`,
		Example: "  granary file attach handbook file-0199c1f2a3b47c5d8e6f708192a3b4c5",
		Args:    minArgs("KB", "FILE"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			req := &granaryv1.BatchCreateDocumentsRequest{Parent: kbName(args[0]), RequestId: requestID()}
			for _, id := range args[1:] {
				req.Documents = append(req.Documents, &granaryv1.FileDocument{File: id})
			}
			res, err := callWithRetry(ctx, s, s.docs.BatchCreateDocuments, req)
			return out.show(res, err, func() { out.printf("%s\n", countsText(res.GetStateCounts())) })
		}),
	}
}

func (a *app) fileList() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List files, oldest first",
		Example: "  granary file list\n  granary file list --purpose assistants --json | jq -r '.files[].name'",
		Args:    cobra.NoArgs,
	}
	purpose := cmd.Flags().String("purpose", "", "filter by purpose")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, _ []string) error {
		all, err := listAll(ctx, s, s.files.ListFiles, &granaryv1.ListFilesRequest{PageSize: listPage, Purpose: *purpose})
		return out.show(all, err, func() {
			var rows [][]cell
			for _, f := range all.GetFiles() {
				rows = append(rows, cells(shortFile(f.GetName()), out.bytesText(f.GetSizeBytes()), stamp(f.GetCreateTime()), dash(stamp(f.GetExpireTime())), dash(f.GetPurpose()), f.GetDisplayName()))
			}
			out.list("no files", []string{"ID", "BYTES", "CREATED", "EXPIRES", "PURPOSE", "NAME"}, rows)
		})
	})
	return cmd
}

func (a *app) fileGet() *cobra.Command {
	return &cobra.Command{
		Use:     "get FILE",
		Short:   "Show a file's metadata",
		Example: "  granary file get file-0199c1f2a3b47c5d8e6f708192a3b4c5",
		Args:    exactArgs("FILE"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := call(ctx, s, s.files.GetFile, &granaryv1.GetFileRequest{Name: args[0]})
			f := res.GetFile()
			return out.show(res, err, func() {
				out.pairs(nil, [][2]string{{"id", shortFile(f.GetName())}, {"name", f.GetDisplayName()}, {"purpose", f.GetPurpose()}, {"type", f.GetMediaType()},
					{"bytes", out.bytesText(f.GetSizeBytes())}, {"sha256", f.GetSha256()}, {"created", stamp(f.GetCreateTime())}, {"created by", f.GetCreator()},
					{"expires", stamp(f.GetExpireTime())}})
			})
		}),
	}
}

func (a *app) fileDownload() *cobra.Command {
	return &cobra.Command{
		Use:     "download FILE",
		Short:   "Download a file to standard output",
		Example: "  granary file download file-0199c1f2a3b47c5d8e6f708192a3b4c5 > terms.pdf",
		Args:    exactArgs("FILE"),
		RunE: a.run(func(ctx context.Context, s *session, _ *output, args []string) error {
			stream, err := s.files.DownloadFile(ctx, &granaryv1.DownloadFileRequest{Name: args[0]})
			if err != nil {
				return err
			}
			var size, got int64
			err = receiveAll(stream, func(msg *granaryv1.DownloadFileResponse) error {
				n, err := a.env.Stdout.Write(msg.GetData())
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

func (a *app) fileDelete() *cobra.Command {
	return &cobra.Command{
		Use:     "delete FILE...",
		Short:   "Delete files and their documents in all knowledge bases",
		Example: "  granary file delete file-0199c1f2a3b47c5d8e6f708192a3b4c5",
		Args:    minArgs("FILE"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			for _, id := range args {
				req := &granaryv1.DeleteFileRequest{Name: id, RequestId: requestID()}
				res, err := callWithRetry(ctx, s, s.files.DeleteFile, req)
				if err := out.show(res, err, func() { out.printf("deleted %s\n", shortFile(sanitize(id))) }); err != nil {
					return err
				}
			}
			return nil
		}),
	}
}
