package main

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// capPeriod is the CFS period. It is short, so that a throttled node is slow instead of unresponsive.
const capPeriod = 20 * time.Millisecond

// errNoCap means that this process is not permitted to create cgroups.
var errNoCap = errors.New("control groups cannot be made here")

// cpuCap is a cgroup that limits one process to a share of a core.
type cpuCap struct {
	dir     string
	unified bool          // cgroup v2
	period  time.Duration // 0 means capPeriod
}

// newCPUCap creates a cgroup without a limit. Remove it after its process has exited.
func newCPUCap(name string) (*cpuCap, error) {
	for _, at := range []cpuCap{{dir: "/sys/fs/cgroup/cpu"}, {dir: "/sys/fs/cgroup", unified: true}} {
		limit := at.limitFile()
		at.dir = filepath.Join(at.dir, name)
		if os.Mkdir(at.dir, 0o755) != nil {
			continue
		}
		if _, err := os.Stat(filepath.Join(at.dir, limit)); err == nil {
			at.inheritPriority()
			return &at, nil
		}
		_ = os.Remove(at.dir)
	}
	return nil, errNoCap
}

// inheritPriority gives the cgroup the weight of this process. On a busy machine, "nice" would otherwise have no effect
// on the capped servers, because a nice value counts only within a cgroup.
func (c *cpuCap) inheritPriority() {
	priority, err := unix.Getpriority(unix.PRIO_PROCESS, 0)
	if err != nil {
		return
	}

	nice := 20 - priority // see getpriority(2)
	file, value := "cpu.weight.nice", nice
	if !c.unified {
		file, value = "cpu.shares", int(1024*math.Pow(1.25, float64(-nice))) // see sched(7)
	}
	_ = os.WriteFile(filepath.Join(c.dir, file), []byte(strconv.Itoa(value)), 0) // else the default remains
}

func (c *cpuCap) limitFile() string {
	if c.unified {
		return "cpu.max"
	}
	return "cpu.cfs_quota_us"
}

// hold moves a process into the cgroup.
func (c *cpuCap) hold(pid int) error {
	return os.WriteFile(filepath.Join(c.dir, "cgroup.procs"), []byte(strconv.Itoa(pid)), 0)
}

// limit sets the share of a core. 0 removes the limit.
func (c *cpuCap) limit(share float64) error {
	period := cmp.Or(c.period, capPeriod).Microseconds()
	quota := int64(share * float64(period))
	if c.unified {
		text := fmt.Sprintf("max %d", period)
		if share > 0 {
			text = fmt.Sprintf("%d %d", quota, period)
		}
		return os.WriteFile(filepath.Join(c.dir, c.limitFile()), []byte(text), 0)
	}
	if share <= 0 {
		quota = -1
	}
	return errors.Join(
		os.WriteFile(filepath.Join(c.dir, "cpu.cfs_period_us"), []byte(strconv.FormatInt(period, 10)), 0),
		os.WriteFile(filepath.Join(c.dir, c.limitFile()), []byte(strconv.FormatInt(quota, 10)), 0))
}

// limitAll puts each server into its cgroup, and sets their share.
func limitAll(caps []*cpuCap, servers []*server, share float64) (err error) {
	for i, c := range caps[:min(len(caps), len(servers))] {
		err = errors.Join(err, c.hold(servers[i].process.PID()), c.limit(share))
	}
	return err
}

func (c *cpuCap) remove() error { return os.Remove(c.dir) }

// cpuOfProcess returns the CPU time that a process has used, without its children. It reads the process's
// CPU clock on Linux, because /proc counts in ticks of 10 ms.
func cpuOfProcess(pid int) (time.Duration, error) {
	const schedulerClock = 2
	var used unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|schedulerClock), &used); err != nil { // the id of clock_getcpuclockid(3)
		return 0, fmt.Errorf("read the CPU time of process %d: %w", pid, err)
	}
	return time.Duration(used.Nano()), nil
}
