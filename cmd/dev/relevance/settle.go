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

const backfillPoll = 3 * time.Second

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

// awaitRescoringModel waits until the rescoring model has embedded all chunks that it supports.
func awaitRescoringModel(ctx context.Context, c *devserver.Client, sets []*set) error {
	// One zero is not enough, because it may fall between two passes over an index.
	for zeros := 0; zeros < 2; {
		// Only a loaded index is backfilled, and a search keeps it loaded.
		for _, s := range sets {
			req := &granaryv1.SearchRequest{KnowledgeBase: s.knowledgeBase(), Query: s.name}
			if _, err := c.Search.Search(ctx, req); err != nil {
				return fmt.Errorf("search %s: %w", s.name, err)
			}
		}
		if err := ctxtime.Sleep(ctx, backfillPoll); err != nil {
			return err
		}

		switch backfills, err := c.Metric(ctx, "granary_index_backfills"); {
		case err != nil:
			return err
		case backfills == 0:
			zeros++
		default:
			zeros = 0
		}
	}
	return nil
}
