//go:build unix

package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/testkit/childproc"
)

const (
	readyTimeout = 60 * time.Second
	// drainTimeout is how long a node may take to give everything away.
	drainTimeout = 40 * time.Second
	// restartAfter is the pause before a crashed node is started again; it
	// doubles while the node crashes again within a minute.
	restartAfter = 5 * time.Second
	restartMost  = time.Minute
)

// node is one node's place; its processes come and go.
type node struct {
	name, data, logPath string
	api, gossip, actors string
	metrics             string
	binary              string
	args, env           []string

	process *childproc.Process // only supervise uses it while that runs
}

func newNode(o options, i int, store string) *node {
	addr := func(first int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(first+i)) }
	name := fmt.Sprintf("n%d", i+1)
	n := &node{
		name:    name,
		data:    filepath.Join(o.dir, name),
		logPath: filepath.Join(o.dir, name+".log"),
		binary:  o.binary,
		api:     addr(o.api),
		gossip:  addr(o.gossip),
		actors:  addr(o.actors),
		metrics: addr(o.metrics),
	}
	n.args = []string{
		"serve",
		"--dev",
		"--node",
		name,
		"--data",
		n.data,
		"--listen",
		n.api,
		"--gossip",
		n.gossip,
		"--actors",
		n.actors,
		"--metrics",
		n.metrics,
		"--join",
		net.JoinHostPort("127.0.0.1", strconv.Itoa(o.gossip)),
	}
	// Not an argument, which everybody on the machine can see.
	n.env = append(os.Environ(), "GRANARY_STORE="+store)
	return n
}

// start runs the program over a fresh log, or goes on with the log of this run.
func (n *node) start() error {
	if n.process == nil {
		_ = os.Remove(n.logPath) // there is none in the first run
	}
	cmd := exec.CommandContext(context.Background(), n.binary, n.args...)
	cmd.Env, cmd.SysProcAttr = n.env, childproc.Attributes(syscall.SIGTERM)
	process, err := childproc.Start(cmd, n.logPath)
	if err != nil {
		return fmt.Errorf("start %s: %w", n.name, err)
	}
	n.process = process
	return nil
}

func (n *node) running() bool {
	select {
	case <-n.process.Exited():
		return false
	default:
		return true
	}
}

// awaitReady waits until the node serves; its error has the end of the log.
func (n *node) awaitReady(ctx context.Context) error {
	return n.process.Await(ctx, readyTimeout, childproc.RespondsOK("http://"+n.api+"/ready"))
}

// supervise starts the node again when it crashes, until ctx ends.
func (n *node) supervise(ctx context.Context, say func(string, ...any)) {
	pause := restartAfter
	for {
		began := time.Now()
		select {
		case <-n.process.Exited():
		case <-ctx.Done():
			return
		}
		err := n.process.Wait()
		if err == nil {
			say("%s exited", n.name)
			return
		}
		if time.Since(began) > time.Minute {
			pause = restartAfter
		}
		say("%s exited (%v); restarting in %v", n.name, err, pause)
		if ctxtime.Sleep(ctx, pause) != nil {
			return
		}
		pause = min(2*pause, restartMost)
		if err := n.start(); err != nil {
			say("%v", err)
			return
		}
		say("%s restarted, pid %d", n.name, n.process.PID())
	}
}

// stop lets the node drain; when that takes too long, or hard ends, it is killed.
func (n *node) stop(hard context.Context) error {
	if !n.running() {
		return nil
	}
	if err := n.process.Stop(hard, syscall.SIGTERM, drainTimeout); err != nil {
		return fmt.Errorf("%s did not shut down cleanly: %w", n.name, err)
	}
	return nil
}
