package cli

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// tenantOperations are the commands below `tenant` that take an operator's token.
func (a *app) tenantOperations() []*cobra.Command {
	all := []*cobra.Command{a.tenantCreate(), a.tenantList(), a.tenantShow(), a.tenantUpdate(), a.tenantSuspend(), a.tenantResume(),
		a.tenantDelete(), a.tenantUndelete()}
	for _, cmd := range all {
		a.clientWith(cmd, operatorCredential()) // in the place of the group's flags, which name another token
	}
	return all
}

// limitFlags are the limits of one tenant.
type limitFlags struct {
	set   []string
	clear bool
}

func addLimits(cmd *cobra.Command) *limitFlags {
	l := &limitFlags{}
	cmd.Flags().StringArrayVar(&l.set, "limit", nil, "override a quota, as `limit=number`; 0 restores the tier's value (repeatable)")
	return l
}

// apply changes overrides by what the flags say.
func (l *limitFlags) apply(to *granaryv1.TenantLimits) error {
	fields := to.ProtoReflect().Descriptor().Fields()
	for _, s := range l.set {
		name, text, ok := strings.Cut(s, "=")
		field := fields.ByName(protoreflect.Name(strings.ReplaceAll(name, "-", "_")))
		n, err := strconv.ParseInt(text, 10, 64)
		switch {
		case !ok || err != nil || n < 0:
			return usagef("--limit %s: expected limit=number", s)
		case field == nil:
			return usagef("--limit %s: unknown limit; valid limits are %s", s, strings.Join(limitNames(), ", "))
		}
		to.ProtoReflect().Set(field, protoreflect.ValueOfInt64(n))
	}
	return nil
}

// limitNames are the limits as the API names them.
func limitNames() []string {
	fields := (&granaryv1.TenantLimits{}).ProtoReflect().Descriptor().Fields()
	names := make([]string, fields.Len())
	for i := range names {
		names[i] = string(fields.Get(i).Name())
	}
	return names
}

func (a *app) tenantCreate() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a tenant (operator)",
		Long: `Creates a tenant. If the tenant was already created implicitly by its first request, it is adopted
with all its data.

With --admin-key, the tenant must be new. Its first API key, which has the admin role, is written to
standard output. Nothing else is, so you can redirect it to a file or a secret manager.

Quotas that --limit can override:` + nameList(limitNames()),
		Example: `  granary tenant create acme --tier professional --display-name "Acme Inc."
  granary tenant create acme --limit storage_bytes=50000000000
  granary tenant create acme --admin-key > acme.key`,
		Args: exactArgs("NAME"),
	}
	adminKey := cmd.Flags().Bool("admin-key", false, "also create the first admin API key, and print it once")
	tier := cmd.Flags().String("tier", "", "tier: starter, professional, enterprise or unlimited (default: the server's default tier)")
	name := cmd.Flags().String("display-name", "", "human-readable name")
	limits := addLimits(cmd)
	cmd.RunE = a.operate(func(ctx context.Context, s *session, out *output, args []string) error {
		req := &granaryv1.CreateTenantRequest{TenantId: shortTenant(args[0]), Tier: *tier, DisplayName: *name, CreateAdminKey: *adminKey, RequestId: requestID()}
		if len(limits.set) > 0 {
			req.LimitOverrides = &granaryv1.TenantLimits{}
			if err := limits.apply(req.GetLimitOverrides()); err != nil {
				return err
			}
		}
		res, err := call(ctx, s, s.admin.CreateTenant, req)
		if !*adminKey {
			return out.oneTenant(res, res.GetTenant(), err)
		}
		if err == nil && res.GetAdminKeySecret() == "" {
			return errors.New("the tenant was created without a key, because the server is too old for --admin-key")
		}
		return out.show(res, err, func() {
			out.notef("created tenant %s and admin key %s. Store the key now: it is not shown again", req.GetTenantId(), shortKey(res.GetAdminKey().GetName()))
			out.printf("%s\n", res.GetAdminKeySecret())
		})
	})
	return cmd
}

// oneTenant prints the tenant of an answer.
func (o *output) oneTenant(res proto.Message, t *granaryv1.Tenant, err error) error {
	return o.show(res, err, func() { o.described(t) })
}

