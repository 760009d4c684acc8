package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) feedbackCommand() *cobra.Command {
	cmd := a.client(a.group(&cobra.Command{
		Use:   "feedback",
		Short: "Submit and list feedback on search results",
		Long: `Feedback refers to a search, a document, or both. It is stored with the knowledge base and counts
toward the satisfaction metric that operators see.`,
		Example: `  granary feedback give handbook --query "parental leave" --rating 4
  granary feedback list handbook --says missing`,
	}))
	cmd.AddCommand(a.feedbackGive(), a.feedbackList())
	return cmd
}

// saysFlag adds the flag that names what feedback says.
func saysFlag(cmd *cobra.Command, usage string) func() (granaryv1.FeedbackKind, error) {
	says := cmd.Flags().String("says", "", usage)
	return func() (granaryv1.FeedbackKind, error) {
		if *says == "" {
			return 0, nil
		}
		return parseEnumFlag[granaryv1.FeedbackKind]("--says", *says)
	}
}

func (a *app) feedbackGive() *cobra.Command {
	f := &granaryv1.Feedback{}
	cmd := &cobra.Command{
		Use:   "give KB",
		Short: "Rate a search result",
		Long: `Requires a verdict (--rating or --says) and a subject (--query, --search or --doc). Without
--rating, "right" counts as 5, and "wrong" and "missing" count as 1.`,
		Example: `  granary feedback give handbook --query "parental leave" --rating 4 --comment "the form is missing"
  granary feedback give handbook --query "parental leave" --doc leave.md-1f --says wrong
  granary feedback give handbook --query "what is for lunch?" --says missing`,
		Args: exactArgs("KB"),
	}
	cmd.Flags().Int32Var(&f.Rating, "rating", 0, "rating from 1 (bad) to 5 (good)")
	says := saysFlag(cmd, "verdict: right, wrong, or missing (no answer exists, or it was not found)")
	cmd.Flags().StringVar(&f.Query, "query", "", "the search query")
	cmd.Flags().StringVar(&f.SearchId, "search", "", "search id: the X-Request-Id header of its response")
	doc := cmd.Flags().String("doc", "", "id or name of the document")
	chunk := cmd.Flags().Int32("chunk", 0, "chunk number within the document")
	cmd.Flags().StringVar(&f.Comment, "comment", "", "free-text comment")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		var err error
		if f.Kind, err = says(); err != nil {
			return err
		}
		if cmd.Flags().Changed("chunk") {
			f.Chunk = chunk
		}
		give := func(document string) (*granaryv1.GiveFeedbackResponse, error) {
			f.Document = document
			return call(ctx, s, s.search.GiveFeedback, &granaryv1.GiveFeedbackRequest{KnowledgeBase: kbName(args[0]), Feedback: f})
		}
		var res *granaryv1.GiveFeedbackResponse
		if *doc == "" {
			res, err = give("")
		} else {
			res, err = named(ctx, s, args[0], *doc, give)
		}
		return out.show(res, err, func() { out.printf("feedback recorded: %s\n", feedbackText(res.GetFeedback())) })
	})
	return cmd
}

func feedbackText(f *granaryv1.Feedback) string {
	text := fmt.Sprintf("%d of 5", f.GetRating())
	if f.GetKind() != 0 {
		text += ", " + flagName(enumText(f.GetKind()))
	}
	return text
}

func (a *app) feedbackList() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list KB",
		Short: "List feedback, newest first",
		Example: `  granary feedback list handbook
  granary feedback list handbook --says missing --json | jq -r '.feedback[].query'`,
		Args: exactArgs("KB"),
	}
	says := saysFlag(cmd, "filter by verdict: right, wrong or missing")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		kind, err := says()
		if err != nil {
			return err
		}
		all, err := listAll(ctx, s, s.search.ListFeedback, &granaryv1.ListFeedbackRequest{KnowledgeBase: kbName(args[0]), Kind: kind, PageSize: 200})
		return out.show(all, err, func() {
			var rows [][]cell
			for _, f := range all.GetFeedback() {
				says := "-"
				if f.GetKind() != 0 {
					says = flagName(enumText(f.GetKind()))
				}
				rows = append(rows, cells(stamp(f.GetCreateTime()), dash(f.GetPrincipal()), fmt.Sprint(f.GetRating()), says, dash(f.GetQuery()), dash(shortDoc(f.GetDocument())), dash(f.GetComment())))
			}
			out.list("no feedback yet", []string{"TIME", "PRINCIPAL", "RATING", "VERDICT", "QUERY", "DOCUMENT", "COMMENT"}, rows)
		})
	})
	return cmd
}
