package kbread

import (
	"testing"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/filter"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// expectOrder checks that documents are in the order of a field.
func expectOrder(t *testing.T, field string, docs []*kb.Document) {
	t.Helper()
	o, err := parseOrder(&granaryv1.ListDocumentsRequest{OrderBy: field})
	if err != nil {
		t.Fatal(err)
	}
	for i := range docs[1:] {
		after, _ := parseSortToken(sortToken(o.keyOf(docs[i])))
		if o.Compare(o.keyOf(docs[i+1]), after) <= 0 {
			t.Errorf("by %s, %q does not follow %q", field, docs[i+1].Name, docs[i].Name)
		}
	}
}

func TestTextsSortByUnicodeCollation_L5(t *testing.T) {
	var docs []*kb.Document
	for _, name := range []string{"Apfel", "Ärger", "azur", "Łódź", "lupe", "Øl", "Straße", "Strom", "Zoo", "ёж", "жук"} {
		docs = append(docs, &kb.Document{Name: name})
	}
	expectOrder(t, "name", docs)
}

func TestTimesSortChronologically_L5(t *testing.T) {
	var docs []*kb.Document
	for _, after := range []time.Duration{0, time.Millisecond, 500 * time.Millisecond, time.Second, 10 * time.Hour} {
		docs = append(docs, &kb.Document{Name: after.String(), Created: time.Unix(1e9, 0).Add(after)})
	}
	expectOrder(t, "created", docs)
}

func TestDocumentsSortAndFilterByTheirOwnDate_L5(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	docs := []*kb.Document{
		{Name: "z 2023-05-01", Created: now},
		{Name: "set", Date: now.AddDate(-2, 0, 0)},
		{Name: "a 2025", Created: now},
		{Name: "none", Created: now},
	}
	expectOrder(t, "date", docs)
	f, err := filter.Parse("date < 2025-01-01")
	for i, d := range docs {
		if err != nil || MatchesFilter(f, d) != (i < 2) {
			t.Errorf("%s; error %v", d.Name, err)
		}
	}
}
