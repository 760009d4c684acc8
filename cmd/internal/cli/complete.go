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

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// completeTime is how long somebody who pressed Tab waits for a server.
const completeTime = time.Second

// flagValues are the values of flags that take one of a few.
func flagValues() map[string][]string {
	return map[string][]string{
		"color":        {"auto", "always", "never"},
		"compression":  {"zstd", "none"},
		"keep-from":    {"creation", "last-version"},
		"log-format":   {"text", "json"},
		"log-level":    {"debug", "info", "warn", "error"},
		"on-duplicate": enumValues(granaryv1.OnDuplicate(0).Descriptor()),
		"role":         roleNames(),
		"roles":        {"gateway", "host"},
		"says":         enumValues(granaryv1.FeedbackKind(0).Descriptor()),
		"state":        enumValues(granaryv1.DocumentState(0).Descriptor()),
		"tier":         {"starter", "professional", "enterprise", "unlimited"},
		"vectors":      {"embedded", "qdrant"},
	}
}

func roleNames() []string { return []string{"viewer", "editor", "admin"} }

// enumValues are an enum's names as flags take them.
func enumValues(enum protoreflect.EnumDescriptor) []string {
	var names []string
	for i := range enum.Values().Len() {
		if n := enum.Values().Get(i).Number(); n != 0 {
			names = append(names, flagName(shortEnum(enum, n)))
		}
	}
	return names
}

// flagCompletions returns the shell completions of flags, by flag name.
func (a *app) flagCompletions() map[string]cobra.CompletionFunc {
	flags := map[string]cobra.CompletionFunc{"kb": a.offer("KB"), "workspace": a.offer("WORKSPACE"), "tenant": a.offer("TENANT")}
	for _, s := range settingFlags() {
		if _, field, err := locate((&granaryv1.Config{}).ProtoReflect(), s.path, false); err == nil && field.Kind() == protoreflect.EnumKind {
			flags[s.flag] = cobra.FixedCompletions(enumValues(field.Enum()), cobra.ShellCompDirectiveNoFileComp)
		}
	}
	for flag, values := range flagValues() {
		flags[flag] = cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)
	}
	return flags
}

// registerCompletions adds shell completion to the arguments and flags of cmd and its subcommands. It matches
// them by name, so that a new command has it too.
func (a *app) registerCompletions(cmd *cobra.Command, flags map[string]cobra.CompletionFunc) {
	for _, sub := range cmd.Commands() {
		a.registerCompletions(sub, flags)
	}
	for flag, complete := range flags {
		if cmd.Flags().Lookup(flag) != nil || cmd.PersistentFlags().Lookup(flag) != nil {
			_ = cmd.RegisterFlagCompletionFunc(flag, complete) // fails for one that a command has registered itself
		}
	}
	if cmd.ValidArgsFunction == nil && !cmd.HasSubCommands() {
		cmd.ValidArgsFunction = a.argument
	}
}

// argument offers values for the next argument by its name in the command's usage.
func (a *app) argument(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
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
		name = strings.ToUpper(cmd.Parent().Name()) // the name or id of one
	}
	switch name {
	case "SOURCE":
		if cmd.Name() == "sync" { // the others take files too
			return nil, cobra.ShellCompDirectiveFilterDirs
		}
		return nil, cobra.ShellCompDirectiveDefault
	case "ROLE":
		return roleNames(), cobra.ShellCompDirectiveNoFileComp
	case "SERVER":
		return a.loggedIn(), cobra.ShellCompDirectiveNoFileComp
	case "FILE":
		return nil, cobra.ShellCompDirectiveDefault
	}
	return a.offer(name)(cmd, args, typed)
}

// loggedIn are the servers of the logins.
func (a *app) loggedIn() []string {
	known, err := a.logins()
	if err != nil {
		return nil
	}
	return slices.Sorted(maps.Keys(known.Servers))
}

// lister reads names from the server, each with what people call it behind a tab.
type lister func(ctx context.Context, s *session, args []string) ([]string, error)

