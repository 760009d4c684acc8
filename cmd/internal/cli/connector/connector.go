// Package connector implements the commands for connectors and websites, which the server syncs.
package connector

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewCmd returns the command "granary connector".
func NewCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:   "connector",
		Short: "Sync buckets, drives, wikis and other external systems",
		Long: `A connector runs on the server. Each run adds new and changed items, updates their permissions, and
deletes the documents of removed items. "granary connector types" lists the types and their settings.`,
		Example: `  granary connector create handbook files --type webdav --url https://dav.example.com/docs/ --every 1h
  granary connector run handbook files --wait`,
	}))
	cmd.AddCommand(newTypesCmd(a, cmd), newCreateCmd(a, cmd), newRunCmd(a), newListCmd(a), newShowCmd(a), newRunsCmd(a),
		newCheckCmd(a), newUpdateCmd(a, cmd), newDeleteCmd(a))
	return cmd
}

// connectorName is the resource name of the connector in the arguments KB and CONNECTOR.
func connectorName(args []string) string {
	return resource.KBName(args[0]) + "/connectors/" + resource.LastSegment(args[1])
}

func newTypesCmd(a *cmdutil.App, group *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use:     "types",
		Short:   "List the types of connectors and their settings",
		Example: "  granary connector types",
		Args:    cmdutil.ExactArgs(),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			res, err := cmdutil.Call(ctx, s, s.Connectors.ListConnectorTypes, &granaryv1.ListConnectorTypesRequest{})
			return out.Show(res, err, func() {
				var b strings.Builder
				for _, t := range res.GetTypes() {
					fmt.Fprintf(&b, "%s: %s. %s",
						out.Paint(output.Bold, t.GetType()), t.GetDisplayName(), t.GetDescription())
					if !t.GetVerified() {
						b.WriteString(" Not yet run against the real service.")
					}
					for _, v := range t.GetSettings() {
						fmt.Fprintf(&b, "\n  --%-22s %s", settingFlag(group, v.GetKey()), settingHelp(v))
					}
					b.WriteString("\n\n")
				}
				out.Printf("%s", strings.TrimSuffix(b.String(), "\n"))
			})
		}),
	}
}

func settingHelp(v *granaryv1.ConnectorSetting) string {
	help := v.GetDescription()
	if v.GetRequired() {
		help = "Required. " + help
	}
	if len(v.GetChoices()) > 0 {
		help += " One of: " + strings.Join(v.GetChoices(), ", ") + "."
	}
	if v.GetDefaultValue() != "" {
		help += " Default: " + v.GetDefaultValue()
	}
	return help
}

func newCreateCmd(a *cmdutil.App, group *cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create KB ID",
		Short: "Test a connection and add a connector",
		Long: `"granary connector types" explains the settings of each type. Pass secrets with the flags that end in
-file, to keep them out of your shell history. With --every, the first run starts immediately.

--allow, --require, --deny and --rule restrict all documents of the connector. A reader must pass this
rule in addition to the permissions that an item has in its source.`,
		Example: "  granary connector create handbook files --type webdav --url https://dav.example.com/docs/ --username sync --password-file secret.txt",
		Args:    cmdutil.ExactArgs("KB", "ID"),
	}
	typ := cmd.Flags().String("type", "", "the connector type, such as webdav (required)")
	f := newConnectorFlags(group, cmd, a.Env.Stdin)
	a.AddWideningFlag(cmd)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		c, _, err := f.connector()
		if err != nil {
			return err
		}
		if c.Type = *typ; *typ == "" {
			return cmdutil.Usagef(`pass --type; "granary connector types" lists the types`)
		}
		if err := s.CheckSourceRuleSupport(ctx, c.GetAccess()); err != nil {
			return err
		}

		if f.dryRun {
			return previewConnector(ctx, s, out, args[0], c)
		}
		res, err := cmdutil.Call(ctx, s, s.Connectors.CreateConnector, &granaryv1.CreateConnectorRequest{
			Parent:      resource.KBName(args[0]),
			ConnectorId: args[1],
			Connector:   c,
			SkipCheck:   f.skipCheck,
			RequestId:   cmdutil.RequestID(),
		})
		return out.Show(res, err, func() {
			out.Printf("created connector %s; sync it with: granary connector run %s %s --wait\n",
				args[1], resource.KBID(args[0]), args[1])
		})
	})
	return cmd
}

