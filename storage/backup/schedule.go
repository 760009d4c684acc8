package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"sync"
	"time"

	"granary.dev/granary/internal/ctxtime"
)

const (
	// schedulePoll is the longest time between two listings of the directory.
	schedulePoll = time.Minute
	// retryAfter is the longest wait after a failed backup.
	retryAfter = 10 * time.Minute
)

// Lock makes a node the only one that writes and prunes scheduled backups.
type Lock interface {
	// Check fails if the lock was lost.
	Check(ctx context.Context) error
	Release()
}

// noLock is the Lock of a standalone server.
type noLock struct{}

func (noLock) Check(context.Context) error { return nil }
func (noLock) Release()                    {}

// StartFunc starts a backup, like [NewWriter].
type StartFunc func(Header) (*Writer, error)

// Schedule writes a backup whenever the newest one in a directory is older than Every, and keeps
// the newest Keep. It deletes a backup only after its successor was verified.
type Schedule struct {
	Directory Destination
	Every     time.Duration
	Keep      int
	// Incremental backups write only the rows that the newest backup lacks.
	Incremental bool
	// Write starts, fills and closes a backup.
	Write func(context.Context, StartFunc) error
	// Keyring returns an unused keyring, to verify one backup.
	Keyring func() Keyring
	// Lock returns [ErrBusy] if another node has the lock. It is nil on a standalone server.
	Lock func(context.Context) (Lock, error)
	// Paused reports whether to skip backups for now.
	Paused func() bool
	Logger *slog.Logger

	writing sync.Mutex
	mu      sync.Mutex
	status  Status
}

// Status is the state of a [Schedule].
type Status struct {
	Newest   File // zero if there is none; its size includes its rows in packs
	Failures int64
}

// Status returns the state as of the last listing.
func (s *Schedule) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// PeekNewest lists the directory, and returns the time in the header of its newest backup, or zero if there is none.
// Unlike a name, which has whole seconds, that time tells the backups of two nodes apart.
func (s *Schedule) PeekNewest(ctx context.Context) (time.Time, error) {
	files, _, err := s.Directory.List(ctx, time.Now())
	if err != nil || len(files) == 0 {
		return time.Time{}, err
	}

	h, err := peekHeader(ctx, s.Directory, files[len(files)-1].Name)
	return h.Created, err
}

// Run follows the schedule until ctx ends.
func (s *Schedule) Run(ctx context.Context) {
	for {
		wait, err := s.step(ctx)
		if err != nil && ctx.Err() == nil {
			wait = min(s.Every, retryAfter)
			s.Logger.Error("scheduled backup failed", "directory", s.Directory.String(), "retry_in", wait, "error", err)
			s.countFailure()
		}
		if ctxtime.Sleep(ctx, wait) != nil {
			return
		}
	}
}

func (s *Schedule) countFailure() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Failures++
}

// step writes a backup if one is due, and returns how long to wait.
func (s *Schedule) step(ctx context.Context) (time.Duration, error) {
	newest, _, err := s.refresh(ctx)
	if left := time.Until(newest.Created.Add(s.Every)); err != nil || left > 0 {
		return min(left, schedulePoll), err
	}
	if s.Paused() {
		return min(s.Every, schedulePoll), nil
	}
	err = s.exclusively(ctx, func(newest File, lock Lock) (err error) {
		if time.Since(newest.Created) >= s.Every { // otherwise another node has just written it
			_, err = s.writeAndPrune(ctx, newest, false, lock)
		}
		return err
	})
	if errors.Is(err, ErrBusy) {
		return min(s.Every, schedulePoll), nil
	}
	return 0, err
}

// Result describes a new backup.
type Result struct {
	Path string
	// Bytes is the size of its data, and Written what it added to the directory.
	Bytes, Written int64
}

// RunNow writes the next backup ahead of time, and prunes. A full one shares nothing with earlier backups.
// Errors: [ErrBusy].
func (s *Schedule) RunNow(ctx context.Context, full bool) (result Result, err error) {
	err = s.exclusively(ctx, func(newest File, lock Lock) (err error) {
		result, err = s.writeAndPrune(ctx, newest, full, lock)
		return err
	})
	return result, err
}

