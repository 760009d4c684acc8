// Package ports finds out whether a TCP port is in use, and by which process.
package ports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"syscall"
)

// Try opens and closes each address, and returns the first error.
func Try(ctx context.Context, addresses ...string) error {
	// A child that is forked meanwhile would keep the port bound until it execs.
	if runtime.GOOS == "linux" {
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
	}

	for _, addr := range addresses {
		l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", addr)
		if err != nil {
			return err
		}
		if err := l.Close(); err != nil {
			return err
		}
	}
	return nil
}

// Explain rewrites an "address in use" error to name the process that has the port, and the flag that selects another.
// It returns other errors unchanged.
func Explain(err error, addressByFlag map[string]string) error {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Addr == nil || !errors.Is(err, syscall.EADDRINUSE) {
		return err
	}
	taken, parseErr := netip.ParseAddrPort(op.Addr.String())
	if parseErr != nil {
		return err
	}

	// A flag may have a host name, whereas the error has an IP address.
	how := "choose another port"
	for flag, addr := range addressByFlag {
		if a, err := net.ResolveTCPAddr("tcp", addr); err == nil && a.String() == taken.String() {
			how += fmt.Sprintf(", for example %s %s", flag, netip.AddrPortFrom(taken.Addr(), taken.Port()+1))
		}
	}

	process := cmp.Or(ListeningProcess(taken), "another process")
	return fmt.Errorf("%s is in use by %s: stop it, or %s", taken, process, how)
}
