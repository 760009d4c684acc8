package search

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewFeedbackCmd returns the command "granary feedback".
func NewFeedbackCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:   "feedback",
		Short: "Submit and list feedback on search results",
		Long: `Feedback refers to a search, a document, or both. It is stored with the knowledge base and counts
toward the satisfaction metric that operators see.`,
		Example: `  granary feedback give handbook --query "parental leave" --rating 4
  granary feedback list handbook --says missing`,
	}))
	cmd.AddCommand(newFeedbackGiveCmd(a), newFeedbackListCmd(a))
	return cmd
}

// addVerdictFlag adds --says, and returns a function that parses it.
func addVerdictFlag(cmd *cobra.Command, usage string) func() (granaryv1.FeedbackKind, error) {
	says := cmd.Flags().String("says", "", usage)
	return func() (granaryv1.FeedbackKind, error) {
		if *says == "" {
			return 0, nil
		}
		return cmdutil.ParseEnumFlag[granaryv1.FeedbackKind]("--says", *says)
	}
}

func newFeedbackGiveCmd(a *cmdutil.App) *cobra.Command {
	f := &granaryv1.Feedback{}
	cmd := &cobra.Command{
		Use:   "give KB",
		Short: "Rate a search result",
		Long: `Requires a verdict (--rating or --says) and a subject (--query, --search or --doc). Without
--rating, "right" counts as 5, and "wrong" and "missing" count as 1.`,
		Example: `  granary feedback give handbook --query "parental leave" --rating 4 --comment "the form is missing"
  granary feedback give handbook --query "parental leave" --doc leave.md-1f --says wrong
  granary feedback give handbook --query "what is for lunch?" --says missing`,
		Args: cmdutil.ExactArgs("KB"),
	}
	cmd.Flags().Int32Var(&f.Rating, "rating", 0, "rating from 1 (bad) to 5 (good)")
	says := addVerdictFlag(cmd, "verdict: right, wrong, or missing (no answer exists, or it was not found)")
	cmd.Flags().StringVar(&f.Query, "query", "", "the search query")
	cmd.Flags().StringVar(&f.SearchId, "search", "", "search id: the X-Request-Id header of its response")
	doc := cmd.Flags().String("doc", "", "id or name of the document")
	chunk := cmd.Flags().Int32("chunk", 0, "chunk number within the document")
	cmd.Flags().StringVar(&f.Comment, "comment", "", "free-text comment")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		var err error
		if f.Kind, err = says(); err != nil {
			return err
		}
		if cmd.Flags().Changed("chunk") {
			f.Chunk = chunk
		}
		give := func(document string) (*granaryv1.GiveFeedbackResponse, error) {
			f.Document = document
			return cmdutil.Call(ctx, s, s.Search.GiveFeedback, &granaryv1.GiveFeedbackRequest{
				KnowledgeBase: resource.KBName(args[0]),
				Feedback:      f,
			})
		}
		var res *granaryv1.GiveFeedbackResponse
		if *doc == "" {
			res, err = give("")
		} else {
			res, err = cmdutil.WithDocument(ctx, s, args[0], *doc, give)
		}
		return out.Show(res, err, func() { out.Printf("feedback recorded: %s\n", feedbackText(res.GetFeedback())) })
	})
	return cmd
}

func feedbackText(f *granaryv1.Feedback) string {
	text := fmt.Sprintf("%d of 5", f.GetRating())
	if f.GetKind() != 0 {
		text += ", " + output.FlagName(output.Enum(f.GetKind()))
	}
	return text
}

func newFeedbackListCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list KB",
		Short: "List feedback, newest first",
		Example: `  granary feedback list handbook
  granary feedback list handbook --says missing --json | jq -r '.feedback[].query'`,
		Args: cmdutil.ExactArgs("KB"),
	}
	says := addVerdictFlag(cmd, "filter by verdict: right, wrong or missing")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		kind, err := says()
		if err != nil {
			return err
		}
		all, err := cmdutil.ListAll(ctx, s, s.Search.ListFeedback, &granaryv1.ListFeedbackRequest{
			KnowledgeBase: resource.KBName(args[0]),
			Kind:          kind,
			PageSize:      200,
		})
		return out.Show(all, err, func() {
			var rows [][]output.Cell
			for _, f := range all.GetFeedback() {
				says := "-"
				if f.GetKind() != 0 {
					says = output.FlagName(output.Enum(f.GetKind()))
				}
				rows = append(
					rows,
					output.Cells(
						output.Time(f.GetCreateTime()),
						output.Dash(f.GetPrincipal()),
						fmt.Sprint(f.GetRating()),
						says,
						output.Dash(f.GetQuery()),
						output.Dash(resource.DocID(f.GetDocument())),
						output.Dash(f.GetComment()),
					),
				)
			}
			out.List("no feedback yet",
				[]string{"TIME", "PRINCIPAL", "RATING", "VERDICT", "QUERY", "DOCUMENT", "COMMENT"}, rows)
		})
	})
	return cmd
}
