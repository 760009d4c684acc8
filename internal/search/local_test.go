package search

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"granary.dev/granary/internal/pipeline"
)

// withCosine returns a unit vector that has this cosine with {1, 0}.
func withCosine(cosine float64) []float32 {
	return []float32{float32(cosine), float32(math.Sqrt(1 - cosine*cosine))}
}

type localDoc struct {
	id, text string
	space    pipeline.Space
	cosine   float64
}

// searchLocal searches one-chunk documents with a model that scores unrelated texts 0.7 and answers 0.9.
func searchLocal(t *testing.T, mode Mode, text string, docs ...localDoc) (ids []string, res Result) {
	t.Helper()
	var in []SegmentDoc
	for _, d := range docs {
		in = append(in, SegmentDoc{ID: d.id, Language: "en", Chunks: []pipeline.Chunk{{Text: d.text}},
			Embeddings: []pipeline.Embedding{{Space: d.space, Vectors: [][]float32{withCosine(d.cosine)}}}})
	}
	return searchLocalDocs(t, mode, text, in)
}

func searchLocalDocs(t *testing.T, mode Mode, text string, in []SegmentDoc) (ids []string, res Result) {
	t.Helper()
	s, err := BuildSegment(in)
	if err != nil {
		t.Fatal(err)
	}
	x := New(Options{})
	defer x.Close()
	if err := x.Apply(Batch{Add: []*Segment{s}}); err != nil {
		t.Fatal(err)
	}
	res, err = x.View().Search(t.Context(), Query{Text: text, Language: "en", Mode: mode, Calibrated: true,
		Vectors: []pipeline.QueryVector{{Space: pipeline.SpaceLocal, Vector: withCosine(1)}},
		Local: LocalModel{Scale: pipeline.CosineScale{Unrelated: 0.7, Related: 0.9},
			Interim: []pipeline.QueryVector{{Space: pipeline.SpaceModel, Vector: withCosine(1)}}}})
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range res.Hits {
		if ids = append(ids, h.DocumentID); h.Score <= 0 || h.Score > 1 {
			t.Errorf("%s scores %v", h.DocumentID, h.Score)
		}
	}
	return ids, res
}

func TestInterimAndLocalVectorsAreRankedOnOneScale_N4(t *testing.T) {
	for _, mode := range []Mode{ModeVector, ModeHybrid} {
		got, _ := searchLocal(t, mode, "question",
			localDoc{"remote", "one", pipeline.SpaceLocal, 0.3},
			localDoc{"far", "two", pipeline.SpaceLocal, 0.4},
			localDoc{"unrelated", "three", pipeline.SpaceLocal, 0.72},
			localDoc{"interim answer", "four", pipeline.SpaceModel, 0.35},
			localDoc{"answer", "five", pipeline.SpaceLocal, 0.93})
		if want := []string{"answer", "interim answer", "unrelated", "far", "remote"}; !slices.Equal(got, want) {
			t.Errorf("mode %d: %q, want %q", mode, got, want)
		}
	}
}

func TestANewAnswerIsNotBuriedByOlderDocumentsOnItsSubject_N7(t *testing.T) {
	for _, mode := range []Mode{ModeVector, ModeHybrid} {
		got, _ := searchLocal(t, mode, "question",
			localDoc{"same subject", "one", pipeline.SpaceLocal, 0.91},
			localDoc{"new answer", "two", pipeline.SpaceModel, 0.47},
			localDoc{"new and unrelated", "three", pipeline.SpaceModel, 0.2})
		if want := []string{"new answer", "same subject", "new and unrelated"}; !slices.Equal(got, want) {
			t.Errorf("mode %d: %q, want %q", mode, got, want)
		}
	}
}

func TestLowConfidenceFollowsTheScaleOfALocalModel_N4(t *testing.T) {
	for cosine, want := range map[float64]bool{0.75: true, 0.92: false} {
		if _, res := searchLocal(
			t,
			ModeHybrid,
			"question",
			localDoc{"a", "text", pipeline.SpaceLocal, cosine},
		); res.LowConfidence != want {
			t.Errorf("cosine %v: low confidence is %v", cosine, res.LowConfidence)
		}
	}
}

func TestKeywordsOutweighALocalModelOnlyIfTheySingleOutADocument_N4_K3(t *testing.T) {
	docs := []localDoc{
		{"exact", "valve QX7130 for pumps", pipeline.SpaceLocal, 0.82},
		{"similar", "fitting QX7131 for pumps", pipeline.SpaceLocal, 0.9},
		{"other", "valve for a garden hose", pipeline.SpaceLocal, 0.75},
		{"common", "valve valve and more", pipeline.SpaceLocal, 0.75},
	}
	for query, want := range map[string]string{"QX7130": "exact", "valve": "similar"} {
		if got, _ := searchLocal(t, ModeHybrid, query, docs...); got[0] != want {
			t.Errorf("%q: %q, want %s first", query, got, want)
		}
	}
}

func TestKeywordsWeighMoreAgainstALocalModelInLongDocuments_N7(t *testing.T) {
	weightWith := func(chunks int) float64 {
		t.Helper()
		var docs []SegmentDoc
		for _, id := range []string{"a", "b", "c", "d", "e"} { // equal, so that keywords single out none
			embedding := pipeline.Embedding{Space: pipeline.SpaceLocal, Vectors: [][]float32{withCosine(0.8)}}
			docs = append(docs, SegmentDoc{
				ID:         id,
				Chunks:     slices.Repeat([]pipeline.Chunk{{Text: "valve"}}, chunks),
				Embeddings: slices.Repeat([]pipeline.Embedding{embedding}, chunks),
			})
		}
		_, res := searchLocalDocs(t, ModeHybrid, "valve", docs)
		return res.Plan.KeywordWeight
	}

	if short, long := weightWith(1), weightWith(20); short > 0.15 || long < 0.3 {
		t.Errorf("the keyword weight is %.2f in short documents, and %.2f in long ones", short, long)
	}
}

func TestAFileThatTheQueryNamesRanksFirstWithALocalModel_L9(t *testing.T) {
	doc := func(name, text string, cosine float64) SegmentDoc {
		return SegmentDoc{ID: name, Name: name, Language: "en", Chunks: []pipeline.Chunk{{Text: text}},
			Embeddings: []pipeline.Embedding{{Space: pipeline.SpaceLocal, Vectors: [][]float32{withCosine(cosine)}}}}
	}
	docs := []SegmentDoc{doc("garage-rules-oslo.txt", "Reverse into your bay.", 0.74)}
	for i := range 10 {
		docs = append(docs, doc(fmt.Sprint("memo", i), "The garage has rules for bicycles.", 0.9))
	}

	for query, isFirst := range map[string]bool{
		"What do the garage rules of Oslo say?":          true,
		"Which rules does the garage have for bicycles?": false,
		"Rules on parking a bike":                        false,
	} {
		for space, cosine := range map[pipeline.Space]float64{pipeline.SpaceLocal: 0.74, pipeline.SpaceModel: 0.05} {
			docs[0].Embeddings[0] = pipeline.Embedding{Space: space, Vectors: [][]float32{withCosine(cosine)}}
			if got, _ := searchLocalDocs(t, ModeHybrid, query, docs); (got[0] == docs[0].ID) != isFirst {
				t.Errorf("%q finds %q in space %d", query, got, space)
			}
		}
	}
}
