package analysis

import "testing"

func TestCapitalsTellNamesFromOrdinaryWords_N7(t *testing.T) {
	for _, c := range []struct {
		query, word string
		want        Casing
	}{
		{"What did Acme's board decide?", "acme", CasingName},
		{"What did Acme's board decide?", "board", CasingOrdinary},
		{"eBay sales in May", "ebay", CasingName},
		{"Did Apple sell the apple?", "apple", CasingName},
		{"Acme notice period", "acme", CasingUnknown},
		{"Acme and its rivals", "acme", CasingUnknown},
		{"Summarize the minutes", "summarize", CasingOrdinary},
		{"How many are there? Represent these as a list", "represent", CasingOrdinary},
		{"can I see acme's notice period", "acme", CasingUnknown},
		{"WHAT IS THE CASE NUMBER?", "case", CasingUnknown},
		{"契約の期間", "契約の期間", CasingUnknown},
	} {
		if got := Casings(c.query)[c.word]; got != c.want {
			t.Errorf("%q in %q has the casing %d, want %d", c.word, c.query, got, c.want)
		}
	}
}
