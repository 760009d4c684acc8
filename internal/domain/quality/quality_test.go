package quality_test

import (
	"reflect"
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/quality"
)

func TestTheRankIsThatOfTheFirstHitThatAnswers_C6(t *testing.T) {
	hits := []quality.Hit{{Document: "a", Text: "Closed on Sundays."}, {Document: "b", Text: "Parking"}, {
		Document: "b",
		Text:     "CLOSED\non  holidays",
	}}
	for want, q := range []kb.TestQuestion{
		{Documents: []string{"a"}, Phrase: "parking"},
		{Phrase: "closed on"},
		{Documents: []string{"c", "b"}},
		{Documents: []string{"b"}, Phrase: "Closed on"},
	} {
		if got := quality.Rank(q, hits); got != want {
			t.Errorf("%+v: rank %d, want %d", q, got, want)
		}
	}
}

func TestAMissLowersRatesAndLeavesTheMeanRank_C6(t *testing.T) {
	got := quality.Score([]kb.TestResult{{Rank: 1}, {Rank: 4}, {}, {Rank: 4}})
	if want := (kb.TestScore{Questions: 4, HitRate: 0.75, FirstHitRate: 0.25, MeanRank: 3, MeanReciprocalRank: 0.375}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	if got := quality.Score([]kb.TestResult{{}}); got != (kb.TestScore{Questions: 1}) {
		t.Errorf("nothing found: %+v", got)
	}
}

func TestTheLastWordOnAHitMakesTheQuestion_C6(t *testing.T) {
	got := quality.Suggest([]kb.Feedback{
		{Query: "Leave?", Document: "taken-back", Chunk: new(0), Rating: 1},
		{Query: "Leave?", Document: "a", Chunk: new(1), Rating: 1},
		{Query: "Leave?", Document: "a", Chunk: new(2), Rating: 5},
		{Query: "leave", Document: "b", Rating: 4},
		{Query: "leave", Document: "taken-back", Chunk: new(0), Rating: 5},
		{Query: "so-so", Document: "a", Rating: 3},
		{Query: "no document", Rating: 5},
		{Document: "a", Rating: 5},
		{Query: "known", Document: "a", Rating: 5},
	}, []kb.TestQuestion{{Query: "Known?"}})
	if want := []kb.TestQuestion{{Query: "Leave?", Documents: []string{"a", "b"}}}; !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestAPhraseMayRunAcrossMarkup_L10(t *testing.T) {
	const text = "Ask the [**People** team](https://example.com/a_(b)) for 18 days."
	for phrase, want := range map[string]int{"the people team for": 1, "example.com": 1, "the team": 0} {
		q := kb.TestQuestion{Phrase: phrase}
		rank, score := quality.Rank(q, []quality.Hit{{Text: text}}), quality.ScoreAnswer(q, text, nil, 0)
		if rank != want || int(score.PhrasesPresent) != want {
			t.Errorf("%q: rank %d and %d phrases, want %d", phrase, rank, score.PhrasesPresent, want)
		}
	}
}
