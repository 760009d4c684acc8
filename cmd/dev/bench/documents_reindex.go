package main

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/internal/ctxtime"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// changeAll measures the operations that concern every document, and how long each holds the mailbox.
func (b *documentsBench) changeAll(ctx context.Context) error {
	if !b.reindex {
		return nil
	}
	call := func(method string, in proto.Message) func() error {
		return func() error { return b.server.call(ctx, "KnowledgeBaseService/"+method, in, nil) }
	}
	steps := []struct {
		name string
		run  func() error
	}{
		{"a retention", call("UpdateKnowledgeBase", &granaryv1.UpdateKnowledgeBaseRequest{
			UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"retention"}},
			KnowledgeBase: &granaryv1.KnowledgeBase{
				Name:      "kb",
				Retention: &granaryv1.Retention{MaxAge: durationpb.New(10_000 * time.Hour)},
			},
		})},
		{"a reindex", func() error { return b.reindexAndHold(ctx) }},
		{"its promotion", call("PromoteRebuild", &granaryv1.PromoteRebuildRequest{Name: "kb"})},
		{"its rollback", call("RollBackKnowledgeBase", &granaryv1.RollBackKnowledgeBaseRequest{Name: "kb"})},
		{"its cancellation", call("ControlRebuild", &granaryv1.ControlRebuildRequest{
			Name:   "kb",
			Action: granaryv1.RebuildAction_REBUILD_ACTION_CANCEL,
		})},
	}
	for _, step := range steps {
		var took time.Duration
		cost, err := b.settled(ctx, func() error {
			defer func(began time.Time) { took = time.Since(began) }(time.Now())
			return step.run()
		})
		if err != nil {
			return err
		}
		slow := b.slow.take()
		b.row("P16: "+step.name, "%.1f s; %s; %d messages over 50 ms, the longest %s",
			took.Seconds(), cost, len(slow), slices.Max(append(slow, 0)))
	}
	return nil
}

func (b *documentsBench) reindexAndHold(ctx context.Context) error {
	err := b.server.call(
		ctx,
		"KnowledgeBaseService/RebuildKnowledgeBase",
		&granaryv1.RebuildKnowledgeBaseRequest{Name: "kb", Rechunk: true, Hold: true},
		nil,
	)
	isReady := func(g *granaryv1.Generation) bool {
		return g.GetState() == granaryv1.GenerationState_GENERATION_STATE_READY
	}
	for k := new(granaryv1.KnowledgeBase); err == nil && !slices.ContainsFunc(k.GetGenerations(), isReady); {
		if err = ctxtime.Sleep(ctx, time.Second); err == nil {
			k, err = b.server.state(ctx)
		}
	}
	return err
}
