package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) searchCommand() *cobra.Command {
	cmd := a.client(&cobra.Command{
		Use:   "search KB QUERY...",
		Short: "Run a hybrid, semantic or keyword search",
		Long: `Returns the passages that best match a query. Hybrid search combines keyword search (BM25) with
semantic (vector) search. Options that you omit come from the knowledge base's settings. Put a
phrase in double quotes to require an exact match.

KB may list up to 16 knowledge bases, separated by commas, each with an optional weight:
handbook,tickets:0.5. They are searched as one.

Notes about the results, such as corrected typos, low confidence or documents that are still being
processed, go to standard error.`,
		Example: `  granary search handbook "how do I take parental leave"
  granary search papers attention --mode keyword --top 3 --filter 'metadata.year = "2017" AND page >= 3'
  granary search handbook,tickets:0.5 "vpn drops" --max-per-document 1 --recency 0.3
  granary search handbook leave --page-size 20
  granary search handbook leave --explain
  granary search handbook leave --json | jq -r '.hits[].text'`,
		Args: minArgs("KB", "QUERY"),
	})
	req := &granaryv1.SearchRequest{}
	cmd.Flags().StringVar(&req.Filter, "filter", "", "filter `expression` on document fields and metadata")
	cmd.Flags().BoolVar(&req.Explain, "explain", false, "show the query plan, timings and score components")
	cmd.Flags().Int64Var(&req.MinRevision, "min-revision", 0, "wait for this revision before searching (read-your-writes)")
	cmd.Flags().Int64Var(&req.AsOfRevision, "as-of-revision", 0, "search the documents as they were at this revision (point-in-time search)")
	cmd.Flags().Int64Var(&req.Generation, "generation", 0, "search this index version (generation) instead of the active one")
	cmd.Flags().BoolVar(&req.AllowStale, "allow-stale", false, "accept possibly stale results while the database is unavailable")
	cmd.Flags().StringVar(&req.Language, "language", "", "query language as an ISO 639-1 code (default: detected from matching documents)")
	cmd.Flags().Int32Var(&req.Neighbours, "neighbours", 0, "number of adjacent chunks to show before and after each hit")
	cmd.Flags().Int32Var(&req.PageSize, "page-size", 0, "return this many hits and a token for the next page, up to 500 hits in all")
	cmd.Flags().StringVar(&req.PageToken, "page-token", "", "continue after the page that printed this `token`; requires --page-size")
	user := addEndUser(cmd.Flags(), "as-", asUserUsage)
	set := addSettings(cmd, "retrieval.")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) (err error) {
		if req.KnowledgeBase, req.KnowledgeBases, err = parseTargets(args[0]); err != nil {
			return err
		}
		req.Query = strings.Join(args[1:], " ")
		req.Retrieval, req.AsUser = set.config.GetRetrieval(), user()
		res, err := s.searchAsAsked(ctx, req)
		return out.show(res, err, func() { out.answer(res) })
	})
	return cmd
}

// answer prints the hits, as blocks on a terminal and as rows in a pipe.
func (o *output) answer(res *granaryv1.SearchResponse) {
	if res.GetFallbackUsed() != "" {
		o.notef("note: used the fallback %s: %s", oneLine(res.GetFallbackUsed()), oneLine(res.GetMessage()))
	} else if res.GetMessage() != "" {
		o.notef("note: %s", oneLine(res.GetMessage()))
	}
	o.noteCorrections(res)
	if res.GetStale() {
		o.notef("note: stale results as of revision %d; newer changes may be missing", res.GetRevision())
	}
	if w := res.GetOnTheWay(); w != nil {
		o.notef("note: documents are still being processed: %d not searchable yet, %d by keyword search only", w.GetNotFound(), w.GetFoundByWords())
	}
	if res.GetDoubtful() {
		o.notef("note: low confidence: these are the closest matches, but none appears to answer the query")
	}
	if res.GetNextPageToken() != "" {
		defer o.notef("note: for the next page, add --page-token %s", oneLine(res.GetNextPageToken()))
	}
	nameKnowledgeBases(res)
	explain := res.GetExplain() != nil
	switch {
	case len(res.GetHits()) == 0:
		o.notef("no hits")
	case o.tty:
		o.hitBlocks(res.GetHits(), explain)
	default:
		o.hitRows(res.GetHits(), explain)
	}
	if explain {
		o.explanation(res)
	}
}

func (o *output) noteCorrections(res *granaryv1.SearchResponse) {
	var words []string
	for _, c := range res.GetCorrections() {
		words = append(words, fmt.Sprintf("%q to %q", c.GetOriginal(), c.GetCorrected()))
	}
	if len(words) > 0 {
		o.notef("note: corrected %s; use --typo-tolerance=false to search as typed", strings.Join(words, ", "))
	}
}

