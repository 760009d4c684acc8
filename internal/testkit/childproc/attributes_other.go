//go:build unix && !linux

package childproc

import "syscall"

// Attributes gives a child its own process group. Only Linux can signal it when its parent dies.
func Attributes(syscall.Signal) *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
