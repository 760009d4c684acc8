package kube

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"
)

// waitTimeout is the timeout for starting a program, and for Await. They take seconds, or longer on a busy machine.
const waitTimeout = 2 * time.Minute

// process is a running program of the control plane.
type process struct {
	name  string
	cmd   *exec.Cmd
	ended chan struct{}
	log   tail
}

// startProcess starts a program. It inherits no environment, so that it cannot pick up the machine's own cluster
// configuration.
func startProcess(name, path, dir string, args ...string) (*process, error) {
	p := &process{name: name, ended: make(chan struct{})}
	p.cmd = &exec.Cmd{
		Path:        path,
		Args:        append([]string{name}, args...),
		Dir:         dir,
		Env:         []string{"HOME=" + dir, "TMPDIR=" + dir, "LC_ALL=C", "GOMAXPROCS=2"},
		Stdout:      &p.log,
		Stderr:      &p.log,
		SysProcAttr: attributes(),
		WaitDelay:   10 * time.Second,
	}
	if err := p.cmd.Start(); err != nil {
		return nil, fmt.Errorf("kube: %s: %w", name, err)
	}
	go func() {
		_ = p.cmd.Wait() // its log shows why it exited
		close(p.ended)
	}()
	return p, nil
}

// await polls until ok returns true, and fails if the program exits first.
func (p *process) await(ctx context.Context, ok func(context.Context) bool) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	for !ok(ctx) {
		select {
		case <-p.ended:
			return fmt.Errorf("kube: %s ended at its start: %s", p.name, p.log.String())
		case <-ctx.Done():
			return fmt.Errorf("kube: %s did not start: %w: %s", p.name, ctx.Err(), p.log.String())
		case <-time.After(50 * time.Millisecond):
		}
	}
	return nil
}

// kill sends SIGKILL and waits for the exit.
func (p *process) kill() error {
	err := p.cmd.Process.Kill()
	<-p.ended
	if errors.Is(err, os.ErrProcessDone) {
		return nil
	}
	return err
}

// tail keeps the last 16 KiB of a program's output.
type tail struct {
	mu   sync.Mutex
	kept []byte
}

// Write implements io.Writer.
func (l *tail) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.kept = append(l.kept, p...)
	if over := len(l.kept) - 16<<10; over > 0 {
		l.kept = bytes.Clone(l.kept[over:])
	}
	return len(p), nil
}

// String implements fmt.Stringer.
func (l *tail) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.TrimSpace(string(l.kept))
}

// freePorts returns n distinct free loopback ports.
func freePorts(ctx context.Context, n int) ([]int, error) {
	ports := make([]int, n)
	for i := range ports {
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			return nil, fmt.Errorf("kube: free port: %w", err)
		}
		defer func() { _ = l.Close() }()
		ports[i] = l.Addr().(*net.TCPAddr).Port
	}
	return ports, nil
}
