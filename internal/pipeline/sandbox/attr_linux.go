package sandbox

import "syscall"

// workerAttr gives a worker a process group of its own, out of reach of signals from the server's terminal, and has the
// kernel kill it when its parent dies. A session of its own would be an autogroup, which weighs as much as the whole
// server whatever its nice value, see sched(7). The worker gives up the terminal in [confine] instead.
func workerAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
