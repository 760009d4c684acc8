package audit

import (
	"sync"
	"sync/atomic"
	"time"
)

// supply preallocates the next segment in the background, so that no call waits for it and a full disk is detected
// early.
type supply struct {
	create  func() (*segment, error)
	done    chan struct{} // closed when run has ended
	failing atomic.Bool   // the last attempt failed

	mu      sync.Mutex
	changed sync.Cond
	made    *segment // waits to be taken
	err     error    // of the last attempt
	closed  bool
}

func newSupply(create func() (*segment, error)) *supply {
	s := &supply{create: create, done: make(chan struct{})}
	s.changed.L = &s.mu
	return s
}

// run creates segments until quit is closed.
func (s *supply) run(quit <-chan struct{}) {
	defer close(s.done)
	for {
		seg, err := s.create()
		s.failing.Store(err != nil)
		if !s.put(seg, err) {
			return
		}
		if err == nil {
			continue
		}
		select {
		case <-time.After(retryTime):
		case <-quit:
			return
		}
	}
}

// put publishes an attempt's result and waits until a segment is taken. It reports false on shutdown.
func (s *supply) put(seg *segment, err error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		if seg != nil {
			seg.end()
		}
		return false
	}
	s.made, s.err = seg, err
	s.changed.Broadcast()
	for s.made != nil && !s.closed {
		s.changed.Wait()
	}
	return !s.closed
}

// take returns the next segment. It waits while one is being created.
func (s *supply) take() (*segment, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.made == nil && s.err == nil {
		s.changed.Wait()
	}
	seg := s.made
	s.made = nil
	s.changed.Broadcast()
	if seg == nil {
		return nil, s.err
	}
	return seg, nil
}

// close stops the supply, and closes an unused segment.
func (s *supply) close() {
	s.mu.Lock()
	seg := s.made
	s.made, s.closed = nil, true
	s.changed.Broadcast()
	s.mu.Unlock()
	<-s.done
	if seg != nil {
		seg.end()
	}
}
