package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) tenantCommand() *cobra.Command {
	cmd := a.client(a.group(&cobra.Command{
		Use:   "tenant",
		Short: "Configure your tenant, or manage all tenants as an operator",
		Long: `The commands get, config, export and import apply to your own tenant. The others manage any tenant
and require an operator token ("granary token issue --operator").`,
		Example: "  granary tenant get\n  granary tenant config --set retrieval.top_n=20\n  granary tenant create acme --tier professional",
	}))
	cmd.AddCommand(&cobra.Command{
		Use:     "get",
		Short:   "Show your tenant's tier, quotas and default settings",
		Example: "  granary tenant get\n  granary tenant get --json | jq .tenant.limits",
		Args:    cobra.NoArgs,
		RunE: a.run(func(ctx context.Context, s *session, out *output, _ []string) error {
			res, err := call(ctx, s, s.tenants.GetTenant, &granaryv1.GetTenantRequest{})
			return out.show(res, err, func() { out.tenant(res.GetTenant()) })
		}),
	}, a.tenantConfig(), a.tenantExport(), a.tenantImport())
	cmd.AddCommand(a.tenantOperations()...)
	return cmd
}

func (a *app) tenantConfig() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Show or change the default settings of your knowledge bases",
		Long: `Without flags, shows the tenant's default settings. --set and --unset change them. If someone else
changes them at the same time, the command fails with ETAG_MISMATCH.

Settings:` + nameList(settingPaths()),
		Example: `  granary tenant config
  granary tenant config --set retrieval.mode=hybrid --set retrieval.top_n=20 --unset chunking.target_words`,
		Args: cobra.NoArgs,
	}
	set := cmd.Flags().StringArray("set", nil, "change a default, as `setting=value` (repeatable)")
	unset := cmd.Flags().StringArray("unset", nil, "reset this `setting` (repeatable)")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, _ []string) error {
		// What cannot be set is refused before anything is asked.
		if err := editConfig(&granaryv1.Config{}, *set, *unset); err != nil {
			return err
		}
		res, err := call(ctx, s, s.tenants.GetTenant, &granaryv1.GetTenantRequest{})
		if err != nil {
			return err
		}
		tenant := res.GetTenant()
		if len(*set)+len(*unset) > 0 {
			config := proto.CloneOf(tenant.GetDefaultConfig())
			if config == nil {
				config = &granaryv1.Config{}
			}
			if err := editConfig(config, *set, *unset); err != nil {
				return err
			}
			updated, err := call(ctx, s, s.tenants.UpdateTenantConfig, &granaryv1.UpdateTenantConfigRequest{
				DefaultConfig: config, Etag: tenant.GetEtag(), RequestId: requestID(),
			})
			if err != nil {
				return err
			}
			tenant = updated.GetTenant()
		}
		return out.show(&granaryv1.GetTenantResponse{Tenant: tenant}, nil, func() { out.config(tenant.GetDefaultConfig()) })
	})
	return cmd
}

// editConfig applies --set and --unset.
func editConfig(config *granaryv1.Config, set, unset []string) error {
	for _, s := range set {
		path, value, ok := strings.Cut(s, "=")
		if !ok {
			return usagef("--set %s: expected setting=value", s)
		}
		if err := setPath(config, path, value); err != nil {
			return usagef("--set %s: %s", s, err)
		}
	}
	for _, path := range unset {
		if err := clearPath(config, path); err != nil {
			return usagef("--unset %s: %s", path, err)
		}
	}
	return nil
}

func (o *output) tenant(t *granaryv1.Tenant) {
	pairs := [][2]string{{"name", shortTenant(t.GetName())}, {"display name", t.GetDisplayName()}, {"tier", t.GetTier()}}
	o.pairs(nil, append(append(pairs, o.limits(t)...),
		[2]string{"configuration version", fmt.Sprint(t.GetConfigVersion())}))
	o.printf("\n")
	o.config(t.GetDefaultConfig())
}

// config prints settings of one layer; what is unset shows as a hyphen.
func (o *output) config(c *granaryv1.Config) {
	var rows [][]cell
	walkSettings(c.ProtoReflect(), "", func(path, value string) {
		rows = append(rows, cells(path, dash(value)))
	})
	o.table([]string{"SETTING", "VALUE"}, rows)
}
