package search

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/quality"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewCompareCmd returns the command "granary kb compare".
func NewCompareCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "compare NAME BEFORE [AFTER]",
		Short: "Compare search quality between revisions, settings or index versions",
		Long: `Runs each test question against two configurations and reports which results improved and which
regressed.

BEFORE and AFTER are comma-separated lists of: "now", a revision number, generation=N (an index
version), or search settings such as mode=keyword. AFTER defaults to "now". Flags apply to both
sides.

The questions are the knowledge base's test questions, or those in --questions. The file has one
question per line, or is CSV, TSV, JSON or JSON Lines with a "question" field. A "document" or
"phrase" field gives the expected result.`,
		Example: `  granary kb compare handbook 42
  granary kb compare handbook mode=keyword mode=hybrid,keyword-weight=0.3 --questions questions.csv
  granary kb compare handbook now generation=2 --fail-if-worse`,
		Args: cmdutil.ArgRange(3, []string{"NAME", "BEFORE"}),
	}
	file := cmd.Flags().String("questions", "", "`file` with test questions, or - for standard input")
	filter := cmd.Flags().String("filter", "", "filter `expression` on document fields and metadata")
	strict := cmd.Flags().Bool("fail-if-worse", false, "exit with 1 if any result regressed or could not be judged")
	set := cmdutil.AddSettings(cmd, "retrieval.")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) (err error) {
		var sides [2]*granaryv1.SearchRequest
		for i, text := range slices.Concat(args[1:], []string{"now"})[:2] {
			if sides[i], err = parseSide(text, set.Config); err != nil {
				return cmdutil.Usagef("%q: %s", text, err)
			}
			sides[i].KnowledgeBase, sides[i].Filter = resource.KBName(args[0]), *filter
		}
		questions, err := loadQuestions(ctx, a, s, out, args[0], *file)
		if err != nil {
			return err
		}
		pairs, err := searchBoth(ctx, s, out, sides, questions)
		if err != nil {
			return err
		}
		c := quality.Compare(pairs)
		if err := printComparison(out, c); err != nil {
			return err
		}
		if worse, open := c.Counts[quality.Worse], c.Counts[quality.Changed]+c.Counts[quality.Unsure]; *strict &&
			worse+open > 0 {
			return &cmdutil.Failure{Message: fmt.Sprintf("%d of %d results got worse, %d could not be judged",
				worse, len(pairs), open)}
		}
		return nil
	})
	return cmd
}

// parseSide parses BEFORE or AFTER into a search request, on top of the settings that apply to both sides.
func parseSide(text string, both *granaryv1.Config) (*granaryv1.SearchRequest, error) {
	req, config := &granaryv1.SearchRequest{Trial: true}, proto.CloneOf(both)
	numbers := map[string]*int64{"revision": &req.AsOfRevision, "generation": &req.Generation}
	for part := range strings.SplitSeq(text, ",") {
		key, value, paired := strings.Cut(strings.TrimSpace(part), "=")
		if !paired && key == "now" {
			continue
		}
		if !paired {
			key, value = "revision", key
		}
		if number := numbers[key]; number != nil {
			n, err := strconv.ParseInt(value, 10, 64)
			if err != nil || n < 1 {
				return nil, fmt.Errorf("%q is not a valid %s number", value, key)
			}
			*number = n
			continue
		}
		path := "retrieval." + strings.TrimPrefix(key, "retrieval.")
		for _, f := range cmdutil.SettingFlags() {
			if f.Flag == output.FlagName(key) {
				path = f.Path
			}
		}
		if !strings.HasPrefix(path, "retrieval.") {
			return nil, fmt.Errorf(
				"%s is not a search setting; reindex with granary kb reindex --hold, then compare generation=N",
				key,
			)
		}
		if err := cmdutil.SetPath(config, path, value); err != nil {
			return nil, err
		}
	}
	req.Retrieval = config.GetRetrieval()
	return req, nil
}

