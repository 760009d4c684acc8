package container

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// ThrottledPeriods counts the periods in which the kernel has paused this process, because it and its children had used
// up their CPU limit.
func ThrottledPeriods() int64 { return throttledPeriods("/") }

// throttledPeriods is ThrottledPeriods for the file system at root.
func throttledPeriods(root string) (sum int64) {
	for _, dir := range cgroups(root, "cpu") {
		stat, _ := os.ReadFile(filepath.Join(dir, "cpu.stat")) // not every level is visible

		var periods int64
		_, rest, _ := strings.Cut(string(stat), "nr_throttled ")
		if _, err := fmt.Sscan(rest, &periods); err == nil {
			sum += periods
		}
	}
	return sum
}
