package cmdutil

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"connectrpc.com/connect/v2"
	"github.com/spf13/cobra"

	"granary.dev/granary/internal/domain/apierror"
)

// ErrNotWidened ends a command whose user does not want to widen access.
var ErrNotWidened = &Failure{Message: "not confirmed, access was not widened"}

// Consent asks the user before a typed command widens access. The server decides what does: it refuses such
// calls until the user has agreed. One answer holds for the rest of the command. It is safe for concurrent use.
type Consent struct {
	// Pause stops other output during the question. It may be nil.
	Pause func() (resume func())
	// Hint is shown before the question.
	Hint string

	app        *App
	isRequired atomic.Bool
	isDeclined atomic.Bool
	asking     sync.Mutex
}

// AddWideningFlag adds --yes to a command that can widen access.
func (a *App) AddWideningFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&a.Flags.widen, "yes", "y", false, "do not ask before access is widened")
}

func (a *App) newConsent() *Consent {
	c := &Consent{app: a}
	c.isRequired.Store(a.IsTyped() && !a.Flags.widen)
	return c
}

// Give lets the command's further calls widen access.
func (c *Consent) Give() { c.isRequired.Store(false) }

// intercept is a [connect.ClientInterceptor].
func (c *Consent) intercept(next connect.ClientFunc) connect.ClientFunc {
	return func(ctx context.Context, spec connect.Spec) (connect.ClientStream, error) {
		if info, ok := connect.CallInfoForClientContext(ctx); ok && c.isRequired.Load() {
			info.RequestHeader().Set("Granary-Widening", "refuse")
		}
		return next(ctx, spec)
	}
}

// run makes a call, and makes it again if it widens access and the user agrees. c may be nil.
func (c *Consent) run(ctx context.Context, call func() error) error {
	if c == nil {
		return call()
	}
	if c.isDeclined.Load() {
		return ErrNotWidened
	}

	err := call()
	refusal, ok := errors.AsType[*connect.Error](err)
	if !ok || ReasonOf(err) != apierror.ReasonAccessWidening {
		return err
	}

	if err := c.ask(ctx, refusal.Message()); err != nil {
		return err
	}
	return call()
}

func (c *Consent) ask(ctx context.Context, warning string) error {
	c.asking.Lock()
	defer c.asking.Unlock()

	// A concurrent call may have asked meanwhile.
	switch {
	case c.isDeclined.Load():
		return ErrNotWidened
	case !c.isRequired.Load():
		return nil
	case c.Pause != nil:
		defer c.Pause()()
	}

	_, _ = fmt.Fprint(c.app.Env.Stderr, "\r\x1b[K") // a progress bar
	c.app.Warnings.Printf("%s", warning)
	if c.Hint != "" {
		_, _ = fmt.Fprintln(c.app.Env.Stderr, c.Hint)
	}

	yes, err := c.app.Prompt(ctx, "Let this command widen access?")
	if err != nil {
		return err
	}
	if !yes {
		c.isDeclined.Store(true)
		return ErrNotWidened
	}

	c.Give()
	return nil
}
