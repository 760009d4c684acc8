// Package search implements the commands that search, ask, give feedback and compare results.
package search

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/citemarks"
	"granary.dev/granary/internal/typedmeta"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewCmd returns the command "granary search".
func NewCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(&cobra.Command{
		Use:   "search KB [QUERY...]",
		Short: "Run a hybrid, semantic or keyword search",
		Long: `Returns the passages that best match a query. Hybrid search combines keyword search (BM25) with
semantic (vector) search. Options that you omit come from the knowledge base's settings. Put a
phrase in double quotes to match it exactly: a short query returns only passages that have it, and
a question ranks them higher. Vector mode ignores the quotes.

KB may list up to 16 knowledge bases, separated by commas, each with an optional weight:
handbook,tickets:0.5. They are searched as one.

With --total, --sort, --offset, --matching or a facet, the command shows a results page: one row for
each matching document, their total, and facets over all of them. It then needs no query.

Notes about the results, such as corrected typos, low confidence or documents that are still being
processed, go to standard error.`,
		Example: `  granary search handbook "how do I take parental leave"
  granary search papers attention --mode keyword --top 3 --filter 'metadata.year = "2017" AND page >= 3'
  granary search handbook,tickets:0.5 "vpn drops" --max-per-document 1 --recency 0.3
  granary search handbook leave --page-size 20
  granary search shop kettle --sort metadata.price --facet metadata.brand --ranges metadata.price=25,50
  granary search shop --select metadata.brand=Norvik --offset 20
  granary search shop kettle --fields title,metadata.price
  granary search handbook leave --explain
  granary search handbook leave --json | jq -r '.hits[].text'`,
		Args: cmdutil.MinArgs("KB"),
	})
	req := &granaryv1.SearchRequest{}
	cmd.Flags().StringVar(&req.Filter, "filter", "", "filter `expression` on document fields and metadata")
	cmd.Flags().BoolVar(&req.Explain, "explain", false, "show the query plan, timings and score components")
	cmd.Flags().Int64Var(&req.MinRevision, "min-revision", 0,
		"wait for this revision before searching (read-your-writes)")
	cmd.Flags().Int64Var(&req.AsOfRevision, "as-of-revision", 0,
		"search the documents as they were at this revision (point-in-time search)")
	cmd.Flags().Int64Var(&req.Generation, "generation", 0,
		"search this index version (generation) instead of the active one")
	cmd.Flags().BoolVar(&req.AllowStale, "allow-stale", false,
		"accept possibly stale results while the database is unavailable")
	cmd.Flags().StringVar(&req.Language, "language", "",
		"query language as an ISO 639-1 code (default: detected from matching documents)")
	cmd.Flags().Int32Var(&req.Neighbours, "neighbours", 0,
		"number of adjacent chunks to show before and after each hit")
	cmd.Flags().Int32Var(&req.ContextBytes, "context-bytes", 0,
		"print the context for an LLM, up to this size: the hits and the text around them, in document order")
	cmd.Flags().Int32Var(&req.PageSize, "page-size", 0,
		"return this many hits and a token for the next page, up to 500 in all or 10,000 on results pages")
	cmd.Flags().StringVar(&req.PageToken, "page-token", "",
		"continue after the page that printed this `token`; requires --page-size")
	cmd.Flags().StringSliceVar(&req.Fields, "fields", nil,
		"return only these `fields` of each hit, such as title,metadata.price, and show them as columns")
	results := addResultsFlags(cmd.Flags(), req)
	addVectorFlag(cmd.Flags(), &req.Vector)
	user := cmdutil.AddEndUser(cmd.Flags(), "as-", cmdutil.AsUserUsage)
	set := cmdutil.AddSettings(cmd, "retrieval.")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) (err error) {
		if req.KnowledgeBase, req.KnowledgeBases, err = parseTargets(args[0]); err != nil {
			return err
		}
		req.Query = strings.Join(args[1:], " ")
		req.Retrieval, req.AsUser = set.Config.GetRetrieval(), user()
		if err := results.apply(req); err != nil {
			return err
		}

		res, err := runSearch(ctx, s, req)
		return out.Show(res, err, func() { printResults(out, req, res) })
	})
	return cmd
}

