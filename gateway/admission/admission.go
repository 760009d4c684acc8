// Package admission bounds the memory of the requests in flight on a gateway. A request reserves memory before its
// body is read, waits in a fair queue if there is none, and is refused with BUSY if that takes too long.
//
// Invariants:
//   - Every route passes [Controller.Handler], so no handler can read a large body without a reservation.
//   - A small request, such as a search, never waits.
//   - A slow sender holds memory only in proportion to what it has sent.
//   - Bodies that are still arriving take only a part of the memory. Further ones arrive in a [Spool], so that no
//     request waits for another one's network.
//   - A request is refused before its handler has its complete input, so it can always be repeated.
package admission

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/fair"
)

const (
	// maxBodyWait leaves a call most of its default deadline.
	maxBodyWait = 10 * time.Second
	// maxLongWait is for what is costly to repeat: a stream, or a body that has been sent. Proxies commonly give up
	// after a minute.
	maxLongWait = 50 * time.Second
	retryAfter  = 2 * time.Second

	// waitingBytes bounds what waiting requests take: waiterBytes each, or the body that HTTP/2 receives ahead.
	waitingBytes = 96 << 20
	waiterBytes  = 128 << 10

	// StreamWindow is HTTP/2's flow control window for one request.
	StreamWindow = 1 << 20
	// ConnectionWindow is that for a connection. If the unread bodies of waiting requests could fill it, they would
	// stall the requests that they wait for.
	ConnectionWindow = waitingBytes + 4*StreamWindow
)

// Controller has the budgets of a gateway. It is safe for concurrent use.
type Controller struct {
	// A request may hold one budget while it waits for another, and streams last for hours, so they are separate.
	bodies    *fair.Budget
	anonymous *fair.Budget // bodies without a valid credential
	streams   *fair.Budget
	waiting   *fair.Budget

	// unclaimed is how much of bodies may still be promised to those that are read straight from the network.
	unclaimed atomic.Int64
	spool     Spool
	spooled   *fair.Budget

	gate     *fair.Gate
	identify func(*http.Request) string
}

// New returns a controller that gives bodies the given bytes, and streams half as many. identify returns the account
// of a request whose body is read before [Expect], or "" if it has no valid credential. spool may be nil.
func New(bytes int64, spool Spool, gate *fair.Gate, identify func(*http.Request) string) *Controller {
	c := &Controller{
		bodies:    fair.NewBudget(bytes),
		anonymous: fair.NewBudget(bytes / 8),
		streams:   fair.NewBudget(bytes / 2),
		waiting:   fair.NewBudget(waitingBytes),
		spool:     spool,
		spooled:   fair.NewBudget(spoolBytes),
		gate:      gate,
		identify:  identify,
	}

	// A tenant can hold seven eighths of a budget, and one request half of it. So any body fits beside these.
	c.unclaimed.Store(bytes * 3 / 8)
	return c
}

// Usage returns the bytes that are reserved, and the number of requests that wait for more.
func (c *Controller) Usage() (bytes int64, waiting int) {
	for _, budget := range []*fair.Budget{c.bodies, c.anonymous, c.streams} {
		b, w := budget.Usage()
		bytes += b
		waiting += w
	}
	return bytes, waiting
}

type bodyKey struct{}

// Handler meters the bodies of requests. Their memory stays reserved until next returns.
func (c *Controller) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b := newBody(c, r)
		defer b.end()

		r = r.WithContext(context.WithValue(r.Context(), bodyKey{}, b))
		r.Body = b
		next.ServeHTTP(w, r)
	})
}

// Expect names the account of a request, and the size limit of its body. It must precede the first read. With an empty
// account, the controller identifies the caller.
func Expect(ctx context.Context, account string, limit int64) {
	if b, ok := ctx.Value(bodyKey{}).(*body); ok {
		b.ctx, b.account, b.window = ctx, account, limit
	}
}

