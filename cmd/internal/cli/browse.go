package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const asUserUsage = "whose document permissions apply; requires the permission to see all documents"

func (a *app) suggestCommand() *cobra.Command {
	cmd := a.client(&cobra.Command{
		Use:     "suggest KB TEXT...",
		Short:   "Autocomplete a query from titles, names and headings",
		Example: `  granary suggest handbook parental le`,
		Args:    minArgs("KB", "TEXT"),
	})
	req := &granaryv1.SuggestRequest{}
	cmd.Flags().StringVar(&req.Filter, "filter", "", "filter `expression` on document fields and metadata")
	cmd.Flags().Int32Var(&req.Limit, "limit", 8, "maximum number of suggestions, up to 50")
	user := addEndUser(cmd.Flags(), "as-", asUserUsage)
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		req.KnowledgeBase, req.Query, req.AsUser = kbName(args[0]), strings.Join(args[1:], " "), user()
		res, err := call(ctx, s, s.search.Suggest, req)
		return out.show(res, err, func() { out.suggestions(res.GetSuggestions()) })
	})
	return cmd
}

func (o *output) suggestions(list []*granaryv1.Suggestion) {
	var rows [][]cell
	for _, s := range list {
		rows = append(rows, cells(flagName(enumText(s.GetKind())), shortDoc(s.GetDocument()), s.GetText()))
	}
	o.list("no suggestions", []string{"KIND", "DOCUMENT", "TEXT"}, rows)
}

func (a *app) facetsCommand() *cobra.Command {
	cmd := a.client(&cobra.Command{
		Use:   "facets KB [FIELD...]",
		Short: "Count documents by type, language and metadata value",
		Long:  `FIELD is type, language or metadata.KEY. Without one, the command shows which keys and values exist.`,
		Example: `  granary facets handbook
  granary facets handbook metadata.tags --filter 'language = "en"' --limit 50
  granary facets handbook type metadata.team --query "parental leave"`,
		Args: minArgs("KB"),
	})
	req := &granaryv1.ListFacetsRequest{}
	cmd.Flags().StringVar(&req.Filter, "filter", "", "filter `expression` on document fields and metadata")
	cmd.Flags().StringVar(&req.Query, "query", "", "count only the documents of this search's 100 best hits")
	cmd.Flags().StringVar(&req.ValuePrefix, "prefix", "", "show only values that start with this `text`")
	cmd.Flags().Int32Var(&req.MaxValues, "limit", 10, "maximum number of values per field, up to 1000")
	user := addEndUser(cmd.Flags(), "as-", asUserUsage)
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		req.KnowledgeBase, req.Fields, req.AsUser = kbName(args[0]), args[1:], user()
		res, err := call(ctx, s, s.search.ListFacets, req)
		return out.show(res, err, func() { out.facets(res) })
	})
	return cmd
}

func (o *output) facets(res *granaryv1.ListFacetsResponse) {
	o.notef("counted %s", plural(int(res.GetDocumentCount()), "document"))
	if res.GetMoreFields() {
		o.notef("note: only the most frequent metadata keys are shown")
	}
	var rows [][]cell
	for _, f := range res.GetFacets() {
		for _, v := range f.GetValues() {
			rows = append(rows, cells(f.GetField(), fmt.Sprint(v.GetCount()), v.GetValue()))
		}
		if shown := len(f.GetValues()); shown < int(f.GetValueCount()) {
			o.notef("note: %s has %d values; showing %d (see --limit)", oneLine(f.GetField()), f.GetValueCount(), shown)
		}
	}
	o.list("no values", []string{"FIELD", "DOCUMENTS", "VALUE"}, rows)
}
