package cmdutil

import "golang.org/x/sys/unix"

func findProcess(pid int) (process, bool) {
	info, err := unix.SysctlKinfoProc("kern.proc.pid", pid)
	if err != nil {
		return process{}, false
	}

	return process{
		name:       unix.ByteSliceToString(info.Proc.P_comm[:]),
		parent:     int(info.Eproc.Ppid),
		group:      int(info.Eproc.Pgid),
		foreground: int(info.Eproc.Tpgid),
	}, true
}
