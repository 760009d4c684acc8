package kb

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// lifecycleFlags set a knowledge base's labels, how long it keeps previous versions, and its expiry after
// inactivity.
type lifecycleFlags struct {
	labels   []string
	unused   string
	versions string
}

func addLifecycleFlags(cmd *cobra.Command) *lifecycleFlags {
	n := &lifecycleFlags{}
	cmd.Flags().StringSliceVar(&n.labels, "label", nil,
		"label as `key=value` (repeatable); replaces all existing labels")
	cmd.Flags().StringVar(&n.unused, "unused", "",
		"delete the knowledge base after this period of inactivity, such as 30d")
	cmd.Flags().StringVar(&n.versions, "keep-versions", "",
		"keep previous versions for point-in-time search and restore for this long, such as 30d")
	return n
}

// set applies the flags to k, and returns the update mask paths. --label replaces all existing labels.
func (n *lifecycleFlags) set(k *granaryv1.KnowledgeBase) (paths []string, err error) {
	if len(n.labels) > 0 {
		k.Labels, paths = map[string]string{}, append(paths, "labels")
	}
	for _, text := range n.labels {
		key, value, ok := strings.Cut(text, "=")
		if !ok || key == "" {
			return nil, cmdutil.Usagef("--label %s: expected key=value", text)
		}
		k.Labels[key] = value
	}
	if n.versions != "" {
		keep, err := cmdutil.ParseDuration(n.versions)
		if err != nil {
			return nil, cmdutil.Usagef("--keep-versions: %s", err)
		}
		k.KeepVersions, paths = durationpb.New(keep), append(paths, "keep_versions")
	}
	if n.unused == "" {
		return paths, nil
	}
	idle, err := cmdutil.ParseDuration(n.unused)
	if err != nil {
		return nil, cmdutil.Usagef("--unused: %s", err)
	}
	k.ExpireAfterIdle = durationpb.New(idle)
	return append(paths, "expire_after_idle"), nil
}

func labelsText(labels map[string]string) string {
	var out []string
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		out = append(out, key+"="+labels[key])
	}
	return strings.Join(out, ", ")
}
