package backup

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/storeapi"
)

const (
	ledgerSuffix = ".ledger"
	// ledgerSubfolder has the ledgers of a [Bucket], and so of a directory that is a copy of one.
	ledgerSubfolder = ".ledgers/"
)

// Ledgers keeps a recent ledger beside the backups of a schedule, so that a restore can tell what was erased and revoked
// after its backup.
//
// Scripts copy the newest entry of the folder, so that must not be a ledger. Its name,
// granary-STORE-0.at-TIME.OWNER.ledger, sorts before those of the backups. To keep it from being the newest by time, a
// [Directory] backdates it, and a [Bucket] has it in a subfolder.
//
// A ledger shares no data and replaces only older ones, so it needs no [Lock], and never makes a backup wait.
type Ledgers struct {
	Schedule       *Schedule
	Every          time.Duration
	StoreID, Owner string // as in [Directory]
	// Revivals says whether this store was restored, and may still need a ledger of its original.
	Revivals storeapi.RevivalStore

	writing sync.Mutex
	failed  atomic.Bool
}

// ledgerFile is a scheduled ledger.
type ledgerFile struct {
	File
	isOwn bool // otherwise another copy of the store wrote it
}

// HasFailed reports whether the last attempt to write a ledger failed.
func (l *Ledgers) HasFailed() bool { return l.failed.Load() }

// Run writes a ledger whenever the newest one is older than Every, until ctx ends.
func (l *Ledgers) Run(ctx context.Context) {
	s := l.Schedule
	for wait := min(l.Every, schedulePoll); ctxtime.Sleep(ctx, wait) == nil; {
		wait = min(l.Every, schedulePoll)
		if s.Paused() || s.Status().Newest.Name == "" {
			continue
		}

		// A listing that fails is reported by the write.
		files, _ := l.list(ctx)
		isRecent := func(f ledgerFile) bool {
			return f.isOwn && strings.HasPrefix(f.Name, l.prefix()) && time.Since(f.Created).Abs() < l.Every
		}
		if !slices.ContainsFunc(files, isRecent) && !l.WriteNow(ctx) {
			wait = min(l.Every, retryAfter)
		}
	}
}

// WriteNow writes and verifies a ledger, and prunes the older ones. It logs a failure, and counts it for the schedule.
func (l *Ledgers) WriteNow(ctx context.Context) (ok bool) {
	l.writing.Lock()
	defer l.writing.Unlock()

	err := l.writeAndPrune(ctx)
	if ctx.Err() != nil {
		return false
	}

	l.failed.Store(err != nil)
	if s := l.Schedule; err != nil {
		s.Logger.Error("scheduled ledger failed", "directory", s.Directory.String(), "error", err)
		s.countFailure()
	}
	return err == nil
}

func (l *Ledgers) writeAndPrune(ctx context.Context) error {
	to := l.Schedule.Directory
	files, err := l.list(ctx)
	if err != nil {
		return err
	}

	// Names have whole seconds, and an unverified ledger must not overwrite a good one.
	now := time.Now().UTC().Truncate(time.Second)
	for slices.ContainsFunc(files, func(f ledgerFile) bool { return f.Created.Equal(now) }) {
		now = now.Add(time.Second)
	}
	name := l.prefix() + now.Format(timeLayout) + l.ownSuffix()

	f, err := to.createLedger(ctx, name)
	if err != nil {
		return err
	}
	if err := finish(ctx, f, l.write(ctx, f)); err != nil {
		return err
	}
	if err := l.verify(ctx, name); err != nil {
		return errors.Join(err, to.remove(ctx, name))
	}

	err = l.prune(ctx, files)
	for _, prefix := range l.knownPrefixes() {
		err = errors.Join(err, to.discardUploads(ctx, prefix, now.Add(-abandonedAfter)))
	}
	return err
}

func (l *Ledgers) write(ctx context.Context, out io.Writer) error {
	return l.Schedule.Write(ctx, func(h Header) (*Writer, error) {
		h.Ledger = true
		return NewWriter(out, h)
	})
}

func (l *Ledgers) verify(ctx context.Context, name string) error {
	body, err := l.Schedule.Directory.Open(ctx, name)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }() // read-only

	r, err := NewReader(body)
	if err != nil {
		return err
	}
	defer r.Close()

	_, err = Verify(ctx, r, l.Schedule.Keyring())
	return err
}

// prune deletes the ledgers that a new one replaces. That of another owner may know of erasures that this copy of the
// store never saw, so it stays for as long as a backup precedes it, or the operator may still replay it.
func (l *Ledgers) prune(ctx context.Context, earlier []ledgerFile) error {
	to := l.Schedule.Directory
	backups, _, err := to.List(ctx, time.Now())
	if err != nil {
		return err
	}
	revival, err := l.Revivals.Revival(ctx)
	if err != nil {
		return err
	}

	for _, f := range earlier {
		precedesBackups := len(backups) > 0 && f.Created.Before(backups[0].Created)
		if f.isOwn || precedesBackups && !revival.IsPending() {
			err = errors.Join(err, to.remove(ctx, f.Name))
		}
	}
	return err
}

// list returns the store's ledgers.
func (l *Ledgers) list(ctx context.Context) ([]ledgerFile, error) {
	var files []ledgerFile
	for _, prefix := range l.knownPrefixes() {
		names, err := listNames(ctx, l.Schedule.Directory, prefix)
		if err != nil {
			return nil, err
		}

		for _, name := range names {
			stamp, _, _ := strings.Cut(strings.TrimPrefix(name, prefix), ".")
			if created, err := time.Parse(timeLayout, stamp); err == nil && strings.HasSuffix(name, ledgerSuffix) {
				isOwn := strings.HasSuffix(name, l.ownSuffix())
				files = append(files, ledgerFile{File{Name: name, Created: created}, isOwn})
			}
		}
	}
	return files, nil
}

// prefix returns what precedes the time in the name of a new ledger.
func (l *Ledgers) prefix() string { return l.Schedule.Directory.ledgerFolder() + l.basePrefix() }

// knownPrefixes returns the prefixes of a directory, of a bucket, and of release 0.7.0.
func (l *Ledgers) knownPrefixes() []string {
	return []string{l.basePrefix(), ledgerSubfolder + l.basePrefix(), filePrefix + l.StoreID + ".at-"}
}

func (l *Ledgers) basePrefix() string { return filePrefix + l.StoreID + "-0.at-" }

func (l *Ledgers) ownSuffix() string { return "." + ownerTag(l.Owner) + ledgerSuffix }
