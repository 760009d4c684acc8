package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// listPage is the page size of lists that are shown whole.
const listPage = 1000

func (a *app) kbCommand() *cobra.Command {
	cmd := a.client(a.group(&cobra.Command{
		Use:   "kb",
		Short: "Manage knowledge bases",
		Example: `  granary kb create handbook --display-name "Staff handbook"
  granary kb list --json | jq -r '.knowledgeBases[].name'`,
	}))
	cmd.AddCommand(a.kbCreate(), a.kbGet(), a.kbList(), a.kbUpdate(), a.kbDelete(), a.kbExport(), a.kbImport(), a.kbCheck(),
		a.kbRebuild(), a.kbPromote(), a.kbRollback(), a.kbRevisions(), a.kbRestore(), a.kbCompare())
	return cmd
}

func (a *app) kbCreate() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a knowledge base",
		Long: `Creates a knowledge base. Settings that you omit inherit the tenant's defaults, including later
changes to those defaults.`,
		Example: `  granary kb create handbook
  granary kb create papers --description "Research papers" --target-words 150 --mode hybrid --top 20`,
		Args: exactArgs("NAME"),
	}
	displayName := cmd.Flags().String("display-name", "", "human-readable name")
	description := cmd.Flags().String("description", "", "description of the content")
	workspace := cmd.Flags().String("workspace", "", "workspace of the knowledge base (default \"default\")")
	set, keep, notes := addSettings(cmd, ""), addKeep(cmd, "creation"), addNotes(cmd)
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		retention, err := keep.retention()
		if err != nil {
			return err
		}
		var noted granaryv1.KnowledgeBase
		if _, err := notes.set(&noted); err != nil {
			return err
		}
		req := &granaryv1.CreateKnowledgeBaseRequest{
			KnowledgeBaseId: strings.TrimPrefix(args[0], kbPrefix),
			DisplayName:     *displayName,
			Description:     *description,
			Workspace:       shortWorkspace(*workspace),
			Retention:       retention,
			Labels:          noted.GetLabels(),
			ExpireAfterIdle: noted.GetExpireAfterIdle(),
			KeepVersions:    noted.GetKeepVersions(),
			RequestId:       requestID(),
		}
		if len(set.paths) > 0 {
			req.Config = set.config
		}
		res, err := call(ctx, s, s.kbs.CreateKnowledgeBase, req)
		return out.show(res, err, func() { out.knowledgeBase(res.GetKnowledgeBase()) })
	})
	return cmd
}

func (a *app) kbGet() *cobra.Command {
	return &cobra.Command{
		Use:   "get NAME",
		Short: "Show a knowledge base's statistics and effective settings",
		Example: `  granary kb get handbook
  granary kb get handbook --json | jq .knowledgeBase.documentCounts`,
		Args: exactArgs("NAME"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := call(ctx, s, s.kbs.GetKnowledgeBase, &granaryv1.GetKnowledgeBaseRequest{Name: kbName(args[0])})
			return out.show(res, err, func() { out.knowledgeBase(res.GetKnowledgeBase()) })
		}),
	}
}

func (a *app) kbList() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the knowledge bases you have access to",
		Example: "  granary kb list\n  granary kb list --workspace legal",
		Args:    cobra.NoArgs,
	}
	workspace := cmd.Flags().String("workspace", "", "filter by workspace")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, _ []string) error {
		all, err := listAll(ctx, s, s.kbs.ListKnowledgeBases, &granaryv1.ListKnowledgeBasesRequest{PageSize: listPage, Workspace: shortWorkspace(*workspace)})
		return out.show(all, err, func() {
			var rows [][]cell
			for _, k := range all.GetKnowledgeBases() {
				rows = append(rows, cells(shortKB(k.GetName()), dash(k.GetWorkspace()), stamp(k.GetCreateTime()), k.GetDisplayName()))
			}
			out.list("no knowledge bases; create one with: granary kb create NAME", []string{"NAME", "WORKSPACE", "CREATED", "DISPLAY NAME"}, rows)
		})
	})
	return cmd
}

