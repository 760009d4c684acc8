package node_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/llm/llmtest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// BenchmarkFirstSentence_L3 measures the time from a question to the first statement of its answer, less the
// time of a search for the same question. The model responds at once, so the rest is what Granary adds: the
// goal is 50 ms. For a follow-up, that includes a rewrite's round trip and two more searches.
func BenchmarkFirstSentence_L3(b *testing.B) {
	model := llmtest.Start(b, "")
	model.SetHandler(func(w http.ResponseWriter, r *http.Request, q llmtest.Request) {
		llmtest.Begin(w)
		if prompt := q.Prompt(); strings.Contains(prompt, "Last question: ") {
			llmtest.Piece(w, fmt.Sprintf("[%q]", "office "+prompt[strings.LastIndex(prompt, ": ")+2:]))
			llmtest.End(w)
			return
		}
		for word := range strings.SplitAfterSeq("The office is open from 8 to 18 on all working days [1]. It is closed ", " ") {
			llmtest.Piece(w, word)
		}
		<-r.Context().Done() // a statement that is held back until the end would never arrive
	})
	s := nodetest.Start(b, withLLM(model), unlimitedAnswers)
	s.CreateKB(b, "handbook")
	for i := range 20 {
		s.Settle(
			b,
			s.AddText(
				b,
				"handbook",
				fmt.Sprint(i, ".md"),
				strings.Repeat(fmt.Sprintf("The office on floor %d is open from 8 to 18. ", i), 15),
			).GetName(),
		)
	}
	turn := &granaryv1.Turn{
		Question: "When is the office on the first floor open?",
		Answer:   strings.Repeat("It is open from 8 to 18. ", 20),
	}
	asked := 0
	for _, turns := range []int{0, 5} {
		b.Run(fmt.Sprint("history=", turns), func(b *testing.B) {
			var added []float64
			for b.Loop() {
				asked++ // a new query misses the caches
				began := time.Now()
				if _, err := s.Search.Search(
					b.Context(),
					&granaryv1.SearchRequest{
						KnowledgeBase: "handbook",
						Query:         fmt.Sprint("Is room a", asked, " of the office open?"),
					},
				); err != nil {
					b.Fatal(err)
				}
				search := time.Since(began)
				took := firstStatement(b, s, &granaryv1.AskRequest{
					KnowledgeBase: "handbook",
					Question:      fmt.Sprint("Is room b", asked, " of the office open?"),
					History:       slices.Repeat([]*granaryv1.Turn{turn}, turns),
				})
				added = append(added, (took-search).Seconds()*1000)
			}
			slices.Sort(added)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(added[len(added)/2], "added-p50-ms")
			b.ReportMetric(added[len(added)*95/100], "added-p95-ms")
			b.ReportMetric(50, "goal-ms")
		})
	}
}

// unlimitedAnswers keeps answers that are still being canceled from blocking the next one.
func unlimitedAnswers(c *node.Config) { c.Answers.PerTenant, c.Answers.Concurrency = 1000, 1000 }

func firstStatement(b *testing.B, s *nodetest.Server, req *granaryv1.AskRequest) time.Duration {
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	began := time.Now()
	stream, err := s.Answers.Ask(ctx, req)
	for err == nil {
		var m *granaryv1.AskResponse
		if m, err = stream.Receive(); m.GetStatement() != nil {
			took := time.Since(began)
			cancel()
			_ = stream.Close()
			return took
		}
	}
	b.Fatal(err)
	return 0
}
