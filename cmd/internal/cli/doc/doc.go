// Package doc implements the commands that upload and manage documents: doc, draft, file and sync.
package doc

import (
	"cmp"
	"context"
	"fmt"
	"sort"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// chunkPage keeps a page of the longest chunks below 4 MiB, a common message limit of proxies.
	chunkPage = 200
	// textPart is the maximum number of text bytes that the server returns in one call.
	textPart = 1 << 20
)

// NewCmd returns the command "granary doc".
func NewCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:   "doc",
		Short: "Add, inspect and delete documents",
		Long:  `DOC is a document's id, or its display name if only one document has that name.`,
		Example: `  granary doc add handbook ./docs --wait
  granary doc list handbook --state failed`,
	}))
	cmd.AddCommand(
		newAddCmd(a),
		newImportCmd(a),
		newGetCmd(a),
		newListCmd(a),
		newDeleteCmd(a),
		newCancelCmd(a),
		newReprocessCmd(a),
		newChunksCmd(a),
		newTextCmd(a),
		newImageCmd(a),
		newPreviewCmd(a),
		newSetAccessCmd(a),
	)
	return cmd
}

func newGetCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "get KB DOC",
		Short:   "Show a document and its processing status",
		Example: "  granary doc get handbook leave.md-1f3870be\n  granary doc get handbook leave.md-1f3870be --json | jq .document.state",
		Args:    cmdutil.ExactArgs("KB", "DOC"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.WithDocument(
				ctx,
				s,
				args[0],
				args[1],
				func(name string) (*granaryv1.GetDocumentResponse, error) {
					return cmdutil.Call(ctx, s, s.Docs.GetDocument, &granaryv1.GetDocumentRequest{Name: name})
				},
			)
			return showDocument(out, res, res.GetDocument(), err)
		}),
	}
}

func newListCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list KB",
		Short: "List the documents in a knowledge base",
		Example: `  granary doc list handbook
  granary doc list handbook --state failed --state embedding
  granary doc list handbook --filter 'metadata.tags = "ops"' --sort 'metadata.year desc'`,
		Args: cmdutil.ExactArgs("KB"),
	}
	states := cmd.Flags().StringSlice("state", nil, "filter by `state` (repeatable)")
	filter := cmd.Flags().String("filter", "", "filter `expression` on document fields and metadata")
	folder := cmd.Flags().String("folder", "", "list only the documents in this `folder` and its subfolders")
	withWarnings := cmd.Flags().Bool("with-warnings", false, "list only documents with warnings, and show those")
	reader := cmd.Flags().String(
		"reader",
		"",
		"filter by the `state` after an upgrade: outdated, reprocessing or changed",
	)
	orderBy := cmd.Flags().String(
		"sort",
		"",
		"sort by this `field`: name, title, type, language, date, created, updated, size or metadata.KEY; append \" desc\" to reverse",
	)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		req := &granaryv1.ListDocumentsRequest{
			Parent:       resource.KBName(args[0]),
			PageSize:     cmdutil.PageSize,
			Filter:       *filter,
			OrderBy:      *orderBy,
			WithWarnings: *withWarnings,
		}
		for _, text := range *states {
			state, err := cmdutil.ParseEnumFlag[granaryv1.DocumentState]("--state", text)
			if err != nil {
				return err
			}
			req.States = append(req.States, state)
		}
		if *reader != "" {
			var err error
			if req.ReaderState, err = cmdutil.ParseEnumFlag[granaryv1.ReaderState]("--reader", *reader); err != nil {
				return err
			}
			if _, err := fetchReprocessingCost(ctx, s, args[0]); err != nil { // an earlier server would list all
				return err
			}
		}
		if cmd.Flags().Changed("folder") {
			var err error
			if req.Folder, err = s.ResolveFolder(ctx, args[0], *folder); err != nil {
				return err
			}
		}

		all, err := cmdutil.ListAll(ctx, s, s.Docs.ListDocuments, req)
		if warning := all.GetFilterWarning(); warning != "" { // scripts delete what they list
			out.Notef("warning: %s", output.OneLine(warning))
		}
		return out.Show(all, err, func() {
			out.NoteUnknownKeys(all.GetUnknownKeys())
			switch {
			case *withWarnings:
				printWarnings(out, all.GetDocuments())
			case *reader != "":
				printReaderStates(out, all.GetDocuments())
			default:
				printDocuments(out, all.GetDocuments())
			}
		})
	})
	return cmd
}

