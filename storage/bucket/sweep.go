package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/s3"
)

const (
	// tickEvery is the interval of the health check and of the removal of expired objects.
	tickEvery = time.Minute
	// listEvery is the interval at which one node lists a namespace.
	listEvery = 24 * time.Hour
	// uploadTimeout is the age at which an upload counts as interrupted.
	uploadTimeout = 24 * time.Hour
	// keepUnclaimed replaces KeepDeleted for blobs that no grain claimed. Most are parts of uploads, and keeping
	// them as long would double the storage of all recent files.
	keepUnclaimed = time.Hour
	// removeBatch objects are removed at a time, with removeConcurrency requests in flight.
	removeBatch       = 128
	removeConcurrency = 16
)

// PurgeDeleted implements storeapi.Store. It ignores KeepDeleted, and fails until the bucket has
// confirmed every deletion.
func (s *Store) PurgeDeleted(ctx context.Context, id storeapi.Identity) error {
	if err := s.Inner.PurgeDeleted(ctx, id); err != nil {
		return err
	}
	for {
		list, err := s.ErasableObjects(ctx, id, removeBatch)
		if err != nil || len(list) == 0 {
			return err
		}
		if err := s.ensureChecked(ctx); err != nil {
			return err
		}
		owned, err := s.ownedNamespaces(ctx)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(list, func(o storeapi.Object) bool { return !owned[o.Namespace] }) {
			return fmt.Errorf("%w: %w", storeapi.ErrUnavailable, errInherited)
		}
		if err := s.remove(ctx, list); err != nil {
			return err
		}
	}
}

// remove deletes objects from the bucket, and then their records.
func (s *Store) remove(ctx context.Context, list []storeapi.Object) error {
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(removeConcurrency)
	for _, o := range list {
		g.Go(func() error { return s.cfg.Client.Delete(running, keyOf(o)) })
	}
	if err := g.Wait(); err != nil {
		return storeError(ctx, err)
	}
	s.removed.Add(int64(len(list)))
	return s.ForgetObjects(ctx, list)
}

// SweepProgress counts what a sweep has done.
type SweepProgress struct{ Listed, Orphans, Deleted, Aborted int64 }

// sweep cleans up the cluster's namespaces.
type sweep struct {
	SweepProgress
	s                  *Store
	keep, maxUploadAge time.Duration
	report             func(SweepProgress)
}

// Sweep removes expired objects, orphans and unfinished multipart uploads. If immediately is set, it removes
// everything that no blob needs, regardless of age. report receives the progress.
func (s *Store) Sweep(ctx context.Context, immediately bool, report func(SweepProgress)) error {
	w := sweep{s: s, keep: s.cfg.KeepDeleted, maxUploadAge: uploadTimeout, report: report}
	if immediately {
		w.keep, w.maxUploadAge = 0, 0
	}
	return w.run(ctx, 0)
}

// run sweeps each owned namespace. It skips the listing of a namespace that a node listed within listInterval.
func (w *sweep) run(ctx context.Context, listInterval time.Duration) error {
	if err := w.s.ensureChecked(ctx); err != nil {
		return err
	}
	owned, err := w.s.ownedNamespaces(ctx)
	if err != nil {
		return err
	}
	for namespace := range owned {
		if err := w.s.AbandonUploads(ctx, namespace, w.maxUploadAge); err != nil {
			return err
		}
		due, err := w.s.ClaimListing(ctx, namespace, listInterval)
		if err == nil && (due || listInterval == 0) {
			err = errors.Join(w.findOrphans(ctx, namespace), w.abortUploads(ctx, namespace))
		}
		if err = cmp.Or(w.removeExpired(ctx, namespace), err); err != nil {
			return err
		}
	}
	return nil
}

// findOrphans records the objects that the database does not know. Only a database that went back in time, or an
// upload that finished very late, can leave such objects.
func (w *sweep) findOrphans(ctx context.Context, namespace string) error {
	var databaseErr error
	err := w.s.cfg.Client.List(ctx, folderOf(namespace), func(page []s3.Object) error {
		var ids []string
		for _, o := range page {
			if id := strings.TrimPrefix(o.Key, folderOf(namespace)); uuid.Validate(id) == nil {
				ids = append(ids, id)
			}
		}
		var orphans int
		orphans, databaseErr = w.s.RecordOrphans(ctx, namespace, ids)
		w.Listed, w.Orphans = w.Listed+int64(len(ids)), w.Orphans+int64(orphans)
		w.report(w.SweepProgress)
		return databaseErr
	})
	return cmp.Or(databaseErr, storeError(ctx, err))
}

func (w *sweep) abortUploads(ctx context.Context, namespace string) error {
	uploads, err := w.s.cfg.Client.Uploads(ctx, folderOf(namespace))
	if err != nil {
		return storeError(ctx, err)
	}
	for _, u := range uploads {
		running, err := w.s.IsUploading(ctx, strings.TrimPrefix(u.Key, folderOf(namespace)))
		if err == nil && !running {
			err = storeError(ctx, w.s.cfg.Client.AbortUpload(ctx, u))
			w.Aborted++
		}
		if err != nil {
			return err
		}
		w.report(w.SweepProgress)
	}
	return nil
}

func (w *sweep) removeExpired(ctx context.Context, namespace string) error {
	for {
		list, err := w.s.ExpiredObjects(ctx, namespace, w.keep, min(w.keep, keepUnclaimed), removeBatch)
		if err != nil || len(list) == 0 {
			return err
		}
		if err := w.s.remove(ctx, list); err != nil {
			return err
		}
		w.Deleted += int64(len(list))
		w.report(w.SweepProgress)
	}
}

// Run checks and sweeps the bucket until ctx ends. Every node runs it.
func (s *Store) Run(ctx context.Context) {
	for {
		if ctxtime.Sleep(ctx, tickEvery) != nil {
			return
		}
		if s.checked.Load() {
			s.recordCheck(ctx, s.checkMarker(ctx, s.clusterID))
		}
		w := sweep{s: s, keep: s.cfg.KeepDeleted, maxUploadAge: uploadTimeout, report: func(SweepProgress) {}}
		if err := w.run(ctx, listEvery); err != nil && ctx.Err() == nil && !errors.Is(err, storeapi.ErrBackupRunning) {
			s.sweepFailures.Add(1)
			s.cfg.Logger.Warn("failed to sweep the bucket; will retry", "error", err)
		}
		if w.Orphans+w.Aborted > 0 {
			s.cfg.Logger.Info("swept the bucket", "orphans", w.Orphans, "aborted_uploads", w.Aborted)
		}
	}
}
