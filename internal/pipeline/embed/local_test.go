package embed

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"

	"granary.dev/granary/internal/pipeline"
)

// axisRunner embeds the text "title" along one axis, and all others along another.
type axisRunner struct{ titles int }

func (r *axisRunner) EmbedQuery(context.Context, string) ([]float32, error) {
	return []float32{1, 0}, nil
}

func (r *axisRunner) EmbedPassages(_ context.Context, texts []string) (out [][]float32, _ error) {
	for _, text := range texts {
		v := []float32{1, 0}
		if text == "title" {
			v = []float32{0, 1}
			r.titles++
		}
		out = append(out, v)
	}
	return out, nil
}

func TestALocalModelMixesTheContextIntoEachPassage_N4(t *testing.T) {
	runner := &axisRunner{}
	l := NewLocal("m:0123456789abcdef", func() (Runner, error) { return runner, nil })
	got, err := l.Passages(
		t.Context(),
		[]Input{{Text: "a", Context: "title"}, {Text: "b", Context: "title"}, {Text: "c"}, {Text: " "}},
	)
	if err != nil {
		t.Fatal(err)
	}
	near := func(a, b float32) bool { return math.Abs(float64(a-b)) < 1e-6 }
	for i, want := range [][]float32{{1 - contextWeight, contextWeight}, {1 - contextWeight, contextWeight}, {1, 0}} {
		if got[i].Space != pipeline.SpaceLocal || !slices.EqualFunc(got[i].Vectors[0], want, near) {
			t.Errorf("passage %d: %v, want %v", i, got[i], want)
		}
	}
	if len(got[3].Vectors) != 0 || runner.titles != 1 {
		t.Errorf("a blank passage has %v; the title was embedded %d times", got[3].Vectors, runner.titles)
	}
	if s, err := l.Scale(); err != nil || s.Related <= s.Unrelated {
		t.Errorf("a model that finds all probes alike has the scale %v, %v", s, err)
	}
}

func TestALocalModelThatCannotBeLoadedIsMissing_N4(t *testing.T) {
	cause := errors.New("damaged")
	_, err := NewLocal(
		"m:0123456789abcdef",
		func() (Runner, error) { return nil, cause },
	).Query(
		t.Context(),
		Input{Text: "a"},
	)
	if pipeline.ReasonOf(err) != ReasonModelMissing || !errors.Is(err, cause) {
		t.Errorf("got %v", err)
	}
}

func TestLocalIDs(t *testing.T) {
	for name, want := range map[string]string{"acme/model-v1.5": "acme/model-v1.5", "_my model": "my-model", "модель": "model"} {
		id := LocalID(name, "0123456789abcdef")
		if LocalName(id) != want || !NamesModel(want, id) || !NamesModel(id, id) || NamesModel("other", id) {
			t.Errorf("%q has the id %q", name, id)
		}
	}
	for _, id := range []string{"", BuiltinModel, "nomic-embed-text:latest/768"} {
		if LocalName(id) != "" {
			t.Errorf("%q counts as a local model", id)
		}
	}
}
