package bucket

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/s3"
)

// markerText is the content of a namespace's marker object. The marker proves that the configured bucket is the
// one that holds the namespace's objects.
const markerText = "This folder holds encrypted source files of a Granary cluster. Do not change it.\n"

const (
	// staleProbeAge is the age at which a probe object counts as left over by an interrupted check.
	staleProbeAge = time.Hour
	// maxProbeDeletions keeps a check short if many probes are left over.
	maxProbeDeletions = 10
)

func markerOf(namespace string) string { return folderOf(namespace) + "marker" }

// ErrWrongBucket means that the bucket lacks a namespace that the database refers to.
var ErrWrongBucket = fmt.Errorf("%w: it lacks this cluster's source files", storeapi.ErrBucketUnavailable)

// IsMisconfigured reports whether a check failed for a reason that waiting cannot fix.
func IsMisconfigured(err error) bool { return errors.Is(err, ErrWrongBucket) || s3.IsRejection(err) }

func (s *Store) checkMarker(ctx context.Context, namespace string) error {
	return CheckMarker(ctx, s.cfg.Client, namespace)
}

// CheckMarker returns [ErrWrongBucket] unless the bucket holds the objects of a namespace.
func CheckMarker(ctx context.Context, client *s3.Client, namespace string) error {
	body, _, err := client.Get(ctx, markerOf(namespace))
	if s3.IsNotFound(err) {
		return fmt.Errorf("%w: %s does not exist; check the bucket's name and prefix",
			ErrWrongBucket, client.URL(markerOf(namespace)))
	}
	if err == nil {
		_, err = io.Copy(io.Discard, io.LimitReader(body, int64(len(markerText))+1))
		err = errors.Join(err, body.Close())
	}
	return storeError(ctx, err)
}

// ensureChecked checks the bucket unless it has passed already. Call it before every write and deletion: in the
// wrong bucket, a deletion would succeed without erasing anything.
func (s *Store) ensureChecked(ctx context.Context) error {
	if s.checked.Load() {
		return nil
	}
	return s.check(ctx)
}

// check verifies that the bucket has the cluster's objects, and that the access key may write, read, list and
// delete.
func (s *Store) check(ctx context.Context) (err error) {
	if s.cfg.Client == nil {
		return errNoBucket
	}
	defer func() { s.recordCheck(ctx, err) }()
	namespaces, err := s.Namespaces(ctx)
	for _, n := range namespaces {
		if err == nil && n.InUse && n.Owner == s.clusterID {
			err = s.checkMarker(ctx, n.ID)
		}
	}
	if err != nil {
		return err
	}
	if err = storeError(ctx, s.probeAccess(ctx)); err == nil {
		err = s.ensureMarker(ctx)
	}
	if err == nil {
		err = s.AddNamespace(ctx, s.clusterID)
	}
	return err
}

