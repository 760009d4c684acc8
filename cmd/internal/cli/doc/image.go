package doc

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newImageCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "image KB DOC",
		Short: "Save a page or a figure of a document as an image",
		Long: `Saves a figure, or a page of a PDF or image file. Search results and citations show the ids of figures.
The server chooses the format: PNG for text and drawings, and JPEG for photos.`,
		Example: `  granary doc image handbook manual.pdf --page 3
  granary doc image handbook manual.pdf --figure p3-1200-800-8800-4500 --out wiring.png`,
		Args: cmdutil.ExactArgs("KB", "DOC"),
	}

	req := &granaryv1.GetImageRequest{}
	f := cmd.Flags()
	f.Int32Var(&req.Page, "page", 0, "`number` of the page, starting at 1")
	f.StringVar(&req.FigureId, "figure", "", "`id` of the figure")
	f.Int32Var(&req.MaxSize, "size", 0, "maximum width and height in `pixels`, up to 4096 (default 1568)")
	f.Int64Var(&req.Version, "version", 0, "`number` of the document's version (default: the searchable one)")
	file := f.String(
		"out",
		"",
		"`file` to write, or - for standard output (default: page-N or figure-ID, with the format's extension)",
	)

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		if (req.GetPage() == 0) == (req.GetFigureId() == "") {
			return cmdutil.Usagef("specify either --page or --figure")
		}

		res, err := cmdutil.WithDocument(
			ctx,
			s,
			args[0],
			args[1],
			func(name string) (*granaryv1.GetImageResponse, error) {
				req.Name = name
				return cmdutil.Call(ctx, s, s.Docs.GetImage, req)
			},
		)
		if err != nil {
			return err
		}
		if *file == "-" {
			_, err := a.Env.Stdout.Write(res.GetData())
			return err
		}

		path, err := saveImage(*file, req, res)
		res.Data = nil // it is in the file
		return out.Show(res, err, func() {
			out.Printf(
				"saved %s (%s, %d × %d)\n",
				path,
				output.Sanitize(res.GetMediaType()),
				res.GetWidth(),
				res.GetHeight(),
			)
		})
	})
	return cmd
}

// saveImage writes an image, and returns its path. Without a path, it chooses one and replaces no file.
func saveImage(path string, req *granaryv1.GetImageRequest, res *granaryv1.GetImageResponse) (string, error) {
	flags := os.O_WRONLY | os.O_CREATE | os.O_TRUNC
	if path == "" {
		path = defaultImageName(req, res.GetMediaType())
		flags |= os.O_EXCL
	}

	f, err := os.OpenFile(path, flags, 0o600)
	if errors.Is(err, os.ErrExist) {
		return "", &cmdutil.Failure{Message: path + " exists; name the file with --out"}
	}
	if err != nil {
		return "", err
	}
	_, err = f.Write(res.GetData())
	return path, errors.Join(err, f.Close())
}

func defaultImageName(req *granaryv1.GetImageRequest, mediaType string) string {
	extension := ".png"
	if mediaType == "image/jpeg" {
		extension = ".jpg"
	}
	if req.GetFigureId() != "" {
		return "figure-" + req.GetFigureId() + extension
	}
	return fmt.Sprint("page-", req.GetPage(), extension)
}
