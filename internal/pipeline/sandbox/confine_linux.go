package sandbox

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"
)

// confine sets the limits of the calling process, for good.
//
// RLIMIT_DATA counts what is mapped, touched or not, and the runtime has mapped
// some 100 MiB before it runs a line of ours, so the limit is MemoryBytes on
// top of that. What is touched in truth, the watchdog of the parent sees.
func confine(h hello) error {
	if err := detachTerminal(); err != nil {
		return fmt.Errorf("detach from the terminal: %w", err)
	}

	base, err := mappedData()
	if err != nil {
		return err
	}
	fileBytes := uint64(256 << 20) // the compiled PDF module is all that a worker writes
	if len(h.Program) > 0 {
		fileBytes = 0
	}
	limits := []struct {
		name     string
		resource int
		value    uint64
	}{
		{"data", unix.RLIMIT_DATA, base + uint64(h.MemoryBytes)},
		{"cpu", unix.RLIMIT_CPU, h.CPUSeconds},
		{"core", unix.RLIMIT_CORE, 0},
		{"nofile", unix.RLIMIT_NOFILE, 64},
		{"fsize", unix.RLIMIT_FSIZE, fileBytes},
	}
	for _, l := range limits {
		if err := lowerLimit(l.resource, l.value); err != nil {
			return fmt.Errorf("limit of %s: %w", l.name, err)
		}
	}
	if err := dropSystemCalls(len(h.Program) > 0); err != nil {
		// Kernels and containers without seccomp exist; the limits above hold.
		fmt.Fprintf(os.Stderr, "failed to disable network and exec: %v\n", err)
	}
	return nil
}

// detachTerminal gives up the server's controlling terminal, into which the process could otherwise type commands.
func detachTerminal() error {
	terminal, err := openTerminal()
	if err != nil {
		return nil //nolint:nilerr // there is none, see workerAttr
	}
	return errors.Join(unix.IoctlSetInt(terminal, unix.TIOCNOTTY, 0), unix.Close(terminal))
}

// confinesPrograms tells that a worker can become another program, which keeps its limits.
const confinesPrograms = true

// become confines the calling process and makes it the program.
func become(h hello) error {
	// The death signal belongs to a thread, and only this one outlives the exec.
	runtime.LockOSThread()
	server := os.Getppid()
	if err := unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0); err != nil {
		return fmt.Errorf("death signal: %w", err)
	}
	if os.Getppid() != server {
		return errors.New("the server has exited")
	}
	if err := confine(h); err != nil {
		return fmt.Errorf("confine program: %w", err)
	}
	return unix.Exec(h.Program[0], h.Program, os.Environ())
}

// lowerLimit sets a soft and hard limit, or keeps a lower hard limit.
func lowerLimit(resource int, value uint64) error {
	var old unix.Rlimit
	if err := unix.Getrlimit(resource, &old); err != nil {
		return err
	}
	value = min(value, old.Max)
	return unix.Setrlimit(resource, &unix.Rlimit{Cur: value, Max: value})
}

// mappedData is the size of the private writable mappings of this process.
func mappedData() (uint64, error) {
	b, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0, err
	}
	f := bytes.Fields(b)
	if len(f) < 6 {
		return 0, errors.New("unexpected format of /proc/self/statm")
	}
	pages, err := strconv.ParseUint(string(f[5]), 10, 64)
	return pages * uint64(os.Getpagesize()), err
}