func (a *app) tenantList() *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List all tenants (operator)",
		Example: `  granary tenant list
  granary tenant list --json | jq -r '.tenants[] | select(.state != "TENANT_STATE_ACTIVE") | .name'`,
		Args: cobra.NoArgs,
		RunE: a.operate(func(ctx context.Context, s *session, out *output, _ []string) error {
			all, err := listAll(ctx, s, s.admin.ListTenants, &granaryv1.ListTenantsRequest{PageSize: tenantPage})
			return out.show(all, err, func() {
				var rows [][]cell
				for _, t := range all.GetTenants() {
					rows = append(rows, append(append(cells(shortTenant(t.GetName()), t.GetTier()), tenantStateCell(t.GetState())),
						cells(dash(stamp(t.GetPurgeTime())), t.GetDisplayName())...))
				}
				out.list("no tenants; create one with: granary tenant create NAME", []string{"NAME", "TIER", "STATE", "ERASED AT", "DISPLAY NAME"}, rows)
			})
		}),
	}
}

// tenantPage is the page size of the list: each tenant is asked for itself.
const tenantPage = 200

func (a *app) tenantShow() *cobra.Command {
	return &cobra.Command{
		Use:     "show NAME",
		Short:   "Show a tenant's state and quotas (operator)",
		Example: "  granary tenant show acme",
		Args:    exactArgs("NAME"),
		RunE: a.operate(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := call(ctx, s, s.admin.DescribeTenant, &granaryv1.DescribeTenantRequest{Name: args[0]})
			return out.oneTenant(res, res.GetTenant(), err)
		}),
	}
}

func (a *app) tenantUpdate() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "update NAME",
		Short: "Update a tenant's tier, name and quotas (operator)",
		Long: `Changes only the fields that you pass. All nodes apply the change within a second. If someone else
changes the quotas at the same time, the command fails with ETAG_MISMATCH.

Quotas that --limit can override:` + nameList(limitNames()),
		Example: `  granary tenant update acme --tier enterprise
  granary tenant update acme --limit storage_bytes=50000000000 --limit api_calls_per_hour=0`,
		Args: exactArgs("NAME"),
	}
	tier := cmd.Flags().String("tier", "", "tier: starter, professional, enterprise or unlimited")
	name := cmd.Flags().String("display-name", "", "human-readable name")
	limits := addLimits(cmd)
	cmd.Flags().BoolVar(&limits.clear, "tier-limits", false, "reset all quotas to the tier's values")
	cmd.RunE = a.operate(func(ctx context.Context, s *session, out *output, args []string) error {
		if err := limits.apply(&granaryv1.TenantLimits{}); err != nil {
			return err
		}
		req := &granaryv1.UpdateTenantRequest{Name: args[0]}
		if cmd.Flags().Changed("tier") {
			req.Tier = tier
		}
		if cmd.Flags().Changed("display-name") {
			req.DisplayName = name
		}
		if len(limits.set) > 0 || limits.clear {
			now, err := call(ctx, s, s.admin.DescribeTenant, &granaryv1.DescribeTenantRequest{Name: args[0]})
			if err != nil {
				return err
			}
			req.Etag, req.LimitOverrides = now.GetTenant().GetEtag(), &granaryv1.TenantLimits{}
			if !limits.clear {
				proto.Merge(req.GetLimitOverrides(), now.GetTenant().GetLimitOverrides())
			}
			if err := limits.apply(req.GetLimitOverrides()); err != nil {
				return err
			}
		}
		if req.Tier == nil && req.DisplayName == nil && req.GetLimitOverrides() == nil {
			return usagef("nothing to change: pass at least one flag")
		}
		res, err := call(ctx, s, s.admin.UpdateTenant, req)
		return out.oneTenant(res, res.GetTenant(), err)
	})
	return cmd
}

func (a *app) tenantSuspend() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "suspend NAME",
		Short: "Suspend a tenant's access and processing (operator)",
		Long: `Within a second, all nodes reject the tenant's requests with TENANT_SUSPENDED and pause its document
processing. No data is lost. Undo it with "granary tenant resume".`,
		Example: `  granary tenant suspend acme --reason "unpaid since March"`,
		Args:    exactArgs("NAME"),
	}
	reason := cmd.Flags().String("reason", "", "reason for the suspension, visible only to operators")
	cmd.RunE = a.operate(func(ctx context.Context, s *session, out *output, args []string) error {
		res, err := call(ctx, s, s.admin.SuspendTenant, &granaryv1.SuspendTenantRequest{Name: args[0], Reason: *reason})
		return out.oneTenant(res, res.GetTenant(), err)
	})
	return cmd
}

func (a *app) tenantResume() *cobra.Command {
	return &cobra.Command{
		Use:     "resume NAME",
		Short:   "Resume a suspended tenant (operator)",
		Long:    `Restores the tenant's access. Document processing continues where it stopped.`,
		Example: "  granary tenant resume acme",
		Args:    exactArgs("NAME"),
		RunE: a.operate(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := call(ctx, s, s.admin.ResumeTenant, &granaryv1.ResumeTenantRequest{Name: args[0]})
			return out.oneTenant(res, res.GetTenant(), err)
		}),
	}
}

