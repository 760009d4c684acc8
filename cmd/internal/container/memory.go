// Package container reads the resource limits of the container that this process runs in.
//
// Linux enforces them with control groups (cgroups), version 1 or 2, which systemd also uses for services. Other
// systems report no limit. The Go runtime reads the CPU limit itself; see [runtime.GOMAXPROCS].
package container

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Memory returns the memory limit of this process and its children together. ok is false if there is no limit.
func Memory() (bytes int64, ok bool) { return memory("/") }

// noLimit is the threshold from which a value means "unlimited". cgroup v1 reports that as a huge number.
const noLimit = 1 << 60

// memory is Memory for the file system at root.
func memory(root string) (lowest int64, ok bool) {
	groups, err := os.ReadFile(filepath.Join(root, "proc/self/cgroup"))
	if err != nil {
		return 0, false
	}
	for line := range strings.Lines(string(groups)) {
		// 4:memory:/some/group in version 1, 0::/some/group in version 2
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) != 3 {
			continue
		}
		mounted, file := "sys/fs/cgroup", "memory.max"
		if parts[0] != "0" {
			mounted, file = "sys/fs/cgroup/memory", "memory.limit_in_bytes"
			if !strings.Contains(","+parts[1]+",", ",memory,") {
				continue
			}
		}
		if limit, set := lowestLimit(filepath.Join(root, mounted), parts[2], file); set && (!ok || limit < lowest) {
			lowest, ok = limit, true
		}
	}
	return lowest, ok
}

// lowestLimit returns the lowest limit of a cgroup and its ancestors. Inside a container, the cgroup may have its
// path from the host while its files are at the root of the mount.
func lowestLimit(mounted, group, file string) (lowest int64, ok bool) {
	for dir := filepath.Clean("/" + group); ; dir = filepath.Dir(dir) {
		text, err := os.ReadFile(filepath.Join(mounted, dir, file))
		n, parseErr := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64) // "max" means no limit
		if err == nil && parseErr == nil && n < noLimit && (!ok || n < lowest) {
			lowest, ok = n, true
		}
		if dir == "/" {
			return lowest, ok
		}
	}
}
