package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) connectorCommand() *cobra.Command {
	cmd := a.client(a.group(&cobra.Command{
		Use:   "connector",
		Short: "Sync buckets, drives, wikis and other sources",
		Long: `A connector runs on the server. Each run adds new and changed items, updates their permissions, and
deletes the documents of removed items. "granary connector types" lists the types and their settings.`,
		Example: `  granary connector create handbook files --type webdav --url https://dav.example.com/docs/ --every 1h
  granary connector run handbook files --wait`,
	}))
	cmd.AddCommand(a.connectorTypes(cmd), a.connectorCreate(cmd), a.connectorRun(), a.connectorList(), a.connectorShow(), a.connectorRuns(),
		a.connectorCheck(), a.connectorUpdate(cmd), a.connectorDelete())
	return cmd
}

// connectorName is the resource name of the connector in the arguments KB and CONNECTOR.
func connectorName(args []string) string {
	return kbName(args[0]) + "/connectors/" + lastSegment(args[1])
}

func connectorNames(ctx context.Context, s *session, args []string) ([]string, error) {
	res, err := call(ctx, s, s.sources.ListConnectors, &granaryv1.ListConnectorsRequest{Parent: kbName(args[0])})
	return completions(res.GetConnectors(), (*granaryv1.Connector).GetType), err
}

func (a *app) connectorTypes(group *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use:     "types",
		Short:   "List the types of connectors and their settings",
		Example: "  granary connector types",
		Args:    exactArgs(),
		RunE: a.run(func(ctx context.Context, s *session, out *output, _ []string) error {
			res, err := call(ctx, s, s.sources.ListConnectorTypes, &granaryv1.ListConnectorTypesRequest{})
			return out.show(res, err, func() {
				var b strings.Builder
				for _, t := range res.GetTypes() {
					fmt.Fprintf(&b, "%s: %s. %s", out.paint(bold, t.GetType()), t.GetDisplayName(), t.GetDescription())
					if !t.GetVerified() {
						b.WriteString(" Not yet run against the real service.")
					}
					for _, v := range t.GetSettings() {
						fmt.Fprintf(&b, "\n  --%-22s %s", settingFlag(group, v.GetKey()), settingHelp(v))
					}
					b.WriteString("\n\n")
				}
				out.printf("%s", strings.TrimSuffix(b.String(), "\n"))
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

func (a *app) connectorCreate(group *cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create KB ID",
		Short: "Test a connection and add a connector",
		Long: `"granary connector types" explains the settings of each type. Pass secrets with the flags that end in
-file, to keep them out of your shell history. With --every, the first run starts immediately.`,
		Example: "  granary connector create handbook files --type webdav --url https://dav.example.com/docs/ --username sync --password-file secret.txt",
		Args:    exactArgs("KB", "ID"),
	}
	typ := cmd.Flags().String("type", "", "the type of the source, such as webdav (required)")
	f := newConnectorFlags(group, cmd, a.env.Stdin)
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		c, _, err := f.connector()
		if err != nil {
			return err
		}
		if c.Type = *typ; *typ == "" {
			return usagef(`pass --type; "granary connector types" lists the types`)
		}
		if f.dryRun {
			return previewConnector(ctx, s, out, args[0], c)
		}
		res, err := call(ctx, s, s.sources.CreateConnector, &granaryv1.CreateConnectorRequest{Parent: kbName(args[0]), ConnectorId: args[1], Connector: c,
			SkipCheck: f.skipCheck, RequestId: requestID()})
		return out.show(res, err, func() {
			out.printf("created connector %s; sync it with: granary connector run %s %s --wait\n", args[1], shortKB(args[0]), args[1])
		})
	})
	return cmd
}

func (a *app) connectorUpdate(group *cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "update KB CONNECTOR",
		Short: "Change a connector's settings, credentials or schedule",
		Long: `Settings that you do not pass are kept, and an empty value removes one. New settings are tested before
they are stored. To change an address, pass the secrets again. --include and --exclude replace their lists.`,
		Example: `  granary connector update handbook files --password-file new-secret.txt
  granary connector update handbook files --exclude archive/ --dry-run`,
		Args: exactArgs("KB", "CONNECTOR"),
	}
	f := newConnectorFlags(group, cmd, a.env.Stdin)
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		c, paths, err := f.connector()
		if err != nil {
			return err
		}
		if c.Name = connectorName(args); len(paths) == 0 {
			return usagef("nothing to change: pass a setting, --include, --exclude, --every, --paused or --rate-limit")
		}
		if f.dryRun && (slices.Contains(paths, "include") && len(c.GetInclude()) == 0 || slices.Contains(paths, "exclude") && len(c.GetExclude()) == 0) {
			return usagef("--dry-run cannot preview the removal of all patterns; pass one that matches everything or nothing")
		}
		if f.dryRun {
			return previewConnector(ctx, s, out, args[0], c)
		}
		res, err := call(ctx, s, s.sources.UpdateConnector, &granaryv1.UpdateConnectorRequest{Connector: c, UpdateMask: &fieldmaskpb.FieldMask{Paths: paths},
			SkipCheck: f.skipCheck, RequestId: requestID()})
		return out.show(res, err, func() { out.connector(res.GetConnector()) })
	})
	return cmd
}