func printDocuments(o *output.Printer, docs []*granaryv1.Document) {
	var rows [][]output.Cell
	for _, d := range docs {
		rows = append(rows, []output.Cell{
			{
				Text:  resource.DocID(d.GetName()),
				Style: output.Plain,
			},
			{Text: fmt.Sprint(d.GetVersion()), Style: output.Plain},
			{Text: progressText(d), Style: output.StateStyle(d.GetState())},
			{Text: fmt.Sprint(d.GetChunkCount()), Style: output.Plain},
			{
				Text:  o.Size(d.GetSizeBytes()),
				Style: output.Plain,
			},
			{
				Text:  output.Time(d.GetUpdateTime()),
				Style: output.Dim,
			},
			{Text: d.GetDisplayName(), Style: output.Plain},
			{Text: output.ErrorText(d.GetError()), Style: output.Red},
		})
	}

	o.List("no documents", []string{"ID", "VERSION", "STATE", "CHUNKS", "BYTES", "UPDATED", "NAME", "ERROR"}, rows)
}

func printWarnings(o *output.Printer, docs []*granaryv1.Document) {
	var rows [][]output.Cell
	for _, d := range docs {
		for _, warning := range d.GetWarnings() {
			rows = append(rows, output.Cells(resource.DocID(d.GetName()), d.GetDisplayName(), warning))
		}
	}
	o.List("no documents with warnings", []string{"ID", "NAME", "WARNING"}, rows)
}

// progressText is a document's state, with the share of the stage that is done.
func progressText(d *granaryv1.Document) string {
	text := output.Enum(d.GetState())
	if p := d.GetProgress(); p > 0 && p < 1 && !resource.IsTerminal(d.GetState()) {
		text += fmt.Sprintf(" %.0f%%", p*100)
	}
	return text
}

// showDocument prints res as JSON, or its document d as text.
func showDocument(o *output.Printer, res proto.Message, d *granaryv1.Document, err error) error {
	return o.Show(res, err, func() { printDocument(o, d) })
}

func printDocument(o *output.Printer, d *granaryv1.Document) {
	searchable := "no"
	if v := d.GetSearchableVersion(); v > 0 {
		searchable = fmt.Sprintf("version %d", v)
	}
	if d.GetKeywordSearchable() {
		searchable += ", latest version by keyword search only"
	}

	var metadata []string
	for k, v := range d.GetMetadata() {
		metadata = append(metadata, k+"="+v)
	}
	sort.Strings(metadata)

	pages := ""
	if d.GetPages() > 0 {
		pages = fmt.Sprint(d.GetPages())
	}

	o.Pairs(map[string]output.Style{"state": output.StateStyle(d.GetState()), "error": output.Red}, [][2]string{
		{"name", d.GetName()},
		{"display name", d.GetDisplayName()},
		{"title", d.GetTitle()},
		{"version", fmt.Sprint(d.GetVersion())},
		{"state", progressText(d)},
		{"waiting", output.WaitText(d.GetWaitReason(), d.GetWaitUntil())},
		{"error", output.ErrorText(d.GetError())},
		{"searchable", searchable},
		{"text", readerStateText(d)},
		{"chunks", fmt.Sprintf("%d, %d with vectors", d.GetChunkCount(), d.GetEmbeddedChunkCount())},
		{"pages", pages},
		{"bytes", o.Size(d.GetSizeBytes())},
		{"date", output.Time(d.GetDocumentTime())},
		{"expires", output.Time(d.GetExpireTime())},
		{"type", d.GetMediaType()},
		{"language", d.GetLanguage()},
		{"source", d.GetSourceUrl()},
		{"archive", resource.DocID(d.GetArchive())},
		{"sha256", d.GetSha256()},
		{"folder", d.GetFolder()},
		{"restricted by", strings.Join(d.GetRestrictedBy(), ", ")},
		{"access rule", d.GetAccess().GetId()},
		{"metadata", strings.Join(metadata, ", ")},
		{"warnings", strings.Join(d.GetWarnings(), "; ")},
		{"attempts", fmt.Sprint(d.GetAttempts())},
		{"created", output.Time(d.GetCreateTime())},
		{"updated", output.Time(d.GetUpdateTime())},
		{"revision", fmt.Sprint(d.GetRevision())},
	})
}

func newCancelCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "cancel KB DOC",
		Short:   "Cancel the processing of a document",
		Example: "  granary doc cancel handbook big.pdf-9a0364b9",
		Args:    cmdutil.ExactArgs("KB", "DOC"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.WithDocument(
				ctx,
				s,
				args[0],
				args[1],
				func(name string) (*granaryv1.CancelDocumentResponse, error) {
					return cmdutil.Call(ctx, s, s.Docs.CancelDocument, &granaryv1.CancelDocumentRequest{
						Name:      name,
						RequestId: cmdutil.RequestID(),
					})
				},
			)
			return showDocument(out, res, res.GetDocument(), err)
		}),
	}
}

func newChunksCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "chunks KB DOC",
		Short:   "List a document's indexed chunks",
		Example: "  granary doc chunks handbook leave.md-1f3870be\n  granary doc chunks handbook leave.md-1f3870be --json | jq '.chunks | length'",
		Args:    cmdutil.ExactArgs("KB", "DOC"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			all, err := cmdutil.WithDocument(
				ctx,
				s,
				args[0],
				args[1],
				func(name string) (*granaryv1.ListChunksResponse, error) {
					return cmdutil.ListAll(ctx, s, s.Docs.ListChunks, &granaryv1.ListChunksRequest{
						Parent:   name,
						PageSize: chunkPage,
					})
				},
			)
			return out.Show(all, err, func() { printChunks(out, all.GetChunks()) })
		}),
	}
}

func printChunks(o *output.Printer, chunks []*granaryv1.Chunk) {
	if len(chunks) == 0 {
		o.Notef("no chunks")
		return
	}
	var rows [][]output.Cell
	for _, c := range chunks {

		rows = append(
			rows,
			output.Cells(
				fmt.Sprint(c.GetOrdinal()),
				output.PageOrTime(c.GetPage(), c.GetTime()),
				fmt.Sprintf("%d-%d", c.GetStart(), c.GetEnd()),
				output.Dash(c.GetLanguage()),
				output.YesNo(c.GetEmbedded()),
				output.Dash(strings.Join(c.GetHeadings(),
					" > ")),
				c.GetText(),
			),
		)
	}
	o.Table([]string{"CHUNK", "PAGE", "BYTES", "LANGUAGE", "VECTOR", "HEADING", "TEXT"}, rows)
}

func newTextCmd(a *cmdutil.App) *cobra.Command {
	var markdown bool
	cmd := &cobra.Command{
		Use:   "text KB DOC",
		Short: "Print the text extracted from a document",
		Long: `Prints the extracted text. The byte offsets of chunks and search hits refer to the plain text, not to
the output of --markdown.`,
		Example: `  granary doc text handbook leave.md-1f3870be | less
  granary doc text handbook report.pdf --markdown > report.md`,
		Args: cmdutil.ExactArgs("KB", "DOC"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			all, err := cmdutil.WithDocument(
				ctx,
				s,
				args[0],
				args[1],
				func(name string) (*granaryv1.GetDocumentTextResponse, error) {
					return readText(ctx, s, name, markdown)
				},
			)
			if err != nil {
				return err
			}
			return out.Show(all, nil, func() {
				if out.TTY {
					out.Printf("%s\n", output.Sanitize(all.GetText()))
					return
				}
				out.Printf("%s", all.GetText())
			})
		}),
	}
	cmd.Flags().BoolVar(&markdown, "markdown", false, "print Markdown with headings, lists and tables")
	return cmd
}

