package container

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// cgroups returns the directories of this process's cgroup for a controller, and of its ancestors. Some may not exist:
// inside a container, the cgroup may have its path from the host while its files are at the root of the mount.
func cgroups(root, controller string) (dirs []string) {
	groups, err := os.ReadFile(filepath.Join(root, "proc/self/cgroup"))
	if err != nil {
		return nil
	}

	for line := range strings.Lines(string(groups)) {
		// 4:memory:/some/group in version 1, 0::/some/group in version 2
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) != 3 {
			continue
		}

		mounted := filepath.Join(root, "sys/fs/cgroup")
		if parts[0] != "0" {
			if !slices.Contains(strings.Split(parts[1], ","), controller) {
				continue
			}
			mounted = filepath.Join(mounted, controller)
		}

		for dir := filepath.Clean("/" + parts[2]); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
			dirs = append(dirs, filepath.Join(mounted, dir))
		}
		dirs = append(dirs, mounted)
	}
	return dirs
}
