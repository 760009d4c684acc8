package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) kbRebuild() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rebuild NAME",
		Short: "Reindex a knowledge base without downtime",
		Long: `Builds a new index version (a generation) in the background: it parses all stored documents again,
chunks them with the current settings, and embeds the chunks that changed. If the server has a
local model and the settings name no other, the knowledge base switches to it. With --model, it
embeds the existing chunks with another model; add --rechunk to chunk them again too. Searches use
the current index until the new one is complete, then switch atomically.`,
		Example: `  granary kb rebuild handbook --wait
  granary kb rebuild handbook --model use-multilingual-3/1 --hold
  granary kb rebuild handbook --vectors qdrant
  granary kb rebuild handbook --pause`,
		Args: exactArgs("NAME"),
	}
	req := &granaryv1.RebuildKnowledgeBaseRequest{}
	cmd.Flags().StringVar(&req.Model, "model", "", "switch to this embedding model")
	cmd.Flags().StringVar(&req.Vectors, "vectors", "", "move the vectors to this `store`: embedded or qdrant")
	cmd.Flags().BoolVar(&req.Rechunk, "rechunk", false, "chunk all documents again, even with --model")
	cmd.Flags().BoolVar(&req.Hold, "hold", false, "do not switch to the new index until \"granary kb promote\"")
	wait := cmd.Flags().Bool("wait", false, "wait until the reindex is complete")
	actions := map[string]granaryv1.RebuildAction{"pause": granaryv1.RebuildAction_REBUILD_ACTION_PAUSE,
		"resume": granaryv1.RebuildAction_REBUILD_ACTION_RESUME, "cancel": granaryv1.RebuildAction_REBUILD_ACTION_CANCEL}
	cmd.Flags().Bool("pause", false, "pause the running reindex")
	cmd.Flags().Bool("resume", false, "resume a paused reindex")
	cmd.Flags().Bool("cancel", false, "cancel the reindex and discard the new index")
	for _, begins := range []string{"model", "vectors", "rechunk", "hold"} {
		for name := range actions {
			cmd.MarkFlagsMutuallyExclusive(begins, name)
		}
	}
	cmd.MarkFlagsMutuallyExclusive("pause", "resume", "cancel")
	cmd.MarkFlagsMutuallyExclusive("pause", "wait")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		k, err := func() (*granaryv1.KnowledgeBase, error) {
			for name, action := range actions {
				if on, _ := cmd.Flags().GetBool(name); on {
					res, err := call(ctx, s, s.kbs.ControlRebuild, &granaryv1.ControlRebuildRequest{Name: kbName(args[0]), Action: action, RequestId: requestID()})
					return res.GetKnowledgeBase(), err
				}
			}
			req.Name, req.RequestId = kbName(args[0]), requestID()
			res, err := call(ctx, s, s.kbs.RebuildKnowledgeBase, req)
			return res.GetKnowledgeBase(), err
		}()
		if err == nil && *wait {
			k, err = s.awaitRebuild(ctx, out, k)
		}
		return out.show(&granaryv1.GetKnowledgeBaseResponse{KnowledgeBase: k}, err, func() { out.generations(k) })
	})
	return cmd
}

func (a *app) kbPromote() *cobra.Command {
	return &cobra.Command{
		Use:   "promote NAME",
		Short: "Switch searches to a held or rolled-back index version",
		Long: `Activates the index version (generation) that was built with "granary kb rebuild --hold", or the one
that "granary kb rollback" replaced.`,
		Example: "  granary kb promote handbook",
		Args:    exactArgs("NAME"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := call(ctx, s, s.kbs.PromoteRebuild, &granaryv1.PromoteRebuildRequest{Name: kbName(args[0]), RequestId: requestID()})
			return out.show(res, err, func() { out.generations(res.GetKnowledgeBase()) })
		}),
	}
}

