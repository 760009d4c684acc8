package nodetest

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"sync"
	"testing"
)

// shownLines is how many lines of a node's log a failed test prints.
const shownLines = 25

// testLog collects a node's log. A failed test prints only its tail and saves the whole log to a file,
// because hundreds of lines would hide the failure.
type testLog struct {
	mu    sync.Mutex
	lines []string
}

func newTestLog(t testing.TB) *testLog {
	w := &testLog{}
	t.Cleanup(func() {
		if t.Failed() {
			w.show(t)
		}
	})
	return w
}

func (w *testLog) show(t testing.TB) {
	w.mu.Lock()
	defer w.mu.Unlock()
	file, err := os.CreateTemp("", "granary-test-*.log")
	if err != nil {
		t.Log(err)
		return
	}
	_, err = file.WriteString(strings.Join(w.lines, "\n"))
	if err = errors.Join(err, file.Close()); err != nil {
		t.Log(err)
	}
	t.Logf("%s has the node's log, which ends with\n%s",
		file.Name(), strings.Join(w.lines[max(0, len(w.lines)-shownLines):], "\n"))
}

// Write implements io.Writer; a log handler writes a line at a time.
func (w *testLog) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lines = append(w.lines, string(bytes.TrimRight(p, "\n")))
	return len(p), nil
}

// has reports whether one line contains all of texts.
func (w *testLog) has(texts []string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
next:
	for _, line := range w.lines {
		for _, text := range texts {
			if !strings.Contains(line, text) {
				continue next
			}
		}
		return true
	}
	return false
}

// logDiscard discards the node's welcome message.
type logDiscard struct{}

// Write implements io.Writer.
func (logDiscard) Write(p []byte) (int, error) { return len(p), nil }
