package container

import (
	"os"
	"testing"
	"testing/fstest"
)

func TestThrottlingIsReadFromBothVersionsOfCgroups_B6(t *testing.T) {
	const stat = "nr_periods 90\nnr_throttled 7\nthrottled_usec 123\n"
	for name, c := range map[string]struct {
		cgroup, file string
		want         int64
	}{
		"version 2 in a container": {"0::/\n", "cpu.stat", 7},
		"the limit of a pod":       {"0::/pod/granary\n", "pod/cpu.stat", 7},
		"version 1":                {"3:cpu,cpuacct:/docker/abc\n", "cpu/cpu.stat", 7},
		"another cgroup":           {"0::/granary\n", "other/cpu.stat", 0},
	} {
		root := t.TempDir()
		files := fstest.MapFS{
			"proc/self/cgroup":        {Data: []byte(c.cgroup)},
			"sys/fs/cgroup/" + c.file: {Data: []byte(stat)},
		}
		if err := os.CopyFS(root, files); err != nil {
			t.Fatal(err)
		}

		if got := throttledPeriods(root); got != c.want {
			t.Errorf("%s: %d periods, want %d", name, got, c.want)
		}
	}
}
