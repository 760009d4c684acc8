package childproc

import "syscall"

// Attributes gives a child its own process group, so that Ctrl-C does not reach it before its parent stops it.
// The child gets the signal if its parent dies.
func Attributes(signal syscall.Signal) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: signal}
}
