package sandbox

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// backgroundNice leaves a process about a tenth of a core that one of the server's threads wants too, see sched(7). At
// 19, a scan would hardly advance under searches that never pause.
const backgroundNice = 10

// lowerPriority lowers the priority of all threads in a worker's process group. Only root could raise it again.
func lowerPriority(pid int) (ok bool) {
	own, err := unix.Getpriority(unix.PRIO_PROCESS, 0)
	if err != nil {
		return false
	}

	nice := 20 - own // see getpriority(2)
	return unix.Setpriority(unix.PRIO_PGRP, pid, nice+backgroundNice) == nil
}

// setPaused stops or continues a process. That fails only if it has ended.
func setPaused(p *os.Process, isPaused bool) {
	signal := unix.SIGCONT
	if isPaused {
		signal = unix.SIGSTOP
	}
	_ = p.Signal(signal)
}

// isRunnable reports whether a thread of a process is running, or waits for a CPU.
func isRunnable(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid)) // the pattern is valid
	return slices.ContainsFunc(threads, func(dir string) bool {
		stat, _ := os.ReadFile(dir + "/stat") // the thread may have ended
		return bytes.HasPrefix(stat[bytes.LastIndexByte(stat, ')')+1:], []byte(" R"))
	})
}
