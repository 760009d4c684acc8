package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// imageEnv is set by Granary's container images.
const imageEnv = "GRANARY_IN_IMAGE"

func runsInImage() bool { return os.Getenv(imageEnv) != "" }

// checkKeysOutliveContainer fails if the keys would be written to a container's own file system. The master key leaves
// the data directory, so the data would be unreadable once the container is removed.
func checkKeysOutliveContainer(dir string) error {
	if !runsInImage() {
		return nil
	}

	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return fmt.Errorf("check that %s is a volume: %w", dir, err)
	}
	if !isOnVolume(string(mounts), dir) {
		return fmt.Errorf("%[1]s is not a volume, so the keys would be lost with this container; nothing was changed; "+
			"add --volume granary-config:%[1]s to this command, and to the one that starts the server", dir)
	}
	return nil
}

// isOnVolume reports whether an absolute path is on a mount other than the root, and that mount is not in memory.
// mounts has the format of /proc/self/mounts.
func isOnVolume(mounts, path string) bool {
	typeAt := make(map[string]string)
	for line := range strings.Lines(mounts) {
		if fields := strings.Fields(line); len(fields) > 2 {
			typeAt[strings.ReplaceAll(fields[1], `\040`, " ")] = fields[2]
		}
	}

	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if kind, isMount := typeAt[path]; isMount {
			return kind != "tmpfs" && kind != "ramfs"
		}
	}
	return false
}
