package access

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewRuleCmd returns the command "granary rule".
func NewRuleCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:   "rule",
		Short: "Manage named access rules (document-level permissions)",
		Long: `An access rule decides who may see a document. Documents can share a named rule: changing it applies
to all of them immediately, and reprocesses nothing.`,
		Example: `  granary rule set handbook payroll --allow group:hr --deny user:u42
  granary doc add handbook ./payroll --rule payroll`,
	}))
	cmd.AddCommand(newRuleSetCmd(a), newRuleGetCmd(a), newRuleListCmd(a), newRuleDeleteCmd(a))
	return cmd
}

func newRuleSetCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "set KB RULE",
		Short:   "Create, replace or edit a named rule",
		Example: "  granary rule set handbook payroll --allow group:hr --allow user:u17 --require group:employees",
		Args:    cmdutil.ExactArgs("KB", "RULE"),
	}
	var flags cmdutil.RuleFlags
	flags.AddLists(cmd.Flags())
	editFlags := cmdutil.AddRuleEditFlags(cmd.Flags())
	a.AddWideningFlag(cmd)
	dryRun := cmdutil.AddAccessDryRunFlag(cmd.Flags())
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		rule, err := flags.Rule()
		if err != nil {
			return err
		}

		edit, err := editFlags.Edit(s, rule != nil)
		if err != nil {
			return err
		}
		if edit != nil {
			rule = &granaryv1.AccessRule{}
		} else if rule == nil {
			return cmdutil.Usagef("specify --allow, --require or --deny, or an edit such as --add-deny")
		}

		if *dryRun {
			return s.ShowAccessPreview(ctx, out, cmdutil.NamedRulePreview(args[0], args[1], rule, edit))
		}

		rule.Id = args[1]
		res, err := cmdutil.Call(ctx, s, s.Rules.SetAccessRule, &granaryv1.SetAccessRuleRequest{
			KnowledgeBase: resource.KBName(args[0]),
			Rule:          rule,
			Edit:          edit,
			RequestId:     cmdutil.RequestID(),
		})
		defer out.NoteEffect(res.GetEffect())
		return out.Show(res, err, func() { out.Pairs(nil, rulePairs(res.GetRule())) })
	})
	return cmd
}

func newRuleGetCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "get KB RULE",
		Short:   "Show the lists of a named or inline rule",
		Example: "  granary rule get handbook payroll",
		Args:    cmdutil.ExactArgs("KB", "RULE"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(ctx, s, s.Rules.GetAccessRule, &granaryv1.GetAccessRuleRequest{
				KnowledgeBase: resource.KBName(args[0]),
				Id:            args[1],
			})
			return out.Show(res, err, func() { out.Pairs(nil, rulePairs(res.GetRule())) })
		}),
	}
}

func newRuleListCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "list KB",
		Short:   "List the named rules of a knowledge base",
		Example: "  granary rule list handbook",
		Args:    cmdutil.ExactArgs("KB"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			all, err := cmdutil.ListAll(ctx, s, s.Rules.ListAccessRules, &granaryv1.ListAccessRulesRequest{
				KnowledgeBase: resource.KBName(args[0]),
				PageSize:      cmdutil.PageSize,
			})
			return out.Show(all, err, func() {
				var rows [][]output.Cell
				for _, r := range all.GetRules() {
					rows = append(
						rows,
						output.Cells(
							r.GetId(),
							fmt.Sprint(r.GetDocumentCount()),
							output.AllowText(r.GetAllow()),
							output.Dash(strings.Join(r.GetDeny(), ", ")),
						),
					)
				}
				out.List("no named rules; create one with: granary rule set",
					[]string{"ID", "DOCUMENTS", "ALLOW", "DENY"}, rows)
			})
		}),
	}
}

func newRuleDeleteCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "delete KB RULE",
		Short:   "Delete a named rule that no document has",
		Example: "  granary rule delete handbook payroll",
		Args:    cmdutil.ExactArgs("KB", "RULE"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(ctx, s, s.Rules.DeleteAccessRule, &granaryv1.DeleteAccessRuleRequest{
				KnowledgeBase: resource.KBName(args[0]),
				Id:            args[1],
			})
			return out.Show(res, err, func() { s.PrintRemoval(out, "deleted rule %s\n", output.OneLine(args[1])) })
		}),
	}
}

func rulePairs(r *granaryv1.AccessRule) [][2]string {
	if r == nil {
		return nil
	}
	return [][2]string{
		{"rule", r.GetId()},
		{"allow", output.AllowText(r.GetAllow())},
		{"deny", strings.Join(r.GetDeny(),
			", ")},
		{"documents", fmt.Sprint(r.GetDocumentCount())},
	}
}

// NewExplainAccessCmd returns the command "granary doc explain-access".
func NewExplainAccessCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "explain-access KB DOC",
		Short: "Explain why a user can or cannot see a document",
		Long: `Evaluates the rules of the document and its folders for a user, with their groups from the tenant's
directory. The user also needs a role in the knowledge base, which this command does not check.`,
		Example: "  granary doc explain-access handbook salaries.md --user u17 --group ops",
		Args:    cmdutil.ExactArgs("KB", "DOC"),
	}
	user := cmdutil.AddEndUser(cmd.Flags(), "", "to explain the decision for")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		if user() == nil {
			return cmdutil.Usagef("specify --user or --group")
		}
		res, err := cmdutil.WithDocument(
			ctx,
			s,
			args[0],
			args[1],
			func(name string) (*granaryv1.ExplainAccessResponse, error) {
				return cmdutil.Call(ctx, s, s.Rules.ExplainAccess, &granaryv1.ExplainAccessRequest{
					Document: name,
					AsUser:   user(),
				})
			},
		)
		return out.Show(res, err, func() {
			rule := rulePairs(res.GetRule())
			if len(res.GetFolderRules()) > 0 { // the combined lists are no rule that has an id or documents
				rule = slices.DeleteFunc(rule, func(p [2]string) bool { return p[0] == "rule" || p[0] == "documents" })
			}

			visible := output.YesNo(res.GetVisible())
			out.Pairs(nil, append([][2]string{{"visible", visible}, {"reason", res.GetExplanation()},
				{"folder", res.GetFolder()},
				{"principals", strings.Join(res.GetPrincipals(), ", ")}}, rule...))
		})
	})
	return cmd
}
