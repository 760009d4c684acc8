// Package kb implements the commands for knowledge bases, their revisions and their events.
package kb

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewCmd returns the command "granary kb".
func NewCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:   "kb",
		Short: "Manage knowledge bases",
		Example: `  granary kb create handbook --display-name "Staff handbook"
  granary kb list --json | jq -r '.knowledgeBases[].name'`,
	}))
	cmd.AddCommand(
		newCreateCmd(a),
		newGetCmd(a),
		newListCmd(a),
		newUpdateCmd(a),
		newDeleteCmd(a),
		newExportCmd(a),
		newImportCmd(a),
		newCheckCmd(a),
		newReindexCmd(a),
		newRebuildCmd(a),
		newPromoteCmd(a),
		newRollbackCmd(a),
		newRevisionsCmd(a),
		newRestoreCmd(a),
	)
	return cmd
}

func newCreateCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a knowledge base",
		Long: `Creates a knowledge base. Settings that you omit inherit the tenant's defaults, including later
changes to those defaults.`,
		Example: `  granary kb create handbook
  granary kb create papers --description "Research papers" --target-words 150 --mode hybrid --top 20`,
		Args: cmdutil.ExactArgs("NAME"),
	}
	displayName := cmd.Flags().String("display-name", "", "human-readable name")
	description := cmd.Flags().String("description", "", "description of the content")
	workspace := cmd.Flags().String("workspace", "", "workspace of the knowledge base (default \"default\")")
	replicas := cmd.Flags().Int32("replicas", 0, replicasUsage)
	set, keep, lifecycle := cmdutil.AddSettings(cmd, ""), addRetentionFlags(cmd, "creation"), addLifecycleFlags(cmd)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		retention, err := keep.retention()
		if err != nil {
			return err
		}
		var lifecycleFields granaryv1.KnowledgeBase
		if _, err := lifecycle.set(&lifecycleFields); err != nil {
			return err
		}
		req := &granaryv1.CreateKnowledgeBaseRequest{
			KnowledgeBaseId: strings.TrimPrefix(args[0], resource.KBPrefix),
			DisplayName:     *displayName,
			Description:     *description,
			Workspace:       resource.WorkspaceID(*workspace),
			Retention:       retention,
			Labels:          lifecycleFields.GetLabels(),
			ExpireAfterIdle: lifecycleFields.GetExpireAfterIdle(),
			KeepVersions:    lifecycleFields.GetKeepVersions(),
			ReplicaCount:    *replicas,
			RequestId:       cmdutil.RequestID(),
		}
		if len(set.Paths) > 0 {
			req.Config = set.Config
		}
		res, err := cmdutil.Call(ctx, s, s.KBs.CreateKnowledgeBase, req)
		return out.Show(res, err, func() { printCreated(out, res.GetKnowledgeBase()) })
	})
	return cmd
}

// printCreated prints the next steps on a terminal, and all fields in a pipe, where scripts read them.
func printCreated(o *output.Printer, k *granaryv1.KnowledgeBase) {
	if !o.TTY {
		printKnowledgeBase(o, k)
		return
	}

	id := output.OneLine(resource.KBID(k.GetName()))
	o.Printf("created knowledge base %s\n\n", o.Paint(output.Bold, id))
	o.Printf("Add files, folders or URLs:  granary doc add %s PATH --wait\n", id)
	o.Printf("Show its settings:           granary kb get %s\n", id)
}

func newGetCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "get NAME",
		Short: "Show a knowledge base's statistics and effective settings",
		Example: `  granary kb get handbook
  granary kb get handbook --json | jq .knowledgeBase.documentCounts`,
		Args: cmdutil.ExactArgs("NAME"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(
				ctx,
				s,
				s.KBs.GetKnowledgeBase,
				&granaryv1.GetKnowledgeBaseRequest{Name: resource.KBName(args[0])},
			)
			return out.Show(res, err, func() {
				printKnowledgeBase(out, res.GetKnowledgeBase())
				if !out.TTY && choosesKeywordWeight(res.GetKnowledgeBase().GetEffectiveConfig()) {
					out.Notef("note: %s is chosen for each query; the value above is not used", keywordWeightSetting)
				}
				if limitsContext(res.GetKnowledgeBase().GetEffectiveConfig()) {
					out.Notef("note: answers read only the hits, because their number is limited; " +
						"to add the text around them, set --expand-context")
				}
			})
		}),
	}
}

