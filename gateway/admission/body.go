package admission

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/fair"
)

const (
	// freeBytes of a body need no reservation. They cost no more than the request's connection does.
	freeBytes = 32 << 10
	// copies is the memory for a byte of a body: a buffer that doubles, the decoded message, and its stored form.
	copies = 4
	// maxInflation is the highest compression ratio of DEFLATE.
	maxInflation = 1032

	// sendTime is how long a body's announced length stays reserved. After that, the reservation follows the bytes.
	sendTime = 200 * time.Millisecond
	// maxStep is how far such a reservation is ahead of them.
	maxStep = 256 << 10

	// defaultWindow is the largest body that any route reads whole.
	defaultWindow = 32 << 20

	// maxDiscarded bounds what is read of a refused body.
	maxDiscarded = 64 << 20
)

// body is a request's body that reserves memory before it yields bytes. One goroutine at a time reads it.
type body struct {
	controller *Controller
	request    *http.Request // has the original body
	ctx        context.Context
	account    string
	window     int64
	isStream   bool // it may be longer than window

	network network
	source  io.Reader // network, after what has been spooled
	length  int64     // negative if unknown

	isAdmitted, isSpooled bool

	// A message that is compressed as a whole inflates once it is complete, and frames do as they arrive.
	isCompressed, hasCompressedFrames bool

	received int64
	paced    int64 // the value of received when it last waited for the CPU
	refusal  atomic.Pointer[apierror.Error]

	mu       sync.Mutex // the timer and the end of the request run beside a read
	held     *fair.Reservation
	covered  int64 // bytes of the body that held pays for
	needed   int64 // those of them that have been read, or are being read
	timer    *time.Timer
	hasEnded bool
}

func newBody(c *Controller, r *http.Request) *body {
	isEncoded := func(header string) bool {
		value := r.Header.Get(header)
		return value != "" && value != "identity"
	}

	b := &body{
		controller:          c,
		request:             r,
		ctx:                 r.Context(),
		window:              defaultWindow,
		network:             network{request: r},
		length:              r.ContentLength,
		isCompressed:        isEncoded("Content-Encoding"),
		hasCompressedFrames: isEncoded("Grpc-Encoding") || isEncoded("Connect-Content-Encoding"),
	}
	b.source = &b.network
	return b
}

// Read implements io.Reader.
func (b *body) Read(p []byte) (int, error) {
	if refusal := b.refusal.Load(); refusal != nil {
		return 0, refusal
	}

	b.pace()

	step := min(b.received, maxStep)
	if b.received < freeBytes {
		step = freeBytes - b.received
	}
	p = p[:min(int64(len(p)), step)]
	end := b.received + int64(len(p))

	// Compressed frames need memory from the first byte on. Only calls with an account are known to be half-duplex:
	// a client of gRPC reflection sends no more until it gets a response.
	needsMemory := lengthUpTo(b.length, end) > freeBytes || b.hasCompressedFrames && b.account != ""
	if needsMemory && !b.isAdmitted {
		b.admit()
	}
	if err := b.network.failure(); err != nil { // what has been spooled is of no use then
		return 0, err
	}
	if err := b.cover(lengthUpTo(b.length, end)); err != nil {
		return 0, err
	}

	n, err := b.source.Read(p)
	b.received += int64(n)

	if b.hasCompressedFrames || b.isCompressed && errors.Is(err, io.EOF) {
		if err := b.cover(b.received * maxInflation); err != nil {
			return 0, err
		}
	}
	return n, err
}

// Close implements io.Closer.
func (b *body) Close() error { return b.request.Body.Close() }

// admit returns when the body may take memory: at once if few others are arriving, and otherwise once it has been
// spooled, or others have made room.
func (b *body) admit() {
	b.isAdmitted = true
	if b.account == "" {
		b.account = b.controller.identify(b.request)
	}
	if b.account == "" {
		return
	}
	b.network.allowUploadTime()

	limit := b.window
	if b.isStream {
		limit = maxSpooledStream
	}
	b.spoolUntil(limit, b.tryClaim)
}

// tryClaim counts the body among those that are read straight from the network, if there is room.
func (b *body) tryClaim() bool {
	unclaimed, claim := &b.controller.unclaimed, copies*b.mostBytes()
	for {
		left := unclaimed.Load()
		if left < claim {
			return false
		}

		if unclaimed.CompareAndSwap(left, left-claim) {
			context.AfterFunc(b.request.Context(), func() { unclaimed.Add(claim) })
			return true
		}
	}
}

// mostBytes returns the most that the handler can keep of the body.
func (b *body) mostBytes() int64 {
	most := lengthUpTo(b.length, b.window)
	if b.isCompressed || b.hasCompressedFrames {
		return min(most*maxInflation, b.window)
	}
	return most
}

// cover makes sure that the memory for so many bytes of the body is reserved.
func (b *body) cover(bytes int64) error {
	bytes = min(bytes, b.window)
	if bytes <= freeBytes {
		return nil
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	b.needed = max(b.needed, bytes)
	switch {
	case b.hasEnded:
		return http.ErrBodyReadAfterClose
	case bytes <= b.covered:
		return nil
	case b.held != nil:
		return b.grow(bytes)
	}

	b.held = b.open()
	if b.length < 0 {
		return b.grow(bytes)
	}

	// Reserving all at once keeps a burst of fast senders from filling the budget with halves of bodies.
	if err := b.grow(max(bytes, lengthUpTo(b.length, b.window))); err != nil {
		return err
	}
	if !b.network.hasEnded() {
		b.timer = time.AfterFunc(sendTime, b.releaseUnsent)
	}
	return nil
}

func (b *body) open() *fair.Reservation {
	if b.account == "" && !b.isAdmitted {
		b.account = b.controller.identify(b.request)
	}
	if b.account == "" {
		return b.controller.anonymous.Open("")
	}
	return b.controller.bodies.Open(b.account)
}

// grow enlarges the reservation, or refuses the request. The caller holds mu.
func (b *body) grow(bytes int64) error {
	most, limit := b.mostBytes(), maxBodyWait
	if b.isSpooled || b.covered > 0 {
		limit = maxLongWait
	}

	if !b.held.TryGrow(copies*bytes, copies*most) {
		grow := func(ctx context.Context) error { return b.held.Grow(ctx, copies*bytes, copies*most) }
		if err := b.controller.await(b.ctx, b.account, b.request, limit, grow); err != nil {
			b.refuse(err)
			return err
		}
		rpc.ConnectionOf(b.ctx).Reading() // the wait was not the client's delay
	}

	b.covered = bytes
	return nil
}

func (b *body) refuse(err error) {
	refusal, ok := errors.AsType[*apierror.Error](err)
	if !ok {
		return
	}
	b.refusal.Store(refusal)

	// Many clients of HTTP/1 read the response only after they have sent everything, and would see a broken pipe.
	if b.request.ProtoMajor == 1 {
		_, _ = io.CopyN(io.Discard, b.request.Body, maxDiscarded) // the connection's deadline bounds it
	}
}

func (b *body) releaseUnsent() {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.covered = min(b.covered, b.needed)
	b.held.Shrink(copies * b.covered)
}

func (b *body) end() {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.hasEnded = true
	b.held.Release()
	if b.timer != nil {
		b.timer.Stop()
	}
}
