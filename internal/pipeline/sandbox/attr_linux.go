package sandbox

import (
	"errors"
	"syscall"
)

// workerAttr gives a worker a process group of its own, out of reach of signals from the server's terminal, and has the
// kernel kill it when its parent dies.
//
// A session of its own would be an autogroup, which weighs as much as the whole server whatever its nice value, see
// sched(7). So the worker gets one only if it could not give up the terminal itself, in [detachTerminal].
func workerAttr() *syscall.SysProcAttr {
	terminal, err := openTerminal()
	if err == nil {
		_ = syscall.Close(terminal)
	}

	canDetach := err == nil || errors.Is(err, syscall.ENXIO) // ENXIO: there is none
	return &syscall.SysProcAttr{Setpgid: canDetach, Setsid: !canDetach, Pdeathsig: syscall.SIGKILL}
}

func openTerminal() (fd int, err error) {
	return syscall.Open("/dev/tty", syscall.O_RDONLY|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
}
