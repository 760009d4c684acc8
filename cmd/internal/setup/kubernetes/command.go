// Package kubernetes implements "granary init kubernetes", which creates the keys of a cluster and prints the Secrets
// that the Helm chart mounts.
//
// Invariants:
//
//   - No key and no password is replaced, so the same folder always gives the same Secrets.
//   - Nothing is printed unless every key is on disk and usable.
//   - The CA's key and the tokens never leave the folder.
package kubernetes

import (
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/gateway/rpc"
)

// namespaceName matches a DNS label of RFC 1123, as Kubernetes requires.
var namespaceName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

// options are the flags of the command.
type options struct {
	keys              string
	namespace, tenant string
	existingNamespace bool
}

// Command is `granary init kubernetes`.
func Command() *cobra.Command { return newCommand(cmdutil.OSEnv().IsTerminal) }

func newCommand(isTerminal func(stream any) bool) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "kubernetes",
		Short: "Create the keys of a cluster, and print its namespace and Secrets for kubectl",
		Long: `Creates the keys, certificates and passwords that are missing in the --keys directory, and prints the
namespace and the Secrets granary-keys and granary-nodes, which the Helm chart needs. Pipe them to
"kubectl create", which never replaces an existing Secret. The command does not contact Kubernetes.

It replaces no key and no password, so the same directory gives the same Secrets again, for example
for a restore. Each run also writes two new tokens there, which are valid for 30 days: "token" for
an admin of --tenant, and "operator-token".`,
		Example: `  granary init kubernetes --keys keys | kubectl create -f -
  granary init kubernetes --keys keys --namespace search --existing-namespace | kubectl create -f -`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.check(); err != nil {
				return err
			}
			if isTerminal(cmd.OutOrStdout()) {
				return cmdutil.Usagef(`the output has secret keys, so it is not printed to a terminal; ` +
					`pipe it to "kubectl create -f -", or to renew only the tokens, redirect it to /dev/null`)
			}
			return run(o, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}

	f := cmd.Flags()
	f.StringVar(&o.keys, "keys", "", "`directory` of the keys, new or existing (required)")
	f.StringVar(&o.namespace, "namespace", "granary", "Kubernetes namespace of the Secrets")
	f.BoolVar(&o.existingNamespace, "existing-namespace", false, "print only the Secrets, without the namespace")
	f.StringVar(&o.tenant, "tenant", "main", "tenant of the admin's token")
	return cmd
}

func (o options) check() error {
	switch {
	case o.keys == "":
		return cmdutil.Usagef("--keys is required: name a new directory, or the one with your keys")
	case !namespaceName.MatchString(o.namespace):
		return cmdutil.Usagef("--namespace: %q must be 1 to 63 lower-case letters, digits and hyphens", o.namespace)
	case !rpc.ValidTenant(o.tenant):
		return cmdutil.Usagef("--tenant: %q must be 1 to 63 lower-case letters, digits and hyphens", o.tenant)
	}
	return nil
}

func run(o options, stdout, stderr io.Writer) error {
	keys, err := ensureKeys(o.keys)
	if err != nil {
		return err
	}
	if err := writeTokens(o.keys, o.tenant); err != nil {
		return err
	}

	// The notes come first, so that they also appear if the pipe breaks.
	printNotes(stderr, o, keys)
	return printManifests(stdout, o, keys)
}

func printNotes(w io.Writer, o options, keys clusterKeys) {
	_, _ = fmt.Fprintf(
		w,
		`Back up the directory %s, apart from the data. Without its %s, the data and its backups are unreadable.
These tokens are valid for %d days:
  %s (admin of the tenant %s)
  %s
`,
		o.keys,
		masterKeyFile,
		tokenDays,
		filepath.Join(o.keys, tokenFile),
		o.tenant,
		filepath.Join(o.keys, operatorTokenFile),
	)

	if expires := keys.nodes.Expires; time.Until(expires) < tokenLife {
		_, _ = fmt.Fprintf(w, "warning: the nodes' certificate is valid only until %s; "+
			"see docs/runbooks/certificate-expiring.md\n", expires.Format(time.DateOnly))
	}
}
