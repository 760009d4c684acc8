//go:build linux && (amd64 || arm64)

package sandbox

import (
	"fmt"
	"runtime"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// deniedCalls are the system calls a parser has no use for: those that reach
// the network, start programs, look into other processes, or open kernel
// machinery that would do such things in the caller's name.
func deniedCalls() []uint32 {
	return []uint32{
		unix.SYS_SOCKET,
		unix.SYS_SOCKETPAIR,
		unix.SYS_CONNECT,
		unix.SYS_BIND,
		unix.SYS_LISTEN,
		unix.SYS_ACCEPT,
		unix.SYS_ACCEPT4,
		unix.SYS_SENDTO,
		unix.SYS_SENDMSG,
		unix.SYS_EXECVE,
		unix.SYS_EXECVEAT,
		unix.SYS_PTRACE,
		unix.SYS_PROCESS_VM_READV,
		unix.SYS_PROCESS_VM_WRITEV,
		unix.SYS_PIDFD_GETFD,
		unix.SYS_IO_URING_SETUP,
		unix.SYS_BPF,
		unix.SYS_PERF_EVENT_OPEN,
		unix.SYS_USERFAULTFD,
		unix.SYS_KEYCTL,
		unix.SYS_ADD_KEY,
		unix.SYS_REQUEST_KEY,
		unix.SYS_MOUNT,
		unix.SYS_UNSHARE,
		unix.SYS_SETNS,
		unix.SYS_PIVOT_ROOT,
		unix.SYS_CHROOT,

		// These would escape a low priority.
		unix.SYS_SETSID,
		unix.SYS_SETPGID,
	}
}

// dropSystemCalls makes the denied calls fail with EPERM in every thread of
// this process, for good. One that is to become another program keeps execve.
func dropSystemCalls(keepExec bool) error {
	arch := uint32(unix.AUDIT_ARCH_X86_64)
	if runtime.GOARCH == "arm64" {
		arch = unix.AUDIT_ARCH_AARCH64
	}
	denied := slices.DeleteFunc(deniedCalls(), func(call uint32) bool { return keepExec && call == unix.SYS_EXECVE })
	prog := filterProgram(arch, denied)
	fprog := unix.SockFprog{Len: uint16(len(prog)), Filter: &prog[0]}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("no_new_privs: %w", err)
	}
	// TSYNC carries the filter and no_new_privs to the other threads.
	tid, _, errno := unix.Syscall(
		unix.SYS_SECCOMP,
		unix.SECCOMP_SET_MODE_FILTER,
		unix.SECCOMP_FILTER_FLAG_TSYNC,
		uintptr(unsafe.Pointer(&fprog)),
	)
	runtime.KeepAlive(prog)
	if errno != 0 {
		return fmt.Errorf("seccomp: %w", errno)
	}
	if tid != 0 {
		return fmt.Errorf("seccomp: thread %d could not be synchronised", tid)
	}
	return nil
}

// filterProgram is the BPF program: calls of another architecture's table and
// of x32 fail like the denied ones.
func filterProgram(arch uint32, denied []uint32) []unix.SockFilter {
	const (
		offNr, offArch = 0, 4 // of struct seccomp_data
		x32Bit         = 0x40000000
	)
	stmt := func(code uint16, k uint32) unix.SockFilter { return unix.SockFilter{Code: code, K: k} }
	jump := func(code uint16, k uint32, jt, jf int) unix.SockFilter {
		return unix.SockFilter{Code: code, K: k, Jt: uint8(jt), Jf: uint8(jf)}
	}
	const (
		load = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
		eq   = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
		ge   = unix.BPF_JMP | unix.BPF_JGE | unix.BPF_K
		ret  = unix.BPF_RET | unix.BPF_K
	)
	n := len(denied)
	prog := []unix.SockFilter{
		stmt(load, offArch),
		jump(eq, arch, 0, n+3), // to the refusal
		stmt(load, offNr),
		jump(ge, x32Bit, n+1, 0),
	}
	for i, nr := range denied {
		prog = append(prog, jump(eq, nr, n-i, 0))
	}
	return append(prog,
		stmt(ret, unix.SECCOMP_RET_ALLOW),
		stmt(ret, unix.SECCOMP_RET_ERRNO|uint32(unix.EPERM)))
}
