package search_test

import (
	"fmt"
	"slices"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
)

func TestAVerifiedAnswerLeadsOnlyForItsQuestion_L10(t *testing.T) {
	docs := []search.SegmentDoc{in("en", "answer", "Explain the network reset. Explain it: unplug the router.", 1, 0)}
	for i := range 20 {
		docs = append(docs, in("en", fmt.Sprint("page", i), fmt.Sprint("The picture has setting ", i), 4, 1))
	}
	docs = append(docs, in("en", "factory", "A factory reset erases all the settings of your television set.", 4, 1))
	view := indexOf(t, docs...)

	placeOfAnswer := func(text string, fusion search.Fusion, isAnswer func(string) bool) int {
		q := search.Query{
			Text:     text,
			Vectors:  []pipeline.QueryVector{queryVector(1, 0)},
			Mode:     search.ModeHybrid,
			Fusion:   fusion,
			TopN:     10,
			IsAnswer: isAnswer,
		}
		return 1 + slices.Index(ids(find(t, view, q).Hits), "answer/0")
	}
	isAnswer := func(id string) bool { return id == "answer" }

	for _, fusion := range []search.Fusion{search.FusionConvex, search.FusionReciprocalRank} {
		if at := placeOfAnswer("explain the network reset", fusion, isAnswer); at != 1 {
			t.Errorf("fusion %d: its own question has the answer in place %d", fusion, at)
		}

		const other = "explain the factory reset"
		if before, at := placeOfAnswer(
			other,
			fusion,
			nil,
		), placeOfAnswer(
			other,
			fusion,
			isAnswer,
		); before != 1 ||
			at < 2 {
			t.Errorf(
				"fusion %d: another question has it in place %d, and as an ordinary document in %d",
				fusion,
				at,
				before,
			)
		}

		if at := placeOfAnswer("WLAN zurücksetzen", fusion, isAnswer); at == 0 {
			t.Errorf("fusion %d: the same question in other words no longer finds it", fusion)
		}
	}
}
