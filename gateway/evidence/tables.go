package evidence

import (
	"context"
	"path"
	"slices"
	"strings"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/tools"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/lazyregexp"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Tables is the part of [API] that reads tables.
type Tables interface {
	tools.Tables
	// FindTables is ListTables for the tables that a question names, or that have one of some documents.
	FindTables(
		ctx context.Context,
		r *v1.ListTablesRequest,
		question string,
		ids []string,
	) (*v1.ListTablesResponse, error)
}

// SQLWriter asks the LLM for a query that answers the question. failure is the error of its previous query, if any.
// It returns no query if the LLM wrote none, and isNeeded false if the LLM found that the question needs none.
type SQLWriter func(tables, failure string) (sql string, isNeeded bool)

// mayAggregate matches the words of questions that may need all rows of a table. It errs on the side of matching,
// because the LLM decides.
//
//nolint:misspell // the words are of many languages
var mayAggregate = lazyregexp.New(`(?i)(?:^|\PL)(?:` +
	`how (?:many|much|often)|number of|count|totals?|sum|overall|combined|average|mean|median|percent(?:age)?|share of|` +
	`most|least|(?:high|low|larg|small|bigg|great|few|cheap|long|short|old|young|fast|slow|earli|heavi|busi)est|` +
	`best[- ]?sell\pL+|top \d+|max(?:imum)?|minimum|rank(?:ing)?|(?:more|less|fewer) than|` +
	`(?:list|show)(?: me)? all|per|(?:for|in) each|breakdown|` +
	`wie ?viele?|wie oft|anzahl|summe|(?:ins)?gesamt\pL*|durchschnitt\pL*|anteil|` +
	`(?:höchst|niedrigst|größt|kleinst|meist|wenigst|teuerst|billigst|günstigst|längst|ältest)e[nrs]?|` +
	`combien|nombre de?|somme|moyen(?:ne)?|l[ea]s? (?:plus|moins)|` +
	`cu[aá]nt[oa]s?|suma|promedio|m[eé]dia|mayor|menor|más|quant[eiao]s?|totale|somm?a|maior|più|` +
	`hoeveel|aantal|totaal|gemiddelde?|ile|średni\pL*|naj\pL+|сколько|сумм\pL+|всего|средн\pL+|сам(?:ый|ая|ое|ые)|kaç|toplam` +
	`)(?:\PL|$)|多少|几个|总|總|合计|合計|平均|最|何[件人個]|いくつ|몇|합계|총|평균|가장`)

// aboutDocuments matches the questions that count documents, and not rows.
var aboutDocuments = lazyregexp.New(`(?i)\b(?:how many|number of|all)(?: of| the)* (?:documents|docs|files)\b`)

const (
	tableHits   = 5 // the best hits, whose tables a question may be about
	sqlAttempts = 2
)

const (
	someRowsGap = "Only some rows of the tables were read. " +
		"A count or total is exact only if it cites the summary of tables."
	firstRowsGap = "The result of the calculation is long, so the answer uses only its first rows."
)

// Calculate adds the result of a query if the question needs all rows of a table. If no query succeeds, it adds
// the table's counts and sums instead, and a gap.
func (e *Evidence) Calculate(ctx context.Context, question string, in Intent, b Budget, write SQLWriter) {
	// A search does not match "January 5" with a cell that has 2026-01-05.
	n := needsOf(question, in, e.now)
	asksDay := len(n.periods) > 0 && slices.ContainsFunc(e.bestHits(), isSpreadsheet)

	mayNeedRows := asksDay || MayNeedAllRows(question, in)
	if e.Summary || !mayNeedRows || aboutDocuments.MatchString(question) {
		return
	}
	ctx = e.scoped(ctx)

	base, tables, err := e.findTables(ctx, question)
	if tables == nil {
		if err != nil && slices.ContainsFunc(e.Hits, mayBeRow) {
			e.Gaps = append(e.Gaps, "Tables could not be queried, so the answer uses only some of their rows.")
		}
		return
	}
	summary := tools.DescribeTables(tables, b.Prompt/2)

	writeUnlessText := func(description, failure string) (string, bool) {
		sql, isNeeded := write(description, failure)
		isGuess := sql == "" && failure == "" && n.count == nil
		return sql, isNeeded && (!isGuess || !e.asksAboutText(n.question, tables))
	}
	run := func(sql string) (*tools.Result, error) { return e.runQuery(ctx, base, sql) }

	switch result, isNeeded := RunSQL(ctx, summary.Text, writeUnlessText, run); {
	case result != nil:
		e.addTableResult(result)
	case isNeeded:
		summary.Warnings = tables.GetWarnings() // the answer now rests on its counts and sums
		e.addTableResult(summary)
		e.Gaps = append(e.Gaps, someRowsGap)
	}
}

// RunSQL has the LLM write a query over the described tables, runs it, and has an invalid one corrected. It returns no
// result if the question needs none, or if no query has succeeded.
func RunSQL(
	ctx context.Context,
	tables string,
	write SQLWriter,
	run func(sql string) (*tools.Result, error),
) (_ *tools.Result, isNeeded bool) {
	failure := ""
	for range sqlAttempts {
		sql, isNeeded := write(tables, failure)
		if !isNeeded || sql == "" {
			return nil, isNeeded
		}

		result, err := run(sql)
		if err == nil {
			if result.OmitsRows {
				result.Warnings = append(slices.Clone(result.Warnings), firstRowsGap)
			}
			return result, true
		}
		if !apierror.Is(err, apierror.ReasonSQLInvalid) {
			break
		}
		failure = sql + "\n" + tools.Explain(ctx, err)
	}
	return nil, true
}

// MayNeedAllRows reports whether a question may ask for a count, a total or a ranking.
func MayNeedAllRows(question string, in Intent) bool {
	return in.Count || mayAggregate.MatchString(question)
}

func (e *Evidence) runQuery(ctx context.Context, base, sql string) (*tools.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()
	return e.tools.Calculate(ctx, tools.Calculation{KnowledgeBase: base, SQL: sql})
}

// addTableResult puts a result before the other hits.
func (e *Evidence) addTableResult(r *tools.Result) {
	e.Hits = slices.Concat(r.Hits, e.Hits)
	if e.Required > 0 {
		e.Required += len(r.Hits)
	}
	e.Listed = append(e.Listed, r.Documents...)
	e.HasFacets = e.HasFacets || r.QuotesUnlisted
	e.repeatWarnings(r)
}

// repeatWarnings has the answer say why a calculation may be wrong, whether or not the LLM does.
func (e *Evidence) repeatWarnings(r *tools.Result) {
	for _, warning := range r.Warnings {
		if !slices.Contains(e.Gaps, warning) {
			e.Gaps = append(e.Gaps, warning)
		}
	}
}

// findTables returns the tables of the first knowledge base that has any for a question, or nil.
func (e *Evidence) findTables(ctx context.Context, question string) (string, *v1.ListTablesResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()

	// The knowledge bases with the best hits go first.
	var bases []string
	ids := make(map[string][]string)
	for _, h := range e.bestHits() {
		if base, err := rpc.DocumentOwner("document", h.GetDocument()); err == nil {
			bases = append(bases, base)
			ids[base] = append(ids[base], path.Base(h.GetDocument()))
		}
	}
	bases = append(bases, e.api.bases...)

	for i, base := range bases {
		if slices.Contains(bases[:i], base) {
			continue
		}
		found, err := e.api.FindTables(ctx, &v1.ListTablesRequest{KnowledgeBase: base}, question, ids[base])
		if err != nil {
			return "", nil, err
		}
		if len(found.GetTables())+len(found.GetOtherTables())+len(found.GetNotes()) > 0 {
			return base, found, nil
		}
	}
	return "", nil, nil
}

// bestHits returns the hits of the search whose tables the question may be about.
func (e *Evidence) bestHits() []*v1.Hit {
	hits := e.found.GetHits()
	return hits[:min(len(hits), tableHits)]
}

// MayLackRows reports whether the LLM might count or list hits that are only a part of a table or a list. For rows and
// records it ignores the question, because no list of words knows every way to ask for a calculation.
func (e *Evidence) MayLackRows() bool {
	asksCount := e.asksList || countsItems.MatchString(e.api.req.GetQuestion())
	excerpts := e.Hits[min(e.Required, len(e.Hits)):]

	return slices.ContainsFunc(excerpts, func(h *v1.Hit) bool {
		return h.GetDocument() != "" && (asksCount || mayBeRow(h))
	})
}

// countsItems matches the questions that count or list what any document may have, such as the projects of a report.
var countsItems = lazyregexp.New(`(?i)\b(?:how many|number of|count|(?:list|show)(?: me)? all)\b`)

var spreadsheetType = lazyregexp.New(`csv|tab-separated|spreadsheet|excel`)

// mayBeRow reports whether a hit looks like a record, or is from a spreadsheet.
func mayBeRow(h *v1.Hit) bool {
	return h.GetRecord() != nil || len(h.GetMetadata()) > 0 || isSpreadsheet(h)
}

func isSpreadsheet(h *v1.Hit) bool { return IsSpreadsheet(h.GetMediaType()) }

// IsSpreadsheet reports whether a media type is that of delimited text or a workbook.
func IsSpreadsheet(mediaType string) bool {
	return spreadsheetType.MatchString(strings.ToLower(mediaType))
}

// checkTables rejects what the question's own search could not have read.
func (c confined) checkTables(base string) error {
	if c.req.GetAsOfRevision() != 0 {
		return rpc.Invalid(
			apierror.ReasonRequestInvalid,
			"",
			"An earlier revision can only be searched. Use query or grep.",
		)
	}
	return c.checkBase(base)
}

// ListTables implements [tools.Tables].
func (c confined) ListTables(ctx context.Context, r *v1.ListTablesRequest) (*v1.ListTablesResponse, error) {
	return c.FindTables(ctx, r, "", nil)
}

// FindTables implements [Tables].
func (c confined) FindTables(
	ctx context.Context,
	r *v1.ListTablesRequest,
	question string,
	ids []string,
) (*v1.ListTablesResponse, error) {
	if err := c.checkTables(r.GetKnowledgeBase()); err != nil {
		return nil, err
	}
	r.Filter = c.filter(r.GetFilter())
	return c.api.FindTables(ctx, r, question, ids)
}

// QueryTables implements [tools.Tables].
func (c confined) QueryTables(ctx context.Context, r *v1.QueryTablesRequest) (*v1.QueryTablesResponse, error) {
	if err := c.checkTables(r.GetKnowledgeBase()); err != nil {
		return nil, err
	}
	r.Filter = c.filter(r.GetFilter())
	return c.api.QueryTables(ctx, r)
}
