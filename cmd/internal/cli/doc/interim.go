package doc

import (
	"context"
	"time"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The pause between two calls grows, because each counts against the rate limit.
const (
	minInterimPoll = 250 * time.Millisecond
	maxInterimPoll = 15 * time.Second
)

func servingGeneration(res *granaryv1.GetKnowledgeBaseResponse) *granaryv1.Generation {
	for _, g := range res.GetKnowledgeBase().GetGenerations() {
		if g.GetState() == granaryv1.GenerationState_GENERATION_STATE_SERVING {
			return g
		}
	}
	return nil
}

// noteInterimVectors says so if the ranking of a knowledge base is not final.
func noteInterimVectors(ctx context.Context, s *cmdutil.Session, out *output.Printer, kb string) {
	res, _ := s.KBs.GetKnowledgeBase(ctx, &granaryv1.GetKnowledgeBaseRequest{Name: kb}) // the documents were added even if this fails
	if n := servingGeneration(res).GetInterimCount(); n > 0 {
		out.Notef("note: the ranking is not final: the local model has yet to embed %s; --wait-final waits for it", output.Plural(int(n), "document"))
	}
}

// awaitFinalVectors waits until no document has interim vectors, and reports the progress.
func awaitFinalVectors(ctx context.Context, s *cmdutil.Session, out *output.Printer, kb string) error {
	began, first, told := time.Now(), int64(0), ""
	for pause := minInterimPoll; ; pause = min(pause*3/2, maxInterimPoll) {
		res, err := cmdutil.Call(ctx, s, s.KBs.GetKnowledgeBase, &granaryv1.GetKnowledgeBaseRequest{Name: kb})
		serving := servingGeneration(res)
		if err != nil || serving.GetInterimCount() == 0 {
			return err
		}
		first = max(first, serving.GetInterimCount())
		if text := interimProgress(serving, first, time.Since(began)); text != told {
			out.Notef("%s", text)
			told = text
		}
		if err := cmdutil.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// interimProgress describes the remaining work. first is the number of documents that waited some time ago.
func interimProgress(serving *granaryv1.Generation, first int64, since time.Duration) string {
	left := serving.GetInterimCount()
	text := "the local model has yet to embed " + output.Plural(int(left), "document")
	switch {
	case serving.GetWaitReason() != "":
		return text + ", waiting: " + output.WaitText(serving.GetWaitReason(), nil)
	case left < first:
		return text + ", about " + (since / time.Duration(first-left) * time.Duration(left)).Round(time.Second).String() + " left"
	}
	return text
}
