package sandbox

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"granary.dev/granary/internal/pipeline/parse"
)

// ErrInterrupted is wrapped by the error of a process that was ended from outside, for example by a service manager that
// signals all processes of the server. That says nothing about its input, so the error is retryable.
var ErrInterrupted = errors.New("the process was ended by a signal")

func interrupted(state *os.ProcessState) error {
	return parseError(
		parse.ReasonCrashed,
		"processing was interrupted by a signal",
		true,
		fmt.Errorf("%w (%v)", ErrInterrupted, state),
	)
}

// wasTerminated reports whether a signal has ended a process, other than one for its own fault such as SIGSEGV.
func wasTerminated(state *os.ProcessState) bool {
	if state == nil {
		return false
	}
	status, ok := state.Sys().(syscall.WaitStatus)
	if !ok || !status.Signaled() {
		return false
	}

	signal := status.Signal()
	return signal == syscall.SIGTERM || signal == syscall.SIGINT || signal == syscall.SIGHUP ||
		signal == syscall.SIGKILL
}

// wasInterrupted reports whether a stopped worker had been ended from outside. Stopping kills it too, so its pipes
// must have broken before.
func (p *process) wasInterrupted(broken error) bool {
	wasGone := errors.Is(broken, io.EOF) || errors.Is(broken, io.ErrUnexpectedEOF) || errors.Is(broken, syscall.EPIPE)
	return wasGone && wasTerminated(p.cmd.ProcessState)
}
