package kb

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/ctxtime"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// newRebuildCmd returns the reindex command under its previous name, as a hidden alias.
func newRebuildCmd(a *cmdutil.App) *cobra.Command {
	cmd := newReindexCmd(a)
	cmd.Use, cmd.Hidden = "rebuild NAME", true
	cmd.Example = "  granary kb rebuild handbook --wait"
	return cmd
}

func newReindexCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "reindex NAME",
		Short: "Reindex a knowledge base without downtime",
		Long: `Builds a new index version (a generation) in the background: it parses all stored documents again,
chunks them with the current settings, and embeds the chunks that changed. If the server has a
local model and the settings name no other, the knowledge base switches to it: a terminal asks
first, and a script gets a warning. --rechunk alone keeps the model. With --model, it embeds the
existing chunks with another model; add --rechunk to chunk them again too. Searches use the current
index until the new one is complete, then switch atomically.`,
		Example: `  granary kb reindex handbook --wait
  granary kb reindex handbook --model use-multilingual-3/1 --hold
  granary kb reindex handbook --vectors qdrant
  granary kb reindex handbook --pause`,
		Args: cmdutil.ExactArgs("NAME"),
	}
	req := &granaryv1.RebuildKnowledgeBaseRequest{}
	cmd.Flags().StringVar(&req.Model, "model", "", "switch to this embedding model; none removes the vectors")
	cmd.Flags().StringVar(&req.Vectors, "vectors", "", "move the vectors to this `store`: embedded or qdrant")
	cmd.Flags().BoolVar(&req.Rechunk, "rechunk", false, "chunk all documents again; without --model, keep the model")
	cmd.Flags().BoolVar(&req.Hold, "hold", false, "do not switch to the new index until \"granary kb promote\"")
	wait := cmd.Flags().Bool("wait", false, "wait until the reindex is complete")
	actions := map[string]granaryv1.RebuildAction{
		"pause":  granaryv1.RebuildAction_REBUILD_ACTION_PAUSE,
		"resume": granaryv1.RebuildAction_REBUILD_ACTION_RESUME,
		"cancel": granaryv1.RebuildAction_REBUILD_ACTION_CANCEL,
	}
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
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		k, err := func() (*granaryv1.KnowledgeBase, error) {
			for name, action := range actions {
				if on, _ := cmd.Flags().GetBool(name); on {
					res, err := cmdutil.Call(ctx, s, s.KBs.ControlRebuild, &granaryv1.ControlRebuildRequest{
						Name:      resource.KBName(args[0]),
						Action:    action,
						RequestId: cmdutil.RequestID(),
					})
					return res.GetKnowledgeBase(), err
				}
			}
			req.Name, req.RequestId = resource.KBName(args[0]), cmdutil.RequestID()
			if err := offerToKeepModel(ctx, a, s, req); err != nil {
				return nil, err
			}
			res, err := cmdutil.Call(ctx, s, s.KBs.RebuildKnowledgeBase, req)
			return res.GetKnowledgeBase(), err
		}()
		if err == nil && *wait {
			k, err = awaitRebuild(ctx, s, out, k)
		}
		return out.Show(&granaryv1.GetKnowledgeBaseResponse{KnowledgeBase: k}, err, func() { printGenerations(out, k) })
	})
	return cmd
}

// offerToKeepModel asks on a terminal before a request switches to a model that it does not name.
func offerToKeepModel(
	ctx context.Context,
	a *cmdutil.App,
	s *cmdutil.Session,
	req *granaryv1.RebuildKnowledgeBaseRequest,
) error {
	hasChosen := req.GetModel() != "" || req.GetVectors() != "" || req.GetRechunk()
	if hasChosen || !a.IsTyped() {
		return nil
	}

	res, err := cmdutil.Call(ctx, s, s.KBs.GetKnowledgeBase, &granaryv1.GetKnowledgeBaseRequest{Name: req.GetName()})
	k := res.GetKnowledgeBase()
	if err != nil || k.GetReindexModel() == "" {
		return err
	}

	current := inState(k, granaryv1.GenerationState_GENERATION_STATE_SERVING).GetModel()
	question := fmt.Sprintf(
		"This also switches the embedding model to %s. Keep %s instead?",
		k.GetReindexModel(),
		current,
	)
	req.Rechunk, err = a.Prompt(ctx, question)
	return err
}

func newPromoteCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "promote NAME",
		Short: "Switch searches to a held or rolled-back index version",
		Long: `Activates the index version (generation) that was built with "granary kb reindex --hold", or the one
that "granary kb rollback" replaced.`,
		Example: "  granary kb promote handbook",
		Args:    cmdutil.ExactArgs("NAME"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(ctx, s, s.KBs.PromoteRebuild, &granaryv1.PromoteRebuildRequest{
				Name:      resource.KBName(args[0]),
				RequestId: cmdutil.RequestID(),
			})
			return out.Show(res, err, func() { printGenerations(out, res.GetKnowledgeBase()) })
		}),
	}
}

func newRollbackCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "rollback NAME",
		Short: "Switch searches back to the index before the last reindex",
		Long: `Reactivates the previous index version. This is possible for one day after a reindex. The newer
index is kept up to date: "granary kb promote" switches to it again, and "granary kb reindex
--cancel" discards it.`,
		Example: "  granary kb rollback handbook",
		Args:    cmdutil.ExactArgs("NAME"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(ctx, s, s.KBs.RollBackKnowledgeBase, &granaryv1.RollBackKnowledgeBaseRequest{
				Name:      resource.KBName(args[0]),
				RequestId: cmdutil.RequestID(),
			})
			return out.Show(res, err, func() { printGenerations(out, res.GetKnowledgeBase()) })
		}),
	}
}

// The polling interval of "reindex --wait" grows, because each call counts against the rate limit.
const (
	minRebuildPoll = 250 * time.Millisecond
	maxRebuildPoll = 15 * time.Second
)

// awaitRebuild polls until no generation is being built, and prints the progress.
func awaitRebuild(
	ctx context.Context,
	s *cmdutil.Session,
	out *output.Printer,
	k *granaryv1.KnowledgeBase,
) (*granaryv1.KnowledgeBase, error) {
	reported := ""
	for pause := minRebuildPoll; ; pause = min(pause*3/2, maxRebuildPoll) {
		next := inState(k, granaryv1.GenerationState_GENERATION_STATE_BUILDING)
		if next == nil {
			return k, nil
		}
		if now := progressText(next); now != reported {
			out.Notef("%s", now)
			reported = now
		}
		if err := ctxtime.Sleep(ctx, pause); err != nil {
			return nil, err
		}
		res, err := cmdutil.Call(ctx, s, s.KBs.GetKnowledgeBase, &granaryv1.GetKnowledgeBaseRequest{Name: k.GetName()})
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
	return progressText(g) + "; the rest is searched with the built-in model for now"
}

func progressText(g *granaryv1.Generation) string {
	text := fmt.Sprintf("%d of %s", g.GetBuiltCount(), output.Plural(int(g.GetDocumentCount()), "document"))
	if g.GetThroughput() != nil {
		text += ", " + output.ThroughputText(g.GetThroughput())
	}
	if g.GetWaitReason() != "" {
		text += ", waiting: " + output.WaitText(g.GetWaitReason(), nil)
	}
	return text
}

func printGenerations(o *output.Printer, k *granaryv1.KnowledgeBase) {
	var rows [][]output.Cell
	for _, g := range k.GetGenerations() {
		state, until := output.Enum(g.GetState()), "-"
		documents := progressText(g)
		if g.GetState() == granaryv1.GenerationState_GENERATION_STATE_FORMER {
			documents, until = "-", output.Time(g.GetExpireTime())
		}
		model := g.GetModel()
		if g.GetVectors() == "qdrant" {
			model += ", in Qdrant"
		}
		rows = append(rows, output.Cells(fmt.Sprint(g.GetNumber()), state, model, documents, until))
	}
	o.Table([]string{"GENERATION", "STATE", "MODEL", "DOCUMENTS", "EXPIRES"}, rows)
	for _, g := range k.GetGenerations() {
		for _, kept := range g.GetKept() {
			o.Notef("not rechunked  %s  %s: %s",
				output.OneLine(kept.GetDocument()), kept.GetReason(), kept.GetMessage())
		}
		if more := int(g.GetKeptCount()) - len(g.GetKept()); more > 0 {
			o.Notef("and %s more", output.Plural(more, "document"))
		}
	}
}

// generationText describes the generation in the given state, or returns "" if there is none.
func generationText(k *granaryv1.KnowledgeBase, state granaryv1.GenerationState) string {
	g := inState(k, state)
	switch {
	case g == nil:
		return ""
	case state == granaryv1.GenerationState_GENERATION_STATE_FORMER:
		return fmt.Sprintf("model %s, until %s (generation %d)",
			g.GetModel(), output.Time(g.GetExpireTime()), g.GetNumber())
	}
	return fmt.Sprintf("model %s, %s (generation %d)", g.GetModel(), progressText(g), g.GetNumber())
}