func (o *output) hitBlocks(hits []*granaryv1.Hit, explain bool) {
	for i, h := range hits {
		o.printf("%s  %s  %s  %s\n", o.paint(bold, fmt.Sprint(i+1)), o.paint(green, scoreText(h.GetScore())),
			o.paint(bold, hitName(h)), o.paint(dim, fmt.Sprintf("v%d", h.GetVersion())))
		o.printf("   %s\n", o.paint(dim, strings.Join(hitPlace(h), " · ")))
		if link := oneLine(h.GetSourceUrl()); link != "" && link != hitName(h) {
			o.printf("   %s\n", o.paint(dim, link))
		}
		if explain {
			o.printf("   %s\n", o.paint(dim, partsText(h.GetParts())))
		}
		o.printf("%s   %s\n%s\n", o.around(h.GetBefore()), o.snippet(h), o.around(h.GetAfter()))
	}
}

func (o *output) hitRows(hits []*granaryv1.Hit, explain bool) {
	header := []string{"RANK", "SCORE", "DOCUMENT", "VERSION", "HEADING", "PAGE", "BYTES"}
	if explain {
		header = append(header, "PARTS")
	}
	around := slices.ContainsFunc(hits, func(h *granaryv1.Hit) bool { return len(h.GetBefore())+len(h.GetAfter()) > 0 })
	if around {
		header = append(header, "BEFORE", "AFTER")
	}
	header = append(header, "TEXT")
	var rows [][]cell
	for i, h := range hits {
		row := cells(fmt.Sprint(i+1), scoreText(h.GetScore()), hitName(h), fmt.Sprint(h.GetVersion()),
			dash(strings.Join(h.GetHeadings(), " > ")), dashZero(h.GetPage()), fmt.Sprintf("%d-%d", h.GetStart(), h.GetEnd()))
		if explain {
			row = append(row, cell{text: partsText(h.GetParts())})
		}
		if around {
			row = append(row, cell{text: chunkTexts(h.GetBefore())}, cell{text: chunkTexts(h.GetAfter())})
		}
		rows = append(rows, append(row, cell{text: h.GetText()}))
	}
	o.table(header, rows)
}

// around is the neighbours of a hit, each in a line.
func (o *output) around(chunks []*granaryv1.Chunk) string {
	var b strings.Builder
	for _, c := range chunks {
		b.WriteString("   " + o.paint(dim, oneLine(c.GetText())) + "\n")
	}
	return b.String()
}

func chunkTexts(chunks []*granaryv1.Chunk) string {
	texts := make([]string, len(chunks))
	for i, c := range chunks {
		texts[i] = c.GetText()
	}
	return dash(strings.Join(texts, "\n"))
}

// hitName is what people call the document of a hit.
func hitName(h *granaryv1.Hit) string {
	return oneLine(cmp.Or(h.GetDisplayName(), h.GetTitle(), h.GetSourceUrl(), shortDoc(h.GetDocument())))
}

// hitPlace says where in its document a hit is.
func hitPlace(h *granaryv1.Hit) []string {
	var parts []string
	if len(h.GetHeadings()) > 0 {
		parts = append(parts, oneLine(strings.Join(h.GetHeadings(), " › ")))
	}
	if h.GetPage() > 0 {
		parts = append(parts, fmt.Sprintf("page %d", h.GetPage()))
	}
	if t := h.GetDocumentTime(); t != nil {
		parts = append(parts, t.AsTime().Format(time.DateOnly))
	}
	return append(parts, fmt.Sprintf("bytes %d–%d", h.GetStart(), h.GetEnd()), shortDoc(h.GetDocument()))
}

func scoreText(score float64) string { return fmt.Sprintf("%.3f", score) }

func partsText(p *granaryv1.ScoreParts) string {
	text := fmt.Sprintf("keyword=%.3f bm25=%.3f", p.GetKeyword(), p.GetBm25())
	if p.GetHasVector() {
		text += fmt.Sprintf(" vector=%.3f", p.GetVector())
	} else {
		text += " vector=none"
	}
	if p.GetRecency() != 0 {
		text += fmt.Sprintf(" recency=%.3f", p.GetRecency())
	}
	if p.GetWeight() != 0 {
		text += fmt.Sprintf(" weight=%.3f", p.GetWeight())
	}
	return text
}

// explanation prints how an answer was made.
func (o *output) explanation(res *granaryv1.SearchResponse) {
	e := res.GetExplain()
	o.printf("\n")
	o.pairs(nil, [][2]string{
		{"plan", e.GetPlan()},
		{"method", dash(e.GetWay())},
		{"reason", e.GetReason()},
		{"terms", strings.Join(e.GetTerms(), " ")},
		{"language", dash(e.GetLanguage())},
		{"searched", fmt.Sprintf("%d of %d chunks in %d documents", e.GetEligibleChunks(), e.GetChunks(), e.GetDocuments())},
		{"candidates", fmt.Sprint(e.GetCandidates())},
		{"revision", fmt.Sprint(res.GetRevision())},
		{"node", e.GetNode()},
	})
	if len(e.GetSteps()) == 0 {
		return
	}
	o.printf("\n")
	var rows [][]cell
	for _, step := range e.GetSteps() {
		rows = append(rows, cells(step.GetName(), step.GetTook().AsDuration().String(), step.GetDetail()))
	}
	o.table([]string{"STEP", "TIME", "DETAIL"}, rows)
}
