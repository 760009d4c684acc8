package main

import (
	"context"
	"fmt"

	"granary.dev/granary/cmd/dev/internal/devserver"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	offTopicQuestions = 40 // of each other set
	answeredWithin    = 3  // hits
)

// doubtRates count the searches that report low confidence or find nothing.
type doubtRates struct {
	answered rate // the set's own questions whose answer is among the first hits
	onTopic  rate // all its questions, without the documents that answer them
	offTopic rate // questions of the sets on other topics
}

func doubtTable(all []*set) table {
	return table{
		head:    "answer in the first three hits | answering documents left out | off topic",
		applies: func(s *set) bool { return len(s.questions) > 0 },
		row: func(ctx context.Context, c *devserver.Client, s *set) (string, error) {
			r, err := measureDoubt(ctx, c, s, all)
			return fmt.Sprintf("%v | %v | %v", &r.answered, &r.onTopic, &r.offTopic), err
		},
	}
}

// measureDoubt asks questions that the set does and does not answer.
func measureDoubt(ctx context.Context, c *devserver.Client, s *set, all []*set) (r doubtRates, err error) {
	a := asker{client: c, set: s}
	for _, q := range s.questions {
		if res := a.ask(ctx, q.text, ""); s.answers(q, res.GetHits()[:min(answeredWithin, len(res.GetHits()))]) {
			r.answered.add(res.GetDoubtful())
		}
		r.onTopic.add(!isConfident(a.ask(ctx, q.text, "NOT "+s.answering(q))))
	}
	for _, other := range all {
		if other.topic() == s.topic() {
			continue
		}
		for _, q := range spread(other.questions, offTopicQuestions) {
			r.offTopic.add(!isConfident(a.ask(ctx, q.text, "")))
		}
	}
	return r, a.err
}

func isConfident(res *granaryv1.SearchResponse) bool {
	return len(res.GetHits()) > 0 && !res.GetDoubtful()
}

// spread returns up to n evenly spaced items.
func spread[T any](items []T, n int) []T {
	out := make([]T, min(n, len(items)))
	for i := range out {
		out[i] = items[i*len(items)/len(out)]
	}
	return out
}
