package cli

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/reflect/protoreflect"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// defaultCompletionTimeout limits how long shell completion waits for the server.
const defaultCompletionTimeout = time.Second

// flagValues returns the choices of the flags that accept a fixed set of values.
func flagValues() map[string][]string {
	return map[string][]string{
		"provider":         {"openai", "anthropic", "ollama"},
		"reasoning-effort": {"none", "minimal", "low", "medium", "high", "xhigh", "max"},
		"color":            {"auto", "always", "never"},
		"compression":      {"zstd", "none"},
		"date-order":       {"dmy", "mdy", "ymd"},
		"json-layout":      {"columns", "keys", "record"},
		"keep-from":        {"creation", "last-version"},
		"log-format":       {"text", "json"},
		"log-level":        {"debug", "info", "warn", "error"},
		"matching":         cmdutil.EnumValues(granaryv1.Matching(0).Descriptor()),
		"on-duplicate":     cmdutil.EnumValues(granaryv1.OnDuplicate(0).Descriptor()),
		"reader":           cmdutil.EnumValues(granaryv1.ReaderState(0).Descriptor()),
		"role":             roleNames(),
		"roles":            {"gateway", "host"},
		"says":             cmdutil.EnumValues(granaryv1.FeedbackKind(0).Descriptor()),
		"state":            cmdutil.EnumValues(granaryv1.DocumentState(0).Descriptor()),
		"tier":             {"starter", "professional", "enterprise", "unlimited"},
		"vectors":          {"embedded", "qdrant"},
	}
}

func roleNames() []string { return []string{"viewer", "editor", "admin"} }

// flagCompletions returns the shell completions of flags, by flag name.
func flagCompletions(a *cmdutil.App) map[string]cobra.CompletionFunc {
	flags := map[string]cobra.CompletionFunc{
		"kb":        completeNames(a, "KB"),
		"workspace": completeNames(a, "WORKSPACE"),
		"tenant":    completeNames(a, "TENANT"),
	}
	for _, s := range cmdutil.SettingFlags() {
		if _, field, err := cmdutil.LocateSetting(
			(&granaryv1.Config{}).ProtoReflect(),
			s.Path,
			false,
		); err == nil &&
			field.Kind() == protoreflect.EnumKind {
			flags[s.Flag] = cobra.FixedCompletions(cmdutil.EnumValues(field.Enum()), cobra.ShellCompDirectiveNoFileComp)
		}
	}
	for flag, values := range flagValues() {
		flags[flag] = cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)
	}
	return flags
}

// registerCompletions adds shell completion to the arguments and flags of cmd and its subcommands. It matches
// them by name, so that a new command has it too.
func registerCompletions(a *cmdutil.App, cmd *cobra.Command, flags map[string]cobra.CompletionFunc) {
	for _, sub := range cmd.Commands() {
		registerCompletions(a, sub, flags)
	}
	for flag, complete := range flags {
		if cmd.Flags().Lookup(flag) != nil || cmd.PersistentFlags().Lookup(flag) != nil {
			_ = cmd.RegisterFlagCompletionFunc(flag, complete) // fails if the command has registered its own
		}
	}
	if cmd.ValidArgsFunction == nil && !cmd.HasSubCommands() {
		cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
			return completeArgument(a, cmd, args, typed)
		}
	}
}