// readText reads a document's text in parts. It fails if the version changes in between.
func readText(
	ctx context.Context,
	s *cmdutil.Session,
	name string,
	markdown bool,
) (*granaryv1.GetDocumentTextResponse, error) {
	all := &granaryv1.GetDocumentTextResponse{}
	req := &granaryv1.GetDocumentTextRequest{Name: name, MaxBytes: textPart}
	if markdown {
		req.Format = granaryv1.TextFormat_TEXT_FORMAT_MARKDOWN
	}

	var text strings.Builder
	for {
		part, err := cmdutil.Call(ctx, s, s.Docs.GetDocumentText, req)
		if err != nil {
			return nil, err
		}
		if req.GetOffset() > 0 && part.GetVersion() != all.GetVersion() {
			return nil, &cmdutil.Failure{Message: "the document changed while it was being read; run the command again"}
		}
		if part.GetFormat() != req.GetFormat() {
			return nil, &cmdutil.Failure{Message: "the server does not support --markdown; upgrade it"}
		}
		all.Version, all.TotalBytes, all.Format = part.GetVersion(), part.GetTotalBytes(), part.GetFormat()
		text.WriteString(part.GetText())
		req.Offset += int64(len(part.GetText()))
		if markdown { // earlier servers send no next offset for plain text
			req.Offset = cmp.Or(part.GetNextOffset(), part.GetTotalBytes())
		}
		if part.GetText() == "" && !markdown || req.GetOffset() >= part.GetTotalBytes() {
			all.Text = text.String()
			return all, nil
		}
	}
}

func newSetAccessCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set-access KB DOC",
		Short: "Replace, edit or remove the access rule of a document",
		Long:  `The change applies immediately, a narrower rule also to previous versions. The document is not reprocessed.`,
		Example: `  granary doc set-access handbook salaries.md --allow group:hr --deny user:u42
  granary doc set-access handbook salaries.md --add-deny user:u43
  granary doc set-access handbook salaries.md --none`,
		Args: cmdutil.ExactArgs("KB", "DOC"),
	}
	var flags cmdutil.RuleFlags
	flags.Add(cmd.Flags())
	none := cmd.Flags().Bool("none", false,
		"remove the document's own rule; those of its folders and its connector still apply")
	editFlags := cmdutil.AddRuleEditFlags(cmd.Flags())
	a.AddWideningFlag(cmd)
	dryRun := cmdutil.AddAccessDryRunFlag(cmd.Flags())
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		rule, err := flags.Rule()
		if err != nil {
			return err
		}

		edit, err := editFlags.Edit(s, rule != nil || *none)
		if err != nil {
			return err
		}

		field := "access"
		if edit != nil {
			field = "access_edit"
		} else if *none == (rule != nil) {
			return cmdutil.Usagef("specify either a rule (--allow, --require, --deny or --rule) or --none, " +
				"or an edit such as --add-deny")
		}

		if *dryRun {
			preview := func(name string) (*granaryv1.PreviewAccessChangeResponse, error) {
				return s.PreviewAccess(ctx, cmdutil.DocumentPreview(args[0], name, rule, edit))
			}
			res, err := cmdutil.WithDocument(ctx, s, args[0], args[1], preview)
			return out.ShowAccessPreview(res, err)
		}

		res, err := cmdutil.WithDocument(
			ctx,
			s,
			args[0],
			args[1],
			func(name string) (*granaryv1.UpdateDocumentResponse, error) {
				return cmdutil.Call(ctx, s, s.Docs.UpdateDocument, &granaryv1.UpdateDocumentRequest{
					Document:   &granaryv1.Document{Name: name, Access: rule},
					UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{field}},
					AccessEdit: edit,
					RequestId:  cmdutil.RequestID(),
				})
			},
		)
		defer out.NoteEffect(res.GetEffect())
		return showDocument(out, res, res.GetDocument(), err)
	})
	return cmd
}
