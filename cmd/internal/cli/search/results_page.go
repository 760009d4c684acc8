package search

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

var matchings = map[string]granaryv1.Matching{
	"all-words": granaryv1.Matching_MATCHING_ALL_WORDS,
	"any-word":  granaryv1.Matching_MATCHING_ANY_WORD,
	"best-hits": granaryv1.Matching_MATCHING_BEST_HITS,
}

// resultsFlags are the flags of a results page.
type resultsFlags struct {
	set                      *pflag.FlagSet
	facets, ranges, selected []string
	facetLimit, offset       int32
	matching                 string
}

func addResultsFlags(f *pflag.FlagSet, req *granaryv1.SearchRequest) *resultsFlags {
	r := &resultsFlags{set: f}
	f.BoolVar(
		&req.CountTotal,
		"total",
		false,
		"show a results page: one hit for each matching document, and their number",
	)
	f.StringArrayVar(
		&req.Sort,
		"sort",
		nil,
		"sort a results page by a `field`, such as 'metadata.price desc'; repeatable",
	)
	f.Int32Var(&r.offset, "offset", 0, "start a results page after this many matches")
	f.StringVar(
		&r.matching,
		"matching",
		"",
		"which documents match on a results page: all-words, any-word or best-hits (default: all-words if any has them)",
	)

	f.StringArrayVar(&r.facets, "facet", nil, "count all matches by the values of a `field`; repeatable")
	f.StringArrayVar(&r.ranges, "ranges", nil,
		"count all matches by ranges of numbers or dates, as `FIELD=BOUND,BOUND`; repeatable")
	f.StringArrayVar(&r.selected, "select", nil,
		"select a facet's value as `FIELD=VALUE`, or a range as FIELD=FROM..TO; repeatable")
	f.Int32Var(&r.facetLimit, "facet-limit", 10, "maximum number of values per facet, up to 1000")
	return r
}

// apply completes a request that has its query.
func (r *resultsFlags) apply(req *granaryv1.SearchRequest) error {
	if r.set.Changed("offset") {
		req.Offset = &r.offset
	}

	var known bool
	if req.Matching, known = matchings[r.matching]; !known && r.matching != "" {
		return cmdutil.Usagef("--matching must be all-words, any-word or best-hits, not %q", r.matching)
	}

	for _, field := range r.facets {
		r.facetFor(req, field)
	}
	for _, arg := range r.ranges {
		field, bounds, ok := strings.Cut(arg, "=")
		if !ok {
			return cmdutil.Usagef("--ranges %q has no bounds; write it as metadata.price=25,50,100", arg)
		}
		r.facetFor(req, field).Ranges = strings.Split(strings.ReplaceAll(bounds, " ", ""), ",")
	}
	for _, arg := range r.selected {
		field, value, ok := strings.Cut(arg, "=")
		if !ok {
			return cmdutil.Usagef("--select %q has no value; write it as metadata.brand=Norvik", arg)
		}
		facet := r.facetFor(req, field)
		facet.Selected = append(facet.Selected, value)
	}

	if req.GetQuery() == "" && !asksForResultsPage(req) {
		return cmdutil.Usagef("QUERY is missing; to list all documents, pass --total")
	}
	return nil
}

func asksForResultsPage(req *granaryv1.SearchRequest) bool {
	hasFields := len(req.GetSort()) > 0 || len(req.GetFacets()) > 0
	hasMatching := req.GetMatching() != granaryv1.Matching_MATCHING_UNSPECIFIED
	return req.GetCountTotal() || req.Offset != nil || hasFields || hasMatching
}

// facetFor returns the request's facet of a field, which it adds if needed.
func (r *resultsFlags) facetFor(req *granaryv1.SearchRequest, field string) *granaryv1.FacetRequest {
	at := slices.IndexFunc(req.GetFacets(), func(f *granaryv1.FacetRequest) bool { return f.GetField() == field })
	if at < 0 {
		at = len(req.GetFacets())
		req.Facets = append(req.Facets, &granaryv1.FacetRequest{Field: field, MaxValues: r.facetLimit})
	}
	return req.GetFacets()[at]
}