func newUpdateCmd(a *cmdutil.App, group *cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "update KB CONNECTOR",
		Short: "Change a connector's settings, credentials, schedule or access rule",
		Long: `Settings that you do not pass are kept, and an empty value removes one. New settings are tested before
they are stored. To change an address, pass the secrets again. --include and --exclude replace their lists.

A new access rule replaces the connector's rule, and applies to all its documents immediately.`,
		Example: `  granary connector update handbook files --password-file new-secret.txt
  granary connector update handbook files --allow group:staff --deny user:u42
  granary connector update handbook files --exclude archive/ --dry-run`,
		Args: cmdutil.ExactArgs("KB", "CONNECTOR"),
	}
	f := newConnectorFlags(group, cmd, a.Env.Stdin)
	f.rule.AddRemoval(cmd.Flags(), "connector")
	editFlags := cmdutil.AddRuleEditFlags(cmd.Flags())
	a.AddWideningFlag(cmd)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		c, paths, err := f.connector()
		if err != nil {
			return err
		}

		edit, err := editFlags.Edit(s, slices.Contains(paths, "access"))
		if err != nil {
			return err
		}
		if edit != nil {
			paths = append(paths, "access_edit")
		}

		if c.Name = connectorName(args); len(paths) == 0 {
			return cmdutil.Usagef(
				"nothing to change: pass a setting, a rule, --include, --exclude, --every, --paused or --rate-limit",
			)
		}
		if f.dryRun &&
			(slices.Contains(paths, "include") && len(c.GetInclude()) == 0 || slices.Contains(paths, "exclude") && len(c.GetExclude()) == 0) {
			return cmdutil.Usagef(
				"--dry-run cannot preview the removal of all patterns; pass one that matches everything or nothing",
			)
		}
		if err := s.CheckSourceRuleSupport(ctx, c.GetAccess()); err != nil {
			return err
		}

		if f.dryRun {
			if edit != nil || slices.Contains(paths, "access") {
				preview := cmdutil.ConnectorPreview(args[0], c.GetName(), c.GetAccess(), edit)
				if err := s.NoteAccessPreview(ctx, out, preview); err != nil {
					return err
				}
			}
			return previewConnector(ctx, s, out, args[0], c)
		}

		res, err := cmdutil.Call(ctx, s, s.Connectors.UpdateConnector, &granaryv1.UpdateConnectorRequest{
			Connector:  c,
			UpdateMask: &fieldmaskpb.FieldMask{Paths: paths},
			AccessEdit: edit,
			SkipCheck:  f.skipCheck,
			RequestId:  cmdutil.RequestID(),
		})
		defer out.NoteEffect(res.GetEffect())
		return out.Show(res, err, func() { printConnector(out, res.GetConnector()) })
	})
	return cmd
}

func newCheckCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "check KB CONNECTOR",
		Short: "Test a connector's address, credentials and permissions",
		Long: `If the source can tell who may read an item, this also asks it about the readers of a few items.
It fails if Granary would show one of them to somebody whom the source refuses.`,
		Example: "  granary connector check handbook files",
		Args:    cmdutil.ExactArgs("KB", "CONNECTOR"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(ctx, s, s.Connectors.CheckConnector, &granaryv1.CheckConnectorRequest{
				Parent:    resource.KBName(args[0]),
				Connector: &granaryv1.Connector{Name: connectorName(args)},
			})
			if err := out.Show(res, err, func() { printCheck(out, res) }); err != nil {
				return err
			}
			if n := len(res.GetMismatches()); n > 0 {
				return fmt.Errorf("items that would have too many readers: %d of %d", n, res.GetComparedCount())
			}
			return nil
		}),
	}
}

func printCheck(out *output.Printer, res *granaryv1.CheckConnectorResponse) {
	out.Printf("the connection works\n")
	if n := res.GetComparedCount(); n > 0 {
		out.Printf("items whose readers were compared with the source: %d\n", n)
	}
	for _, mismatch := range res.GetMismatches() {
		out.Printf("%s: %s\n", mismatch.GetPath(), mismatch.GetMessage())
	}
	for _, note := range res.GetNotes() {
		out.Notef("%s", note)
	}
}

func newListCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "list KB",
		Short:   "List the connectors of a knowledge base",
		Example: "  granary connector list handbook",
		Args:    cmdutil.ExactArgs("KB"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(
				ctx,
				s,
				s.Connectors.ListConnectors,
				&granaryv1.ListConnectorsRequest{Parent: resource.KBName(args[0])},
			)
			return out.Show(res, err, func() {
				var rows [][]output.Cell
				for _, c := range res.GetConnectors() {
					rows = append(
						rows,
						output.Cells(
							resource.LastSegment(c.GetName()),
							c.GetType(),
							strconv.FormatInt(documents(c), 10),
							schedule(c),
							output.Dash(
								output.Time(c.GetLastRun().GetBeginTime()),
							),
							runOutcome(c.GetLastRun(), "item"),
							output.Dash(output.Time(c.GetPermissionsSyncTime())),
						),
					)
				}
				out.List(
					fmt.Sprintf(
						"no connectors; add one with: granary connector create %s ID --type TYPE",
						resource.KBID(args[0]),
					),
					[]string{"CONNECTOR", "TYPE", "DOCUMENTS", "INTERVAL", "LAST RUN", "OUTCOME", "PERMISSIONS AS OF"},
					rows,
				)
			})
		}),
	}
}

func newShowCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "show KB CONNECTOR",
		Short:   "Show a connector's settings and last run",
		Example: "  granary connector show handbook files",
		Args:    cmdutil.ExactArgs("KB", "CONNECTOR"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(
				ctx,
				s,
				s.Connectors.GetConnector,
				&granaryv1.GetConnectorRequest{Name: connectorName(args)},
			)
			return out.Show(res, err, func() { printConnector(out, res.GetConnector()) })
		}),
	}
}

func printConnector(o *output.Printer, c *granaryv1.Connector) {
	rows := [][]output.Cell{
		output.Cells("connector", resource.LastSegment(c.GetName())),
		output.Cells("type", c.GetType()),
	}
	for _, key := range slices.Sorted(maps.Keys(c.GetSettings())) {
		rows = append(rows, output.Cells(key, c.GetSettings()[key]))
	}
	for _, key := range c.GetSecretKeys() {
		rows = append(rows, output.Cells(key, "(secret)"))
	}
	if n := c.GetRequestsPerMinute(); n > 0 {
		rows = append(rows, output.Cells("rate limit", output.Plural(int(n), "request")+" per minute"))
	}
	rows = append(rows, output.Cells("include", output.Dash(strings.Join(c.GetInclude(),
		" "))), output.Cells("exclude", output.Dash(strings.Join(c.GetExclude(), " "))),
		output.Cells("documents", strconv.FormatInt(documents(c), 10)), output.Cells("interval", schedule(c)),
		output.Cells("next run", output.Dash(output.Time(c.GetNextRunTime()))), output.Cells("permissions as of",
			output.Dash(output.Time(c.GetPermissionsSyncTime()))))
	o.Table(nil, append(rows, output.RuleRows(c.GetAccess())...))
	if c.GetLastRun() == nil {
		return
	}
	printConnectorRun(o, c.GetLastRun())
}

func newDeleteCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete KB CONNECTOR",
		Short:   "Remove a connector",
		Long:    `Its documents are kept, with the permissions that they have now, unless you pass --documents.`,
		Example: "  granary connector delete handbook files --documents",
		Args:    cmdutil.ExactArgs("KB", "CONNECTOR"),
	}
	documents := cmd.Flags().Bool("documents", false, "also delete the connector's documents")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		res, err := cmdutil.Call(ctx, s, s.Connectors.DeleteConnector, &granaryv1.DeleteConnectorRequest{
			Name:            connectorName(args),
			DeleteDocuments: *documents,
			RequestId:       cmdutil.RequestID(),
		})
		return out.Show(res, err, func() { out.Printf("deleted connector %s\n", resource.LastSegment(args[1])) })
	})
	return cmd
}