// limitsContext reports whether a limit on the hits overrides the built-in value of retrieval.expand_context.
func limitsContext(e *granaryv1.EffectiveConfig) bool {
	isBuiltIn := func(path string) bool { return e.GetSources()[path] == granaryv1.ConfigLayer_CONFIG_LAYER_BUILT_IN }
	isLimited := !isBuiltIn("retrieval.top_n") || e.GetConfig().GetRetrieval().GetMaxPerDocument() > 0
	return isLimited && isBuiltIn(cmdutil.ExpandContextSetting)
}

func newListCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the knowledge bases you have access to",
		Example: "  granary kb list\n  granary kb list --workspace legal",
		Args:    cobra.NoArgs,
	}
	workspace := cmd.Flags().String("workspace", "", "filter by workspace")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		all, err := cmdutil.ListAll(ctx, s, s.KBs.ListKnowledgeBases, &granaryv1.ListKnowledgeBasesRequest{
			PageSize:  cmdutil.PageSize,
			Workspace: resource.WorkspaceID(*workspace),
		})
		return out.Show(all, err, func() {
			var rows [][]output.Cell
			for _, k := range all.GetKnowledgeBases() {
				rows = append(
					rows,
					output.Cells(
						resource.KBID(k.GetName()),
						output.Dash(k.GetWorkspace()),
						output.Time(k.GetCreateTime()),
						k.GetDisplayName(),
					),
				)
			}
			out.List("no knowledge bases; create one with: granary kb create NAME",
				[]string{"NAME", "WORKSPACE", "CREATED", "DISPLAY NAME"}, rows)

			if out.TTY && len(rows) > 0 {
				warnOfFailedConnectors(ctx, s, out, resource.WorkspaceID(*workspace), len(rows))
			}
		})
	})
	return cmd
}

func newUpdateCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "update NAME",
		Short: "Update a knowledge base's name and settings",
		Long: `Changes only the fields that you pass. --unset resets a field to the tenant's default. It takes a
flag name, a setting's path, or a group such as config.chunking or config.

--hidden-fields applies at once, and public keys and scoped tokens find each record only when it is
indexed again. With --prepare, the command waits for that first, so that they keep finding them.`,
		Example: `  granary kb update handbook --display-name "Handbook 2027" --top 20
  granary kb update handbook --unset top --unset config.chunking`,
		Args: cmdutil.ExactArgs("NAME"),
	}
	displayName := cmd.Flags().String("display-name", "", "human-readable name")
	description := cmd.Flags().String("description", "", "description of the content")
	workspace := cmd.Flags().String("workspace", "", "move to this workspace (requires the admin role in both)")
	replicas := cmd.Flags().Int32("replicas", 0, replicasUsage)
	unset := cmd.Flags().StringSlice("unset", nil, "reset this `field` (repeatable)")
	prepare := cmd.Flags().Bool("prepare", false, "with --hidden-fields: hide once the records are indexed again")
	set, keep, lifecycle := cmdutil.AddSettings(cmd, ""), addRetentionFlags(cmd, ""), addLifecycleFlags(cmd)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		target := &granaryv1.KnowledgeBase{Name: resource.KBName(args[0])}
		if len(set.Paths) > 0 {
			target.Config = set.Config
		}
		mask := &fieldmaskpb.FieldMask{}
		if cmd.Flags().Changed("display-name") {
			target.DisplayName, mask.Paths = *displayName, append(mask.Paths, "display_name")
		}
		if cmd.Flags().Changed("description") {
			target.Description, mask.Paths = *description, append(mask.Paths, "description")
		}
		if cmd.Flags().Changed("workspace") {
			target.Workspace, mask.Paths = resource.WorkspaceID(*workspace), append(mask.Paths, "workspace")
		}
		if cmd.Flags().Changed("replicas") {
			target.ReplicaCount, mask.Paths = *replicas, append(mask.Paths, "replica_count")
		}
		kept, err := keep.update(cmd, target)
		if err != nil {
			return err
		}
		lifecycleFields, err := lifecycle.set(target)
		if err != nil {
			return err
		}
		mask.Paths = append(append(mask.Paths, kept...), lifecycleFields...)
		for _, p := range set.Paths {
			mask.Paths = append(mask.Paths, "config."+p)
		}
		cleared, err := unsetPaths(*unset, mask.GetPaths())
		if err != nil {
			return err
		}
		if mask.Paths = append(mask.Paths, cleared...); len(mask.Paths) == 0 {
			return cmdutil.Usagef("nothing to change: pass at least one flag")
		}

		update := &granaryv1.UpdateKnowledgeBaseRequest{
			KnowledgeBase: target,
			UpdateMask:    mask,
			RequestId:     cmdutil.RequestID(),
		}
		if *prepare {
			if err := prepareHiddenFields(ctx, s, out, update); err != nil {
				return err
			}
		}

		res, err := cmdutil.Call(ctx, s, s.KBs.UpdateKnowledgeBase, update)
		return out.Show(res, err, func() {
			printKnowledgeBase(out, res.GetKnowledgeBase())
			noteMisspelledFields(ctx, s, out, args[0], set.Config.GetFields())
			noteUnknownRankingFields(ctx, s, out, args[0], set.Config.GetRetrieval())
		})
	})
	return cmd
}