// printResults prints the hits, as blocks on a terminal and as rows in a pipe.
func printResults(o *output.Printer, req *granaryv1.SearchRequest, res *granaryv1.SearchResponse) {
	if res.GetFallbackUsed() != "" {
		o.Notef("note: used the fallback %s: %s",
			output.OneLine(res.GetFallbackUsed()), output.OneLine(res.GetMessage()))
	} else if res.GetMessage() != "" {
		o.Notef("note: %s", output.OneLine(res.GetMessage()))
	}
	noteCorrections(o, res)
	if res.GetStale() {
		o.Notef("note: stale results as of revision %d; newer changes may be missing", res.GetRevision())
	}
	if w := res.GetOnTheWay(); w != nil {
		o.Notef("note: documents are still being processed: %d not searchable yet, %d by keyword search only",
			w.GetNotFound(), w.GetFoundByWords())
	}
	if n := res.GetInterimCount(); n > 0 {
		o.Notef("note: %s", output.InterimText(n, res.GetInterimTimeLeft()))
	}
	if res.GetDoubtful() {
		o.Notef("note: low confidence: these are the closest matches, but none appears to answer the query")
	}
	if res.GetNextPageToken() != "" {
		defer o.Notef("note: for the next page, add --page-token %s", output.OneLine(res.GetNextPageToken()))
	}
	nameKnowledgeBases(res)
	explain := res.GetExplain() != nil
	switch {
	case res.GetTotal() != nil:
		printResultsPage(o, req, res)
	case len(res.GetHits()) == 0:
		o.Notef("no hits")
	case len(req.GetFields()) > 0 && len(res.GetContext()) > 0:
		printFields(o, req.GetFields(), res.GetContext())
	case len(req.GetFields()) > 0:
		printFields(o, req.GetFields(), res.GetHits())
	case len(res.GetContext()) > 0:
		printContext(o, res.GetContext())
	case o.TTY:
		printHitBlocks(o, res.GetHits(), explain)
	default:
		printHitRows(o, res.GetHits(), explain)
	}
	if explain {
		printExplanation(o, res)
	}
}

func noteCorrections(o *output.Printer, res *granaryv1.SearchResponse) {
	var words []string
	for _, c := range res.GetCorrections() {
		pair := fmt.Sprintf("%q to %q", c.GetOriginal(), c.GetCorrected())
		if c.GetAdditional() {
			pair += " (both were searched)"
		}
		words = append(words, pair)
	}
	if len(words) > 0 {
		o.Notef("note: corrected %s; use --typo-tolerance=false to search as typed", strings.Join(words, ", "))
	}
}

// printContext prints whole passages, numbered so that an LLM can cite them.
func printContext(o *output.Printer, passages []*granaryv1.Hit) {
	for i, h := range passages {
		o.Printf(
			"%s %s  %s\n%s\n\n",
			o.Paint(output.Cyan, fmt.Sprintf("[%d]", i+1)),
			o.Paint(output.Bold, hitName(h)),
			o.Paint(output.Dim, strings.Join(hitLocation(h), " · ")),
			output.Sanitize(typedmeta.PassageOf(h)),
		)
	}
}

// hitIndent is the margin of the lines below the name of a hit.
const hitIndent = 3

func printHitBlocks(o *output.Printer, hits []*granaryv1.Hit, explain bool) {
	for i, h := range hits {
		o.Printf(
			"%s  %s  %s  %s\n",
			o.Paint(output.Bold, fmt.Sprint(i+1)),
			o.Paint(output.Green, scoreText(h.GetScore())),
			o.Paint(output.Bold, hitName(h)),
			o.Paint(output.Dim, fmt.Sprintf("v%d", h.GetVersion())),
		)
		o.Printf("%s", o.Paragraph(hitIndent, o.Paint(output.Dim, strings.Join(hitLocation(h), " · "))))
		if link := output.OneLine(h.GetSourceUrl()); link != "" && link != hitName(h) {
			o.Printf("   %s\n", o.Paint(output.Dim, link))
		}
		if explain {
			o.Printf("   %s\n", o.Paint(output.Dim, partsText(h.GetParts())))
		}

		snippet := o.Paragraph(hitIndent, formatSnippet(o, h))
		o.Printf("%s%s%s\n", neighborLines(o, h.GetBefore()), snippet, neighborLines(o, h.GetAfter()))
	}
}

func printHitRows(o *output.Printer, hits []*granaryv1.Hit, explain bool) {
	header := []string{"RANK", "SCORE", "DOCUMENT", "VERSION", "HEADING", "PAGE", "BYTES"}
	if explain {
		header = append(header, "PARTS")
	}
	around := slices.ContainsFunc(hits, func(h *granaryv1.Hit) bool { return len(h.GetBefore())+len(h.GetAfter()) > 0 })
	if around {
		header = append(header, "BEFORE", "AFTER")
	}
	hasMedia := slices.ContainsFunc(hits, func(h *granaryv1.Hit) bool { return mediaOf(h) != nil })
	if hasMedia {
		header = append(header, "MEDIA")
	}
	header = append(header, "TEXT")
	var rows [][]output.Cell
	for i, h := range hits {
		row := output.Cells(fmt.Sprint(i+1), scoreText(h.GetScore()), hitName(h), fmt.Sprint(h.GetVersion()),
			output.Dash(strings.Join(h.GetHeadings(),
				" > ")), output.DashZero(h.GetPage()), fmt.Sprintf("%d-%d", h.GetStart(), h.GetEnd()))
		if explain {
			row = append(row, output.Cell{Text: partsText(h.GetParts())})
		}
		if around {
			row = append(row, output.Cell{Text: chunkTexts(h.GetBefore())}, output.Cell{Text: chunkTexts(h.GetAfter())})
		}
		if hasMedia {
			row = append(row, output.Cell{Text: output.Dash(strings.Join(mediaOf(h), " "))})
		}
		rows = append(rows, append(row, output.Cell{Text: h.GetText()}))
	}
	o.Table(header, rows)
}