// completeArgument offers values for the next argument by its name in the command's usage.
func completeArgument(
	a *cmdutil.App,
	cmd *cobra.Command,
	args []string,
	typed string,
) ([]string, cobra.ShellCompDirective) {
	names := strings.Fields(cmd.Use)[1:]
	if len(names) == 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	name := names[min(len(args), len(names)-1)]
	if repeats := strings.HasSuffix(name, "..."); len(args) >= len(names) && !repeats {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	name = strings.Trim(name, "[].")
	if (name == "NAME" || name == "ID") && cmd.Name() != "create" && cmd.Name() != "import" {
		name = strings.ToUpper(cmd.Parent().Name()) // in "kb get NAME", NAME is a KB
	}
	switch name {
	case "SOURCE":
		if cmd.Name() == "sync" { // other commands accept files too
			return nil, cobra.ShellCompDirectiveFilterDirs
		}
		return nil, cobra.ShellCompDirectiveDefault
	case "ROLE":
		return roleNames(), cobra.ShellCompDirectiveNoFileComp
	case "SERVER":
		return savedServers(a), cobra.ShellCompDirectiveNoFileComp
	case "FILE":
		return nil, cobra.ShellCompDirectiveDefault
	}
	return completeNames(a, name)(cmd, args, typed)
}

// savedServers returns the servers that have a saved login.
func savedServers(a *cmdutil.App) []string {
	known, err := a.Logins()
	if err != nil {
		return nil
	}
	return slices.Sorted(maps.Keys(known.Servers))
}

// lister fetches completions from the server, each as an id with an optional description after a tab.
type lister func(ctx context.Context, s *cmdutil.Session, args []string) ([]string, error)

// listerOf returns the lister for a kind of argument and the credential that it needs. The lister is nil if the
// kind has no completions.
func listerOf(kind string) (lister, cmdutil.Credential) {
	if list := map[string]lister{"TENANT": tenantNames, "NODE": nodeNames}[kind]; list != nil {
		return list, cmdutil.OperatorCredential()
	}
	return map[string]lister{
		"KB":        kbNames,
		"DOC":       docNames,
		"DRAFT":     draftNames,
		"SITE":      siteNames,
		"CONNECTOR": connectorNames,
		"WORKSPACE": workspaceNames,
		"KEY":       keyIDs,
		"WEBHOOK":   webhookIDs,
	}[kind], cmdutil.TenantCredential()
}

// completeNames completes names from the server. On any error it silently offers none.
func completeNames(a *cmdutil.App, kind string) cobra.CompletionFunc {
	list, from := listerOf(kind)
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if list == nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		s, err := a.Connect(from)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		defer s.Transport.Close()
		ctx, cancel := context.WithTimeout(cmd.Context(), cmp.Or(a.Env.CompletionTimeout, defaultCompletionTimeout))
		defer cancel()
		names, err := list(ctx, s, args)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		names = slices.DeleteFunc(names, func(n string) bool {
			name, _, _ := strings.Cut(n, "\t")
			return !strings.HasPrefix(name, typed) || slices.Contains(args, name)
		})
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

func kbNames(ctx context.Context, s *cmdutil.Session, _ []string) ([]string, error) {
	res, err := cmdutil.Call(
		ctx,
		s,
		s.KBs.ListKnowledgeBases,
		&granaryv1.ListKnowledgeBasesRequest{PageSize: cmdutil.PageSize},
	)
	return completions(res.GetKnowledgeBases(), (*granaryv1.KnowledgeBase).GetDisplayName), err
}

// docNames lists the documents of the knowledge base in args[0]. One page is more than a shell can show.
func docNames(ctx context.Context, s *cmdutil.Session, args []string) ([]string, error) {
	res, err := cmdutil.Call(ctx, s, s.Docs.ListDocuments, &granaryv1.ListDocumentsRequest{
		Parent:   resource.KBName(args[0]),
		PageSize: cmdutil.PageSize,
	})
	return completions(res.GetDocuments(), (*granaryv1.Document).GetDisplayName), err
}

func siteNames(ctx context.Context, s *cmdutil.Session, args []string) ([]string, error) {
	res, err := cmdutil.Call(ctx, s, s.Sites.ListSites, &granaryv1.ListSitesRequest{Parent: resource.KBName(args[0])})
	return completions(res.GetSites(), (*granaryv1.Site).GetAddress), err
}

func workspaceNames(ctx context.Context, s *cmdutil.Session, _ []string) ([]string, error) {
	res, err := cmdutil.Call(
		ctx,
		s,
		s.Access.ListWorkspaces,
		&granaryv1.ListWorkspacesRequest{PageSize: cmdutil.PageSize},
	)
	return completions(res.GetWorkspaces(), (*granaryv1.Workspace).GetDisplayName), err
}

func keyIDs(ctx context.Context, s *cmdutil.Session, _ []string) ([]string, error) {
	res, err := cmdutil.Call(ctx, s, s.Access.ListApiKeys, &granaryv1.ListApiKeysRequest{PageSize: cmdutil.PageSize})
	return completions(res.GetApiKeys(), (*granaryv1.ApiKey).GetDisplayName), err
}

func webhookIDs(ctx context.Context, s *cmdutil.Session, _ []string) ([]string, error) {
	res, err := cmdutil.Call(ctx, s, s.Webhooks.ListWebhooks, &granaryv1.ListWebhooksRequest{})
	return completions(
		res.GetWebhooks(),
		func(w *granaryv1.Webhook) string { return cmp.Or(w.GetDisplayName(), w.GetUrl()) },
	), err
}

func tenantNames(ctx context.Context, s *cmdutil.Session, _ []string) ([]string, error) {
	res, err := cmdutil.Call(ctx, s, s.Admin.ListTenants, &granaryv1.ListTenantsRequest{PageSize: cmdutil.PageSize})
	return completions(res.GetTenants(), (*granaryv1.Tenant).GetDisplayName), err
}

func nodeNames(ctx context.Context, s *cmdutil.Session, _ []string) ([]string, error) {
	res, err := cmdutil.Call(ctx, s, s.Cluster.ListNodes, &granaryv1.ListNodesRequest{PageSize: cmdutil.PageSize})
	return completions(res.GetNodes(), func(*granaryv1.Node) string { return "" }), err
}

// completions returns the id of each resource, with its description after a tab.
func completions[R interface{ GetName() string }](resources []R, describe func(R) string) (ids []string) {
	for _, r := range resources {
		id := resource.LastSegment(r.GetName())
		if text := output.OneLine(describe(r)); text != "" && text != id {
			id += "\t" + text
		}
		ids = append(ids, id)
	}
	return ids
}

func connectorNames(ctx context.Context, s *cmdutil.Session, args []string) ([]string, error) {
	res, err := cmdutil.Call(
		ctx,
		s,
		s.Connectors.ListConnectors,
		&granaryv1.ListConnectorsRequest{Parent: resource.KBName(args[0])},
	)
	return completions(res.GetConnectors(), (*granaryv1.Connector).GetType), err
}

func draftNames(ctx context.Context, s *cmdutil.Session, args []string) ([]string, error) {
	res, err := cmdutil.Call(
		ctx,
		s,
		s.Drafts.ListDrafts,
		&granaryv1.ListDraftsRequest{Parent: resource.KBName(args[0])},
	)
	return completions(res.GetDrafts(), (*granaryv1.Draft).GetDisplayName), err
}
