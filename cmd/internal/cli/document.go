package cli

import (
	"cmp"
	"context"
	"fmt"
	"sort"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// chunkPage keeps an answer of the longest chunks below the 4 MiB that
	// proxies commonly allow a message.
	chunkPage = 200
	// textPart is the most text the server gives at once.
	textPart = 1 << 20
)

func (a *app) docCommand() *cobra.Command {
	cmd := a.client(a.group(&cobra.Command{
		Use:   "doc",
		Short: "Add, inspect and delete documents",
		Long:  `DOC is a document's id, or its display name if only one document has that name.`,
		Example: `  granary doc add handbook ./docs --wait
  granary doc list handbook --state failed`,
	}))
	cmd.AddCommand(a.docAdd(), a.docGet(), a.docList(), a.docDelete(), a.docCancel(), a.docReprocess(), a.docRestore(),
		a.docChunks(), a.docText(), a.docPreview(), a.docSetAccess(), a.docExplainAccess())
	return cmd
}

func (a *app) docGet() *cobra.Command {
	return &cobra.Command{
		Use:     "get KB DOC",
		Short:   "Show a document and its processing status",
		Example: "  granary doc get handbook leave.md-1f3870be\n  granary doc get handbook leave.md-1f3870be --json | jq .document.state",
		Args:    exactArgs("KB", "DOC"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := named(ctx, s, args[0], args[1], func(name string) (*granaryv1.GetDocumentResponse, error) {
				return call(ctx, s, s.docs.GetDocument, &granaryv1.GetDocumentRequest{Name: name})
			})
			return out.documentOf(res, res.GetDocument(), err)
		}),
	}
}

func (a *app) docList() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list KB",
		Short: "List the documents in a knowledge base",
		Example: `  granary doc list handbook
  granary doc list handbook --state failed --state embedding
  granary doc list handbook --filter 'metadata.tags = "ops"' --sort 'metadata.year desc'`,
		Args: exactArgs("KB"),
	}
	states := cmd.Flags().StringSlice("state", nil, "filter by `state` (repeatable)")
	filter := cmd.Flags().String("filter", "", "filter `expression` on document fields and metadata")
	orderBy := cmd.Flags().String("sort", "", "sort by this `field`: name, title, type, language, created, updated, size or metadata.KEY; append \" desc\" to reverse")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		req := &granaryv1.ListDocumentsRequest{Parent: kbName(args[0]), PageSize: listPage, Filter: *filter, OrderBy: *orderBy}
		for _, text := range *states {
			state, err := parseEnumFlag[granaryv1.DocumentState]("--state", text)
			if err != nil {
				return err
			}
			req.States = append(req.States, state)
		}
		all, err := listAll(ctx, s, s.docs.ListDocuments, req)
		return out.show(all, err, func() { out.documents(all.GetDocuments()) })
	})
	return cmd
}

func (o *output) documents(docs []*granaryv1.Document) {
	var rows [][]cell
	for _, d := range docs {
		rows = append(rows, []cell{
			{shortDoc(d.GetName()), plain}, {fmt.Sprint(d.GetVersion()), plain}, {progressText(d), stateStyle(d.GetState())},
			{fmt.Sprint(d.GetChunkCount()), plain}, {o.bytesText(d.GetSizeBytes()), plain},
			{stamp(d.GetUpdateTime()), dim}, {d.GetDisplayName(), plain}, {errorText(d.GetError()), red},
		})
	}
	o.list("no documents", []string{"ID", "VERSION", "STATE", "CHUNKS", "BYTES", "UPDATED", "NAME", "ERROR"}, rows)
}

// progressText is a document's state, with the share of the stage that is done.
func progressText(d *granaryv1.Document) string {
	text := enumText(d.GetState())
	if p := d.GetProgress(); p > 0 && p < 1 && !terminal(d.GetState()) {
		text += fmt.Sprintf(" %.0f%%", p*100)
	}
	return text
}

// documentOf prints res, an answer about d.
func (o *output) documentOf(res proto.Message, d *granaryv1.Document, err error) error {
	return o.show(res, err, func() { o.document(d) })
}

