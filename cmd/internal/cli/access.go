package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const keyPrefix = "apiKeys/"

func shortKey(name string) string { return strings.TrimPrefix(name, keyPrefix) }

// placeFlags say where a role holds.
type placeFlags struct {
	workspaces, kbs []string
	allDocuments    bool
}

func addPlaces(cmd *cobra.Command) *placeFlags {
	p := &placeFlags{}
	cmd.Flags().StringSliceVar(&p.workspaces, "workspace", nil, "limit the role to this workspace (repeatable)")
	cmd.Flags().StringSliceVar(&p.kbs, "kb", nil, "limit the role to this knowledge base (repeatable)")
	return p
}

// withAllDocuments adds the flag that grants the permission to see all documents.
func (p *placeFlags) withAllDocuments(cmd *cobra.Command) *placeFlags {
	cmd.Flags().BoolVar(&p.allDocuments, "all-documents", false, "also grant the permission to see all documents, whatever their access rules")
	return p
}

// grants gives a role in each of the places, or in the whole tenant when none is named.
func (p *placeFlags) grants(role string) []*granaryv1.AccessGrant {
	var all []*granaryv1.AccessGrant
	for _, w := range p.workspaces {
		all = append(all, &granaryv1.AccessGrant{Role: role, Workspace: shortWorkspace(w)})
	}
	for _, k := range p.kbs {
		all = append(all, &granaryv1.AccessGrant{Role: role, KnowledgeBase: shortKB(k)})
	}
	if len(all) == 0 {
		all = append(all, &granaryv1.AccessGrant{Role: role})
	}
	for _, g := range all {
		g.AllDocuments = p.allDocuments
	}
	return all
}

// one is the single place of a role binding.
func (p *placeFlags) one(role string) (*granaryv1.AccessGrant, error) {
	all := p.grants(role)
	if len(all) > 1 {
		return nil, usagef("specify one scope: --workspace, --kb, or neither for the whole tenant")
	}
	return all[0], nil
}

// placeText says where a grant holds.
func placeText(g *granaryv1.AccessGrant) string {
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
		if texts[i] = g.GetRole() + " of " + placeText(g); g.GetAllDocuments() {
			texts[i] += " (all documents)"
		}
	}
	return strings.Join(texts, ", ")
}

func keyPermissions(k *granaryv1.ApiKey) string {
	if k.GetCreateScopedTokens() {
		return grantTexts(k.GetGrants()) + ", can create scoped tokens"
	}
	return grantTexts(k.GetGrants())
}

func rateText(callsPerMinute int32) string {
	if callsPerMinute == 0 {
		return ""
	}
	return fmt.Sprintf("%d calls per minute", callsPerMinute)
}

func (a *app) whoamiCommand() *cobra.Command {
	return a.client(&cobra.Command{
		Use:     "whoami",
		Short:   "Show the current identity, its roles and where the token came from",
		Example: "  granary whoami\n  granary whoami --json | jq .grants",
		Args:    cobra.NoArgs,
		RunE: a.run(func(ctx context.Context, s *session, out *output, _ []string) error {
			res, err := call(ctx, s, s.access.WhoAmI, &granaryv1.WhoAmIRequest{})
			return out.show(res, err, func() {
				out.pairs(nil, [][2]string{
					{"tenant", shortTenant(res.GetTenant())},
					{"subject", res.GetSubject()},
					{"API key", shortKey(res.GetApiKey())},
					{"roles", cmp.Or(grantTexts(res.GetGrants()), "none")},
					{"groups", strings.Join(res.GetScope().GetGroups(), ", ")},
					{"filter", res.GetScope().GetFilter()},
					{"rate limit", rateText(res.GetScope().GetCallsPerMinute())},
					{"principals", strings.Join(res.GetPrincipals(), ", ")},
					{"expires", stamp(res.GetExpireTime())},
					{"credential", s.token.from},
				})
			})
		}),
	})
}

func (a *app) keyCommand() *cobra.Command {
	cmd := a.client(a.group(&cobra.Command{
		Use:   "key",
		Short: "Create, list and revoke API keys",
		Long: `API keys authenticate applications. The server stores only a hash of each key, so a key is shown
once, when it is created.`,
		Example: `  granary key create ci --role editor --kb handbook --expires 90d
  granary key revoke jb2xg4tfmzuwk3lp`,
	}))
	cmd.AddCommand(a.keyCreate(), a.keyGet(), a.keyList(), a.keyRevoke())
	return cmd
}

