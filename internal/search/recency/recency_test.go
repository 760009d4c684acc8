package recency_test

import (
	"cmp"
	"math"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/search/recency"
)

var today = time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)

func TestTheBoostHalvesWithEachHalfLife_L5(t *testing.T) {
	ranking := recency.Ranking{Weight: 0.4, HalfLifeDays: 10, Now: today}
	for age, want := range map[int]float64{-5: 1, 0: 1, 10: 0.8, 20: 0.7, 10_000: 0.6} {
		got := ranking.Factors([]recency.Document{{ID: "a", Date: today.AddDate(0, 0, -age)}})["a"]
		if math.Abs(got-want) > 1e-9 {
			t.Errorf("%d days: got %v, want %v", age, got, want)
		}
	}
}

func TestQueriesThatAskForTheLatest_L5(t *testing.T) {
	for query, want := range map[string]bool{
		"Latest travel policy":                 true,
		"look at the latest report":            true,
		"die neueste Preisliste":               true,
		"最新的政策":                                true,
		"when must I submit it at the latest?": false,
		"pull nginx:latest":                    false,
		`the "latest" tag`:                     false,
		"current account fees":                 false,
	} {
		if got := recency.AsksForLatest(query); got != want {
			t.Errorf("%q: got %v", query, got)
		}
	}
}

func TestOnlyEditionsOfOneDocumentChangePlaces_L5(t *testing.T) {
	docs := []recency.Document{
		{Name: "Prices March 2024.pdf", Score: 0.9, Date: today}, // copied today
		{Name: "canteen-2026.md", Score: 0.85, Date: today},
		{Name: "prices-2025-01 final.pdf", Score: 0.8, Date: today.AddDate(0, 0, -1)},
		{Name: "guide-v9.md", Score: 0.7, Date: today},
		{Name: "guide-v10.md", Score: 0.7, Date: today},
		{Name: "prices-2026.pdf", Score: 0.2, Date: today}, // about something else
	}
	for i := range docs {
		docs[i].ID = docs[i].Name
	}
	factors := recency.Ranking{Latest: true}.Factors(docs)
	slices.SortStableFunc(docs, func(a, b recency.Document) int {
		return cmp.Compare(b.Score*cmp.Or(factors[b.ID], 1), a.Score*cmp.Or(factors[a.ID], 1))
	})
	var got []string
	for _, d := range docs {
		got = append(got, d.Name)
	}
	want := []string{
		"prices-2025-01 final.pdf",
		"canteen-2026.md",
		"Prices March 2024.pdf",
		"guide-v10.md",
		"guide-v9.md",
		"prices-2026.pdf",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