func (a *app) kbUpdate() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "update NAME",
		Short: "Update a knowledge base's name and settings",
		Long: `Changes only the fields that you pass. --unset resets a field to the tenant's default. It takes a
flag name, a setting's path, or a group such as config.chunking or config.`,
		Example: `  granary kb update handbook --display-name "Handbook 2027" --top 20
  granary kb update handbook --unset top --unset config.chunking`,
		Args: exactArgs("NAME"),
	}
	displayName := cmd.Flags().String("display-name", "", "human-readable name")
	description := cmd.Flags().String("description", "", "description of the content")
	workspace := cmd.Flags().String("workspace", "", "move to this workspace (requires the admin role in both)")
	unset := cmd.Flags().StringSlice("unset", nil, "reset this `field` (repeatable)")
	set, keep, notes := addSettings(cmd, ""), addKeep(cmd, ""), addNotes(cmd)
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		target := &granaryv1.KnowledgeBase{Name: kbName(args[0])}
		if len(set.paths) > 0 {
			target.Config = set.config
		}
		mask := &fieldmaskpb.FieldMask{}
		if cmd.Flags().Changed("display-name") {
			target.DisplayName, mask.Paths = *displayName, append(mask.Paths, "display_name")
		}
		if cmd.Flags().Changed("description") {
			target.Description, mask.Paths = *description, append(mask.Paths, "description")
		}
		if cmd.Flags().Changed("workspace") {
			target.Workspace, mask.Paths = shortWorkspace(*workspace), append(mask.Paths, "workspace")
		}
		kept, err := keep.update(cmd, target)
		if err != nil {
			return err
		}
		noted, err := notes.set(target)
		if err != nil {
			return err
		}
		mask.Paths = append(append(mask.Paths, kept...), noted...)
		for _, p := range set.paths {
			mask.Paths = append(mask.Paths, "config."+p)
		}
		cleared, err := unsetPaths(*unset, mask.GetPaths())
		if err != nil {
			return err
		}
		if mask.Paths = append(mask.Paths, cleared...); len(mask.Paths) == 0 {
			return usagef("nothing to change: pass at least one flag")
		}
		res, err := call(ctx, s, s.kbs.UpdateKnowledgeBase, &granaryv1.UpdateKnowledgeBaseRequest{
			KnowledgeBase: target, UpdateMask: mask, RequestId: requestID(),
		})
		return out.show(res, err, func() { out.knowledgeBase(res.GetKnowledgeBase()) })
	})
	return cmd
}

// unsetPaths turns what --unset names into mask paths. A field cannot be both
// set and cleared.
func unsetPaths(names, set []string) ([]string, error) {
	known := map[string]string{"display-name": "display_name", "description": "description", "keep": "retention", "config": "config",
		"label": "labels", "unused": "expire_after_idle", "keep-versions": "keep_versions"}
	for _, f := range settingFlags() {
		known[f.flag] = "config." + f.path
	}
	var paths []string
	for _, name := range names {
		path, ok := known[flagName(name)]
		if !ok {
			path = "config." + strings.TrimPrefix(name, "config.")
			if err := clearPath(&granaryv1.Config{}, strings.TrimPrefix(path, "config.")); err != nil {
				return nil, usagef("--unset: %s", err)
			}
		}
		for _, p := range set {
			if p == path || strings.HasPrefix(p, path+".") {
				return nil, usagef("--unset %s: cannot set and unset the same field", name)
			}
		}
		paths = append(paths, path)
	}
	return paths, nil
}

func (a *app) kbDelete() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a knowledge base and all its documents",
		Long: `Permanently deletes a knowledge base. This cannot be undone. The command asks for confirmation on a
terminal; scripts must pass --yes.`,
		Example: "  granary kb delete handbook --yes",
		Args:    exactArgs("NAME"),
	}
	yes := cmd.Flags().BoolP("yes", "y", false, "skip the confirmation prompt")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		if !*yes {
			if err := a.confirm(ctx, fmt.Sprintf("Delete knowledge base %q with all its documents?", shortKB(args[0]))); err != nil {
				return err
			}
		}
		res, err := call(ctx, s, s.kbs.DeleteKnowledgeBase, &granaryv1.DeleteKnowledgeBaseRequest{
			Name: kbName(args[0]), RequestId: requestID(),
		})
		return out.show(res, err, func() { out.printf("deleted %s\n", shortKB(args[0])) })
	})
	return cmd
}

