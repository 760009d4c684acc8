package llm

import (
	"context"
	"sync"
	"time"

	"granary.dev/granary/internal/ctxtime"
)

// heartbeatInterval is well below the idle timeouts of proxies, which begin at 30 seconds.
const heartbeatInterval = 10 * time.Second

type heartbeatKey struct{}

// WithHeartbeat makes the calls of a context run beat at intervals. It runs on another goroutine, but only while the
// caller waits for the model, so that nothing but its [Output] is concurrent with it.
func WithHeartbeat(ctx context.Context, beat func()) context.Context {
	return context.WithValue(ctx, heartbeatKey{}, beat)
}

// StartHeartbeat starts that of ctx, if it has one. stop returns when it has ended.
func StartHeartbeat(ctx context.Context) (stop func()) {
	beat, ok := ctx.Value(heartbeatKey{}).(func())
	if !ok {
		return func() {}
	}

	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for ctxtime.Sleep(ctx, heartbeatInterval) == nil {
			beat()
		}
	})

	return func() {
		cancel()
		running.Wait()
	}
}
