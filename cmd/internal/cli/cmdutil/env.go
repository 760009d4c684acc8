package cmdutil

import (
	"context"
	"errors"
	"io"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"granary.dev/granary/internal/ctxtime"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Defaults of --server and --data, and the token files in the data directory.
const (
	DefaultServer  = "http://127.0.0.1:8080"
	DefaultDataDir = "./data"
	// DevTokenFile is the file below the data directory that holds the token of
	// a server started with --dev.
	DevTokenFile = "dev-token"
	// DevOperatorTokenFile holds the operator token of that server.
	DevOperatorTokenFile = "dev-operator-token"
)

// Env is the process environment of the command line, which tests replace. Nil fields default to the behavior of
// a process without a terminal.
type Env struct {
	Stdin  io.Reader
	Stdout io.Writer
	Stderr io.Writer
	// Getenv reads an environment variable.
	Getenv func(string) string
	// IsTerminal reports whether a stream, one of the three above, is a terminal.
	IsTerminal func(stream any) bool
	// IsScripted reports whether another program runs the command, even if it does so in a terminal.
	IsScripted func() bool
	// Width is the number of columns of the terminal.
	Width func() int
	// BuildInfo is debug.ReadBuildInfo.
	BuildInfo func() (*debug.BuildInfo, bool)
	// ConfigDir returns the user's configuration directory, where logins are saved.
	ConfigDir func() (string, error)
	// ReadHidden reads a line from the terminal without echo.
	ReadHidden func(ctx context.Context) (string, error)
	// Sleep waits for d, or fails when ctx ends first.
	Sleep func(ctx context.Context, d time.Duration) error
	// ExtraCommands are added to the root command, for example serve.
	ExtraCommands []*cobra.Command
	// CheckConfig checks a server's configuration file, and returns the files of its support bundle by name.
	// data and dev are as the flags of "granary serve".
	CheckConfig func(ctx context.Context, file, data string, dev bool) ([]*granaryv1.Finding, map[string][]byte)
	// ReadServerConfig reads what the backup commands need from a server's configuration file.
	ReadServerConfig func(file string) (ServerConfig, error)

	CompletionTimeout time.Duration // overrides the default, for tests
}

// OSEnv is the Env of this process.
func OSEnv() Env {
	return Env{
		Stdin:  os.Stdin,
		Stdout: os.Stdout,
		Stderr: os.Stderr,
		Getenv: os.Getenv,
		IsTerminal: func(stream any) bool {
			f, ok := stream.(*os.File)
			return ok && term.IsTerminal(int(f.Fd()))
		},
		Width: func() int {
			width, _, err := term.GetSize(int(os.Stdout.Fd()))
			if err != nil {
				return 0
			}
			return width
		},
		IsScripted: func() bool { return isScripted(os.Getpid(), findProcess) },
		ConfigDir:  os.UserConfigDir,
		ReadHidden: readHidden,
	}
}

// readHidden reads from the terminal with echo off. It restores the terminal even if it is interrupted.
func readHidden(ctx context.Context) (string, error) {
	fd := int(os.Stdin.Fd())
	before, err := term.GetState(fd)
	if err != nil {
		return "", err
	}
	text, err := Interruptible(ctx, func() ([]byte, error) { return term.ReadPassword(fd) })
	return string(text), errors.Join(err, term.Restore(fd, before))
}

// withDefaults fills in the fields that are nil.
func (e Env) withDefaults() Env {
	if e.Stdin == nil {
		e.Stdin = strings.NewReader("")
	}
	if e.Stdout == nil {
		e.Stdout = io.Discard
	}
	if e.Stderr == nil {
		e.Stderr = io.Discard
	}
	if e.Getenv == nil {
		e.Getenv = func(string) string { return "" }
	}
	if e.IsTerminal == nil {
		e.IsTerminal = func(any) bool { return false }
	}
	if e.IsScripted == nil {
		e.IsScripted = func() bool { return false }
	}
	if e.Width == nil {
		e.Width = func() int { return 0 }
	}
	if e.BuildInfo == nil {
		e.BuildInfo = debug.ReadBuildInfo
	}
	if e.ConfigDir == nil {
		e.ConfigDir = func() (string, error) { return "", ErrNoConfig }
	}
	if e.ReadHidden == nil {
		e.ReadHidden = func(context.Context) (string, error) { return "", errors.New("no terminal is available") }
	}
	if e.Sleep == nil {
		e.Sleep = ctxtime.Sleep
	}
	return e
}

// ErrNoConfig means that logins cannot be saved.
var ErrNoConfig = errors.New("cannot find the user configuration directory: $HOME is not set")

// Interruptible runs a blocking read of standard input, and returns early if ctx is canceled. Such a read cannot
// be aborted, so its goroutine is abandoned in a process that is about to exit.
func Interruptible[T any](ctx context.Context, read func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		value, err := read()
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var zero T
		return zero, ctx.Err()
	}
}