// confirm asks on the terminal; anything but yes is an error.
func (a *app) confirm(ctx context.Context, question string) error {
	if !a.env.IsTerminal(a.env.Stdin) {
		return usagef("cannot ask for confirmation without a terminal: pass --yes")
	}
	_, _ = fmt.Fprintf(a.env.Stderr, "%s [y/N] ", question)
	answer, err := interruptible(ctx, func() (string, error) {
		line, err := bufio.NewReader(a.env.Stdin).ReadString('\n')
		if errors.Is(err, io.EOF) {
			err = nil // nothing more to read is an answer too
		}
		return line, err
	})
	if err != nil {
		return err
	}
	switch strings.ToLower(strings.TrimSpace(answer)) {
	case "y", "yes":
		return nil
	}
	return &failure{message: "not confirmed, nothing was deleted"}
}

// knowledgeBase prints all there is to say about one.
func (o *output) knowledgeBase(k *granaryv1.KnowledgeBase) {
	documents := countsText(k.GetDocumentCounts())
	if limit := k.GetDocumentLimit(); limit > 0 {
		documents += fmt.Sprintf(" (limit %d)", limit)
	}
	o.pairs(nil, [][2]string{
		{"name", shortKB(k.GetName())},
		{"display name", k.GetDisplayName()},
		{"description", k.GetDescription()},
		{"workspace", k.GetWorkspace()},
		{"documents", documents},
		{"chunks", fmt.Sprint(k.GetChunkCount())},
		{"source bytes", o.bytesText(k.GetSourceBytes())},
		{"created", stamp(k.GetCreateTime())},
		{"updated", stamp(k.GetUpdateTime())},
		{"embedding", embeddingProgress(k)},
		{"reindexing", beside(k, granaryv1.GenerationState_GENERATION_STATE_BUILDING)},
		{"reindex paused", beside(k, granaryv1.GenerationState_GENERATION_STATE_PAUSED)},
		{"ready to promote", beside(k, granaryv1.GenerationState_GENERATION_STATE_READY)},
		{"rollback window", beside(k, granaryv1.GenerationState_GENERATION_STATE_FORMER)},
		{"retention", retentionText(k.GetRetention())},
		{"version history", o.historyText(k)},
		{"labels", labelsText(k.GetLabels())},
		{"expires if unused", stamp(k.GetExpireTime())},
		{"revision", fmt.Sprint(k.GetRevision())},
		{"etag", k.GetEtag()},
		{"uid", k.GetUid()},
	})
	if k.GetEffectiveConfig() == nil {
		return
	}
	o.printf("\n")
	o.effective(k.GetEffectiveConfig())
}

// effective prints the settings in force and where each came from.
func (o *output) effective(e *granaryv1.EffectiveConfig) {
	var rows [][]cell
	walkSettings(e.GetConfig().ProtoReflect(), "", func(path, value string) {
		layer := e.GetSources()[path]
		if value == "" && layer == granaryv1.ConfigLayer_CONFIG_LAYER_UNSPECIFIED {
			return // not set, and no default either
		}
		from := flagName(enumText(layer))
		rows = append(rows, cells(path, value, strings.ReplaceAll(from, "-", " ")))
	})
	o.table([]string{"SETTING", "VALUE", "FROM"}, rows)
}

// countsText prints documents by state, in the order of their names.
func countsText(counts map[string]int64) string {
	if len(counts) == 0 {
		return "0"
	}
	var states []string
	var total int64
	for _, state := range slices.Sorted(maps.Keys(counts)) {
		total += counts[state]
		states = append(states, fmt.Sprintf("%d %s", counts[state], state))
	}
	return fmt.Sprintf("%d: %s", total, strings.Join(states, ", "))
}
