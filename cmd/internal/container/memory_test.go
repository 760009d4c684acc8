package container

import (
	"os"
	"path/filepath"
	"testing"
)

func TestMemoryIsThatOfTheControlGroup_H1(t *testing.T) {
	const v1 = "9:name=systemd:/\n4:memory:/kubepods/pod1/c1\n2:cpuacct:/\n0::/\n"
	for name, c := range map[string]struct {
		files map[string]string
		want  int64 // 0: no limit
	}{
		"no control groups": {nil, 0},
		"version 2":         {map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "1073741824\n"}, 1 << 30},
		"version 2, no limit": {map[string]string{"proc/self/cgroup": "0::/app\n", "sys/fs/cgroup/memory.max": "max\n",
			"sys/fs/cgroup/app/memory.max": "max\n"}, 0},
		"version 2, the outer group is stricter": {map[string]string{
			"proc/self/cgroup":                                      "0::/system.slice/granary.service\n",
			"sys/fs/cgroup/system.slice/memory.max":                 "1000\n",
			"sys/fs/cgroup/system.slice/granary.service/memory.max": "2000\n",
		}, 1000},
		"version 1": {map[string]string{
			"proc/self/cgroup":                                            v1,
			"sys/fs/cgroup/memory/memory.limit_in_bytes":                  "9223372036854771712\n",
			"sys/fs/cgroup/memory/kubepods/pod1/c1/memory.limit_in_bytes": "536870912\n",
		}, 512 << 20},
		"version 1, in a container, which sees itself at the top": {map[string]string{"proc/self/cgroup": v1,
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "536870912\n"}, 512 << 20},
		"version 1, no limit": {map[string]string{"proc/self/cgroup": v1, "sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n"}, 0},
		"no limits of memory": {map[string]string{"proc/self/cgroup": "2:cpuacct:/\n1:cpu:/\n"}, 0},
		"garbage":             {map[string]string{"proc/self/cgroup": "::\nx\n4:memory\n", "sys/fs/cgroup/memory.max": "many\n"}, 0},
	} {
		root := t.TempDir()
		for file, text := range c.files {
			path := filepath.Join(root, file)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got, ok := memory(root); got != c.want || ok != (c.want > 0) {
			t.Errorf("%s: %d, %v", name, got, ok)
		}
	}
}
