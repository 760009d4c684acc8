package doc

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/records"
	"granary.dev/granary/internal/records/importer"
)

type importOptions struct {
	importer.Options
	rule cmdutil.RuleFlags
}

// fileImport is one run of "granary doc import".
type fileImport struct {
	importOptions
	path, name string
	stdin      io.Reader

	out      *output.Printer
	bar      *output.ByteBar
	reported time.Time // of the last progress line
}

func newImportCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import KB FILE",
		Short: "Import each record of a JSONL, JSON, CSV or XLSX file as a document",
		Long: `Every field is searched, can be filtered by, and is returned with hits. The roles that you do not
name are inferred and shown. FILE may be compressed with gzip, or - for standard input.

Unchanged records are skipped, so import again to update or to resume. A bad record is reported with
its line, the others are imported, and the command exits with 1. A file that would overwrite the
records of a different table is rejected.`,
		Example: `  granary doc import shop products.csv --dry-run
  granary doc import tickets tickets.jsonl --id id --text subject,body --prune --wait
  granary doc import shop prices.csv --update-metadata`,
		Args: cmdutil.ExactArgs("KB", "FILE"),
	}
	var o importOptions
	o.flags(cmd.Flags())
	a.AddWideningFlag(cmd)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		im := &fileImport{importOptions: o, path: args[1], stdin: a.Env.Stdin, out: out, reported: time.Now()}
		return im.run(ctx, s, resource.KBName(args[0]))
	})
	return cmd
}

func (o *importOptions) flags(f *pflag.FlagSet) {
	f.StringSliceVar(&o.Roles.ID, "id", nil, "`fields` that identify a record")
	f.StringSliceVar(&o.Roles.Title, "title", nil, "`fields` for the display name")
	f.StringSliceVar(&o.Roles.Text, "text", nil, "`fields` to search (default: all)")
	f.StringSliceVar(&o.Roles.Date, "date", nil, "`field` with the record's own date")
	f.StringSliceVar(&o.Roles.Link, "link", nil, "`field` with the record's web address")
	f.StringSliceVar(&o.Roles.Access, "access", nil, "`field` with the allowed principals, or the id of a named rule")
	f.StringSliceVar(&o.Roles.Vector, "vector", nil, "`field` with the embedding, for an external model")
	f.StringSliceVar(&o.Roles.List, "list", nil, "`fields` with several values in one cell, such as tags")
	f.StringSliceVar(&o.Roles.Ignore, "ignore", nil, "`fields` to leave out")
	f.StringVar(&o.IDPrefix, "id-prefix", "", "`prefix` that keeps the ids apart from those of other files")
	f.StringVar(
		&o.Batch,
		"batch",
		"",
		"`id` under which the records are listed and pruned (default: the file's name and the id prefix)",
	)
	f.StringVar(
		&o.MediaType,
		"type",
		"",
		"media `type` of the text fields, which then are one text instead of a record's fields",
	)
	f.StringVar(&o.Encoding, "encoding", "", "character encoding (default: detected)")
	f.StringVar(&o.Sheet, "sheet", "", "`name` of the sheet (default: the first)")
	f.BoolVar(
		&o.Dialect.NoHeader,
		"no-header",
		false,
		"read the first row as a record, and name the fields column_1, column_2 and so on",
	)
	f.StringVar(
		&o.Dialect.DecimalSeparator,
		"decimal-separator",
		"",
		"`character` before the decimals: . or , (default: detected)",
	)
	f.StringVar(
		&o.Dialect.DateOrder,
		"date-order",
		"",
		"`order` in dates such as 01/02/27: dmy, mdy or ymd (default: detected)",
	)
	f.StringVar(
		&o.Dialect.JSONLayout,
		"json-layout",
		"",
		"`layout` of a file that is one JSON object: columns, keys or record (default: detected)",
	)
	f.BoolVar(&o.Prune, "prune", false, "delete the batch's documents that are no longer in the file")
	f.BoolVar(
		&o.Force,
		"force",
		false,
		"overwrite another table's records; prune even most of the batch, or despite failed records",
	)
	f.BoolVar(
		&o.UpdateMetadata,
		"update-metadata",
		false,
		"set the file's fields as metadata of existing documents, and keep the rest",
	)
	f.BoolVar(&o.DryRun, "dry-run", false, "show the fields and what the import would do, without changing anything")
	f.BoolVar(&o.Wait, "wait", false, "wait until all documents are processed; exit with 1 if any fails")
	o.rule.Add(f)
}

func (im *fileImport) run(ctx context.Context, s *cmdutil.Session, base string) (err error) {
	if im.Access, err = im.rule.Rule(); err != nil {
		return err
	}
	if !namesReaders(im.Access) && im.Roles.Access == nil && !im.UpdateMetadata && im.path != "-" {
		if err := checkStaysRestricted(
			ctx,
			s,
			base,
			im.path,
			kb.RootFolder,
			"imported records are in no folder",
		); err != nil {
			return err
		}
	}

	im.name = filepath.Base(im.path)
	if im.path == "-" {
		im.name = "stdin"
	}
	info, statErr := os.Stat(im.path)

	report, err := importer.Run(ctx, importer.Config{
		Options:  im.Options,
		KB:       base,
		Name:     im.name,
		IsStream: im.path == "-" || statErr == nil && !info.Mode().IsRegular(),
		Convert:  im.convert,
		API:      importAPI(s),
		Observer: im,
	})

	if e, ok := errors.AsType[*importer.Error](err); ok && e.IsUsage {
		err = cmdutil.Usagef("%s", e.Message)
	} else if ok {
		err = &cmdutil.Failure{Reason: e.Reason, Message: e.Message, Notes: e.Hints}
	}
	return im.finish(report, err)
}

func importAPI(s *cmdutil.Session) importer.API {
	retry := func(ctx context.Context, call func(context.Context) error) error {
		return s.Retry(ctx, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, s.Timeout)
			defer cancel()
			return call(ctx)
		})
	}
	return importer.API{Docs: s.Docs, KBs: s.KBs, Tenants: s.Tenants, Access: s.Access, Retry: retry, Sleep: s.Sleep}
}

// convert reads the file under a progress bar.
func (im *fileImport) convert(ctx context.Context, o records.Options, sink records.Sink) error {
	data, size, err := im.open(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = data.Close() }()

	im.bar = im.out.NewByteBar(output.OneLine(im.name), size, data)
	defer im.bar.Close()
	return records.Convert(ctx, o, im.bar, sink)
}

func (im *fileImport) open(ctx context.Context) (_ io.ReadCloser, size int64, _ error) {
	if im.path == "-" {
		return io.NopCloser(interruptibleReader{ctx, im.stdin}), 0, nil
	}
	info, err := os.Stat(im.path)
	if err != nil {
		return nil, 0, err
	}
	file, err := os.Open(im.path)
	return file, info.Size(), err
}

// interruptibleReader abandons a blocked read when its context is canceled.
type interruptibleReader struct {
	ctx context.Context
	in  io.Reader
}

// Read implements io.Reader.
func (r interruptibleReader) Read(p []byte) (int, error) {
	return cmdutil.Interruptible(r.ctx, func() (int, error) { return r.in.Read(p) })
}
