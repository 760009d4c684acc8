package search

import (
	"strconv"
	"testing"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestL3_JSONHasAllHitsInOneFoundMessage(t *testing.T) {
	// A digit is a found message with that many hits, a letter is a statement, and | is the end of the stream.
	for _, c := range []struct {
		secondSearch bool
		stream, want string
	}{
		{true, "1a3b", "3ab|"},
		{true, "1ab", "|1ab"},
		{false, "1ab", "1ab|"},
	} {
		var got string
		f := singleFound{show: func(m *v1.AskResponse) error {
			if m.GetFound() != nil {
				got += strconv.Itoa(len(m.GetFound().GetHits()))
			}
			got += m.GetStatement().GetText()
			return nil
		}}

		applied := &v1.EffectiveConfig{
			Config: &v1.Config{Retrieval: &v1.RetrievalConfig{SecondSearch: &c.secondSearch}},
		}
		for _, r := range c.stream {
			m := &v1.AskResponse{Item: &v1.AskResponse_Statement{Statement: &v1.AnswerStatement{Text: string(r)}}}
			if n, err := strconv.Atoi(string(r)); err == nil {
				m.Item = &v1.AskResponse_Found{Found: &v1.SearchResponse{Hits: make([]*v1.Hit, n), Applied: applied}}
			}
			if err := f.add(m); err != nil {
				t.Fatal(err)
			}
		}

		got += "|"
		if err := f.flush(); err != nil || got != c.want {
			t.Errorf("%s is printed as %s, want %s: %v", c.stream, got, c.want, err)
		}
	}
}
