//go:build unix

package pgtest

import (
	"bytes"
	"sync"
)

// tailBytes is how much of the server's log is kept for an error message.
const tailBytes = 8 << 10

var readyLine = []byte("database system is ready to accept") // connections, or read-only ones

// serverLog watches the server's log for readiness, and keeps its tail for error messages.
type serverLog struct {
	ready chan struct{} // closed at the ready line

	mu    sync.Mutex
	kept  []byte
	began bool
}

func newServerLog() *serverLog { return &serverLog{ready: make(chan struct{})} }

// Write implements io.Writer.
func (l *serverLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.kept = append(l.kept, p...)
	if !l.began && bytes.Contains(l.kept, readyLine) {
		l.began = true
		close(l.ready)
	}
	if over := len(l.kept) - tailBytes; over > 0 {
		l.kept = append(l.kept[:0], l.kept[over:]...)
	}
	return len(p), nil
}

func (l *serverLog) tail() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return string(l.kept)
}
