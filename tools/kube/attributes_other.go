//go:build !linux

package kube

import "syscall"

// attributes returns nil, because only Linux can kill a child when its parent exits.
func attributes() *syscall.SysProcAttr { return nil }
