package main

import (
	"strings"
	"testing"

	"granary.dev/granary/cmd/dev/internal/oracle"
	"granary.dev/granary/internal/pipeline"
)

func TestAnOrderTestAllowsOnlyItsEdits(t *testing.T) {
	text := normalize("The miller’s rye\nis dry. Oats come later.")
	for _, c := range []struct {
		test orderTest
		want string
	}{
		{orderTest{Before: "miller's rye is", After: "Oats"}, ""},
		{orderTest{Before: "milers rye is", After: "Oats come", MaxDiffs: 2}, ""},
		{orderTest{Before: "milers rye is", After: "Oats come", MaxDiffs: 1}, "missing"},
		{orderTest{Before: "Oats come", After: "rye is dry", MaxDiffs: 1}, "swapped"},
	} {
		if got, _, _ := strings.Cut(c.test.run(text), ":"); got != c.want {
			t.Errorf("%+v: got %q, want %q", c.test, got, c.want)
		}
	}
}

func TestACellInTheWrongColumnLosesItsNeighbor(t *testing.T) {
	s := newScores()
	s.compare("cells", neighbors([][]string{{"a", "b"}, {"c", "", "d"}}), neighbors([][]string{{"A", "B"}, {"C", "D"}}))
	if s.ratios["cells, recall"] != (ratio{3, 4}) || s.ratios["cells, precision"] != (ratio{3, 3}) {
		t.Errorf("got %v", s.ratios)
	}
}

func TestAValueCountsOnlyDirectlyAfterItsLabel(t *testing.T) {
	f := describeBusinessFile([][]oracle.TextBox{{
		{Text: "Farm:", Right: 30, Bottom: 10},
		{Text: "Hillside", Left: 80, Right: 120, Bottom: 10},
		{Text: "Sacks:", Top: 12, Right: 30, Bottom: 22},
		{Text: "40", Left: 80, Top: 12, Right: 90, Bottom: 22},
	}})
	for text, want := range map[string]int{"Farm: Hillside Sacks: | 40": 2, "Farm: Sacks: Hillside 40": 0} {
		s := newScores()
		f.score(&pipeline.Parsed{Text: text}, s)
		if got := s.ratios["labels followed by their value"]; got != (ratio{want, 2}) {
			t.Errorf("%q: got %v", text, got)
		}
	}
}
