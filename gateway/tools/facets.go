package tools

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"granary.dev/granary/internal/clip"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const facetsAbout = "Lists the fields that a filter can use in one knowledge base (file type, language and metadata keys), with " +
	"their most frequent values and document counts. Call it before you write a filter for query."

const (
	facetValues     = 10
	fieldValues     = 100 // if the call names a field
	facetValueChars = 200
	facetsChars     = 12_000
)

type facetsIn struct {
	KnowledgeBase string `json:"knowledge_base,omitempty" jsonschema:"knowledge base id; optional if there is only one"`
	Field         string `json:"field,omitempty" jsonschema:"one field, such as metadata.team, to list up to 100 of its values"`
	Prefix        string `json:"prefix,omitempty" jsonschema:"list only values with a word that starts with this text"`
	Filter        string `json:"filter,omitempty" jsonschema:"count only the documents that match this filter expression"`
}

func (t *Set) facets(ctx context.Context, in facetsIn) (*Result, error) {
	base, err := t.base(ctx, in.KnowledgeBase)
	if err != nil {
		return nil, err
	}
	req := &v1.ListFacetsRequest{KnowledgeBase: base, Filter: in.Filter, ValuePrefix: in.Prefix, MaxValues: facetValues}
	if in.Field != "" {
		req.Fields, req.MaxValues = []string{in.Field}, fieldValues
	}
	r, err := t.Searches.ListFacets(ctx, req)
	if err != nil {
		return nil, err
	}
	var out strings.Builder
	fmt.Fprintf(&out, "%d documents.\n", r.GetDocumentCount())
	for _, f := range r.GetFacets() {
		out.WriteString(facetLine(f))
	}
	listed := clip.Runes(out.String(), facetsChars)
	if r.GetMoreFields() || listed != out.String() {
		listed += "\n[The list is incomplete. Pass field, prefix or filter to narrow it.]\n"
	}
	if in.Filter != "" {
		listed = "Filter: " + clip.Runes(in.Filter, facetValueChars) + "\n" + listed
	}
	return listing("Document counts by field", listed, "\n"+filterAbout), nil
}

func facetLine(f *v1.Facet) string {
	if len(f.GetValues()) == 0 {
		return f.GetField() + ": no values\n"
	}
	var values []string
	for _, v := range f.GetValues() {
		values = append(values, fmt.Sprintf("%s (%d)",
			strconv.Quote(clip.Runes(v.GetValue(), facetValueChars)), v.GetCount()))
	}
	if more := int(f.GetValueCount()) - len(values); more > 0 {
		values = append(values, fmt.Sprintf("and %d more", more))
	}
	return fmt.Sprintf("%s (%s): %s\n", f.GetField(), strings.Join(f.GetTypes(), " or "), strings.Join(values, ", "))
}