func (a *app) keyCreate() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create [DISPLAY-NAME]",
		Short: "Create an API key and print it once",
		Long: `Creates an API key with at most your own permissions. Only the key is written to standard output, so
you can redirect it to a file or a secret manager. Its id and roles go to standard error.`,
		Example: `  granary key create ci --role editor --kb handbook --kb papers --expires 90d >ci.key
  GRANARY_TOKEN=$(granary key create reader --role viewer) granary whoami`,
		Args: cobra.MaximumNArgs(1),
	}
	role := cmd.Flags().String("role", "viewer", "role of the key: viewer, editor or admin")
	places := addPlaces(cmd).withAllDocuments(cmd)
	expires := cmd.Flags().String("expires", "", "expiry, as a duration (90d, 12h) or a time (2027-03-01T00:00:00Z) (default: never)")
	rate := cmd.Flags().Int32("rate-limit", 0, "calls per minute, for the key and its scoped tokens together (default: only the tenant's limit)")
	delegate := cmd.Flags().Bool("scoped-tokens", false, "let the key create scoped tokens for any user, without the admin role")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		req := &granaryv1.CreateApiKeyRequest{DisplayName: strings.Join(args, ""), Grants: places.grants(*role), RequestId: requestID(),
			CallsPerMinute: *rate, CreateScopedTokens: *delegate}
		var err error
		if req.ExpireTime, err = endOf(*expires, time.Now()); err != nil {
			return usagef("--expires: %s", err)
		}
		res, err := call(ctx, s, s.access.CreateApiKey, req)
		if k := res.GetApiKey(); err == nil && (k.GetCallsPerMinute() != *rate || k.GetCreateScopedTokens() != *delegate) {
			return fmt.Errorf("the server is too old for --rate-limit and --scoped-tokens, and created the key without them; run: granary key revoke %s", shortKey(k.GetName()))
		}
		return out.show(res, err, func() {
			k := res.GetApiKey()
			out.notef("created API key %s: %s%s. Store the key now: it is not shown again", shortKey(k.GetName()), keyPermissions(k), untilText(k.GetExpireTime()))
			out.printf("%s\n", res.GetSecret())
		})
	})
	return cmd
}

// endOf reads an end: a time, a date, or a time span from now; "" is none.
func endOf(text string, now time.Time) (*timestamppb.Timestamp, error) {
	if text == "" {
		return nil, nil
	}
	for _, layout := range []string{time.RFC3339, time.DateOnly} {
		if at, err := time.Parse(layout, text); err == nil {
			return timestamppb.New(at), nil
		}
	}
	age, err := parseAge(text)
	if err != nil {
		return nil, err
	}
	return timestamppb.New(now.Add(age).Truncate(time.Second)), nil
}

func untilText(t *timestamppb.Timestamp) string {
	if t == nil {
		return ""
	}
	return ", expires " + stamp(t)
}

func (a *app) keyGet() *cobra.Command {
	return &cobra.Command{
		Use:     "get ID",
		Short:   "Show an API key's roles, expiry and last use",
		Example: "  granary key get jb2xg4tfmzuwk3lp",
		Args:    exactArgs("ID"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := call(ctx, s, s.access.GetApiKey, &granaryv1.GetApiKeyRequest{Name: args[0]})
			return out.show(res, err, func() {
				k := res.GetApiKey()
				out.pairs(nil, [][2]string{
					{"id", shortKey(k.GetName())},
					{"display name", k.GetDisplayName()},
					{"roles", keyPermissions(k)},
					{"rate limit", rateText(k.GetCallsPerMinute())},
					{"created", stamp(k.GetCreateTime()) + " by " + k.GetCreatedBy()},
					{"expires", cmp.Or(stamp(k.GetExpireTime()), "never")},
					{"last used", cmp.Or(stamp(k.GetLastUsedTime()), "never")},
				})
			})
		}),
	}
}

func (a *app) keyList() *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List API keys",
		Example: "  granary key list",
		Args:    cobra.NoArgs,
		RunE: a.run(func(ctx context.Context, s *session, out *output, _ []string) error {
			all, err := listAll(ctx, s, s.access.ListApiKeys, &granaryv1.ListApiKeysRequest{PageSize: listPage})
			return out.show(all, err, func() {
				var rows [][]cell
				for _, k := range all.GetApiKeys() {
					rows = append(rows, cells(shortKey(k.GetName()), dash(stamp(k.GetExpireTime())), dash(stamp(k.GetLastUsedTime())),
						dash(k.GetDisplayName()), keyPermissions(k)))
				}
				out.list("no API keys; create one with: granary key create", []string{"ID", "EXPIRES", "LAST USED", "DISPLAY NAME", "ROLES"}, rows)
			})
		}),
	}
}

func (a *app) keyRevoke() *cobra.Command {
	return &cobra.Command{
		Use:     "revoke ID",
		Short:   "Revoke an API key",
		Long:    `Revokes an API key permanently. All nodes reject it within a second.`,
		Example: "  granary key revoke jb2xg4tfmzuwk3lp",
		Args:    exactArgs("ID"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := call(ctx, s, s.access.RevokeApiKey, &granaryv1.RevokeApiKeyRequest{Name: args[0]})
			return out.show(res, err, func() { out.printf("revoked %s\n", shortKey(args[0])) })
		}),
	}
}