// ExpectStream is [Expect] for a body of any length, of which the handler keeps window bytes at a time.
func ExpectStream(ctx context.Context, account string, window int64) {
	if b, ok := ctx.Value(bodyKey{}).(*body); ok {
		Expect(ctx, account, window)
		b.isStream = true
	}
}

// Shrink frees the memory of a body that has been read, except for the bytes of it that its handler still keeps.
func Shrink(ctx context.Context, bytes int64) {
	b, ok := ctx.Value(bodyKey{}).(*body)
	if !ok {
		return
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if bytes < b.covered {
		b.covered = bytes
		b.held.Shrink(copies * bytes)
	}
}

// MayBeLarge reports whether the body of a request may be large enough to need a reservation.
func MayBeLarge(ctx context.Context) bool {
	b, ok := ctx.Value(bodyKey{}).(*body)
	return ok && (b.request.ContentLength < 0 || b.request.ContentLength > freeBytes)
}

// Refusal returns the error with which a request's body was refused, or nil. Handlers see only a read that failed.
func Refusal(ctx context.Context) *apierror.Error {
	if b, ok := ctx.Value(bodyKey{}).(*body); ok {
		return b.refusal.Load()
	}
	return nil
}

// Reserve waits for the working memory of a stream, such as an export or an answer.
func Reserve(ctx context.Context, account string, bytes int64) (release func(), err error) {
	b, ok := ctx.Value(bodyKey{}).(*body)
	if !ok {
		return func() {}, nil
	}

	held := b.controller.streams.Open(account)
	if held.TryGrow(bytes, bytes) {
		return held.Release, nil
	}

	grow := func(ctx context.Context) error { return held.Grow(ctx, bytes, bytes) }
	if err := b.controller.await(ctx, account, b.request, maxLongWait, grow); err != nil {
		return nil, err
	}
	return held.Release, nil
}

// ReserveBeforeBody is [Reserve] for a stream that has yet to read its body, such as an import. The start of the body
// keeps arriving meanwhile. It must follow [Expect].
func ReserveBeforeBody(ctx context.Context, account string, bytes int64) (release func(), err error) {
	if b, ok := ctx.Value(bodyKey{}).(*body); ok && MayBeLarge(ctx) {
		held := b.controller.streams.Open(account)
		if b.spoolUntil(maxSpooledImport, func() bool { return held.TryGrow(bytes, bytes) }) {
			return held.Release, nil
		}
	}
	return Reserve(ctx, account, bytes)
}

// await runs grow for a limited time, unless too many requests wait already. Its error is BUSY, or that of ctx.
func (c *Controller) await(
	ctx context.Context,
	account string,
	r *http.Request,
	limit time.Duration,
	grow func(context.Context) error,
) error {
	release, ok := c.takePlace(account, r)
	if !ok {
		return busyError()
	}
	defer release()

	// Clients retry a refusal, but not a deadline that has passed.
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	wait, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	switch {
	case grow(wait) == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return busyError()
}

// TakePlace counts a request among those that wait, unless there are too many of them, or of its account.
func TakePlace(ctx context.Context, account string) (release func(), ok bool) {
	b, ok := ctx.Value(bodyKey{}).(*body)
	if !ok {
		return nil, false
	}
	return b.controller.takePlace(account, b.request)
}

func (c *Controller) takePlace(account string, r *http.Request) (release func(), ok bool) {
	size := int64(waiterBytes)
	if r.ProtoMajor > 1 {
		size = max(size, lengthUpTo(r.ContentLength, StreamWindow))
	}

	place := c.waiting.Open(account)
	if !place.TryGrow(size, size) {
		place.Release()
		return nil, false
	}
	return place.Release, true
}

func busyError() *apierror.Error {
	return apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonBusy,
		"The server has no memory free for this request. Retry after the stated delay, or send fewer at once.").
		With("queue", "memory").After(backoff.EqualJitter(retryAfter))
}

// lengthUpTo returns the length of a body, or limit if it is larger or unknown.
func lengthUpTo(length, limit int64) int64 {
	if length < 0 {
		return limit
	}
	return min(length, limit)
}
