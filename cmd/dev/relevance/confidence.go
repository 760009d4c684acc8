package main

import (
	"context"
	"fmt"
	"io"

	"granary.dev/granary/cmd/dev/internal/devserver"
	"granary.dev/granary/cmd/dev/internal/sampling"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	offTopicQuestions = 40 // of each other set
	answeredWithin    = 3  // hits
)

// lowConfidenceRates count the searches that report low confidence or find nothing.
type lowConfidenceRates struct {
	answered rate // the set's own questions whose answer is among the first hits
	onTopic  rate // all its questions, without the documents that answer them
	offTopic rate // questions of the sets on other topics
}

// measureConfidence shows how often searches report low confidence.
func measureConfidence(ctx context.Context, out io.Writer, c *devserver.Client, sets []*set) error {
	var body [][]string
	for _, s := range sets {
		if len(s.questions) == 0 {
			continue
		}
		r, err := countLowConfidence(ctx, c, s, sets)
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		body = append(body, []string{s.name, r.answered.String(), r.onTopic.String(), r.offTopic.String()})
	}

	head := []string{"low confidence", "answer in the first three hits", "answering documents left out", "off topic"}
	printTable(out, head, body)
	return nil
}

// countLowConfidence asks questions that the set does and does not answer.
func countLowConfidence(
	ctx context.Context,
	c *devserver.Client,
	s *set,
	all []*set,
) (r lowConfidenceRates, err error) {
	for _, q := range s.questions {
		res, err := s.search(ctx, c, &granaryv1.SearchRequest{Query: q.text})
		if err != nil {
			return r, err
		}
		if first := res.GetHits()[:min(answeredWithin, len(res.GetHits()))]; s.judge(q, first).found > 0 {
			r.answered.add(res.GetDoubtful())
		}

		res, err = s.search(ctx, c, &granaryv1.SearchRequest{Query: q.text, Filter: "NOT " + s.answeringFilter(q)})
		if err != nil {
			return r, err
		}
		r.onTopic.add(!isConfident(res))
	}

	for _, other := range all {
		if other.topic() == s.topic() {
			continue
		}
		for _, q := range sampling.Spread(other.questions, offTopicQuestions) {
			res, err := s.search(ctx, c, &granaryv1.SearchRequest{Query: q.text})
			if err != nil {
				return r, err
			}
			r.offTopic.add(!isConfident(res))
		}
	}
	return r, nil
}

func isConfident(res *granaryv1.SearchResponse) bool {
	return len(res.GetHits()) > 0 && !res.GetDoubtful()
}
