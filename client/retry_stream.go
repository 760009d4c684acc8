package client

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// maxReplayBytes is how much of an import is kept for a retry. A server refuses one before it reads it, so this only
// has to exceed what the network buffers.
const maxReplayBytes = 32 << 20

// transfers are the streams that a refusal leaves without effect, and that no caller repeats by itself.
var transfers = []string{
	granaryv1connect.ArchiveServiceExportKnowledgeBaseProcedure,
	granaryv1connect.ArchiveServiceExportTenantProcedure,
	granaryv1connect.ArchiveServiceImportKnowledgeBaseProcedure,
	granaryv1connect.ArchiveServiceImportTenantProcedure,
	granaryv1connect.AuditServiceExportAuditProcedure,
	granaryv1connect.DocumentServiceDownloadDocumentProcedure,
	granaryv1connect.FileServiceDownloadFileProcedure,
}

// RetryTransfers is an interceptor that repeats an export, an import of an archive or a download if the server refuses
// it as busy or rate-limited before its first response. It needs the binary encoding. [New] installs it.
func (r Retrier) RetryTransfers(next connect.ClientFunc) connect.ClientFunc {
	if r.Sleep == nil {
		r.Sleep = sleep
	}

	return func(ctx context.Context, spec connect.Spec) (connect.ClientStream, error) {
		if !slices.Contains(transfers, spec.Procedure) {
			return next(ctx, spec)
		}

		t := &transfer{retrier: r, budget: retryBudget}
		t.ctx, t.cancel = context.WithCancel(ctx)
		t.open = func() (connect.ClientStream, error) { return next(t.ctx, spec) }

		var err error
		if t.stream, err = t.open(); err != nil {
			t.cancel()
			return nil, err
		}
		return t, nil
	}
}

// transfer is a stream that starts again after a refusal. Only Close may be called concurrently.
type transfer struct {
	retrier Retrier
	ctx     context.Context
	cancel  context.CancelFunc
	open    func() (connect.ClientStream, error)

	mu     sync.Mutex // between Close and the replacement of stream
	stream connect.ClientStream

	sent      []proto.Message
	sentBytes int
	isAllSent bool
	isFinal   bool // this attempt is the last
	failures  int
	budget    time.Duration

	// The outcome that Send has read, for Receive. An Empty keeps the fields of any message.
	early    *emptypb.Empty
	earlyErr error
}

// SendHeaders implements connect.ClientStream.
func (t *transfer) SendHeaders() error { return t.stream.SendHeaders() }

// Send implements connect.ClientStream.
func (t *transfer) Send(msg any) error {
	t.keep(msg)

	// EOF means that the server has responded before the end of the request.
	err := t.stream.Send(msg)
	for errors.Is(err, io.EOF) && !t.isFinal {
		response := new(emptypb.Empty)
		if outcome := t.stream.Receive(response); !t.awaitRetry(outcome) {
			t.early, t.earlyErr = response, outcome
			break
		}
		err = t.restart()
	}
	return err
}

// CloseSend implements connect.ClientStream.
func (t *transfer) CloseSend() error {
	t.isAllSent = true
	return t.stream.CloseSend()
}

// Receive implements connect.ClientStream.
func (t *transfer) Receive(msg any) error {
	if t.earlyErr != nil {
		return t.earlyErr
	}
	if into, ok := msg.(proto.Message); ok && t.early != nil {
		fields := t.early.ProtoReflect().GetUnknown()
		t.early = nil
		return proto.Unmarshal(fields, into)
	}

	err := t.stream.Receive(msg)
	for t.awaitRetry(err) {
		if err = t.restart(); err == nil || errors.Is(err, io.EOF) {
			err = t.stream.Receive(msg)
		}
	}
	if err != nil {
		t.cancel() // a caller that reads to the end need not call Close
	}
	return err
}

// Close implements connect.ClientStream.
func (t *transfer) Close() error {
	defer t.cancel()

	t.mu.Lock()
	defer t.mu.Unlock()
	return t.stream.Close()
}

// keep copies a request for a retry, because the caller may reuse its buffer.
func (t *transfer) keep(msg any) {
	m, ok := msg.(proto.Message)
	if !ok || t.isFinal || t.sentBytes > maxReplayBytes {
		t.isFinal, t.sent = true, nil
		return
	}

	t.sent = append(t.sent, proto.Clone(m))
	t.sentBytes += proto.Size(m)
}

// awaitRetry waits and returns true if the outcome of a Receive calls for another attempt.
func (t *transfer) awaitRetry(outcome error) bool {
	if outcome != nil && !t.isFinal && connect.CodeOf(outcome) == connect.CodeResourceExhausted {
		delay, isRetryable := t.retrier.Delay(outcome, t.failures)
		if isRetryable && delay <= t.budget && t.retrier.Sleep(t.ctx, delay) == nil {
			t.failures++
			t.budget -= delay
			return true
		}
	}

	t.isFinal, t.sent = true, nil
	return false
}

// restart opens a new stream, and sends it all requests so far.
func (t *transfer) restart() error {
	stream, err := t.open()
	if err != nil {
		return err
	}

	t.mu.Lock()
	_ = t.stream.Close() // it has failed already
	t.stream = stream
	t.mu.Unlock()

	for _, msg := range t.sent {
		if err := stream.Send(msg); err != nil {
			return err
		}
	}
	if t.isAllSent {
		return stream.CloseSend()
	}
	return nil
}
