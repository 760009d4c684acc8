package cmdutil

import (
	"bytes"
	"fmt"
	"os"
)

// findProcess reads the fields of proc_pid_stat(5).
func findProcess(pid int) (process, bool) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	start, end := bytes.IndexByte(stat, '('), bytes.LastIndexByte(stat, ')') // a name can have parentheses too
	if err != nil || end <= start {
		return process{}, false
	}

	var state, session, terminal string
	p := process{name: string(stat[start+1 : end])}
	_, err = fmt.Sscan(string(stat[end+1:]), &state, &p.parent, &p.group, &session, &terminal, &p.foreground)
	return p, err == nil
}