// unsetPaths converts the values of --unset to update mask paths. A field cannot be both set and cleared.
func unsetPaths(names, set []string) ([]string, error) {
	known := map[string]string{
		"display-name":  "display_name",
		"description":   "description",
		"keep":          "retention",
		"config":        "config",
		"label":         "labels",
		"unused":        "expire_after_idle",
		"keep-versions": "keep_versions",
		"replicas":      "replica_count",
	}
	for _, f := range cmdutil.SettingFlags() {
		known[f.Flag] = "config." + f.Path
	}
	var paths []string
	for _, name := range names {
		path, ok := known[output.FlagName(name)]
		if !ok {
			path = "config." + strings.TrimPrefix(name, "config.")
			if err := cmdutil.ClearPath(&granaryv1.Config{}, strings.TrimPrefix(path, "config.")); err != nil {
				return nil, cmdutil.Usagef("--unset: %s", err)
			}
		}
		for _, p := range set {
			if p == path || strings.HasPrefix(p, path+".") {
				return nil, cmdutil.Usagef("--unset %s: cannot set and unset the same field", name)
			}
		}
		paths = append(paths, path)
	}
	return paths, nil
}

func newDeleteCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a knowledge base and all its documents",
		Long: `Permanently deletes a knowledge base. This cannot be undone. The command asks for confirmation on a
terminal; scripts must pass --yes.`,
		Example: "  granary kb delete handbook --yes",
		Args:    cmdutil.ExactArgs("NAME"),
	}
	yes := cmd.Flags().BoolP("yes", "y", false, "skip the confirmation prompt")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		if !*yes {
			if err := a.Confirm(ctx, fmt.Sprintf("Delete knowledge base %q with all its documents?",
				resource.KBID(args[0]))); err != nil {
				return err
			}
		}
		res, err := cmdutil.Call(ctx, s, s.KBs.DeleteKnowledgeBase, &granaryv1.DeleteKnowledgeBaseRequest{
			Name:      resource.KBName(args[0]),
			RequestId: cmdutil.RequestID(),
		})
		return out.Show(res, err, func() { out.Printf("deleted %s\n", resource.KBID(args[0])) })
	})
	return cmd
}