// neighborLines formats the chunks around a hit, each as a paragraph.
func neighborLines(o *output.Printer, chunks []*granaryv1.Chunk) string {
	var b strings.Builder
	for _, c := range chunks {
		b.WriteString(o.Paragraph(hitIndent, o.Paint(output.Dim, output.OneLine(c.GetText()))))
	}
	return b.String()
}

func chunkTexts(chunks []*granaryv1.Chunk) string {
	texts := make([]string, len(chunks))
	for i, c := range chunks {
		texts[i] = c.GetText()
	}
	return output.Dash(strings.Join(texts, "\n"))
}

// hitName returns the most readable name of a hit's document.
func hitName(h *granaryv1.Hit) string {
	return output.OneLine(cmp.Or(h.GetDisplayName(), h.GetTitle(), h.GetSourceUrl(), resource.DocID(h.GetDocument())))
}

// hitLocation describes the location of a hit in its document.
func hitLocation(h *granaryv1.Hit) []string {
	if h.GetDocument() == "" && h.GetAttachment() == "" { // a count has no document; its first line states the result
		first, _, _ := strings.Cut(h.GetText(), "\n")
		return []string{output.OneLine(first)}
	}
	var parts []string
	if h.GetVerified() { // its heading would repeat its name
		parts = append(parts, "verified answer")
	} else if len(h.GetHeadings()) > 0 {
		parts = append(parts, output.OneLine(strings.Join(h.GetHeadings(), " › ")))
	}
	if h.GetPage() > 0 {
		parts = append(parts, fmt.Sprintf("page %d", h.GetPage()))
	}

	byteRange := fmt.Sprintf("bytes %d–%d", h.GetStart(), h.GetEnd())
	if h.GetAttachment() != "" {
		if h.GetPage() == 0 && h.GetEnd() > 0 { // a calculation has no range
			parts = append(parts, byteRange)
		}
		return append(parts, "attachment")
	}

	parts = append(parts, mediaOf(h)...)
	if t := h.GetDocumentTime(); t != nil {
		parts = append(parts, t.AsTime().Format(time.DateOnly))
	}
	return append(parts, byteRange, resource.DocID(h.GetDocument()))
}

// mediaOf describes the figure and the time of a hit, if it has them.
func mediaOf(h *granaryv1.Hit) (parts []string) {
	if f := h.GetFigure(); f != nil {
		parts = append(parts, "figure "+output.OneLine(f.GetId()))
	}
	if t := h.GetTime(); t != nil {
		parts = append(parts, citemarks.Clock(t.GetStartSeconds())+"–"+citemarks.Clock(t.GetEndSeconds()))
	}
	return parts
}

func scoreText(score float64) string { return fmt.Sprintf("%.3f", score) }

func partsText(p *granaryv1.ScoreParts) string {
	text := fmt.Sprintf("keyword=%.3f bm25=%.3f", p.GetKeyword(), p.GetBm25())
	if p.GetHasVector() {
		text += fmt.Sprintf(" vector=%.3f", p.GetVector())
	} else {
		text += " vector=none"
	}
	if p.GetDocument() != 0 {
		text += fmt.Sprintf(" document=%.3f", p.GetDocument())
	}
	if p.GetPopularity() != 0 {
		text += fmt.Sprintf(" popularity=%.3f", p.GetPopularity())
	}
	if p.GetRecency() != 0 {
		text += fmt.Sprintf(" recency=%.3f", p.GetRecency())
	}
	if p.GetWeight() != 0 {
		text += fmt.Sprintf(" weight=%.3f", p.GetWeight())
	}
	return text
}

// printExplanation prints the query plan and timings for --explain.
func printExplanation(o *output.Printer, res *granaryv1.SearchResponse) {
	e := res.GetExplain()
	o.Printf("\n")
	o.Pairs(nil, [][2]string{
		{"plan", e.GetPlan()},
		{"method", output.Dash(e.GetWay())},
		{"reason", e.GetReason()},
		{"terms", strings.Join(e.GetTerms(), " ")},
		{"language", output.Dash(e.GetLanguage())},
		{"searched", fmt.Sprintf("%d of %d chunks in %d documents",
			e.GetEligibleChunks(), e.GetChunks(), e.GetDocuments())},
		{"candidates", fmt.Sprint(e.GetCandidates())},
		{"revision", fmt.Sprint(res.GetRevision())},
		{"node", e.GetNode()},
	})
	if len(e.GetSteps()) == 0 {
		return
	}
	o.Printf("\n")
	var rows [][]output.Cell
	for _, step := range e.GetSteps() {
		rows = append(rows, output.Cells(step.GetName(), step.GetTook().AsDuration().String(), step.GetDetail()))
	}
	o.Table([]string{"STEP", "TIME", "DETAIL"}, rows)
}