func (a *app) kbRollback() *cobra.Command {
	return &cobra.Command{
		Use:   "rollback NAME",
		Short: "Switch searches back to the index before the last reindex",
		Long: `Reactivates the previous index version. This is possible for one day after a reindex. The newer
index is kept up to date: "granary kb promote" switches to it again, and "granary kb rebuild
--cancel" discards it.`,
		Example: "  granary kb rollback handbook",
		Args:    exactArgs("NAME"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := call(ctx, s, s.kbs.RollBackKnowledgeBase, &granaryv1.RollBackKnowledgeBaseRequest{Name: kbName(args[0]), RequestId: requestID()})
			return out.show(res, err, func() { out.generations(res.GetKnowledgeBase()) })
		}),
	}
}

// How often a command that waits for a rebuild asks for it: seldom if it takes long, since
// calls are counted.
const (
	rebuildPoll     = 250 * time.Millisecond
	rebuildPollMost = 15 * time.Second
)

// awaitRebuild waits until nothing is left to build, and tells how far it is.
func (s *session) awaitRebuild(ctx context.Context, out *output, k *granaryv1.KnowledgeBase) (*granaryv1.KnowledgeBase, error) {
	told := ""
	for pause := rebuildPoll; ; pause = min(pause*3/2, rebuildPollMost) {
		next := inState(k, granaryv1.GenerationState_GENERATION_STATE_BUILDING)
		if next == nil {
			return k, nil
		}
		if now := howFar(next); now != told {
			out.notef("%s", now)
			told = now
		}
		if err := sleep(ctx, pause); err != nil {
			return nil, err
		}
		res, err := call(ctx, s, s.kbs.GetKnowledgeBase, &granaryv1.GetKnowledgeBaseRequest{Name: k.GetName()})
		if err != nil {
			return nil, err
		}
		k = res.GetKnowledgeBase()
	}
}

func inState(k *granaryv1.KnowledgeBase, state granaryv1.GenerationState) *granaryv1.Generation {
	for _, g := range k.GetGenerations() {
		if g.GetState() == state {
			return g
		}
	}
	return nil
}

// embeddingProgress describes the background work of a local model, or returns "" if it has none.
func embeddingProgress(k *granaryv1.KnowledgeBase) string {
	g := inState(k, granaryv1.GenerationState_GENERATION_STATE_SERVING)
	if g.GetInterimCount() == 0 {
		return ""
	}
	return howFar(g) + "; the rest is searched with the built-in model for now"
}

func howFar(g *granaryv1.Generation) string {
	text := fmt.Sprintf("%d of %s", g.GetBuiltCount(), plural(int(g.GetDocumentCount()), "document"))
	if g.GetWaitReason() != "" {
		text += ", waiting: " + waitText(g.GetWaitReason(), nil)
	}
	return text
}

// generations lists those of a knowledge base.
func (o *output) generations(k *granaryv1.KnowledgeBase) {
	var rows [][]cell
	for _, g := range k.GetGenerations() {
		state, until := enumText(g.GetState()), "-"
		documents := howFar(g)
		if g.GetState() == granaryv1.GenerationState_GENERATION_STATE_FORMER {
			documents, until = "-", stamp(g.GetExpireTime())
		}
		model := g.GetModel()
		if g.GetVectors() == "qdrant" {
			model += ", in Qdrant"
		}
		rows = append(rows, cells(fmt.Sprint(g.GetNumber()), state, model, documents, until))
	}
	o.table([]string{"GENERATION", "STATE", "MODEL", "DOCUMENTS", "EXPIRES"}, rows)
	for _, g := range k.GetGenerations() {
		for _, kept := range g.GetKept() {
			o.notef("not rechunked  %s  %s: %s", oneLine(kept.GetDocument()), kept.GetReason(), kept.GetMessage())
		}
		if more := int(g.GetKeptCount()) - len(g.GetKept()); more > 0 {
			o.notef("and %s more", plural(more, "document"))
		}
	}
}

// beside says what is being built or kept beside what searches see; "" for nothing.
func beside(k *granaryv1.KnowledgeBase, state granaryv1.GenerationState) string {
	g := inState(k, state)
	switch {
	case g == nil:
		return ""
	case state == granaryv1.GenerationState_GENERATION_STATE_FORMER:
		return fmt.Sprintf("model %s, until %s (generation %d)", g.GetModel(), stamp(g.GetExpireTime()), g.GetNumber())
	}
	return fmt.Sprintf("model %s, %s (generation %d)", g.GetModel(), howFar(g), g.GetNumber())
}
