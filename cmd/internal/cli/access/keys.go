// Package access implements the commands for logins, API keys, roles, groups, workspaces and access rules.
package access

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// scopeFlags select the workspaces and knowledge bases that a role applies to.
type scopeFlags struct {
	workspaces, kbs []string
	allDocuments    bool
}

func addScopeFlags(cmd *cobra.Command) *scopeFlags {
	p := &scopeFlags{}
	cmd.Flags().StringSliceVar(&p.workspaces, "workspace", nil, "limit the role to this workspace (repeatable)")
	cmd.Flags().StringSliceVar(&p.kbs, "kb", nil, "limit the role to this knowledge base (repeatable)")
	return p
}

// withAllDocuments adds the flag that grants the permission to see all documents.
func (p *scopeFlags) withAllDocuments(cmd *cobra.Command) *scopeFlags {
	cmd.Flags().BoolVar(&p.allDocuments, "all-documents", false,
		"also grant the permission to see all documents, whatever their access rules")
	return p
}

// grants returns one grant of role for each selected scope, or a tenant-wide grant if none is selected.
func (p *scopeFlags) grants(role string) []*granaryv1.AccessGrant {
	var all []*granaryv1.AccessGrant
	for _, w := range p.workspaces {
		all = append(all, &granaryv1.AccessGrant{Role: role, Workspace: resource.WorkspaceID(w)})
	}
	for _, k := range p.kbs {
		all = append(all, &granaryv1.AccessGrant{Role: role, KnowledgeBase: resource.KBID(k)})
	}
	if len(all) == 0 {
		all = append(all, &granaryv1.AccessGrant{Role: role})
	}
	for _, g := range all {
		g.AllDocuments = p.allDocuments
	}
	return all
}

// singleGrant returns the grant for a role binding, which accepts at most one scope.
func (p *scopeFlags) singleGrant(role string) (*granaryv1.AccessGrant, error) {
	all := p.grants(role)
	if len(all) > 1 {
		return nil, cmdutil.Usagef("specify one scope: --workspace, --kb, or neither for the whole tenant")
	}
	return all[0], nil
}

// scopeText describes the scope of a grant.
func scopeText(g *granaryv1.AccessGrant) string {
	switch {
	case g.GetWorkspace() != "" && g.GetKnowledgeBase() != "":
		return "knowledge base " + g.GetKnowledgeBase() + " in workspace " + g.GetWorkspace()
	case g.GetWorkspace() != "":
		return "workspace " + g.GetWorkspace()
	case g.GetKnowledgeBase() != "":
		return "knowledge base " + g.GetKnowledgeBase()
	}
	return "the whole tenant"
}

func grantTexts(grants []*granaryv1.AccessGrant) string {
	texts := make([]string, len(grants))
	for i, g := range grants {
		if texts[i] = g.GetRole() + " of " + scopeText(g); g.GetAllDocuments() {
			texts[i] += " (all documents)"
		}
	}
	return strings.Join(texts, ", ")
}

func keyPermissions(k *granaryv1.ApiKey) string {
	if k.GetPublicKey() != nil {
		return "public key of knowledge base " + k.GetPublicKey().GetKnowledgeBase()
	}

	text := grantTexts(k.GetGrants())
	if k.GetCreateScopedTokens() {
		text += ", can create scoped tokens"
	}
	if k.GetRequireMember() {
		text += ", acts only for members"
	} else if k.GetActForMembers() {
		text += ", can act for members"
	}
	return text
}

func rateText(callsPerMinute int32) string {
	if callsPerMinute == 0 {
		return ""
	}
	return fmt.Sprintf("%d calls per minute", callsPerMinute)
}

