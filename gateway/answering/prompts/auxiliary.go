package prompts

import (
	"context"
	"errors"
	"sync"
	"time"

	"granary.dev/granary/internal/llm"
)

// auxiliaryCall is a kind of call that an answer can do without.
type auxiliaryCall struct {
	timeout   time.Duration
	minTokens int // see [llm.Request.MinTokens]
	streak    *slowStreak
	// hasSubstitute says that rules do nearly as well, so that it is not worth waiting for any model in vain.
	hasSubstitute bool
}

// The output that auxiliary calls need at least. It leaves room for brief reasoning.
const (
	minRewriteTokens = 512
	minSQLTokens     = 1024
)

func (w *Writer) rewriteCall() auxiliaryCall {
	return auxiliaryCall{
		timeout:       w.config.RewriteTimeout,
		minTokens:     minRewriteTokens,
		streak:        &w.slowRewrites,
		hasSubstitute: true,
	}
}

// rephraseCall gets more time than a rewrite, because it delays no complete answer.
func (w *Writer) rephraseCall() auxiliaryCall {
	const rewrites = 4
	return auxiliaryCall{timeout: rewrites * w.config.RewriteTimeout, streak: &w.slowRephrasings}
}

// sqlCall gets the time of an answer, which is incomplete without it.
func (w *Writer) sqlCall() auxiliaryCall {
	return auxiliaryCall{timeout: w.config.Timeout, minTokens: minSQLTokens, streak: &w.slowSQL}
}

// askBriefly calls the model without retries, and returns what it wrote, also before an error.
func (w *Writer) askBriefly(
	parent context.Context,
	call auxiliaryCall,
	messages []llm.Message,
	used *llm.Usage,
) (reply string, truncated bool, err error) {
	if call.streak.paused() {
		return "", false, errPaused
	}
	ctx, cancel := context.WithTimeout(parent, call.timeout)
	defer cancel()

	began := time.Now()
	got, err := w.model.Complete(ctx, llm.Request{
		Messages:  messages,
		MinTokens: call.minTokens,
		Usage:     used,
		Auxiliary: true,
		Once:      true,
	})

	timedOut := errors.Is(err, context.DeadlineExceeded)
	switch {
	case parent.Err() != nil, got.Truncated && used != nil && !used.Allows(call.minTokens):
		// One caller's deadline or budget says nothing about the model, which other tenants share.
	case timedOut && w.model.IsLocal():
		// A local server goes on reading an abandoned prompt, and the answer waits behind it.
		call.streak.add(time.Since(began))
	case call.hasSubstitute && (timedOut || got.Truncated):
		call.streak.add(0)
	default:
		call.streak.reset()
	}
	return got.Text, got.Truncated, err
}

// A kind of call pauses after maxSlowCalls in a row, or once they have blocked a local model for maxWasted. The pause
// grows with that time.
const (
	maxSlowCalls = 3
	maxWasted    = time.Minute

	minPause       = 10 * time.Minute
	maxPause       = 6 * time.Hour
	pausePerWasted = 20
)

// slowStreak counts consecutive calls that ran out of time or tokens, so that they do not delay every answer in vain.
type slowStreak struct {
	mu     sync.Mutex
	count  int
	wasted time.Duration
	last   time.Time
}

func (s *slowStreak) add(wasted time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.count++
	s.wasted += wasted
	s.last = time.Now()
}

func (s *slowStreak) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.count, s.wasted = 0, 0
}

func (s *slowStreak) paused() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.count < maxSlowCalls && s.wasted < maxWasted {
		return false
	}
	return time.Since(s.last) < min(minPause+pausePerWasted*s.wasted, maxPause)
}