// probeAccess lists a folder, and writes and deletes an object in it. The object has a random name, because
// nodes check concurrently, and some stores allow only one write a second to a key.
func (s *Store) probeAccess(ctx context.Context) error {
	client := s.cfg.Client
	folder := folderOf(s.clusterID) + "check/"
	probe := folder + rand.Text()

	obsolete := []string{probe}
	err := client.List(ctx, folder, func(page []s3.Object) error {
		for _, o := range page {
			if time.Since(o.Modified()) > staleProbeAge {
				obsolete = append(obsolete, o.Key)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}

	if err := client.Put(ctx, probe, []byte(markerText)); err != nil {
		return err
	}
	for _, key := range obsolete[:min(len(obsolete), maxProbeDeletions)] {
		if err := client.Delete(ctx, key); err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) ensureMarker(ctx context.Context) error {
	if err := s.checkMarker(ctx, s.clusterID); !errors.Is(err, ErrWrongBucket) {
		return err
	}

	// The write may fail because another node is writing the same marker.
	writeErr := s.cfg.Client.Put(ctx, markerOf(s.clusterID), []byte(markerText))
	err := s.checkMarker(ctx, s.clusterID)
	if err != nil && writeErr != nil {
		return storeError(ctx, writeErr)
	}
	return err
}

func (s *Store) recordCheck(ctx context.Context, err error) {
	switch {
	case err == nil:
		s.checked.Store(true)
		s.available.Store(true)
	case ctx.Err() == nil && errors.Is(err, storeapi.ErrBucketUnavailable):
		s.checked.Store(false)
		s.available.Store(false)
	}
}

// Check tests the bucket, and returns a warning for each setting that would retain erased data. If no bucket is
// configured, it fails only if the database refers to one.
func (s *Store) Check(ctx context.Context) (warnings []string, err error) {
	namespaces, err := s.Namespaces(ctx)
	inUse, inherited := false, false
	for _, n := range namespaces {
		inUse, inherited = inUse || n.InUse, inherited || n.InUse && n.Owner != s.clusterID
	}
	if inherited {
		warnings = append(warnings, errInherited.Error())
	}
	if err != nil || s.cfg.Client == nil && !inUse {
		return warnings, err
	}
	if err := s.check(ctx); err != nil {
		return warnings, err
	}
	r, err := s.cfg.Client.Retention(ctx)
	if r.Versioning {
		warnings = append(
			warnings,
			"the bucket has versioning, which keeps erased source files although their receipts are issued; "+
				"use a bucket without it, or expire noncurrent versions within your erasure deadline",
		)
	}
	if r.ObjectLock {
		warnings = append(
			warnings,
			"the bucket has an object lock, which keeps erased source files until their retention ends; use a bucket without it",
		)
	}
	if r.SoftDelete {
		warnings = append(warnings, "Google Cloud Storage keeps erased source files for seven days by default, "+
			"and does not report this setting; make sure that the bucket's soft delete policy is turned off")
	}
	if r.Unknown {
		warnings = append(warnings, "cannot tell whether versioning or an object lock keeps erased source files; "+
			"allow s3:GetBucketVersioning and s3:GetBucketObjectLockConfiguration")
	}
	return warnings, storeError(ctx, err)
}

var errInherited = errors.New(
	"this database is a copy, and never deletes the original's objects, so their erasures wait; " +
		"if the original will never run again, run granary cluster bucket adopt",
)

// Counts has the number of objects in each state.
type Counts struct {
	Live, LiveBytes, Deleted, Uploading int64
	Inherited                           int64 // in any state, in namespaces of another cluster
}

// Count counts the objects that the database records.
func (s *Store) Count(ctx context.Context) (c Counts, err error) {
	owned, err := s.ownedNamespaces(ctx)
	if err != nil {
		return c, err
	}
	list, err := s.CountObjects(ctx)
	for _, n := range list {
		switch n.State {
		case storeapi.ObjectLive:
			c.Live, c.LiveBytes = c.Live+n.Count, c.LiveBytes+n.Bytes
		case storeapi.ObjectDeleted:
			c.Deleted += n.Count
		case storeapi.ObjectUploading:
			c.Uploading += n.Count
		}
		if !owned[n.Namespace] {
			c.Inherited += n.Count
		}
	}
	return c, err
}

func (s *Store) ownedNamespaces(ctx context.Context) (map[string]bool, error) {
	list, err := s.Namespaces(ctx)
	owned := make(map[string]bool)
	for _, n := range list {
		if n.Owner == s.clusterID {
			owned[n.ID] = true
		}
	}
	return owned, err
}

// Adopt makes this cluster the owner of the objects that it inherited as a copy, and counts them.
func (s *Store) Adopt(ctx context.Context) (int64, error) {
	counts, err := s.Count(ctx)
	if err != nil {
		return 0, err
	}
	namespaces, err := s.Namespaces(ctx)
	for _, n := range namespaces {
		switch {
		case err != nil || !n.InUse:
		case s.cfg.Client == nil:
			err = errNoBucket
		default:
			err = s.checkMarker(ctx, n.ID)
		}
	}
	if err != nil {
		return 0, err
	}
	return counts.Inherited, s.AdoptNamespaces(ctx, s.clusterID)
}
