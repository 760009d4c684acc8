package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) ruleCommand() *cobra.Command {
	cmd := a.client(a.group(&cobra.Command{
		Use:   "rule",
		Short: "Manage named access rules (document-level permissions)",
		Long: `An access rule decides who may see a document. Documents can share a named rule: changing it applies
to all of them immediately, and reprocesses nothing.`,
		Example: `  granary rule set handbook payroll --allow group:hr --deny user:u42
  granary doc add handbook ./payroll --rule payroll`,
	}))
	cmd.AddCommand(a.ruleSet(), a.ruleGet(), a.ruleList(), a.ruleDelete())
	return cmd
}

func (a *app) ruleSet() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "set KB RULE",
		Short:   "Create or replace a named rule",
		Example: "  granary rule set handbook payroll --allow group:hr --allow user:u17 --require group:employees",
		Args:    exactArgs("KB", "RULE"),
	}
	var flags ruleFlags
	flags.addLists(cmd.Flags())
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		rule, err := flags.rule()
		if err != nil {
			return err
		}
		if rule == nil {
			return usagef("specify --allow, --require or --deny")
		}
		rule.Id = args[1]
		res, err := call(ctx, s, s.rules.SetAccessRule, &granaryv1.SetAccessRuleRequest{KnowledgeBase: kbName(args[0]), Rule: rule, RequestId: requestID()})
		return out.show(res, err, func() { out.pairs(nil, rulePairs(res.GetRule())) })
	})
	return cmd
}

func (a *app) ruleGet() *cobra.Command {
	return &cobra.Command{
		Use:     "get KB RULE",
		Short:   "Show the lists of a named or inline rule",
		Example: "  granary rule get handbook payroll",
		Args:    exactArgs("KB", "RULE"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := call(ctx, s, s.rules.GetAccessRule, &granaryv1.GetAccessRuleRequest{KnowledgeBase: kbName(args[0]), Id: args[1]})
			return out.show(res, err, func() { out.pairs(nil, rulePairs(res.GetRule())) })
		}),
	}
}

func (a *app) ruleList() *cobra.Command {
	return &cobra.Command{
		Use:     "list KB",
		Short:   "List the named rules of a knowledge base",
		Example: "  granary rule list handbook",
		Args:    exactArgs("KB"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			all, err := listAll(ctx, s, s.rules.ListAccessRules, &granaryv1.ListAccessRulesRequest{KnowledgeBase: kbName(args[0]), PageSize: listPage})
			return out.show(all, err, func() {
				var rows [][]cell
				for _, r := range all.GetRules() {
					rows = append(rows, cells(r.GetId(), fmt.Sprint(r.GetDocumentCount()), allowText(r.GetAllow()), dash(strings.Join(r.GetDeny(), ", "))))
				}
				out.list("no named rules; create one with: granary rule set", []string{"ID", "DOCUMENTS", "ALLOW", "DENY"}, rows)
			})
		}),
	}
}

func (a *app) ruleDelete() *cobra.Command {
	return &cobra.Command{
		Use:     "delete KB RULE",
		Short:   "Delete a named rule that no document has",
		Example: "  granary rule delete handbook payroll",
		Args:    exactArgs("KB", "RULE"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := call(ctx, s, s.rules.DeleteAccessRule, &granaryv1.DeleteAccessRuleRequest{KnowledgeBase: kbName(args[0]), Id: args[1]})
			return out.show(res, err, func() { out.printf("deleted rule %s\n", oneLine(args[1])) })
		}),
	}
}

// allowText writes allow lists as a condition.
func allowText(lists []*granaryv1.AllowList) string {
	texts := make([]string, len(lists))
	for i, l := range lists {
		if texts[i] = cmp.Or(strings.Join(l.GetPrincipals(), " or "), "nobody"); len(lists) > 1 && len(l.GetPrincipals()) > 1 {
			texts[i] = "(" + texts[i] + ")"
		}
	}
	return strings.Join(texts, " and ")
}

func rulePairs(r *granaryv1.AccessRule) [][2]string {
	if r == nil {
		return nil
	}
	return [][2]string{{"rule", r.GetId()}, {"allow", allowText(r.GetAllow())}, {"deny", strings.Join(r.GetDeny(), ", ")}, {"documents", fmt.Sprint(r.GetDocumentCount())}}
}

func (a *app) docSetAccess() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set-access KB DOC",
		Short: "Replace or remove the access rule of a document",
		Long:  `The change applies immediately, also to previous versions. The document is not reprocessed.`,
		Example: `  granary doc set-access handbook salaries.md --allow group:hr --deny user:u42
  granary doc set-access handbook salaries.md --none`,
		Args: exactArgs("KB", "DOC"),
	}
	var flags ruleFlags
	flags.add(cmd.Flags())
	none := cmd.Flags().Bool("none", false, "remove the rule, so that everyone who may view the knowledge base sees the document")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		rule, err := flags.rule()
		if err != nil {
			return err
		}
		if *none == (rule != nil) {
			return usagef("specify either a rule (--allow, --require, --deny or --rule) or --none")
		}
		res, err := named(ctx, s, args[0], args[1], func(name string) (*granaryv1.UpdateDocumentResponse, error) {
			return call(ctx, s, s.docs.UpdateDocument, &granaryv1.UpdateDocumentRequest{Document: &granaryv1.Document{Name: name, Access: rule},
				UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"access"}}, RequestId: requestID()})
		})
		return out.documentOf(res, res.GetDocument(), err)
	})
	return cmd
}

func (a *app) docExplainAccess() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "explain-access KB DOC",
		Short: "Explain why a user can or cannot see a document",
		Long: `Evaluates the document's access rule for a user, with their groups from the tenant's directory. The
user also needs a role in the knowledge base, which this command does not check.`,
		Example: "  granary doc explain-access handbook salaries.md --user u17 --group ops",
		Args:    exactArgs("KB", "DOC"),
	}
	user := addEndUser(cmd.Flags(), "", "to explain the decision for")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		if user() == nil {
			return usagef("specify --user or --group")
		}
		res, err := named(ctx, s, args[0], args[1], func(name string) (*granaryv1.ExplainAccessResponse, error) {
			return call(ctx, s, s.rules.ExplainAccess, &granaryv1.ExplainAccessRequest{Document: name, AsUser: user()})
		})
		return out.show(res, err, func() {
			visible := yesNo(res.GetVisible())
			out.pairs(nil, append([][2]string{{"visible", visible}, {"reason", res.GetExplanation()},
				{"principals", strings.Join(res.GetPrincipals(), ", ")}}, rulePairs(res.GetRule())...))
		})
	})
	return cmd
}
