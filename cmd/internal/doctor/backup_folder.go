package doctor

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// BackupFolder warns if the backups in dir would vanish with the data, the container or the pod.
func BackupFolder(dir, data string) Check {
	const fix = "Set backup.directory to a folder on another disk, to a persistent volume, or to s3://BUCKET/PREFIX, " +
		"and move the backups there."

	return Check{backupsCheck, dir + " is apart from the data, and not temporary", func(_ context.Context, r *Report) {
		mountinfo, _ := os.ReadFile("/proc/self/mountinfo") // only Linux has it
		if risk := folderRisk(parseMounts(string(mountinfo)), resolve(dir), resolve(data)); risk != "" {
			r.Warnf(fix, "%s %s", dir, risk)
		}
	}}
}

// folderRisk says how the backups in dir would be lost, or returns "". Both paths are resolved.
func folderRisk(mounts []mount, dir, data string) string {
	backups, stored := locate(mounts, dir), locate(mounts, data)

	// An overlay that is mounted elsewhere than at the root belongs to the host, and outlives the container.
	isContainerRoot := backups.point == "/" &&
		slices.Contains([]string{"overlay", "fuse.fuse-overlayfs", "fuse-overlayfs", "aufs"}, backups.fsType)

	switch {
	case strings.Contains(backups.root, "/kubernetes.io~empty-dir/"):
		return "is on an emptyDir volume, so the backups vanish with the pod"
	case backups.fsType == "tmpfs" || backups.fsType == "ramfs":
		return "is in memory (" + backups.fsType + "), so the backups vanish with a restart"
	case isContainerRoot:
		return "is on the container's own file system, so the backups vanish with the container"
	case backups.device == stored.device && isInside(backups.path, stored.path):
		return "is inside the data directory, so the backups are lost with the data"
	}
	return ""
}

// mount is a line of /proc/self/mountinfo; see proc_pid_mountinfo(5).
type mount struct {
	device string // major:minor
	root   string // the directory of the file system that appears at point
	point  string
	fsType string
}

func parseMounts(mountinfo string) (mounts []mount) {
	for line := range strings.Lines(mountinfo) {
		before, after, _ := strings.Cut(line, " - ") // the number of fields before it varies
		fields := strings.Split(before, " ")
		fsType, _, _ := strings.Cut(after, " ")

		if len(fields) >= 5 {
			mounts = append(mounts, mount{fields[2], unescape(fields[3]), unescape(fields[4]), fsType})
		}
	}
	return mounts
}

// unescape decodes the octal escapes in a path, such as \040 for a space.
func unescape(path string) string {
	if plain, err := strconv.Unquote(`"` + strings.ReplaceAll(path, `"`, `\"`) + `"`); err == nil {
		return plain
	}
	return path
}

// place is where a directory really is. Two mounts can show the same place, and a volume that is mounted inside a
// directory is another place.
type place struct {
	mount
	path string // within the file system
}

// locate finds the innermost mount of a resolved path, and of stacked ones the last.
func locate(mounts []mount, path string) place {
	found := place{path: path}
	for _, m := range mounts {
		if isInside(path, m.point) && len(m.point) >= len(found.point) {
			found = place{m, filepath.Join(m.root, strings.TrimPrefix(path, m.point))}
		}
	}
	return found
}

// isInside reports whether path is dir or lies below it.
func isInside(path, dir string) bool {
	rest, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rest)
}

// resolve returns an absolute path without symbolic links, also if its end does not exist yet.
func resolve(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}

	parent := filepath.Dir(path)
	if parent == path {
		return path
	}
	return filepath.Join(resolve(parent), filepath.Base(path))
}