// NewWhoamiCmd returns the command "granary whoami".
func NewWhoamiCmd(a *cmdutil.App) *cobra.Command {
	return a.WithClientFlags(&cobra.Command{
		Use:     "whoami",
		Short:   "Show the current identity, its roles and where the token came from",
		Example: "  granary whoami\n  granary whoami --json | jq .grants",
		Args:    cobra.NoArgs,
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			res, err := cmdutil.Call(ctx, s, s.Access.WhoAmI, &granaryv1.WhoAmIRequest{})
			return out.Show(res, err, func() {
				out.Pairs(nil, [][2]string{
					{"tenant", resource.TenantID(res.GetTenant())},
					{"subject", res.GetSubject()},
					{"member", strings.TrimPrefix(res.GetMember(), "members/")},
					{"API key", resource.KeyID(res.GetApiKey())},
					{"roles", cmp.Or(grantTexts(res.GetGrants()), "none")},
					{"groups", strings.Join(res.GetScope().GetGroups(), ", ")},
					{"filter", res.GetScope().GetFilter()},
					{"rate limit", rateText(res.GetScope().GetCallsPerMinute())},
					{"principals", strings.Join(res.GetPrincipals(), ", ")},
					{"expires", output.Time(res.GetExpireTime())},
					{"credential", s.Token.From},
				})
			})
		}),
	})
}

// NewKeyCmd returns the command "granary key".
func NewKeyCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:   "key",
		Short: "Create, list and revoke API keys",
		Long: `API keys authenticate applications. The server stores only a hash of each key, so a key is shown
once, when it is created.`,
		Example: `  granary key create ci --role editor --kb handbook --expires 90d
  granary key revoke jb2xg4tfmzuwk3lp`,
	}))
	cmd.AddCommand(
		newKeyCreateCmd(a),
		newKeyPublicCmd(a),
		newKeyUpdateCmd(a),
		newKeyGetCmd(a),
		newKeyListCmd(a),
		newKeyRevokeCmd(a),
	)
	return cmd
}

func newKeyCreateCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create [DISPLAY-NAME]",
		Short: "Create an API key and print it once",
		Long: `Creates an API key with at most your own permissions. Only the key is written to standard output, so
you can redirect it to a file or a secret manager. Its id and roles go to standard error.`,
		Example: `  granary key create ci --role editor --kb handbook --kb papers --expires 90d >ci.key
  GRANARY_TOKEN=$(granary key create reader --role viewer) granary whoami`,
		Args: cobra.MaximumNArgs(1),
	}
	role := cmd.Flags().String(
		"role",
		"viewer",
		"role of the key: viewer, editor, admin, or scim for provisioning only",
	)
	scopes := addScopeFlags(cmd).withAllDocuments(cmd)
	expires := cmd.Flags().String("expires", "",
		"expiry, as a duration (90d, 12h) or a time (2027-03-01T00:00:00Z) (default: never)")
	rate := cmd.Flags().Int32("rate-limit", 0,
		"calls per minute, for the key and its scoped tokens together (default: only the tenant's limit)")
	delegate := cmd.Flags().Bool("scoped-tokens", false,
		"let the key create scoped tokens for any user, without the admin role")
	actForMembers := cmd.Flags().Bool("act-for-members", false,
		"let the key search and ask on behalf of members; their restricted documents also need --all-documents")
	requireMember := cmd.Flags().Bool("require-member", false,
		"like --act-for-members, and refuse requests that name no member, such as in the Granary-Member header")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		req := &granaryv1.CreateApiKeyRequest{
			DisplayName:        strings.Join(args, ""),
			Grants:             scopes.grants(*role),
			RequestId:          cmdutil.RequestID(),
			CallsPerMinute:     *rate,
			CreateScopedTokens: *delegate,
			ActForMembers:      *actForMembers || *requireMember,
			RequireMember:      *requireMember,
		}
		var err error
		if req.ExpireTime, err = cmdutil.ParseExpiry(*expires, time.Now()); err != nil {
			return cmdutil.Usagef("--expires: %s", err)
		}
		res, err := cmdutil.Call(ctx, s, s.Access.CreateApiKey, req)
		if k := res.GetApiKey(); err == nil &&
			(k.GetCallsPerMinute() != *rate || k.GetCreateScopedTokens() != *delegate) {
			return fmt.Errorf(
				"the server is too old for --rate-limit and --scoped-tokens, and created the key without them; run: granary key revoke %s",
				resource.KeyID(k.GetName()),
			)
		}
		if k := res.GetApiKey(); err == nil && k.GetRequireMember() != *requireMember {
			return fmt.Errorf(
				"the server is too old for --require-member, and created the key without it; "+
					"run: granary key revoke %s",
				resource.KeyID(k.GetName()),
			)
		}
		if k := res.GetApiKey(); err == nil && k.GetActForMembers() != req.GetActForMembers() {
			return fmt.Errorf(
				"the server is too old for --act-for-members, and created the key without it; run: granary key revoke %s",
				resource.KeyID(k.GetName()),
			)
		}
		return out.Show(res, err, func() {
			k := res.GetApiKey()
			out.Notef("created API key %s: %s%s. Store the key now: it is not shown again",
				resource.KeyID(k.GetName()), keyPermissions(k), untilText(k.GetExpireTime()))
			out.Printf("%s\n", res.GetSecret())
		})
	})
	return cmd
}

