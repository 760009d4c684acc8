package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// completionsFor returns the shell completions for the last argument.
func completionsFor(t *testing.T, url string, args ...string) []string {
	t.Helper()
	r := granary(t, url, testEnv{}, append([]string{"__complete"}, args...)...)
	wantCode(t, r, cmdutil.ExitOK)
	lines := strings.Split(strings.TrimSpace(r.stdout), "\n")
	return lines[:len(lines)-1] // the last line is the directive for the shell
}

func TestCompletionKnowsNames(t *testing.T) {
	f := &fake{answer: func(m proto.Message) (proto.Message, error) {
		switch r := m.(type) {
		case *granaryv1.ListKnowledgeBasesRequest:
			return &granaryv1.ListKnowledgeBasesResponse{KnowledgeBases: []*granaryv1.KnowledgeBase{
				{Name: "knowledgeBases/handbook", DisplayName: "Staff handbook"}, {Name: "knowledgeBases/papers"}}}, nil
		case *granaryv1.ListDocumentsRequest:
			return &granaryv1.ListDocumentsResponse{Documents: []*granaryv1.Document{
				{Name: r.GetParent() + "/documents/a"}, {Name: r.GetParent() + "/documents/b"}}}, nil
		case *granaryv1.ListSitesRequest:
			return &granaryv1.ListSitesResponse{
				Sites: []*granaryv1.Site{{Name: r.GetParent() + "/sites/guide", Address: "https://example.com/"}},
			}, nil
		case *granaryv1.ListApiKeysRequest:
			return &granaryv1.ListApiKeysResponse{
				ApiKeys: []*granaryv1.ApiKey{{Name: "apiKeys/k1", DisplayName: "ci"}},
			}, nil
		case *granaryv1.ListTenantsRequest:
			return &granaryv1.ListTenantsResponse{Tenants: []*granaryv1.Tenant{{Name: "tenants/acme"}}}, nil
		case *granaryv1.ListNodesRequest:
			return &granaryv1.ListNodesResponse{Nodes: []*granaryv1.Node{{Name: "nodes/n1"}, {Name: "nodes/n2"}}}, nil
		case *granaryv1.ListWorkspacesRequest:
			return &granaryv1.ListWorkspacesResponse{
				Workspaces: []*granaryv1.Workspace{{Name: "workspaces/legal"}},
			}, nil
		}
		return nil, nil
	}}
	url := f.serve(t, false)
	both := []string{"handbook\tStaff handbook", "papers"}
	for line, want := range map[string][]string{
		"search ":                          both,
		"search p":                         {"papers"},
		"search papers ":                   nil,
		"kb get ":                          both,
		"kb create ":                       nil,
		"kb get papers ":                   nil,
		"doc delete papers ":               {"a", "b"},
		"doc delete papers a ":             {"b"},
		"site runs papers ":                {"guide\thttps://example.com/"},
		"watch h":                          both[:1],
		"receipt list ":                    both,
		"kb list --workspace ":             {"legal"},
		"workspace get ":                   {"legal"},
		"role grant jane ":                 {"viewer", "editor", "admin"},
		"key revoke ":                      {"k1\tci"},
		"tenant suspend ":                  {"acme"},
		"audit list --tenant ":             {"acme"},
		"cluster drain ":                   {"n1", "n2"},
		"role grant jane admin --kb p":     {"papers"},
		"search papers x --mode ":          {"hybrid", "vector", "keyword"},
		"kb list --color ":                 {"auto", "always", "never"},
		"doc add papers x --on-duplicate ": {"return", "new-version", "fail"},
		"doc list papers --state r":        nil, // their order depends on the API
	} {
		got := completionsFor(t, url, strings.Split(line, " ")...)
		if strings.HasSuffix(line, "--state r") {
			if !slices.Contains(got, "ready") {
				t.Errorf("%q offers %q", line, got)
			}
			continue
		}
		slices.Sort(got)
		want = slices.Sorted(slices.Values(want))
		if !slices.Equal(got, want) {
			t.Errorf("%q offers %q, want %q", line, got, want)
		}
	}
}

// ":16" tells a shell to offer folders, ":0" files.
func TestCompletionLeavesFilesToTheShell(t *testing.T) {
	for line, want := range map[string]string{"sync papers ": ":16\n", "doc add papers ": ":0\n", "receipt verify ": ":0\n"} {
		if r := granary(t, "", testEnv{}, append([]string{"__complete"}, strings.Split(line,
			" ")...)...); r.stdout != want {
			t.Errorf("%q offers %q", line, r.stdout)
		}
	}
}

func TestCompletionIsSilentWithoutAServer(t *testing.T) {
	r := granary(t, "http://127.0.0.1:1", testEnv{}, "__complete", "search", "")
	wantCode(t, r, cmdutil.ExitOK)
	if r.stdout != ":4\n" {
		t.Errorf("offers %q", r.stdout)
	}
}

// A flag whose help lists its values offers them.
func TestFlagsWithAFewValuesAreCompleted(t *testing.T) {
	list := regexp.MustCompile(`(^|: )([a-z-]+, )*[a-z-]+ or [a-z-]+($| \(default)`)
	found := 0
	var walk func(*cobra.Command)
	walk = func(cmd *cobra.Command) {
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if !list.MatchString(f.Usage) {
				return
			}
			found++
			if _, ok := cmd.GetFlagCompletionFunc(f.Name); !ok {
				t.Errorf("%s --%s offers nothing: %s", cmd.CommandPath(), f.Name, f.Usage)
			}
		})
	}
	walk(Root(cmdutil.Env{}))
	if found < 10 {
		t.Errorf("only %d flags list values", found)
	}
}
