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
	for _, dir := range cgroups(root, "memory") {
		for _, file := range []string{"memory.max", "memory.limit_in_bytes"} { // of versions 2 and 1
			text, err := os.ReadFile(filepath.Join(dir, file))
			n, parseErr := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64) // "max" means no limit
			if err == nil && parseErr == nil && n < noLimit && (!ok || n < lowest) {
				lowest, ok = n, true
			}
		}
	}
	return lowest, ok
}
