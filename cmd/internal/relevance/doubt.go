package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"granary.dev/granary/cmd/internal/devserver"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// foreignQuestions is how many questions of each other set are asked.
const foreignQuestions = 40

// doubtRates are the shares of searches that report low confidence or find nothing.
type doubtRates struct {
	answerable float64 // the set's own questions
	filtered   float64 // the same, without the documents that answer them
	foreign    float64 // questions of the other sets; 0 if there are none
}

// measureDoubt asks questions that the set does and does not answer.
func measureDoubt(ctx context.Context, c *devserver.Client, s *set, all []*set) (r doubtRates, err error) {
	count := func(rate *float64, of int, text, filter string) {
		if err != nil {
			return
		}
		var res *granaryv1.SearchResponse
		res, err = c.Search.Search(ctx, &granaryv1.SearchRequest{KnowledgeBase: s.knowledgeBase(), Query: text, Filter: filter})
		if res.GetDoubtful() || len(res.GetHits()) == 0 {
			*rate += 1 / float64(of)
		}
	}
	for _, q := range s.questions {
		count(&r.answerable, len(s.questions), q.text, "")
		count(&r.filtered, len(s.questions), q.text, s.without(q))
	}
	var foreign []question
	for _, other := range all {
		if other != s {
			foreign = append(foreign, other.questions[:min(foreignQuestions, len(other.questions))]...)
		}
	}
	for _, q := range foreign {
		count(&r.foreign, len(foreign), q.text, "")
	}
	return r, err
}

// without returns the filter that excludes the documents which answer a question.
func (s *set) without(q question) string {
	var ids []string
	for i, d := range s.documents {
		if q.grades[d.id] > 0 {
			ids = append(ids, strconv.Quote(fmt.Sprint("d", i)))
		}
	}
	if len(ids) == 0 {
		return ""
	}
	return "NOT document IN [" + strings.Join(ids, ", ") + "]"
}