func printKnowledgeBase(o *output.Printer, k *granaryv1.KnowledgeBase) {
	documents := output.CountsText(k.GetDocumentCounts())
	if limit := k.GetDocumentLimit(); limit > 0 {
		documents += fmt.Sprintf(" (limit %d)", limit)
	}
	o.Pairs(nil, [][2]string{
		{"name", resource.KBID(k.GetName())},
		{"display name", k.GetDisplayName()},
		{"description", k.GetDescription()},
		{"workspace", k.GetWorkspace()},
		{"documents", documents},
		{"processing", output.ThroughputText(k.GetThroughput())},
		{"failed connectors", strings.Join(k.GetFailedConnectors(), ", ")},
		{"chunks", fmt.Sprint(k.GetChunkCount())},
		{"source bytes", o.Size(k.GetSourceBytes())},
		{"created", output.Time(k.GetCreateTime())},
		{"updated", output.Time(k.GetUpdateTime())},
		{"embedding", embeddingProgress(k)},
		{"reindexing", generationText(k, granaryv1.GenerationState_GENERATION_STATE_BUILDING)},
		{"reindex paused", generationText(k, granaryv1.GenerationState_GENERATION_STATE_PAUSED)},
		{"ready to promote", generationText(k, granaryv1.GenerationState_GENERATION_STATE_READY)},
		{"rollback window", generationText(k, granaryv1.GenerationState_GENERATION_STATE_FORMER)},
		{"records", recordsText(k.GetRecords())},
		{"outdated", outdatedText(k)},
		{"retention", retentionText(k.GetRetention())},
		{"version history", historyText(o, k)},
		{"replicas", replicasText(k)},
		{"labels", labelsText(k.GetLabels())},
		{"expires if unused", output.Time(k.GetExpireTime())},
		{"revision", fmt.Sprint(k.GetRevision())},
		{"etag", k.GetEtag()},
		{"uid", k.GetUid()},
	})
	if k.GetEffectiveConfig() == nil {
		return
	}
	o.Printf("\n")
	printEffective(o, k.GetEffectiveConfig())
}

const keywordWeightSetting = "retrieval.keyword_weight"

// choosesKeywordWeight reports whether searches ignore the effective keyword weight, and choose one for each query.
func choosesKeywordWeight(e *granaryv1.EffectiveConfig) bool {
	return e.GetSources()[keywordWeightSetting] == granaryv1.ConfigLayer_CONFIG_LAYER_BUILT_IN &&
		e.GetConfig().GetRetrieval().GetFusion() == granaryv1.Fusion_FUSION_CONVEX
}

// printEffective prints the effective settings, and the layer that each comes from.
func printEffective(o *output.Printer, e *granaryv1.EffectiveConfig) {
	var rows [][]output.Cell
	cmdutil.WalkSettings(e.GetConfig().ProtoReflect(), "", func(path, value string) {
		layer := e.GetSources()[path]
		if value == "" && layer == granaryv1.ConfigLayer_CONFIG_LAYER_UNSPECIFIED {
			return // not set, and no default either
		}
		if o.TTY && path == keywordWeightSetting && choosesKeywordWeight(e) {
			value = "chosen per query" // a pipe keeps the number, which scripts parse
		}

		from := output.FlagName(output.Enum(layer))
		rows = append(rows, output.Cells(path, value, strings.ReplaceAll(from, "-", " ")))
	})
	o.Table([]string{"SETTING", "VALUE", "FROM"}, rows)
}

// recordsText says how many records there are, and how many have yet to be indexed again. It accepts nil.
func recordsText(r *granaryv1.RecordStatus) string {
	switch {
	case r == nil:
		return ""
	case r.GetWithheldCount() > 0:
		return fmt.Sprintf(
			"%d; %d are being indexed again, and public keys and scoped tokens do not find %d until then",
			r.GetCount(),
			r.GetOutdatedCount(),
			r.GetWithheldCount(),
		)
	case r.GetOutdatedCount() > 0:
		return fmt.Sprintf("%d; %d are being indexed again", r.GetCount(), r.GetOutdatedCount())
	}
	return fmt.Sprint(r.GetCount())
}

// outdatedText describes the documents whose text is from an older reader, or returns "".
func outdatedText(k *granaryv1.KnowledgeBase) string {
	pending := int(k.GetReaders().GetReprocessingCount())
	all := int(k.GetReaders().GetOutdatedCount()) + pending

	switch count := output.Plural(all, "document"); {
	case pending > 0:
		return fmt.Sprintf("%s, %d being reprocessed", count, pending)
	case all > 0:
		return fmt.Sprintf("%s; see granary doc reprocess %s --outdated", count, resource.KBID(k.GetName()))
	}
	return ""
}
