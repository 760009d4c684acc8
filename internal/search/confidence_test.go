package search_test

import (
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
)

// C5: a result has low confidence if no hit matches the query well, lexically or semantically.
func TestWeakResultsHaveLowConfidence_C5(t *testing.T) {
	v := indexOf(t, in("en", "leave", "parental leave takes twelve months",
		.6, .8), in("en", "capital", "write the names in capital letters", .2, .98),
		in("en", "soup", "the canteen has soup on mondays", .1, .995))
	meaning := []pipeline.QueryVector{{Vector: []float32{1, 0}}}
	far := []pipeline.QueryVector{{Vector: []float32{-.8, .1}}}
	for _, c := range []struct {
		name string
		q    search.Query
		want bool
	}{
		{"words and meaning", search.Query{Text: "parental leave", Language: "en", Vectors: meaning}, false},
		{"few words and another meaning", search.Query{Text: "what is the capital of Australia in winter", Language: "en", Vectors: far}, true},
		{"another language, near in meaning", search.Query{Text: "Elternzeit", Language: "de", Vectors: meaning}, false},
		{"another language, far in meaning", search.Query{Text: "Elternzeit", Language: "de", Vectors: far}, true},
		{"a long question that shares one word", search.Query{Language: "en", Vectors: far,
			Text: "soup kangaroo platypus emu koala wombat dingo quokka wallaby possum echidna numbat bilby galah"}, true},
		{"by words alone", search.Query{Text: "parental leave", Mode: search.ModeKeyword}, false},
		{"one of many words", search.Query{Text: "months kangaroo platypus emu koala wombat dingo quokka", Mode: search.ModeKeyword}, true},
		{"by meaning alone", search.Query{Text: "parental leave", Mode: search.ModeVector, Vectors: meaning}, false},
		{"far, by meaning alone", search.Query{Text: "parental leave", Mode: search.ModeVector, Vectors: far}, true},
	} {
		c.q.Calibrated = true
		if got := find(t, v, c.q).LowConfidence; got != c.want {
			t.Errorf("%s: doubtful is %v", c.name, got)
		}
		if c.q.Calibrated = false; c.q.Mode != search.ModeKeyword && find(t, v, c.q).LowConfidence {
			t.Errorf("%s: a doubt by cosines of unknown scale", c.name)
		}
	}
}
