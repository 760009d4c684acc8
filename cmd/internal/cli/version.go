package cli

import (
	"context"
	"regexp"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/buildversion"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
)

// version is the build information of this binary. Its JSON names are stable.
type version struct {
	Version  string `json:"version"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
	Revision string `json:"revision,omitempty"`
	Time     string `json:"time,omitempty"`
	Modified bool   `json:"modified,omitempty"` // the checkout had changes
}

func newVersionCmd(a *cmdutil.App) *cobra.Command {
	return cmdutil.WithJSONFlag(a, &cobra.Command{
		Use:     "version",
		Short:   "Show version and build information",
		Example: "  granary version\n  granary version --json | jq -r .revision",
		Args:    cobra.NoArgs,
		RunE: a.RunLocal(func(_ context.Context, out *output.Printer, _ []string) error {
			v := readVersion(a.Env.BuildInfo)
			if out.JSON {
				return out.JSONValue(v)
			}
			revision := v.Revision
			if v.Modified {
				revision += " (modified)"
			}
			out.Pairs(nil, [][2]string{
				{
					"granary",
					v.Version,
				},
				{"revision", revision},
				{"commit time", v.Time},
				{"go", v.Go},
				{"platform", v.Platform},
			})
			return nil
		}),
	})
}

// pseudoVersion matches the commit time and hash in a Go pseudo-version. A binary that "go install" built from a
// module has no other VCS information.
var pseudoVersion = regexp.MustCompile(`[-.](\d{14})-([0-9a-f]{12})(?:\+|$)`)

func readVersion(read func() (*debug.BuildInfo, bool)) version {
	v := version{Version: "unknown", Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	info, ok := read()
	if !ok {
		return v
	}
	v.Version = buildversion.Of(info)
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
	if made := pseudoVersion.FindStringSubmatch(buildversion.ModuleVersion(info)); made != nil && v.Revision == "" {
		v.Revision = made[2]
		if at, err := time.Parse("20060102150405", made[1]); err == nil {
			v.Time = at.Format(time.RFC3339)
		}
	}
	return v
}
