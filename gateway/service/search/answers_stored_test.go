package search

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestAStoredAnswerIsBoundToTheTextItCites_M4(t *testing.T) {
	const name = "knowledgeBases/k/documents/note"
	turn := newTurn("How high is the severance?")
	turn.add(&v1.AnswerStatement{Text: "Eleven salaries.", Citations: []*v1.Citation{{Document: name, Version: 1}}})
	document := func(version int64, created time.Duration) *v1.Document {
		return &v1.Document{
			Name:              name,
			SearchableVersion: version,
			CreateTime:        timestamppb.New(turn.Asked.Add(created)),
		}
	}
	if !turn.cites(document(1, -time.Second)) {
		t.Error("the answer is dropped although its document is unchanged")
	}
	for what, d := range map[string]*v1.Document{"erased": nil, "replaced": document(2, -time.Second), "erased, and its id reused": document(1, time.Second)} {
		if turn.cites(d) {
			t.Errorf("the answer is kept after its document was %s", what)
		}
	}
}
