package metrics

import (
	"github.com/prometheus/procfs"

	"granary.dev/granary/cmd/internal/container"
)

// MemoryLimit returns the lower of the cgroup limit and the machine's RAM. ok is false if neither is known.
func MemoryLimit() (bytes float64, ok bool) {
	if fs, err := procfs.NewDefaultFS(); err == nil {
		if m, err := fs.Meminfo(); err == nil && m.MemTotalBytes != nil {
			bytes, ok = float64(*m.MemTotalBytes), true
		}
	}
	if limit, set := container.Memory(); set && (!ok || float64(limit) < bytes) {
		bytes, ok = float64(limit), true
	}
	return bytes, ok
}
