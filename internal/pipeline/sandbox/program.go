package sandbox

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"time"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/pipeline/parse"
)

// Program is a run of a program that reads what strangers wrote.
type Program struct {
	Args    []string // the first is its path
	Env     []string // beside that of a worker
	Input   []byte
	CPUTime time.Duration // it may take thrice as long by the clock
	Output  int           // most bytes

	// SignalStatus is the exit status of a program that catches signals, after it has got one; 0: there is none.
	SignalStatus int

	// Stdin replaces Input, and Stdout replaces the result of Run and its limit, for data that does not fit in memory.
	Stdin  io.Reader
	Stdout io.Writer
}

// ErrProgramFailed is wrapped by the error of a program that has ended by itself, and not well.
var ErrProgramFailed = errors.New("the program failed")

// Run runs a program with the memory of a worker and without the network, and returns what it
// writes. It takes no worker's place: it is for a job that has one, and waits.
func (p *Pool) Run(ctx context.Context, program Program) ([]byte, error) {
	if err := p.enter(); err != nil {
		return nil, err
	}
	defer p.users.Done()
	run, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()
	cfg := p.cfg
	cfg.CPUTime, cfg.WallTime = program.CPUTime, 3*program.CPUTime
	out := &cappedBuffer{most: program.Output}
	w, err := p.startProgram(run, program, out)
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", program.Args[0], err)
	}
	stop, judged := make(chan struct{}), make(chan verdict, 1)
	go func() { judged <- w.watch(run, cfg, p.limit, &grace{}, stop) }()
	err = w.cmd.Wait()
	close(stop)
	switch v := <-judged; {
	case out.over:
		return nil, parseError(parse.ReasonTextTooLarge, "the image contains too much text", false, err)
	case err == nil:
		return out.data, nil
	case p.ctx.Err() != nil:
		return nil, ErrClosed
	case ctx.Err() != nil:
		return nil, fmt.Errorf("run %s: %w", program.Args[0], ctx.Err())
	case v == verdictMemory:
		return nil, outOfMemory(cfg, err)
	case v != verdictNone:
		return nil, parseError(parse.ReasonTimeout, fmt.Sprintf("OCR of an image took more than %v",
			program.CPUTime), v == verdictWall, err)
	case wasTerminated(w.cmd.ProcessState),
		program.SignalStatus != 0 && w.cmd.ProcessState.ExitCode() == program.SignalStatus:
		return nil, interrupted(w.cmd.ProcessState)
	}
	return nil, fmt.Errorf("%w: %w: %s", ErrProgramFailed, err, clip.Bytes(w.stderr.take(), maxMessage))
}

// startProgram starts a worker that confines itself and becomes the program.
func (p *Pool) startProgram(ctx context.Context, program Program, out io.Writer) (*process, error) {
	args := program.Args
	var greeting bytes.Buffer
	if confinesPrograms {
		args = p.cfg.Command
		h := hello{
			MemoryBytes: p.cfg.MemoryBytes,
			CPUSeconds:  uint64(program.CPUTime/time.Second) + 10,
			Program:     program.Args,
		}
		if err := writeJSON(&greeting, h); err != nil {
			return nil, err
		}
	}
	w := &process{cmd: exec.CommandContext(ctx, args[0], args[1:]...), stderr: &headBuffer{}}
	w.cmd.Env = append(workerEnv(), program.Env...)
	w.cmd.SysProcAttr, w.cmd.WaitDelay = workerAttr(), 5*time.Second
	w.cmd.Stdin = io.MultiReader(&greeting, cmp.Or[io.Reader](program.Stdin, bytes.NewReader(program.Input)))
	w.cmd.Stdout = cmp.Or(program.Stdout, out)
	w.cmd.Stderr = w.stderr
	return w, p.spawner.start(w.cmd)
}

// cappedBuffer refuses what is more than it may hold.
type cappedBuffer struct {
	data []byte
	most int
	over bool
}

// Write implements io.Writer.
func (c *cappedBuffer) Write(b []byte) (int, error) {
	if c.over = len(c.data)+len(b) > c.most; c.over {
		return 0, io.ErrShortWrite
	}
	c.data = append(c.data, b...)
	return len(b), nil
}
