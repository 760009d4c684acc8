package transport

import (
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"
)

// recheckFiles is how old what was read of files may be.
const recheckFiles = time.Second

// Files is what some files say, such as a certificate and its key. Files that change are read
// again at the next look, within a second: what mounts secrets replaces them at any time. While
// the new ones cannot be used, what was read before stays in force. Safe for concurrent use.
type Files[T any] struct {
	names  []string
	read   func() (T, error)
	logger *slog.Logger

	mu      sync.Mutex
	now     T
	stamps  []stamp // of what was read last, useful or not
	refused bool    // it was not
	checked time.Time
}

// stamp tells versions of a file apart.
type stamp struct {
	size     int64
	modified time.Time
}

// ReadFiles reads files for the first time, and fails when they cannot be used. The errors of
// read must not have secrets in them: the logger gets them when changed files cannot be used.
func ReadFiles[T any](logger *slog.Logger, read func() (T, error), names ...string) (*Files[T], error) {
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	f := &Files[T]{names: names, read: read, logger: logger, checked: time.Now()}
	var err error
	// The stamps are taken first: what changes meanwhile is read again.
	if f.stamps, err = f.look(); err != nil {
		return nil, err
	}
	f.now, err = read()
	return f, err
}

func (f *Files[T]) look() ([]stamp, error) {
	stamps := make([]stamp, len(f.names))
	for i, name := range f.names {
		info, err := os.Stat(name)
		if err != nil {
			return nil, fmt.Errorf("transport: %w", err)
		}
		stamps[i] = stamp{size: info.Size(), modified: info.ModTime()}
	}
	return stamps, nil
}

// Current is what is in force, after a look at the files if the last one is old.
func (f *Files[T]) Current() T {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.checked) >= recheckFiles {
		f.checked = time.Now()
		f.recheck()
	}
	return f.now
}

// Refused tells that the files have changed and cannot be used.
func (f *Files[T]) Refused() bool {
	f.Current()
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.refused
}

// recheck reads files that changed, and those that could not be used: a file may have been
// read while it was written. f.mu is held.
func (f *Files[T]) recheck() {
	stamps, err := f.look()
	same := slices.Equal(stamps, f.stamps)
	if err == nil && same && !f.refused {
		return
	}
	var next T
	if err == nil {
		next, err = f.read()
	}
	if err == nil {
		f.logger.Info("reloaded changed files", "files", f.names)
		f.now, f.stamps, f.refused = next, stamps, false
		return
	}
	if again, _ := f.look(); !slices.Equal(again, stamps) {
		f.checked = time.Time{} // they are being replaced: the next look tells
		return
	}
	if !f.refused || !same { // said once of each change
		f.logger.Warn("failed to reload changed files; keeping the previous contents", "files", f.names, "error", err)
	}
	f.stamps, f.refused = stamps, true
}
