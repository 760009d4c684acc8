package answers

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/evidence"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestAStoredAnswerIsBoundToItsSources_M4(t *testing.T) {
	const name = "knowledgeBases/k/documents/note"
	turn := newTurn("How high is the severance?")
	turn.add(&v1.AnswerStatement{Text: "Eleven salaries.", Citations: []*v1.Citation{{Document: name, Version: 1}}})
	turn.dependOn(map[string]int64{name: 1})

	checkerWith := func(d *v1.Document) *sourceChecker {
		c := answers{}.newSourceChecker(nil)
		c.documents[name] = d
		return c
	}
	document := func(version int64, created time.Duration) *v1.Document {
		return &v1.Document{SearchableVersion: version, CreateTime: timestamppb.New(turn.Asked.Add(created))}
	}

	for what, d := range map[string]*v1.Document{
		"unchanged":                 document(1, -time.Second),
		"erased":                    nil,
		"erased, and its id reused": document(1, time.Second),
	} {
		if kept, err := checkerWith(d).isReadable(t.Context(), turn); err != nil || kept != (what == "unchanged") {
			t.Errorf("the document is %s: kept = %t, %v", what, kept, err)
		}
	}
	if current, _ := checkerWith(document(2, -time.Second)).isCurrent(t.Context(), turn); current {
		t.Error("the LLM would read an answer whose document was replaced")
	}
}

func TestEveryAnswerOfALongConversationCanBeStored_M4(t *testing.T) {
	var saved []storedTurn
	for question := range 50 {
		e := &evidence.Evidence{}
		for hit := range 20 {
			e.Hits = append(e.Hits, &v1.Hit{Document: fmt.Sprint(question, "/", hit), Version: 1})
		}

		history := append([]storedTurn(nil), saved[max(0, len(saved)-storedTurns):]...)
		limitHistorySources(history)
		sources := sourcesOf(e, nil, history)
		if sources == nil {
			t.Fatalf("answer %d has too many sources", question)
		}
		saved = append(saved, storedTurn{Answer: "text", Versions: sources})
	}
}
