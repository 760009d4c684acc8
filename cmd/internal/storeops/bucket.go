package storeops

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"granary.dev/granary/gateway/service/operator"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/bucket"
)

// bucketCheckTime bounds how long a silent bucket delays the start, or a status request.
const bucketCheckTime = 10 * time.Second

// Bucket reports on the bucket of source files, and moves and sweeps its objects.
type Bucket struct {
	Store    *bucket.Store
	Location string // empty if no bucket is configured
	// Allows reports whether all nodes know a feature.
	Allows func(kb.Feature) bool
}

var _ operator.Bucket = Bucket{}

// Check probes the bucket, and returns warnings about settings that keep erased files.
func (b Bucket) Check(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, bucketCheckTime)
	defer cancel()
	warnings, err := b.Store.Check(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("no answer within %v", bucketCheckTime)
	}
	return warnings, err
}

// CheckAtStart logs the bucket's problems, and fails only if it is misconfigured. An outage does not prevent the start,
// because searches need no bucket. Nor does anything in a paused copy, which may have a read-only access key.
func (b Bucket) CheckAtStart(ctx context.Context, isPaused func() bool, log *slog.Logger) error {
	warnings, err := b.Check(ctx)
	switch {
	case bucket.IsMisconfigured(err) && !isPaused():
		return fmt.Errorf("bucket %s: %s", b.Location, BucketProblem(err))
	case err != nil:
		log.Warn("the bucket is unavailable; large source files cannot be uploaded or read until it is back",
			"bucket", b.Location, "error", BucketProblem(err))
	}

	for _, warning := range warnings {
		log.Warn("erasures in the bucket need attention", "bucket", b.Location, "detail", warning)
	}
	return nil
}

// BucketProblem returns the cause of a bucket's failure, for operators.
func BucketProblem(err error) string {
	return strings.TrimPrefix(err.Error(), storeapi.ErrBucketUnavailable.Error()+": ")
}

// forOperator adds the cause that tenants do not get to see.
func forOperator(err error) error {
	switch {
	case errors.Is(err, storeapi.ErrBucketUnavailable):
		return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonBucketUnavailable,
			"The bucket is unavailable: %s.", BucketProblem(err))
	case errors.Is(err, storeapi.ErrBackupRunning):
		return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
			"A backup is reading the source files. Retry when it has finished.")
	}
	return err
}

// Describe implements operator.Bucket.
func (b Bucket) Describe(ctx context.Context) (*v1.GetBucketResponse, error) {
	c, err := b.Store.Count(ctx)
	if err != nil {
		return nil, err
	}
	out := &v1.GetBucketResponse{
		Location:        b.Location,
		ReceivesUploads: b.Store.ReceivesUploads(),
		ObjectCount:     c.Live,
		ObjectBytes:     c.LiveBytes,
		DeletedCount:    c.Deleted,
		UploadingCount:  c.Uploading,
		InheritedCount:  c.Inherited,
	}
	if out.Warnings, err = b.Check(ctx); err != nil {
		out.Problem = BucketProblem(err)
	}
	return out, nil
}

// Move implements operator.Bucket.
func (b Bucket) Move(ctx context.Context, toBucket bool, report func(*v1.MoveSourcesResponse)) error {
	switch {
	case toBucket && b.Location == "":
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonBucketNotConfigured,
			"No bucket is configured. Set bucket.url and bucket.name on all nodes.")
	case toBucket && !b.Allows(kb.FeatureBucket):
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonUpgradeUnfinished,
			"The previous release cannot read a bucket. Finish the upgrade first: see granary cluster upgrade.")
	}
	return forOperator(b.Store.Move(ctx, toBucket, func(p bucket.MoveProgress) {
		report(&v1.MoveSourcesResponse{
			TotalCount:   p.Total,
			CheckedCount: p.Checked,
			MovedCount:   p.Moved,
			MovedBytes:   p.MovedBytes,
			DamagedCount: p.Damaged,
		})
	}))
}

// Sweep implements operator.Bucket. Without a bucket, it only checks that none is needed.
func (b Bucket) Sweep(ctx context.Context, immediately bool, report func(*v1.SweepBucketResponse)) error {
	if b.Location == "" {
		_, err := b.Check(ctx)
		return forOperator(err)
	}
	return forOperator(b.Store.Sweep(ctx, immediately, func(p bucket.SweepProgress) {
		report(&v1.SweepBucketResponse{
			ListedCount:  p.Listed,
			OrphanCount:  p.Orphans,
			DeletedCount: p.Deleted,
			AbortedCount: p.Aborted,
		})
	}))
}

// Adopt implements operator.Bucket.
func (b Bucket) Adopt(ctx context.Context) (int64, error) {
	adopted, err := b.Store.Adopt(ctx)
	return adopted, forOperator(err)
}
