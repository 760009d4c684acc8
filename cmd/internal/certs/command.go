package certs

import (
	"fmt"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"time"

	"github.com/spf13/cobra"
)

const (
	defaultDays = 365
	maxDays     = 3650
)

var (
	nodeNames = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)
	hostNames = regexp.MustCompile(
		`^[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?(\.[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?)*$`,
	)
)

// usageError reports invalid arguments or flags.
type usageError struct{ error }

// ExitCode returns the exit code for invalid usage, which cli.Execute looks for.
func (usageError) ExitCode() int { return 2 }

func usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// Command returns the command "granary cert".
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cert",
		Short: "Generate TLS certificates for cluster nodes",
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(devCommand())
	return cmd
}

func devCommand() *cobra.Command {
	var r request
	var days int
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Generate a CA, a certificate for each node, and a gossip key",
		Long: `Writes these files to the --out directory: ca.pem and ca-key.pem (the certificate authority),
NAME.pem and NAME-key.pem for each node (for mutual TLS), and gossip.key. To add nodes, run it again
with other --nodes: it reuses the existing CA and gossip key. It never overwrites a node's files,
unless you pass --force.

Anyone who can read ca-key.pem can impersonate a node. Nodes do not need it, so store it elsewhere.
You can also use your own CA: node certificates need the DNS name "granary-node" and the extended
key usages clientAuth and serverAuth.`,
		Example: `  granary cert dev --out certs --nodes n1,n2,n3
  granary cert dev --out certs --nodes n4 --host n4.example.org --host 10.0.0.4
  granary serve --node n1 --store postgres://… --gossip :7946 --actors :7947 \
    --cluster-ca certs/ca.pem --cluster-cert certs/n1.pem --cluster-key certs/n1-key.pem \
    --gossip-key-file certs/gossip.key`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := r.check(days); err != nil {
				return err
			}
			r.until = time.Now().AddDate(0, 0, days)
			written, err := r.generate()
			if err != nil {
				return fmt.Errorf("cert: %w", err)
			}
			return r.report(cmd.OutOrStdout(), written)
		},
	}
	f := cmd.Flags()
	f.StringVar(&r.dir, "out", "", "output directory (required)")
	f.StringSliceVar(&r.nodes, "nodes", []string{"n1", "n2", "n3"}, "node names")
	f.StringSliceVar(&r.hosts, "host", nil, "additional host name or IP address for every certificate (repeatable)")
	f.IntVar(&days, "days", defaultDays, "validity period in days")
	f.BoolVar(&r.force, "force", false, "regenerate and overwrite all files")
	return cmd
}

// check validates the flags. All its errors are usage errors.
func (r request) check(days int) error {
	if r.dir == "" {
		return usagef("--out is required")
	}
	if days < 1 || days > maxDays {
		return usagef("--days: %d is not between 1 and %d", days, maxDays)
	}
	if len(r.nodes) == 0 {
		return usagef("--nodes: specify at least one node")
	}

	taken := map[string]bool{caFile: true, caKeyFile: true, gossipFile: true}
	for _, n := range r.nodes {
		if !nodeNames.MatchString(n) {
			return usagef(
				"--nodes: %q must be 1 to 63 letters, digits, '.', '_' or '-', starting with a letter or digit",
				n,
			)
		}
		for _, name := range []string{certFile(n), keyFile(n)} {
			if taken[name] {
				return usagef("--nodes: the file name for %q, %s, is already in use; choose another node name", n, name)
			}
			taken[name] = true
		}
	}

	for _, h := range r.hosts {
		if net.ParseIP(h) == nil && (!hostNames.MatchString(h) || len(h) > 253) {
			return usagef("--host: %q is not a host name or IP address", h)
		}
	}

	return nil
}

func (r request) report(out io.Writer, written []string) error {
	for _, path := range written {
		if _, err := fmt.Fprintln(out, path); err != nil {
			return err
		}
	}
	in := func(name string) string { return filepath.Join(r.dir, name) }
	n := r.nodes[0]
	_, err := fmt.Fprintf(out, `
Start each node with its own certificate and key, the CA certificate and the gossip key:

  granary serve --node %s … \
    --cluster-ca %s --cluster-cert %s --cluster-key %s \
    --gossip-key-file %s
`, n, in(caFile), in(certFile(n)), in(keyFile(n)), in(gossipFile))
	return err
}
