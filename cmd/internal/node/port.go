package node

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

// tryPorts opens and closes the ports between nodes. They are bound much later, and a conflict should be found
// before anything is written.
func (n *Node) tryPorts(ctx context.Context) error {
	if !n.cfg.isCluster() {
		return nil
	}
	// A child that is forked meanwhile would keep the port bound until it execs.
	if runtime.GOOS == "linux" {
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
	}
	for _, addr := range []string{n.cfg.Cluster.Actors, n.cfg.Cluster.Gossip} {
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

// explainPort rewrites an "address in use" error to name the process that has the port, and the flag that
// selects another.
func (c *Completed) explainPort(err error) error {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Addr == nil || !errors.Is(err, syscall.EADDRINUSE) {
		return err
	}
	taken, parseErr := netip.ParseAddrPort(op.Addr.String())
	if parseErr != nil {
		return err
	}
	how := "choose another port"
	for flag, addr := range map[string]string{"--listen": c.Listen, "--metrics": c.Metrics.Listen,
		"--actors": c.Cluster.Actors, "--gossip": c.Cluster.Gossip} {
		if a, err := net.ResolveTCPAddr("tcp", addr); err == nil && a.String() == taken.String() {
			how += fmt.Sprintf(", for example %s %s", flag, netip.AddrPortFrom(taken.Addr(), taken.Port()+1))
		}
	}
	return fmt.Errorf(
		"%s is in use by %s: stop it, or %s",
		taken,
		cmp.Or(listeningProcess(taken), "another process"),
		how,
	)
}
