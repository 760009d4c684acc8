package node

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
)

// TokenCommand is `granary token`, which issues tokens with a local signing key.
func TokenCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "token",
		Short: "Issue access tokens and scoped tokens",
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(issueCommand())
	return cmd
}

// issueFlags are the flags of token issue.
type issueFlags struct {
	keyFile, tenant, subject, role string
	operator                       bool
	life                           time.Duration
	groups                         []string
}

func issueCommand() *cobra.Command {
	var flags issueFlags
	cmd := &cobra.Command{
		Use:   "issue",
		Short: "Issue an access token with a server's signing key",
		Long: `Prints a JWT signed with the server's Ed25519 key: auth.key_file in its configuration, or dev-key in
the data directory with --dev. If the key file does not exist, it is created. The command does not
contact a server. Protect the key: anyone who can read it can issue tokens for any tenant.

With --operator, the token manages the cluster and its tenants. It gives no access to a tenant's
documents.`,
		Example: `  granary token issue --key-file /etc/granary.key --tenant acme --subject ci --role editor --ttl 24h > token
  granary token issue --key-file /etc/granary.key --operator --subject olga --ttl 8h > operator-token`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flags.check(cmd.Flags().Changed("role")); err != nil {
				return usage(err)
			}
			token, err := flags.issue()
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), token.Reveal())
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&flags.keyFile, "key-file", "", "file with the server's signing key (required)")
	f.StringVar(&flags.tenant, "tenant", "", "tenant that the token gives access to")
	f.BoolVar(&flags.operator, "operator", false, "issue an operator token instead of a tenant token")
	f.StringVar(&flags.subject, "subject", "operator", "user or service name, recorded in the audit log")
	f.StringVar(&flags.role, "role", caller.RoleViewer, "role: viewer, editor or admin")
	f.StringArrayVar(&flags.groups, "group", nil, "`id` of a group that the subject is in (repeatable)")
	f.DurationVar(&flags.life, "ttl", 24*time.Hour, "lifetime of the token")
	return cmd
}

func (f *issueFlags) check(roleGiven bool) error {
	switch {
	case f.keyFile == "":
		return configErrorf("--key-file is required")
	case f.operator && (f.tenant != "" || roleGiven):
		return configErrorf("--operator cannot be combined with --tenant or --role")
	case !f.operator && !rpc.ValidTenant(f.tenant):
		return configErrorf("--tenant: %q must be 1 to 63 lower-case letters, digits and hyphens", f.tenant)
	case !slices.Contains([]string{caller.RoleViewer, caller.RoleEditor, caller.RoleAdmin}, f.role):
		return configErrorf("--role: %q must be viewer, editor or admin", f.role)
	case f.life <= 0:
		return configErrorf("--ttl must be positive")
	}
	return nil
}

func (f *issueFlags) issue() (auth.Token, error) {
	authority, err := auth.Open(f.keyFile)
	if err != nil {
		return "", err
	}
	if f.operator {
		return authority.IssueOperator(auth.OperatorGrant{Subject: f.subject, Life: f.life})
	}
	return authority.Issue(auth.Grant{
		Tenant:  f.tenant,
		Subject: f.subject,
		Roles:   []string{f.role},
		Groups:  f.groups,
		Life:    f.life,
	})
}
