// Package reload keeps secrets and certificates current while their files are replaced.
//
// A value checks its files when it is used, so the package starts no goroutine. A value is never replaced by an
// invalid one, and is never logged.
package reload

import (
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"
)

// Interval is how often [ReadFiles] checks for changes. It spares frequent callers, such as TLS handshakes.
const Interval = time.Second

// Files holds a value parsed from files, such as a certificate and its key. Mounted secrets can be replaced at any
// time, so changed files are reloaded on the next access, within a second. While the new ones are invalid, the previous
// value stays in use. It is safe for concurrent use.
type Files[T any] struct {
	names    []string
	read     func() (T, error)
	logger   func() *slog.Logger
	interval time.Duration

	mu      sync.Mutex
	now     T
	stamps  []os.FileInfo // of the last read, valid or not
	refused bool          // the last read was invalid
	checked time.Time
}

// isSameVersion reports whether a file is unchanged. A pipe always is, because it can be read only once.
func isSameVersion(a, b os.FileInfo) bool {
	if !a.Mode().IsRegular() && !b.Mode().IsRegular() {
		return true
	}
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

// ReadFiles loads the files, and fails if they are invalid. The errors of read must contain no secrets, because a
// failed reload is logged.
func ReadFiles[T any](logger *slog.Logger, read func() (T, error), names ...string) (*Files[T], error) {
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}

	f := &Files[T]{names: names, read: read, logger: func() *slog.Logger { return logger }, interval: Interval}
	return f, f.load()
}

func (f *Files[T]) load() (err error) {
	// Take the stamps first, so that a concurrent change causes a reload.
	if f.stamps, err = f.look(); err != nil {
		return err
	}

	f.checked = time.Now()
	f.now, err = f.read()
	return err
}

func (f *Files[T]) look() ([]os.FileInfo, error) {
	stamps := make([]os.FileInfo, len(f.names))
	for i, name := range f.names {
		info, err := os.Stat(name)
		if err != nil {
			return nil, err
		}
		stamps[i] = info
	}
	return stamps, nil
}

// Current returns the value in use, after checking the files if that is due.
func (f *Files[T]) Current() T {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.checked) >= f.interval {
		f.checked = time.Now()
		f.recheck()
	}
	return f.now
}

// Refused reports whether the files have changed and are invalid.
func (f *Files[T]) Refused() bool {
	f.Current()
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.refused
}

// recheck reloads changed files, and invalid ones, which may have been read during a write. f.mu is held.
func (f *Files[T]) recheck() {
	stamps, err := f.look()
	same := slices.EqualFunc(stamps, f.stamps, isSameVersion)
	if err == nil && same && !f.refused {
		return
	}
	var next T
	if err == nil {
		next, err = f.read()
	}
	if err == nil {
		f.logger().Info("reloaded changed files", "files", f.names)
		f.now, f.stamps, f.refused = next, stamps, false
		return
	}
	if again, _ := f.look(); !slices.EqualFunc(again, stamps, isSameVersion) {
		f.checked = time.Time{} // they are being replaced; check on the next access
		return
	}
	if !f.refused || !same { // log once per change
		f.logger().Warn("failed to reload changed files; keeping the previous contents", "files", f.names, "error", err)
	}
	f.stamps, f.refused = stamps, true
}