func untilText(t *timestamppb.Timestamp) string {
	if t == nil {
		return ""
	}
	return ", expires " + output.Time(t)
}

func newKeyGetCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "get ID",
		Short:   "Show an API key's roles, expiry and last use",
		Example: "  granary key get jb2xg4tfmzuwk3lp",
		Args:    cmdutil.ExactArgs("ID"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(ctx, s, s.Access.GetApiKey, &granaryv1.GetApiKeyRequest{Name: args[0]})
			return out.Show(res, err, func() {
				k := res.GetApiKey()
				out.Pairs(nil, append([][2]string{
					{"id", resource.KeyID(k.GetName())},
					{"display name", k.GetDisplayName()},
					{"roles", keyPermissions(k)},
					{"rate limit", rateText(k.GetCallsPerMinute())},
					{"created", output.Time(k.GetCreateTime()) + " by " + k.GetCreatedBy()},
					{"expires", cmp.Or(output.Time(k.GetExpireTime()), "never")},
					{"last used", cmp.Or(output.Time(k.GetLastUsedTime()), "never")},
				}, publicKeyPairs(s, k.GetPublicKey())...))
			})
		}),
	}
}

func newKeyListCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List API keys",
		Example: "  granary key list",
		Args:    cobra.NoArgs,
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			all, err := cmdutil.ListAll(
				ctx,
				s,
				s.Access.ListApiKeys,
				&granaryv1.ListApiKeysRequest{PageSize: cmdutil.PageSize},
			)
			return out.Show(all, err, func() {
				var rows [][]output.Cell
				for _, k := range all.GetApiKeys() {
					rows = append(
						rows,
						output.Cells(
							resource.KeyID(k.GetName()),
							output.Dash(output.Time(k.GetExpireTime())),
							output.Dash(output.Time(k.GetLastUsedTime())),
							output.Dash(k.GetDisplayName()),
							keyPermissions(k),
						),
					)
				}
				out.List("no API keys; create one with: granary key create",
					[]string{"ID", "EXPIRES", "LAST USED", "DISPLAY NAME", "ROLES"}, rows)
			})
		}),
	}
}

func newKeyRevokeCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "revoke ID",
		Short:   "Revoke an API key",
		Long:    `Revokes an API key permanently. All nodes reject it within a second.`,
		Example: "  granary key revoke jb2xg4tfmzuwk3lp",
		Args:    cmdutil.ExactArgs("ID"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(ctx, s, s.Access.RevokeApiKey, &granaryv1.RevokeApiKeyRequest{Name: args[0]})
			return out.Show(res, err, func() { s.PrintRemoval(out, "revoked %s\n", resource.KeyID(args[0])) })
		}),
	}
}