// document prints all there is to say about one.
func (o *output) document(d *granaryv1.Document) {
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
	o.pairs(map[string]style{"state": stateStyle(d.GetState()), "error": red}, [][2]string{
		{"name", d.GetName()},
		{"display name", d.GetDisplayName()},
		{"title", d.GetTitle()},
		{"version", fmt.Sprint(d.GetVersion())},
		{"state", progressText(d)},
		{"waiting", waitText(d.GetWaitReason(), d.GetWaitUntil())},
		{"error", errorText(d.GetError())},
		{"searchable", searchable},
		{"chunks", fmt.Sprintf("%d, %d with vectors", d.GetChunkCount(), d.GetEmbeddedChunkCount())},
		{"pages", pages},
		{"bytes", o.bytesText(d.GetSizeBytes())},
		{"date", stamp(d.GetDocumentTime())},
		{"expires", stamp(d.GetExpireTime())},
		{"type", d.GetMediaType()},
		{"language", d.GetLanguage()},
		{"source", d.GetSourceUrl()},
		{"archive", shortDoc(d.GetArchive())},
		{"sha256", d.GetSha256()},
		{"access rule", d.GetAccess().GetId()},
		{"metadata", strings.Join(metadata, ", ")},
		{"warnings", strings.Join(d.GetWarnings(), "; ")},
		{"attempts", fmt.Sprint(d.GetAttempts())},
		{"created", stamp(d.GetCreateTime())},
		{"updated", stamp(d.GetUpdateTime())},
		{"revision", fmt.Sprint(d.GetRevision())},
	})
}

func (a *app) docDelete() *cobra.Command {
	return &cobra.Command{
		Use:     "delete KB DOC...",
		Short:   "Delete documents and remove them from search results",
		Example: "  granary doc delete handbook leave.md-1f3870be",
		Args:    minArgs("KB", "DOC"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			failed := 0
			for _, arg := range args[1:] {
				res, err := named(ctx, s, args[0], arg, func(name string) (*emptypb.Empty, error) {
					return call(ctx, s, s.docs.DeleteDocument, &granaryv1.DeleteDocumentRequest{Name: name, RequestId: requestID()})
				})
				if err != nil {
					if len(args) == 2 || ctx.Err() != nil {
						return err
					}
					failed++
					printFailure(out.err, "failed "+oneLine(arg)+": ", s.explain(ctx, err))
					continue
				}
				if err := out.show(res, nil, func() { out.printf("deleted %s\n", shortDoc(arg)) }); err != nil {
					return err
				}
			}
			if failed > 0 {
				return &failure{message: fmt.Sprintf("%d of %d documents were not deleted", failed, len(args)-1)}
			}
			return nil
		}),
	}
}

func (a *app) docCancel() *cobra.Command {
	return &cobra.Command{
		Use:     "cancel KB DOC",
		Short:   "Cancel the processing of a document",
		Example: "  granary doc cancel handbook big.pdf-9a0364b9",
		Args:    exactArgs("KB", "DOC"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := named(ctx, s, args[0], args[1], func(name string) (*granaryv1.CancelDocumentResponse, error) {
				return call(ctx, s, s.docs.CancelDocument, &granaryv1.CancelDocumentRequest{Name: name, RequestId: requestID()})
			})
			return out.documentOf(res, res.GetDocument(), err)
		}),
	}
}

func (a *app) docReprocess() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "reprocess KB DOC",
		Short: "Reprocess a document from its stored source",
		Long: `Processes the document again with the current settings, as a new version. The existing version stays
searchable until the new one is ready.`,
		Example: "  granary doc reprocess handbook leave.md-1f3870be\n  granary doc reprocess handbook leave.md-1f3870be --target-words 80",
		Args:    exactArgs("KB", "DOC"),
	}
	set := addSettings(cmd, "chunking.")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		res, err := named(ctx, s, args[0], args[1], func(name string) (*granaryv1.ReprocessDocumentResponse, error) {
			return call(ctx, s, s.docs.ReprocessDocument, &granaryv1.ReprocessDocumentRequest{
				Name: name, Chunking: set.config.GetChunking(), RequestId: requestID(),
			})
		})
		return out.documentOf(res, res.GetDocument(), err)
	})
	return cmd
}

