package main

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"time"

	"granary.dev/granary/cmd/dev/internal/procstat"
)

// usage is the time used since a meter was started.
type usage struct {
	wall     time.Duration
	cpu      time.Duration // CPU time of this process and its exited children
	children time.Duration // CPU time of those children alone
	host     time.Duration // CPU time of the whole machine, or 0 if unknown
}

// meter measures usage from its creation.
type meter struct {
	at       time.Time
	cpu      time.Duration
	children time.Duration
	host     time.Duration
}

func newMeter() meter {
	return meter{at: time.Now(), cpu: cpuTime(), children: cpuOf(syscall.RUSAGE_CHILDREN), host: hostTime()}
}

func (m meter) read() usage {
	return usage{
		wall:     time.Since(m.at),
		cpu:      cpuTime() - m.cpu,
		children: cpuOf(syscall.RUSAGE_CHILDREN) - m.children,
		host:     hostTime() - m.host,
	}
}

// availableCores returns the number of cores that were available to the benchmark: all, minus those that other programs
// used.
func (u usage) availableCores() float64 {
	cores := float64(runtime.GOMAXPROCS(0))
	others := float64(u.host-u.cpu) / float64(u.wall)
	return max(cores-max(others, 0), float64(u.cpu)/float64(u.wall))
}

func cpuTime() time.Duration { return cpuOf(syscall.RUSAGE_SELF) + cpuOf(syscall.RUSAGE_CHILDREN) }

func cpuOf(who int) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(who, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// hostTime returns the total busy time of all the machine's CPUs.
func hostTime() time.Duration {
	data, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0
	}
	line, _, _ := bytes.Cut(data, []byte("\n"))
	fields := bytes.Fields(line) // cpu user nice system idle iowait irq softirq steal …
	var sum time.Duration
	for _, i := range []int{1, 2, 3, 6, 7, 8} {
		if i < len(fields) {
			n, _ := strconv.ParseInt(string(fields[i]), 10, 64)
			sum += time.Duration(n) * procstat.Tick
		}
	}
	return sum
}

// quantile returns the value below which a share p of the values lies.
func quantile[T ~int64](values []T, p float64) T {
	if len(values) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(values))[min(len(values)-1, int(p*float64(len(values))))]
}

// heap returns the size of the live Go heap.
func heap() uint64 {
	runtime.GC()
	runtime.GC() // frees what finalizers and pools retained in the first cycle
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

func ms(d time.Duration) string {
	return fmt.Sprintf("%.2f ms", float64(d)/float64(time.Millisecond))
}

// nanos formats nanoseconds with about three significant digits.
func nanos(ns float64) string {
	d := time.Duration(ns)
	switch {
	case d >= 100*time.Millisecond:
		return d.Round(time.Millisecond).String()
	case d >= 100*time.Microsecond:
		return d.Round(time.Microsecond).String()
	}
	return d.Round(10 * time.Nanosecond).String()
}

// workCost is CPU time, and bytes passed to write calls.
type workCost struct {
	cpu     time.Duration
	written int64
}

func (c workCost) since(before workCost) workCost {
	return workCost{c.cpu - before.cpu, c.written - before.written}
}

func (c workCost) String() string {
	return fmt.Sprintf("%.2f CPU s, %s written", c.cpu.Seconds(), megabytes(c.written))
}

// costOfChildren sums up the running descendants of this process, such as a server, its parsers and PostgreSQL.
func costOfChildren() (c workCost) {
	for _, pid := range procstat.Descendants("self") {
		c.add(pid)
	}
	return c
}

// add adds the cost of a process and its exited children.
func (c *workCost) add(pid string) {
	c.cpu += procstat.CPU(pid, true)
	counters, _ := os.ReadFile("/proc/" + pid + "/io")
	var read, written int64
	_, _ = fmt.Sscanf(string(counters), "rchar: %d\nwchar: %d", &read, &written) // 0 if it has just ended
	c.written += written
}

func times[T ~int64 | ~float64](a, b T) string { return fmt.Sprintf("%.2f ×", float64(a)/float64(b)) }

func megabytes(n int64) string { return fmt.Sprintf("%.1f MB", float64(n)/1e6) }
