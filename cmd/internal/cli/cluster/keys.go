package cluster

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newKeysCmd(a *cmdutil.App) *cobra.Command {
	cmd := cmdutil.Group(&cobra.Command{
		Use:   "keys",
		Short: "List and rotate encryption keys",
		Long: `Each tenant's data is encrypted with the tenant's own data keys, which the master key wraps
(envelope encryption). These commands list the keys and rotate both kinds without downtime. They
never print key material.`,
		Example: `  granary cluster keys list
  granary cluster keys rotate --tenant acme
  granary cluster keys reencrypt --tenant acme
  granary cluster keys rotate-master`,
	})
	cmd.AddCommand(newKeysListCmd(a), newKeysRotateCmd(a), newKeysReencryptCmd(a), newKeysMasterCmd(a))
	return cmd
}

func newKeysListCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List each tenant's data key, its age and its master key",
		Example: `  granary cluster keys list
  granary cluster keys list --json | jq -r '.keys[] | select(.masterKeyId != "c0ffee00") | .tenant'`,
		Args: cobra.NoArgs,
		RunE: a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			all, err := cmdutil.ListAll(ctx, s, s.Keys.ListKeys, &granaryv1.ListKeysRequest{PageSize: cmdutil.PageSize})
			return out.Show(all, err, func() { printTenantKeys(out, all.GetKeys()) })
		}),
	}
}

func printTenantKeys(o *output.Printer, list []*granaryv1.TenantKeys) {
	var rows [][]output.Cell
	for _, k := range list {
		state := output.Cell{Text: "in use", Style: output.Green}
		if k.GetDestroyed() {
			state = output.Cell{Text: "destroyed", Style: output.Red}
		}
		rows = append(rows, append(output.Cells(cmp.Or(resource.TenantID(k.GetTenant()),
			"(the store)"), fmt.Sprint(k.GetVersion()), k.GetKeyId(),
			k.GetMasterKeyId(), output.Time(k.GetCreateTime()), output.Time(k.GetRotateTime())), state))
	}
	o.Table([]string{"TENANT", "VERSION", "KEY", "MASTER KEY", "SINCE", "ROTATED", "STATE"}, rows)
}

func newKeysRotateCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rotate",
		Short: "Rotate a tenant's data key",
		Long: `Creates a new data key. Within seconds, all nodes encrypt the tenant's new writes with it. Existing
data stays readable under the previous keys, which are kept until you run "granary cluster keys
reencrypt".`,
		Example: `  granary cluster keys rotate --tenant acme`,
		Args:    cobra.NoArgs,
	}
	tenant := tenantFlag(cmd)
	cmd.RunE = a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		req := &granaryv1.RotateKeyRequest{}
		var err error
		if req.Tenant, err = tenant(s); err != nil {
			return err
		}
		res, err := cmdutil.Call(ctx, s, s.Keys.RotateKey, req)
		return out.Show(res, err, func() {
			k := res.GetKeys()
			out.Printf("new data of %s is encrypted with key %s (version %d)\n",
				resource.TenantID(k.GetTenant()), k.GetKeyId(), k.GetVersion())
		})
	})
	return cmd
}

func newKeysReencryptCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "reencrypt",
		Short: "Re-encrypt a tenant's data and destroy its previous keys",
		Long: `Re-encrypts all of the tenant's data with its current key, without downtime. The work is throttled
to half of the time, to leave room for other requests. Small search indexes are discarded and
rebuilt on demand.

A run that starts at least ten minutes after the last rotation destroys the previous keys when it
finishes. An earlier run prints when to run the command again. You can interrupt and restart it at
any time without repeating work. Older backups still need the previous keys, and contain them.`,
		Example: `  granary cluster keys reencrypt --tenant acme`,
		Args:    cobra.NoArgs,
	}
	tenant := tenantFlag(cmd)
	cmd.RunE = a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		req := &granaryv1.ReencryptTenantRequest{}
		var err error
		if req.Tenant, err = tenant(s); err != nil {
			return err
		}
		sum := &granaryv1.ReencryptTenantResponse{}
		for res, err := range cmdutil.Pages(ctx, s, s.Keys.ReencryptTenant, req) {
			if err != nil {
				return err
			}
			res.SeenCount += sum.GetSeenCount()
			res.SealedCount += sum.GetSealedCount()
			res.BrokenCount += sum.GetBrokenCount()
			if sum = res; res.GetNextPageToken() != "" && !out.JSON {
				out.Printf("next stage %s: %d values scanned, %d re-encrypted\n",
					res.GetStage(), res.GetSeenCount(), res.GetSealedCount())
			}
		}
		return out.Show(sum, nil, func() { printReencrypted(out, sum) })
	})
	return cmd
}

func printReencrypted(o *output.Printer, r *granaryv1.ReencryptTenantResponse) {
	if n := r.GetBrokenCount(); n > 0 {
		o.Printf("%d values could not be decrypted and were left unchanged; see the server log\n", n)
	}
	what := fmt.Sprintf("%d values scanned, %d re-encrypted", r.GetSeenCount(), r.GetSealedCount())
	switch {
	case r.GetDestroyedCount() > 0:
		o.Printf("%s; previous keys destroyed: %d\n", what, r.GetDestroyedCount())
		return
	case r.GetComplete():
		o.Printf("%s; no previous keys remain\n", what)
		return
	}
	o.Printf("%s; the previous keys still exist: run this command again after %s to destroy them\n",
		what, r.GetNotBefore().AsTime().Format(time.RFC3339))
}

func newKeysMasterCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "rotate-master",
		Short: "Rewrap all data keys with the primary master key",
		Long: `Rewraps every tenant's data keys with the primary (first) key of the master key file. With a key
management service (KMS), it uses a new master key. You can interrupt and restart it at any time.

With a key file, first add the new key on all nodes, then make it the primary key on all nodes (see
"granary master-key"), then run this command. Nodes reload the file automatically. Remove the old
key only after this command has finished and no backup needs it.`,
		Example: `  granary cluster keys rotate-master`,
		Args:    cobra.NoArgs,
		RunE: a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			sum := &granaryv1.RotateMasterKeyResponse{}
			for !sum.GetComplete() {
				res, err := cmdutil.Call(ctx, s, s.Keys.RotateMasterKey, &granaryv1.RotateMasterKeyRequest{})
				if err != nil {
					return err
				}
				res.WrappedCount += sum.GetWrappedCount()
				sum = res
			}
			return out.Show(sum, nil, func() {
				out.Printf("all data keys are wrapped by master key %s (%d rewrapped)\n",
					sum.GetMasterKeyId(), sum.GetWrappedCount())
			})
		}),
	}
}
