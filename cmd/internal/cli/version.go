package cli

import (
	"context"
	"regexp"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/spf13/cobra"
)

// version is what this binary was built from. Its JSON names are stable.
type version struct {
	Version  string `json:"version"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
	Revision string `json:"revision,omitempty"`
	Time     string `json:"time,omitempty"`
	Modified bool   `json:"modified,omitempty"` // the checkout had changes
}

func (a *app) versionCommand() *cobra.Command {
	return withJSON(a, &cobra.Command{
		Use:     "version",
		Short:   "Show version and build information",
		Example: "  granary version\n  granary version --json | jq -r .revision",
		Args:    cobra.NoArgs,
		RunE: a.local(func(_ context.Context, out *output, _ []string) error {
			v := readVersion(a.env.BuildInfo)
			if out.json {
				return out.value(v)
			}
			revision := v.Revision
			if v.Modified {
				revision += " (modified)"
			}
			out.pairs(nil, [][2]string{
				{"granary", v.Version}, {"revision", revision}, {"commit time", v.Time}, {"go", v.Go}, {"platform", v.Platform},
			})
			return nil
		}),
	})
}

// withJSON gives a command that asks no server its --json.
func withJSON(a *app, cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&a.flags.json, "json", false, "print JSON")
	return cmd
}

// ownModule is the module that this program is from. A program that was installed by way of
// another module has that one as its main one.
func ownModule(info *debug.BuildInfo) debug.Module {
	for _, m := range info.Deps {
		if m.Path != "granary.dev/granary" {
			continue
		}
		if m.Replace != nil && m.Replace.Version != "" {
			return *m.Replace
		}
		return *m
	}
	return info.Main
}

// pseudoVersion is one that the go command makes of the time and the id of a commit. A binary
// that it installed as a module has no other trace of them.
var pseudoVersion = regexp.MustCompile(`[-.](\d{14})-([0-9a-f]{12})(?:\+|$)`)

func readVersion(read func() (*debug.BuildInfo, bool)) version {
	v := version{Version: "unknown", Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	info, ok := read()
	if !ok {
		return v
	}
	if m := ownModule(info); m.Version != "" {
		v.Version = m.Version
	}
	if info.GoVersion != "" {
		v.Go = info.GoVersion
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			v.Revision = s.Value
		case "vcs.time":
			v.Time = s.Value
		case "vcs.modified":
			v.Modified = s.Value == "true"
		}
	}
	if made := pseudoVersion.FindStringSubmatch(v.Version); made != nil && v.Revision == "" {
		v.Revision = made[2]
		if at, err := time.Parse("20060102150405", made[1]); err == nil {
			v.Time = at.Format(time.RFC3339)
		}
	}
	return v
}