// printResultsPage prints the total, the matches and the facets.
func printResultsPage(o *output.Printer, req *granaryv1.SearchRequest, res *granaryv1.SearchResponse) {
	o.Notef("%s", totalText(res.GetTotal(), req.GetQuery() != ""))

	if len(req.GetFields()) > 0 {
		printFields(o, req.GetFields(), res.GetHits())
	} else {
		printMatches(o, shownKeys(req), res.GetHits())
	}

	if len(res.GetFacets()) > 0 {
		unit := "DOCUMENTS"
		if res.GetTotal().GetUngroupedCount() > 0 {
			unit = "GROUPS"
		}

		o.Printf("\n")
		printFacetValues(o, res.GetFacets(), unit, "--facet-limit")
		noteBounds(o, res.GetFacets())
	}
}

// printMatches prints a row for each hit, with some of its metadata.
func printMatches(o *output.Printer, keys []string, hits []*granaryv1.Hit) {
	header := []string{"DOCUMENT", "NAME"}
	isGrouped := slices.ContainsFunc(hits, func(h *granaryv1.Hit) bool { return h.GetGroupSize() > 0 })
	if isGrouped {
		header = append(header, "MATCHES")
	}
	for _, key := range keys {
		header = append(header, strings.ToUpper(output.OneLine(key)))
	}

	var rows [][]output.Cell
	for _, h := range hits {
		row := output.Cells(resource.DocID(h.GetDocument()), hitName(h))
		if isGrouped {
			row = append(row, output.Cell{Text: fmt.Sprint(max(1, h.GetGroupSize()))})
		}
		for _, key := range keys {
			row = append(row, output.Cell{Text: output.Dash(h.GetMetadata()[key])})
		}
		rows = append(rows, row)
	}
	o.List("no hits", header, rows)
}

func totalText(total *granaryv1.Total, hasQuery bool) string {
	text := output.Plural(int(total.GetCount()), "document")
	if documents := int(total.GetUngroupedCount()); documents > 0 {
		text = output.Plural(int(total.GetCount()), "group") + " of " + output.Plural(documents, "document")
	}

	switch {
	case !hasQuery:
	case total.GetMatching() == granaryv1.Matching_MATCHING_ALL_WORDS:
		text += " with all words"
	case total.GetMatching() == granaryv1.Matching_MATCHING_ANY_WORD:
		text += " with any of the words"
	default:
		text += " among the best hits"
	}

	if total.GetEstimate() {
		text += " (an estimate)"
	}
	return text
}

// shownKeys returns the metadata keys that a request sorts and counts by.
func shownKeys(req *granaryv1.SearchRequest) (keys []string) {
	var fields []string
	for _, item := range req.GetSort() {
		fields = append(fields, strings.TrimSuffix(strings.TrimSuffix(item, " desc"), " asc"))
	}
	for _, f := range req.GetFacets() {
		fields = append(fields, f.GetField())
	}

	for _, field := range fields {
		key, isMetadata := strings.CutPrefix(field, "metadata.")
		if unquoted, err := strconv.Unquote(key); err == nil {
			key = unquoted
		}
		if isMetadata && !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// printFacetValues prints a row for each value. unit heads the counts, and limitFlag is the flag that shows more.
func printFacetValues(o *output.Printer, facets []*granaryv1.Facet, unit, limitFlag string) {
	var rows [][]output.Cell
	for _, f := range facets {
		for _, v := range f.GetValues() {
			value := v.GetValue()
			if v.GetSelected() {
				value += " (selected)"
			}
			rows = append(rows, output.Cells(f.GetField(), fmt.Sprint(v.GetCount()), value))
		}

		if shown := len(f.GetValues()); shown < int(f.GetValueCount()) {
			o.Notef("note: %s has %d values; showing %d (see %s)",
				output.OneLine(f.GetField()), f.GetValueCount(), shown, limitFlag)
		}
	}
	o.List("no values", []string{"FIELD", unit, "VALUE"}, rows)
}

// noteBounds names the lowest and highest value of the facets that have numbers or times.
func noteBounds(o *output.Printer, facets []*granaryv1.Facet) {
	for _, f := range facets {
		if f.GetMin() != "" {
			o.Notef("%s is between %s and %s",
				output.OneLine(f.GetField()), output.OneLine(f.GetMin()), output.OneLine(f.GetMax()))
		}
	}
}