// searchBoth runs each question against both sides back to back, so that concurrent writes affect both alike.
func searchBoth(
	ctx context.Context,
	s *cmdutil.Session,
	out *output.Printer,
	sides [2]*granaryv1.SearchRequest,
	questions []kb.TestQuestion,
) ([]quality.Pair, error) {
	pairs, noted := make([]quality.Pair, len(questions)), map[string]bool{"": true}
	note := func(text string) {
		if !noted[text] {
			noted[text] = true
			out.Notef("note: %s", output.OneLine(text))
		}
	}
	for i, q := range questions {
		var answers [2]quality.Answer
		for j, req := range sides {
			req.Query = q.Query
			res, err := runSearch(ctx, s, req)
			if err != nil {
				return nil, err
			}
			note(res.GetMessage())
			if res.GetOnTheWay() != nil {
				note("documents are still being processed")
			}
			if res.GetInterimCount() > 0 {
				note("the ranking is not final: the local model is still embedding documents")
			}
			answers[j] = judge(q, res)
		}
		pairs[i] = quality.PairOf(q, answers[0], answers[1])
	}
	return pairs, nil
}

// runSearch searches. It fails if a revision or generation was requested and the server is too old for that,
// because such a server silently searches the current state.
func runSearch(
	ctx context.Context,
	s *cmdutil.Session,
	req *granaryv1.SearchRequest,
) (*granaryv1.SearchResponse, error) {
	res, err := cmdutil.Call(ctx, s, s.Search.Search, req)
	if err == nil && (req.GetAsOfRevision() != 0 || req.GetGeneration() != 0) && res.GetCurrentRevision() == 0 {
		return nil, &cmdutil.Failure{
			Message: "the server does not support searching other revisions or generations; upgrade it",
		}
	}
	return res, err
}

func judge(q kb.TestQuestion, res *granaryv1.SearchResponse) quality.Answer {
	hits := make([]quality.Hit, len(res.GetHits()))
	for i, h := range res.GetHits() {
		hits[i] = quality.Hit{Document: resource.DocID(h.GetDocument()), Text: h.GetText()}
	}
	answer := quality.Answer{Rank: quality.Rank(q, hits), Fallback: res.GetFallbackUsed()}
	if len(hits) > 0 {
		answer.Document, answer.Name, answer.Text = hits[0].Document, hitName(res.GetHits()[0]), hits[0].Text
	}
	return answer
}

func printComparison(o *output.Printer, c quality.Comparison) error {
	if o.JSON {
		return o.JSONValue(c)
	}
	var rows [][]output.Cell
	var counts []string
	for _, verdict := range []quality.Verdict{quality.Worse, quality.Better, quality.Changed, quality.Unsure, quality.Same} {
		if n := c.Counts[verdict]; n > 0 || verdict == quality.Worse || verdict == quality.Better {
			counts = append(counts, fmt.Sprintf("%d %s", n, verdict))
		}
		for _, p := range c.Questions {
			if p.Verdict == verdict && verdict != quality.Same {
				rows = append(
					rows,
					output.Cells(
						string(verdict),
						output.DashZero(p.Before.Rank),
						output.DashZero(p.After.Rank),
						output.Dash(p.Before.Name),
						output.Dash(p.After.Name),
						p.Query,
					),
				)
			}
		}
	}
	if len(rows) > 0 {
		o.Table([]string{"RESULT", "RANK BEFORE", "AFTER", "FIRST HIT BEFORE", "AFTER", "QUESTION"}, rows)
		o.Printf("\n")
	}
	sums := [][2]string{{"questions", fmt.Sprintf("%d: %s", len(c.Questions), strings.Join(counts, ", "))}}
	sum := func(name string, before, after float64) {
		sums = append(sums, [2]string{name, scoreText(before) + " → " + scoreText(after)})
	}
	if c.Before.Questions > 0 {
		sum("hit rate", c.Before.HitRate, c.After.HitRate)
		sum("first hit rate", c.Before.FirstHitRate, c.After.FirstHitRate)
		sum("mean reciprocal rank", c.Before.MeanReciprocalRank, c.After.MeanReciprocalRank)
	}
	o.Pairs(nil, sums)
	return nil
}