func (a *app) docChunks() *cobra.Command {
	return &cobra.Command{
		Use:     "chunks KB DOC",
		Short:   "List a document's indexed chunks",
		Example: "  granary doc chunks handbook leave.md-1f3870be\n  granary doc chunks handbook leave.md-1f3870be --json | jq '.chunks | length'",
		Args:    exactArgs("KB", "DOC"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			all, err := named(ctx, s, args[0], args[1], func(name string) (*granaryv1.ListChunksResponse, error) {
				return listAll(ctx, s, s.docs.ListChunks, &granaryv1.ListChunksRequest{Parent: name, PageSize: chunkPage})
			})
			return out.show(all, err, func() { out.chunks(all.GetChunks()) })
		}),
	}
}

func (o *output) chunks(chunks []*granaryv1.Chunk) {
	if len(chunks) == 0 {
		o.notef("no chunks")
		return
	}
	var rows [][]cell
	for _, c := range chunks {

		rows = append(rows, cells(fmt.Sprint(c.GetOrdinal()), dashZero(c.GetPage()), fmt.Sprintf("%d-%d", c.GetStart(), c.GetEnd()),
			dash(c.GetLanguage()), yesNo(c.GetEmbedded()), dash(strings.Join(c.GetHeadings(), " > ")), c.GetText()))
	}
	o.table([]string{"CHUNK", "PAGE", "BYTES", "LANGUAGE", "VECTOR", "HEADING", "TEXT"}, rows)
}

func (a *app) docText() *cobra.Command {
	var markdown bool
	cmd := &cobra.Command{
		Use:   "text KB DOC",
		Short: "Print the text extracted from a document",
		Long: `Prints the extracted text. The byte offsets of chunks and search hits refer to the plain text, not to
the output of --markdown.`,
		Example: `  granary doc text handbook leave.md-1f3870be | less
  granary doc text handbook report.pdf --markdown > report.md`,
		Args: exactArgs("KB", "DOC"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			all, err := named(ctx, s, args[0], args[1], func(name string) (*granaryv1.GetDocumentTextResponse, error) {
				return s.text(ctx, name, markdown)
			})
			if err != nil {
				return err
			}
			return out.show(all, nil, func() {
				if out.tty {
					out.printf("%s\n", sanitize(all.GetText()))
					return
				}
				out.printf("%s", all.GetText())
			})
		}),
	}
	cmd.Flags().BoolVar(&markdown, "markdown", false, "print Markdown with headings, lists and tables")
	return cmd
}

// text reads all of a document's text.
func (s *session) text(ctx context.Context, name string, markdown bool) (*granaryv1.GetDocumentTextResponse, error) {
	all := &granaryv1.GetDocumentTextResponse{}
	req := &granaryv1.GetDocumentTextRequest{Name: name, MaxBytes: textPart}
	if markdown {
		req.Format = granaryv1.TextFormat_TEXT_FORMAT_MARKDOWN
	}
	var text strings.Builder
	for {
		part, err := call(ctx, s, s.docs.GetDocumentText, req)
		if err != nil {
			return nil, err
		}
		if req.GetOffset() > 0 && part.GetVersion() != all.GetVersion() {
			return nil, &failure{message: "the document changed while it was being read; run the command again"}
		}
		if part.GetFormat() != req.GetFormat() {
			return nil, &failure{message: "the server does not support --markdown; upgrade it"}
		}
		all.Version, all.TotalBytes, all.Format = part.GetVersion(), part.GetTotalBytes(), part.GetFormat()
		text.WriteString(part.GetText())
		if req.Offset += int64(len(part.GetText())); markdown { // earlier servers send no next offset for plain text
			req.Offset = cmp.Or(part.GetNextOffset(), part.GetTotalBytes())
		}
		if part.GetText() == "" && !markdown || req.GetOffset() >= part.GetTotalBytes() {
			all.Text = text.String()
			return all, nil
		}
	}
}