func (a *app) connectorCheck() *cobra.Command {
	return &cobra.Command{
		Use:     "check KB CONNECTOR",
		Short:   "Test a connector's address and credentials",
		Example: "  granary connector check handbook files",
		Args:    exactArgs("KB", "CONNECTOR"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := call(ctx, s, s.sources.CheckConnector, &granaryv1.CheckConnectorRequest{Parent: kbName(args[0]), Connector: &granaryv1.Connector{Name: connectorName(args)}})
			return out.show(res, err, func() { out.printf("the connection works\n") })
		}),
	}
}

func (a *app) connectorList() *cobra.Command {
	return &cobra.Command{
		Use:     "list KB",
		Short:   "List the connectors of a knowledge base",
		Example: "  granary connector list handbook",
		Args:    exactArgs("KB"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := call(ctx, s, s.sources.ListConnectors, &granaryv1.ListConnectorsRequest{Parent: kbName(args[0])})
			return out.show(res, err, func() {
				var rows [][]cell
				for _, c := range res.GetConnectors() {
					rows = append(rows, cells(lastSegment(c.GetName()), c.GetType(), strconv.FormatInt(documents(c), 10), schedule(c),
						dash(stamp(c.GetLastRun().GetBeginTime())), runOutcome(c.GetLastRun(), "item"), dash(stamp(c.GetPermissionsSyncTime()))))
				}
				out.list(fmt.Sprintf("no connectors; add one with: granary connector create %s ID --type TYPE", shortKB(args[0])), []string{"CONNECTOR", "TYPE", "DOCUMENTS", "INTERVAL", "LAST RUN", "OUTCOME", "PERMISSIONS AS OF"}, rows)
			})
		}),
	}
}

func (a *app) connectorShow() *cobra.Command {
	return &cobra.Command{
		Use:     "show KB CONNECTOR",
		Short:   "Show a connector's settings and last run",
		Example: "  granary connector show handbook files",
		Args:    exactArgs("KB", "CONNECTOR"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := call(ctx, s, s.sources.GetConnector, &granaryv1.GetConnectorRequest{Name: connectorName(args)})
			return out.show(res, err, func() { out.connector(res.GetConnector()) })
		}),
	}
}

func (o *output) connector(c *granaryv1.Connector) {
	rows := [][]cell{cells("connector", lastSegment(c.GetName())), cells("type", c.GetType())}
	for _, key := range slices.Sorted(maps.Keys(c.GetSettings())) {
		rows = append(rows, cells(key, c.GetSettings()[key]))
	}
	for _, key := range c.GetSecretKeys() {
		rows = append(rows, cells(key, "(secret)"))
	}
	if n := c.GetRequestsPerMinute(); n > 0 {
		rows = append(rows, cells("rate limit", plural(int(n), "request")+" per minute"))
	}
	rows = append(rows, cells("include", dash(strings.Join(c.GetInclude(), " "))), cells("exclude", dash(strings.Join(c.GetExclude(), " "))),
		cells("documents", strconv.FormatInt(documents(c), 10)), cells("interval", schedule(c)),
		cells("next run", dash(stamp(c.GetNextRunTime()))), cells("permissions as of", dash(stamp(c.GetPermissionsSyncTime()))))
	o.table(nil, rows)
	if c.GetLastRun() == nil {
		return
	}
	o.connectorRun(c.GetLastRun())
}

func (a *app) connectorDelete() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete KB CONNECTOR",
		Short:   "Remove a connector",
		Long:    `Its documents are kept, with the permissions that they have now, unless you pass --documents.`,
		Example: "  granary connector delete handbook files --documents",
		Args:    exactArgs("KB", "CONNECTOR"),
	}
	documents := cmd.Flags().Bool("documents", false, "also delete the connector's documents")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		res, err := call(ctx, s, s.sources.DeleteConnector, &granaryv1.DeleteConnectorRequest{Name: connectorName(args), DeleteDocuments: *documents, RequestId: requestID()})
		return out.show(res, err, func() { out.printf("deleted connector %s\n", lastSegment(args[1])) })
	})
	return cmd
}