func (a *app) tenantDelete() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a tenant and all its data (operator)",
		Long: `Blocks the tenant's access immediately. After the grace period (--undelete-for), it erases all
knowledge bases, API keys, roles and encryption keys. Until then, "granary tenant undelete" restores
the tenant. The command asks for confirmation on a terminal; scripts must pass --yes.`,
		Example: `  granary tenant delete acme --yes
  granary tenant delete acme --undelete-for 0 --yes   # erase now; cannot be undone`,
		Args: exactArgs("NAME"),
	}
	window := cmd.Flags().String("undelete-for", "30d", "grace period before erasure, such as 30d or 12h; 0 erases immediately")
	yes := cmd.Flags().BoolP("yes", "y", false, "skip the confirmation prompt")
	cmd.RunE = a.operate(func(ctx context.Context, s *session, out *output, args []string) error {
		age, err := parseAgeOrZero("--undelete-for", *window)
		if err != nil {
			return err
		}
		if !*yes {
			what := fmt.Sprintf("Delete tenant %q and erase all its data after %s?", shortTenant(args[0]), *window)
			if age == 0 {
				what = fmt.Sprintf("Permanently erase tenant %q and all its data now?", shortTenant(args[0]))
			}
			if err := a.confirm(ctx, what); err != nil {
				return err
			}
		}
		res, err := call(ctx, s, s.admin.DeleteTenant, &granaryv1.DeleteTenantRequest{Name: args[0], UndeleteFor: durationpb.New(age)})
		return out.oneTenant(res, res.GetTenant(), err)
	})
	return cmd
}

func (a *app) tenantUndelete() *cobra.Command {
	return &cobra.Command{
		Use:     "undelete NAME",
		Short:   "Restore a deleted tenant during its grace period (operator)",
		Example: "  granary tenant undelete acme",
		Args:    exactArgs("NAME"),
		RunE: a.operate(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := call(ctx, s, s.admin.UndeleteTenant, &granaryv1.UndeleteTenantRequest{Name: args[0]})
			return out.oneTenant(res, res.GetTenant(), err)
		}),
	}
}

func tenantStateCell(s granaryv1.TenantState) cell {
	c := cell{text: enumText(s)}
	switch s {
	case granaryv1.TenantState_TENANT_STATE_ACTIVE:
		c.style = green
	case granaryv1.TenantState_TENANT_STATE_SUSPENDED:
		c.style = yellow
	default:
		c.style = red
	}
	return c
}

// described prints a tenant as its operator sees it.
func (o *output) described(t *granaryv1.Tenant) {
	state, born := tenantStateCell(t.GetState()), "implicitly, on first request"
	if t.GetCreatedByOperator() {
		born = "by an operator"
	}
	pairs := [][2]string{
		{"name", shortTenant(t.GetName())},
		{"display name", t.GetDisplayName()},
		{"state", state.text},
		{"reason", t.GetSuspendReason()},
		{"erased at", stamp(t.GetPurgeTime())},
		{"created", born},
		{"tier", t.GetTier()},
	}
	o.pairs(map[string]style{"state": state.style}, append(append(pairs, o.limits(t)...), [2]string{"etag", t.GetEtag()}))
}

// limits are the limits in force, and which of them are this tenant's alone.
func (o *output) limits(t *granaryv1.Tenant) [][2]string {
	l, own := t.GetLimits(), t.GetLimitOverrides()
	note := func(text string, own int64) string {
		if own > 0 {
			text += " (override)"
		}
		return text
	}
	pairs := [][2]string{
		{"concurrent processing", note(fmt.Sprint(l.GetConcurrentProcessing()), own.GetConcurrentProcessing())},
		{"documents per knowledge base", note(fmt.Sprint(l.GetDocumentsPerKnowledgeBase()), own.GetDocumentsPerKnowledgeBase())},
		{"storage bytes", note(o.bytesText(l.GetStorageBytes()), own.GetStorageBytes())},
		{"API calls per hour", note(fmt.Sprint(l.GetApiCallsPerHour()), own.GetApiCallsPerHour())},
		{"vector operations per minute", note(fmt.Sprint(l.GetVectorOperationsPerMinute()), own.GetVectorOperationsPerMinute())},
	}
	if l.GetFileBytes() > 0 { // servers of the first release do not tell
		pairs = append(pairs, [2]string{"maximum file size", note(o.bytesText(l.GetFileBytes()), own.GetFileBytes())})
	}
	return pairs
}
