package setup

import (
	"errors"
	"net/mail"
	"net/netip"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/internal/setup/kubernetes"
	"granary.dev/granary/gateway/rpc"
)

// options are the flags of the command. An empty one leaves the setting of the configuration file as it is.
type options struct {
	config, data      string
	url, listen       string
	certFile, keyFile string
	proxies           []string
	tier              string
	allowLoopback     bool
	admin, tenant     string
}

// Command is `granary init`.
func Command() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Set up a production server, with new or existing data",
		Long: `Writes the configuration file of a single production server, creates its keys beside that file, and
prints the link with which the first admin sets a password. The server must be stopped.

If the data directory is that of a development server, its documents, members, API keys and audit log
stay. Its master key moves out of the data directory, and its development tokens stop working.

In the container image, /etc/granary must be a volume, because the keys are written there.

You can run the command again. It replaces no key and no password, and keeps the settings of an
existing file unless a flag overrides them.`,
		Example: `  granary init --data /var/lib/granary --url https://kb.example.com --proxy 127.0.0.1 --admin ada@example.com
  granary init --data /var/lib/granary --url https://kb.example.com:8443 --admin ada@example.com \
    --listen 0.0.0.0:8443 --tls-cert /etc/granary/tls.pem --tls-key /etc/granary/tls-key.pem`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.complete(); err != nil {
				return err
			}

			done, err := run(cmd.Context(), o, cmd.ErrOrStderr())
			if errors.Is(err, node.ErrConfig) {
				return cmdutil.Usagef("%v", err)
			}
			if err != nil {
				return err
			}
			return done.print(cmd.OutOrStdout())
		},
	}

	f := cmd.Flags()
	f.StringVar(&o.config, "config", "/etc/granary/granary.yaml", "configuration file to write or complete")
	f.StringVar(&o.data, "data", "", "data directory, new or existing (required unless the file has it)")
	f.StringVar(&o.url, "url", "", "URL at which users reach the server (required unless the file has it)")
	f.StringVar(&o.admin, "admin", "", "email address of the first admin (required)")
	f.StringVar(&o.tenant, "tenant", "", "the admin's tenant (default: the existing one, or "+firstTenant+")")
	f.StringVar(&o.listen, "listen", "", "listen address of the API and console (default "+defaultListen+")")
	f.StringSliceVar(&o.proxies, "proxy", nil,
		"IP address or range of a reverse proxy that terminates TLS and sets X-Forwarded-For (repeatable)")
	f.StringVar(&o.certFile, "tls-cert", "", "certificate chain, if the server terminates TLS itself")
	f.StringVar(&o.keyFile, "tls-key", "", "private key file of --tls-cert")
	f.StringVar(&o.tier, "tier", "",
		"default tier of tenants: starter, professional, enterprise (default), or unlimited")
	f.BoolVar(&o.allowLoopback, "allow-loopback", false,
		"let tenants' websites, connectors, webhooks and LLMs reach any port of this machine")
	cmd.AddCommand(kubernetes.Command())
	return cmd
}

// complete checks the flags that are not settings, and turns the addresses of proxies into ranges.
func (o *options) complete() error {
	if address, err := mail.ParseAddress(o.admin); err != nil || address.Address != o.admin {
		return cmdutil.Usagef("--admin must be the email address of the first admin, such as ada@example.com")
	}
	if o.tenant != "" && !rpc.ValidTenant(o.tenant) {
		return cmdutil.Usagef("--tenant: %q must be 1 to 63 lower-case letters, digits and hyphens", o.tenant)
	}

	for i, proxy := range o.proxies {
		if address, err := netip.ParseAddr(proxy); err == nil {
			o.proxies[i] = netip.PrefixFrom(address, address.BitLen()).String()
		} else if _, err := netip.ParsePrefix(proxy); err != nil {
			return cmdutil.Usagef("--proxy: %q must be an IP address, or a range such as 10.0.0.0/24", proxy)
		}
	}
	return nil
}
