// Package lifecycle lets the parts of a node wait for the database when they start, and stops them in reverse order.
package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// Parts is what a node has started. The zero value is empty. Parts are added by one goroutine, before any is stopped.
type Parts struct {
	list []part // in the order of their start

	stop    sync.Once
	stopErr error
}

type part struct {
	name string
	stop func(context.Context) error
}

// Push registers how to stop a part that has just started.
func (p *Parts) Push(name string, stop func(context.Context) error) {
	p.list = append(p.list, part{name: name, stop: stop})
}

// Spawn starts a goroutine as a part. Stopping cancels its context and waits for it.
func (p *Parts) Spawn(name string, run func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})

	go func() {
		defer close(done)
		run(ctx)
	}()

	p.Push(name, func(context.Context) error {
		cancel()
		<-done
		return nil
	})
}

// Ping checks a service without delaying the start, and logs a warning if it is unavailable.
func (p *Parts) Ping(name string, ping func(context.Context) error, log *slog.Logger, warning string) {
	p.Spawn(name, func(ctx context.Context) {
		if err := ping(ctx); err != nil && ctx.Err() == nil {
			log.Warn(warning, "error", err)
		}
	})
}

// Stop stops all parts. It is idempotent, and does nothing after Abandon.
func (p *Parts) Stop(ctx context.Context) error {
	p.stop.Do(func() {
		// A part that fails to stop must not keep the others running.
		var errs []error
		for _, part := range slices.Backward(p.list) {
			if err := part.stop(ctx); err != nil {
				errs = append(errs, fmt.Errorf("stop %s: %w", part.name, err))
			}
		}
		p.stopErr = errors.Join(errs...)
	})
	return p.stopErr
}

// Abandon is Stop for parts that cannot save their state anymore. Each has a short timeout, and failures are expected.
func (p *Parts) Abandon(ctx context.Context, timeout time.Duration, log *slog.Logger) {
	p.stop.Do(func() {
		for _, part := range slices.Backward(p.list) {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
			if err := part.stop(ctx); err != nil {
				log.Debug("a part did not stop cleanly", "part", part.name, "error", err)
			}
			cancel()
		}
	})
}
