package search

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewSuggestCmd returns the command "granary suggest".
func NewSuggestCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(&cobra.Command{
		Use:     "suggest KB TEXT...",
		Short:   "Autocomplete a query from titles, names and headings",
		Example: `  granary suggest handbook parental le`,
		Args:    cmdutil.MinArgs("KB", "TEXT"),
	})
	req := &granaryv1.SuggestRequest{}
	cmd.Flags().StringVar(&req.Filter, "filter", "", "filter `expression` on document fields and metadata")
	cmd.Flags().Int32Var(&req.Limit, "limit", 8, "maximum number of suggestions, up to 50")
	user := cmdutil.AddEndUser(cmd.Flags(), "as-", cmdutil.AsUserUsage)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		req.KnowledgeBase, req.Query, req.AsUser = resource.KBName(args[0]), strings.Join(args[1:], " "), user()
		res, err := cmdutil.Call(ctx, s, s.Search.Suggest, req)
		return out.Show(res, err, func() { printSuggestions(out, res.GetSuggestions()) })
	})
	return cmd
}

func printSuggestions(o *output.Printer, list []*granaryv1.Suggestion) {
	var rows [][]output.Cell
	for _, s := range list {
		rows = append(
			rows,
			output.Cells(output.FlagName(output.Enum(s.GetKind())), resource.DocID(s.GetDocument()), s.GetText()),
		)
	}
	o.List("no suggestions", []string{"KIND", "DOCUMENT", "TEXT"}, rows)
}

// NewFacetsCmd returns the command "granary facets".
func NewFacetsCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(&cobra.Command{
		Use:   "facets KB [FIELD...]",
		Short: "Count documents by type, language and metadata value",
		Long:  `FIELD is type, language, date or metadata.KEY. Without one, the command shows which keys and values exist.`,
		Example: `  granary facets handbook
  granary facets handbook metadata.tags --filter 'language = "en"' --limit 50
  granary facets handbook type metadata.team --query "parental leave"`,
		Args: cmdutil.MinArgs("KB"),
	})
	req := &granaryv1.ListFacetsRequest{}
	cmd.Flags().StringVar(&req.Filter, "filter", "", "filter `expression` on document fields and metadata")
	cmd.Flags().StringVar(&req.Query, "query", "", "count only the documents that match this search")
	cmd.Flags().StringVar(&req.ValuePrefix, "prefix", "", "show only values with a word that starts with this `text`")
	cmd.Flags().Int32Var(&req.MaxValues, "limit", 10, "maximum number of values per field, up to 1000")
	user := cmdutil.AddEndUser(cmd.Flags(), "as-", cmdutil.AsUserUsage)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		req.KnowledgeBase, req.Fields, req.AsUser = resource.KBName(args[0]), args[1:], user()
		res, err := cmdutil.Call(ctx, s, s.Search.ListFacets, req)
		return out.Show(res, err, func() { printFacets(out, res) })
	})
	return cmd
}

func printFacets(o *output.Printer, res *granaryv1.ListFacetsResponse) {
	o.Notef("counted %s", output.Plural(int(res.GetDocumentCount()), "document"))
	if res.GetPartial() {
		o.Notef("note: only the best matches are counted, so there may be more")
	}
	if res.GetMoreFields() {
		o.Notef("note: only the most frequent metadata keys are shown")
	}
	o.NoteUnknownKeys(res.GetUnknownKeys())
	printFacetValues(o, res.GetFacets(), "DOCUMENTS", "--limit")
}
