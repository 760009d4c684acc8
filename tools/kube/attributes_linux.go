package kube

import "syscall"

// attributes make the kernel kill the child when the test process exits. The child gets its own process group,
// so that Ctrl-C reaches only the tests, which then stop it.
func attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
