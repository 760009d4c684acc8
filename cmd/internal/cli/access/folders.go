package access

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewFolderCmd returns the command "granary folder".
func NewFolderCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:   "folder",
		Short: "List folders, and restrict who can read them",
		Long: `FOLDER is a path that "granary folder list" shows, or its end if only one folder ends so. Write ./hr
for a directory on this machine, and / for the whole knowledge base.`,
		Example: `  granary folder set-access handbook ./hr --allow group:hr
  granary folder list handbook`,
	}))
	cmd.AddCommand(newFolderListCmd(a), newFolderSetAccessCmd(a))
	return cmd
}

func newFolderListCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list KB",
		Short: "List the folders of a knowledge base, and who can read each",
		Long: `The counts include subfolders. OWN RULES counts the documents that also have a rule of their own, which
their readers must pass too.`,
		Example: "  granary folder list handbook",
		Args:    cmdutil.ExactArgs("KB"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			all, err := s.ListFolders(ctx, args[0])
			return out.Show(all, err, func() { printFolders(out, all) })
		}),
	}
}

func printFolders(out *output.Printer, all *granaryv1.ListFoldersResponse) {
	subfolders := make(map[string]int)
	for _, f := range all.GetFolders() {
		subfolders[f.GetParent()]++
	}

	row := func(f *granaryv1.Folder) []output.Cell {
		return output.Cells(
			f.GetPath(),
			fmt.Sprint(f.GetDocumentCount()),
			fmt.Sprint(f.GetOwnRuleCount()),
			readersText(f),
		)
	}
	rows := [][]output.Cell{row(all.GetFolder())}

	// Folders such as /home only lead to the ones that were added.
	leadsOn := map[string]bool{all.GetFolder().GetPath(): true}
	for _, f := range all.GetFolders() {
		path := f.GetPath()
		isBare := f.GetDirectDocumentCount() == 0 && f.GetAccess() == nil && subfolders[path] == 1
		leadsOn[path] = isBare && leadsOn[f.GetParent()] && strings.HasPrefix(path, "/")
		if !leadsOn[path] {
			rows = append(rows, row(f))
		}
	}
	out.List("", []string{"FOLDER", "DOCUMENTS", "OWN RULES", "READERS"}, rows)
}

// readersText describes all rules that apply to a folder.
func readersText(f *granaryv1.Folder) string {
	var rules []string
	if f.GetAccess() != nil {
		rules = append(rules, ownRuleText(f))
	}
	for _, r := range f.GetInherited() {
		rules = append(rules, fmt.Sprintf("%s (from %s)", ruleText(r.GetAccess()), r.GetFolder()))
	}

	switch {
	case len(rules) > 0:
		return strings.Join(rules, "; and ")
	case f.GetRestricted(): // the caller may not read rules
		return "restricted"
	}
	return "all viewers"
}

// ownRuleText describes a folder's own rule with its settings.
func ownRuleText(f *granaryv1.Folder) string {
	text := ruleText(f.GetAccess())
	if f.GetKeepWhenMoved() {
		text += " (kept when moved)"
	}
	if others := f.GetSharedWith(); len(others) == 1 {
		text += " (shared with " + others[0] + ")"
	} else if len(others) > 1 {
		text += fmt.Sprintf(" (shared with %d paths)", len(others))
	}
	return text
}

func ruleText(r *granaryv1.AccessRule) string {
	text := output.AllowText(r.GetAllow())
	if len(r.GetDeny()) > 0 {
		text += ", except " + strings.Join(r.GetDeny(), ", ")
	}
	if !strings.HasPrefix(r.GetId(), "inline-") {
		text += " (rule " + r.GetId() + ")"
	}
	return text
}

func newFolderSetAccessCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set-access KB FOLDER",
		Short: "Set, edit or remove the access rule of a folder",
		Long: `The rule applies immediately to all present and future documents in the folder and its subfolders. A
reader must pass it as well as each document's own rule.

FOLDER is a path that "granary folder list" shows, or its end if only one folder ends so. Write ./hr
for a directory on this machine, and / for the whole knowledge base.`,
		Example: `  granary folder set-access handbook ./hr --allow group:hr --keep-when-moved
  granary folder set-access handbook connector://drive/Board --rule board
  granary folder set-access handbook / --add-deny group:contractors --dry-run
  granary folder set-access handbook hr --none`,
		Args: cmdutil.ExactArgs("KB", "FOLDER"),
	}
	var flags cmdutil.RuleFlags
	flags.Add(cmd.Flags())
	none := cmd.Flags().Bool("none", false, "remove the folder's rule")
	keep := cmd.Flags().Bool("keep-when-moved", false,
		"documents that are moved out of the folder keep its rule; =false turns that off")
	unshare := cmd.Flags().Bool("unshare", false, "stop sharing the rule with the folder's other paths")
	editFlags := cmdutil.AddRuleEditFlags(cmd.Flags())
	a.AddWideningFlag(cmd)
	dryRun := cmdutil.AddAccessDryRunFlag(cmd.Flags())

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		rule, err := flags.Rule()
		if err != nil {
			return err
		}
		edit, err := editFlags.Edit(s, rule != nil || *none)
		if err != nil {
			return err
		}

		req := &granaryv1.SetFolderAccessRequest{
			KnowledgeBase: resource.KBName(args[0]),
			RequestId:     cmdutil.RequestID(),
			Unshare:       *unshare,
		}
		if cmd.Flags().Changed("keep-when-moved") {
			req.KeepWhenMoved = keep
		}
		switch {
		case edit != nil:
			req.Change = &granaryv1.SetFolderAccessRequest_AccessEdit{AccessEdit: edit}
		case rule == nil && !*none && (req.KeepWhenMoved != nil || *unshare): // the rule stays
		case *none == (rule != nil):
			return cmdutil.Usagef("specify either a rule (--allow, --require, --deny or --rule) or --none, " +
				"or an edit such as --add-deny")
		case *none:
			req.Change = &granaryv1.SetFolderAccessRequest_Remove{Remove: true}
		default:
			req.Change = &granaryv1.SetFolderAccessRequest_Access{Access: rule}
		}
		if req.Folder, err = s.ResolveFolder(ctx, args[0], args[1]); err != nil {
			return err
		}

		if *dryRun {
			if req.GetChange() == nil {
				return cmdutil.Usagef("--dry-run previews only a change of the rule's readers")
			}
			preview := cmdutil.FolderPreview(args[0], req.GetFolder(), rule, edit)
			preview.Unshare = *unshare
			return s.ShowAccessPreview(ctx, out, preview)
		}

		res, err := cmdutil.Call(ctx, s, s.Rules.SetFolderAccess, req)
		// A server of an earlier release ignores the field. A connector's documents need none.
		isConnector := strings.HasPrefix(req.GetFolder(), kb.ItemScheme)
		if err == nil && *keep && !*none && !isConnector && !res.GetFolder().GetKeepWhenMoved() {
			s.Warn("The server has not applied --keep-when-moved. It needs a finished upgrade to this release.")
		}
		defer out.NoteEffect(res.GetEffect())
		return out.Show(res, err, func() {
			out.Pairs(
				nil,
				[][2]string{{"folder", res.GetFolder().GetPath()}, {"readers", readersText(res.GetFolder())}},
			)
		})
	})
	return cmd
}