// listerOf tells how names of a kind of argument are read, and with which credential; nil: not at all.
func listerOf(kind string) (lister, credential) {
	if list := map[string]lister{"TENANT": tenantNames, "NODE": nodeNames}[kind]; list != nil {
		return list, operatorCredential()
	}
	return map[string]lister{"KB": kbNames, "DOC": docNames, "DRAFT": draftNames, "SITE": siteNames, "CONNECTOR": connectorNames,
		"WORKSPACE": workspaceNames, "KEY": keyIDs, "WEBHOOK": webhookIDs}[kind], tenantCredential()
}

// offer asks the server for names. Without an answer it offers none and says nothing.
func (a *app) offer(kind string) cobra.CompletionFunc {
	list, from := listerOf(kind)
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if list == nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		s, err := a.connect(from)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		defer s.transport.close()
		ctx, cancel := context.WithTimeout(cmd.Context(), cmp.Or(a.env.completeTime, completeTime))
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

func kbNames(ctx context.Context, s *session, _ []string) ([]string, error) {
	res, err := call(ctx, s, s.kbs.ListKnowledgeBases, &granaryv1.ListKnowledgeBasesRequest{PageSize: listPage})
	return completions(res.GetKnowledgeBases(), (*granaryv1.KnowledgeBase).GetDisplayName), err
}

// docNames lists the first documents of the knowledge base named before: a shell shows no more.
func docNames(ctx context.Context, s *session, args []string) ([]string, error) {
	res, err := call(ctx, s, s.docs.ListDocuments, &granaryv1.ListDocumentsRequest{Parent: kbName(args[0]), PageSize: listPage})
	return completions(res.GetDocuments(), (*granaryv1.Document).GetDisplayName), err
}

func siteNames(ctx context.Context, s *session, args []string) ([]string, error) {
	res, err := call(ctx, s, s.sites.ListSites, &granaryv1.ListSitesRequest{Parent: kbName(args[0])})
	return completions(res.GetSites(), (*granaryv1.Site).GetAddress), err
}

func workspaceNames(ctx context.Context, s *session, _ []string) ([]string, error) {
	res, err := call(ctx, s, s.access.ListWorkspaces, &granaryv1.ListWorkspacesRequest{PageSize: listPage})
	return completions(res.GetWorkspaces(), (*granaryv1.Workspace).GetDisplayName), err
}

func keyIDs(ctx context.Context, s *session, _ []string) ([]string, error) {
	res, err := call(ctx, s, s.access.ListApiKeys, &granaryv1.ListApiKeysRequest{PageSize: listPage})
	return completions(res.GetApiKeys(), (*granaryv1.ApiKey).GetDisplayName), err
}

func webhookIDs(ctx context.Context, s *session, _ []string) ([]string, error) {
	res, err := call(ctx, s, s.hooks.ListWebhooks, &granaryv1.ListWebhooksRequest{})
	return completions(res.GetWebhooks(), func(w *granaryv1.Webhook) string { return cmp.Or(w.GetDisplayName(), w.GetUrl()) }), err
}

func tenantNames(ctx context.Context, s *session, _ []string) ([]string, error) {
	res, err := call(ctx, s, s.admin.ListTenants, &granaryv1.ListTenantsRequest{PageSize: listPage})
	return completions(res.GetTenants(), (*granaryv1.Tenant).GetDisplayName), err
}

func nodeNames(ctx context.Context, s *session, _ []string) ([]string, error) {
	res, err := call(ctx, s, s.cluster.ListNodes, &granaryv1.ListNodesRequest{PageSize: listPage})
	return completions(res.GetNodes(), func(*granaryv1.Node) string { return "" }), err
}

// completions returns the id of each resource, with its description after a tab.
func completions[R interface{ GetName() string }](resources []R, describe func(R) string) (ids []string) {
	for _, r := range resources {
		id := lastSegment(r.GetName())
		if text := oneLine(describe(r)); text != "" && text != id {
			id += "\t" + text
		}
		ids = append(ids, id)
	}
	return ids
}
