//go:build unix

// Package childproc runs servers as child processes of tests, benchmarks and development tools.
package childproc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// pollInterval is the pause between two readiness checks.
const pollInterval = 20 * time.Millisecond

// ErrKilled means that a process did not stop in time.
var ErrKilled = errors.New("the process had to be killed")

// Process is a started program. It is safe for concurrent use.
type Process struct {
	cmd    *exec.Cmd
	log    string
	exited chan struct{}
	err    error // set before exited is closed
}

// Start starts cmd, by default with [Attributes] for SIGKILL. Unless log is empty, the output is appended to that file.
func Start(cmd *exec.Cmd, log string) (*Process, error) {
	if log != "" {
		f, err := os.OpenFile(log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
		if err != nil {
			return nil, err
		}
		defer func() { _ = f.Close() }() // the process has its own descriptor
		cmd.Stdout, cmd.Stderr = f, f
	}
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, Attributes(syscall.SIGKILL))
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &Process{cmd: cmd, log: log, exited: make(chan struct{})}
	go func() {
		p.err = cmd.Wait()
		close(p.exited)
	}()
	return p, nil
}

// PID returns the process id.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Exited is closed when the process has exited.
func (p *Process) Exited() <-chan struct{} { return p.exited }

// Wait waits for the exit, and returns the error of [exec.Cmd.Wait].
func (p *Process) Wait() error {
	<-p.exited
	return p.err
}

// Await polls ready. It fails if the process exits, or is not ready in time.
func (p *Process) Await(ctx context.Context, timeout time.Duration, ready func(context.Context) bool) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for !ready(ctx) {
		select {
		case <-p.exited:
			return fmt.Errorf("%s exited during startup (%v)%s", p.cmd.Args[0], p.cmd.ProcessState, p.logTail())
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready: %w%s", p.cmd.Args[0], ctx.Err(), p.logTail())
		case <-time.After(pollInterval):
		}
	}
	return nil
}

// Stop signals the process, and fails unless it exits with 0. After the timeout, or when ctx ends, it kills the process.
func (p *Process) Stop(ctx context.Context, signal os.Signal, timeout time.Duration) error {
	_ = p.cmd.Process.Signal(signal) // it may have exited
	select {
	case <-p.exited:
		if p.err != nil {
			return fmt.Errorf("%w%s", p.err, p.logTail())
		}
		return nil
	case <-ctx.Done():
	case <-time.After(timeout):
	}
	p.Kill()
	return fmt.Errorf("%w%s", ErrKilled, p.logTail())
}

// Kill kills the process and waits for its exit. It accepts nil, and a process that has exited.
func (p *Process) Kill() {
	if p != nil {
		_ = p.cmd.Process.Kill()
		<-p.exited
	}
}

func (p *Process) logTail() string {
	data, err := os.ReadFile(p.log)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("; last lines of %s:\n%s", p.log, data[max(0, len(data)-4096):])
}

// RespondsOK returns a readiness check that expects status 200 from a URL.
func RespondsOK(url string) func(context.Context) bool {
	return func(ctx context.Context) bool {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return false
		}
		req.Close = true
		res, err := (&http.Client{Timeout: 5 * time.Second}).Do(req)
		return err == nil && res.Body.Close() == nil && res.StatusCode == http.StatusOK
	}
}