// exclusively calls do while no other backup is being written. Nodes of earlier releases take no lock, so it
// also checks for their partial files.
func (s *Schedule) exclusively(ctx context.Context, do func(newest File, lock Lock) error) (err error) {
	if !s.writing.TryLock() {
		return ErrBusy
	}
	defer s.writing.Unlock()
	var lock Lock = noLock{}
	if s.Lock != nil {
		if lock, err = s.Lock(ctx); err != nil {
			return err
		}
	}
	defer lock.Release()

	if err := s.Directory.discardInterrupted(ctx); err != nil {
		return err
	}
	newest, busy, err := s.refresh(ctx)
	if err != nil {
		return err
	}
	if busy {
		return ErrBusy
	}
	return do(newest, lock)
}

func (s *Schedule) writeAndPrune(ctx context.Context, newest File, full bool, lock Lock) (Result, error) {
	start := time.Now()
	inc, err := s.newIncrement(ctx, newest, full)
	if err != nil {
		return Result{}, err
	}
	name := time.Unix(max(start.Unix(), newest.Created.Unix()+1), 0) // names have whole seconds
	if time.Until(name) > schedulePoll/2 {                           // refresh would soon ignore it
		return Result{}, ErrBusy
	}
	result, err := s.write(ctx, name, inc, lock)
	if err != nil {
		_ = prune(ctx, s.Directory, math.MaxInt, lock) // deletes the new packs; else the next backup does
		return result, err
	}
	s.Logger.Info("scheduled backup written and verified",
		"file", result.Path, "bytes", result.Bytes, "written", result.Written, "took", time.Since(start))
	_, _, err = s.refresh(ctx)
	if err = errors.Join(err, prune(ctx, s.Directory, s.Keep, lock)); err != nil {
		err = fmt.Errorf("%s is complete, but pruning failed: %w", result.Path, err)
	}
	return result, err
}

// newIncrement prepares an incremental backup, or returns nil if backups are not incremental. It uses the
// previous backup as a base only if this store signed it.
func (s *Schedule) newIncrement(ctx context.Context, newest File, full bool) (*increment, error) {
	if !s.Incremental {
		return nil, nil
	}
	inc := &increment{ctx: ctx, to: s.Directory, log: s.Logger, created: make(map[string]bool)}
	if full || newest.Name == "" {
		return inc, nil
	}
	previous, err := readManifest(ctx, s.Directory, newest.Name, s.Keyring())
	if err != nil {
		s.Logger.Warn("cannot build on the previous backup; copying everything", "file", newest.Name, "error", err)
	}
	return inc, inc.setBase(previous)
}

// write adds a backup, and reads back what it wrote.
func (s *Schedule) write(ctx context.Context, name time.Time, inc *increment, lock Lock) (result Result, err error) {
	if inc != nil {
		defer inc.abort()
	}
	result.Path, err = s.Directory.Add(ctx, name, func(out io.Writer) error {
		return s.Write(ctx, func(h Header) (*Writer, error) { return newWriter(out, h, inc) })
	}, func(in io.Reader) error {
		r, err := NewReader(in)
		if err != nil {
			return err
		}
		defer r.Close()
		if inc != nil {
			r.openPack, result.Written = inc.openNewPack, inc.written
		}
		summary, err := Verify(ctx, r, s.Keyring())
		if err != nil {
			return err
		}
		result.Bytes, result.Written = summary.Bytes, result.Written+r.offset
		return lock.Check(ctx) // if the lock was lost, another node may have pruned the new packs
	})
	return result, err
}

// refresh finds the newest backup and updates the status. It ignores backups dated in the future, so that a
// wrong clock cannot stop the schedule.
func (s *Schedule) refresh(ctx context.Context) (newest File, busy bool, err error) {
	files, busy, err := s.Directory.List(ctx, time.Now())
	for _, f := range files {
		if time.Until(f.Created) < schedulePoll {
			newest = f
		}
	}
	if known := s.Status().Newest; known.Name == newest.Name {
		return known, busy, err
	}
	if s.Incremental && newest.Name != "" {
		packs, _ := readManifest(ctx, s.Directory, newest.Name, nil) // the next backup reports damage
		newest.Bytes += liveBytes(packs)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Newest = newest
	return newest, busy, err
}
