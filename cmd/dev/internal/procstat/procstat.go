// Package procstat reads the CPU time of processes from Linux's /proc. Elsewhere, all times are zero.
package procstat

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Tick is the unit of times in /proc, which Linux has fixed at 1/100 s.
const Tick = 10 * time.Millisecond

// CPU returns the CPU time of a process's children that have exited, and optionally its own.
func CPU(pid string, own bool) (used time.Duration) {
	stat, _ := os.ReadFile("/proc/" + pid + "/stat")
	for i, field := range strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:])) {
		if i == 13 || i == 14 || own && (i == 11 || i == 12) { // cutime, cstime; utime, stime
			n, _ := strconv.ParseInt(field, 10, 64)
			used += time.Duration(n) * Tick
		}
	}
	return used
}

// Descendants lists the running descendants of a process.
func Descendants(pid string) (all []string) {
	lists, _ := filepath.Glob("/proc/" + pid + "/task/*/children")
	for _, list := range lists {
		children, _ := os.ReadFile(list)
		for child := range strings.FieldsSeq(string(children)) {
			all = append(append(all, child), Descendants(child)...)
		}
	}
	return all
}

// TreeCPU returns the CPU time of a process and all its descendants, such as a server and its parsers.
func TreeCPU(pid int) time.Duration {
	root := strconv.Itoa(pid)
	used := CPU(root, true)
	for _, descendant := range Descendants(root) {
		used += CPU(descendant, true)
	}
	return used
}
