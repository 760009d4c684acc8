package backup

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"
)

const (
	// schedulePoll is the longest time between two listings of the directory.
	schedulePoll = time.Minute
	// retryAfter is the longest wait after a failed backup.
	retryAfter = 10 * time.Minute
)

// Destination holds scheduled backups: a [Directory] or a [Bucket].
type Destination interface {
	fmt.Stringer
	// List returns the backups, oldest first, and whether another one is being written.
	List(ctx context.Context, now time.Time) (files []File, busy bool, err error)
	// Add writes a backup and reads it back with verify. Only then is it listed.
	Add(ctx context.Context, now time.Time, write func(io.Writer) error, verify func(io.Reader) error) (path string, err error)
	// Prune deletes all but the newest keep backups.
	Prune(ctx context.Context, keep int) error
}

// Schedule writes a backup whenever the newest one in a directory is older than Every, and keeps
// the newest Keep. It deletes a backup only after its successor was verified.
type Schedule struct {
	Directory Destination
	Every     time.Duration
	Keep      int
	Write     func(context.Context, io.Writer) error
	Verify    func(context.Context, io.Reader) error
	// Paused reports whether to skip backups for now.
	Paused func() bool
	Logger *slog.Logger

	mu     sync.Mutex
	status Status
}

// Status is the state of a [Schedule].
type Status struct {
	Newest   File // zero if there is none
	Failures int64
}

// Status returns the state as of the last listing.
func (s *Schedule) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// Run follows the schedule until ctx ends.
func (s *Schedule) Run(ctx context.Context) {
	for {
		wait, err := s.step(ctx)
		if err != nil && ctx.Err() == nil {
			wait = min(s.Every, retryAfter)
			s.Logger.Error("scheduled backup failed", "directory", s.Directory.String(), "retry_in", wait, "error", err)
			s.mu.Lock()
			s.status.Failures++
			s.mu.Unlock()
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
	}
}

// step writes a backup if one is due, and returns how long to wait.
func (s *Schedule) step(ctx context.Context) (time.Duration, error) {
	start := time.Now()
	newest, busy, err := s.refresh(ctx, start)
	if left := newest.Created.Add(s.Every).Sub(start); err != nil || left > 0 {
		return min(left, schedulePoll), err
	}
	if busy || s.Paused() {
		return min(s.Every, schedulePoll), nil
	}
	path, err := s.Directory.Add(ctx, start, func(w io.Writer) error { return s.Write(ctx, w) }, func(r io.Reader) error { return s.Verify(ctx, r) })
	if err != nil {
		return 0, err
	}
	s.Logger.Info("scheduled backup written and verified", "file", path, "took", time.Since(start))
	if _, _, err := s.refresh(ctx, time.Now()); err != nil {
		return 0, err
	}
	return 0, s.Directory.Prune(ctx, s.Keep)
}

// refresh finds the newest backup. A file from the future, left by a wrong clock, must not stop the schedule.
func (s *Schedule) refresh(ctx context.Context, now time.Time) (newest File, busy bool, err error) {
	files, busy, err := s.Directory.List(ctx, now)
	for _, f := range files {
		if f.Created.Before(now.Add(schedulePoll)) {
			newest = f
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Newest = newest
	return newest, busy, err
}
