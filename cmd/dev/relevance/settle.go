package main

import (
	"context"
	"fmt"
	"time"

	"granary.dev/granary/cmd/dev/internal/devserver"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/pipeline/embed"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	sample  = 20               // questions that tell how far the second model is
	settled = 20 * time.Second // without progress
)

// settle waits until background embedding is done.
func settle(ctx context.Context, c *devserver.Client, sets []*set) error {
	for left := sets; len(left) > 0; {
		res, err := c.KBs.GetKnowledgeBase(ctx, &granaryv1.GetKnowledgeBaseRequest{Name: left[0].knowledgeBase()})
		if err != nil {
			return err
		}
		switch serving := res.GetKnowledgeBase().GetGenerations()[0]; {
		case embed.LocalName(serving.GetModel()) == "":
			return awaitRescoringModel(ctx, c, sets)
		case serving.GetInterimCount() == 0:
			left = left[1:]
			continue
		case serving.GetWaitReason() == embed.ReasonModelMissing:
			return embed.MissingModelError(serving.GetModel())
		}
		if err := ctxtime.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
	return nil
}

// awaitRescoringModel waits until the second model has read what it can: until it scores no more
// candidates of some questions than a while ago.
func awaitRescoringModel(ctx context.Context, c *devserver.Client, sets []*set) error {
	most, since := -1, time.Now()
	for time.Since(since) < settled {
		n := 0
		for _, s := range sets {
			for _, q := range s.questions[:min(sample, len(s.questions))] {
				scored, err := scoredTwice(ctx, c, s, q.text)
				if err != nil {
					return fmt.Errorf("ask %q: %w", q.text, err)
				}
				n += scored
			}
		}
		if n > most {
			most, since = n, time.Now()
		}
		if err := ctxtime.Sleep(ctx, settled/4); err != nil {
			return err
		}
	}
	return nil
}

// scoredTwice is how many candidates of a question two models scored.
func scoredTwice(ctx context.Context, c *devserver.Client, s *set, text string) (n int, err error) {
	res, err := c.Search.Search(ctx, &granaryv1.SearchRequest{
		KnowledgeBase: s.knowledgeBase(),
		Query:         text,
		Explain:       true,
	})
	for _, step := range res.GetExplain().GetSteps() {
		if step.GetName() == "fuse" {
			var all int
			_, err = fmt.Sscanf(step.GetDetail(), "%d candidates, %d scored by two models", &all, &n)
		}
	}
	return n, err
}
