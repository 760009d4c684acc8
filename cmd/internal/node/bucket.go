package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/s3"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/bucket"
	"granary.dev/granary/storage/embedded"
)

// BucketConfig names an S3-compatible store, and the bucket in it that stores source files.
type BucketConfig struct {
	// URL is the store's endpoint; also GRANARY_BUCKET_URL.
	URL string `yaml:"url"`
	// Name of the bucket; also GRANARY_BUCKET_NAME. Without it, source files stay in the database.
	Name string `yaml:"name"`
	// Prefix is the folder of all objects.
	Prefix string `yaml:"prefix"`
	// Region; also GRANARY_BUCKET_REGION. Default: the one in URL, or us-east-1.
	Region string `yaml:"region"`
	// Addressing: auto, path or virtual. Default auto.
	Addressing string `yaml:"addressing"`
	// CAFile has the authority of the store's certificate if the system does not know it.
	CAFile string `yaml:"ca_file"`
	// The access key; also GRANARY_BUCKET_ACCESS_KEY_ID and GRANARY_BUCKET_SECRET_ACCESS_KEY. The files
	// are read again for each request.
	AccessKeyIDFile     string `yaml:"access_key_id_file"`
	SecretAccessKeyFile string `yaml:"secret_access_key_file"`
	// Uploads says where new source files go: bucket or database. Default bucket.
	Uploads string `yaml:"uploads"`
	// MinBytes is the largest stored size that stays in the database. Default 256 KiB.
	MinBytes int `yaml:"min_bytes"`
	// KeepDeleted is how long the object of a replaced file is kept. Erasures ignore it. Default 168h.
	KeepDeleted time.Duration `yaml:"keep_deleted"`
}

const (
	uploadsToBucket    = "bucket"
	defaultKeepDeleted = 7 * 24 * time.Hour
	// bucketCheckTime bounds how long a silent bucket delays the start, or a status request.
	bucketCheckTime = 10 * time.Second
)

func (c *Completed) checkBucket() error {
	b := &c.Bucket
	b.URL, b.Name, b.Region = cmp.Or(
		b.URL,
		os.Getenv(s3.EnvURL),
	), cmp.Or(
		b.Name,
		os.Getenv("GRANARY_BUCKET_NAME"),
	), cmp.Or(
		b.Region,
		os.Getenv(s3.EnvRegion),
	)
	b.Addressing, b.Uploads = cmp.Or(b.Addressing, "auto"), cmp.Or(b.Uploads, uploadsToBucket)
	b.MinBytes, b.KeepDeleted = cmp.Or(b.MinBytes, bucket.DefaultMinBytes), cmp.Or(b.KeepDeleted, defaultKeepDeleted)
	backupBucket, backupPrefix, backsUp := s3.ParseURL(c.Backup.Directory)
	switch {
	case b.Uploads != uploadsToBucket && b.Uploads != "database":
		return configErrorf("bucket.uploads: %q must be bucket or database", b.Uploads)
	case b.MinBytes < 4<<10 || b.MinBytes > 16<<20:
		return configErrorf("bucket.min_bytes: %d must be between 4096 and 16777216", b.MinBytes)
	case b.KeepDeleted < time.Second:
		return configErrorf("bucket.keep_deleted: %v must be at least 1s", b.KeepDeleted)
	case b.Name == "" && !backsUp && (b.URL != "" || b.Prefix != ""):
		return configErrorf("bucket.name is required, unless backup.directory is an s3:// URL")
	}
	var errs []error
	if b.Name != "" {
		_, err := b.newClient(s3.Config{Bucket: b.Name, Prefix: b.Prefix})
		errs = append(errs, err)
	}
	if backsUp {
		_, err := b.newClient(s3.Config{Bucket: backupBucket, Prefix: backupPrefix})
		errs = append(errs, err)
	}
	return cmp.Or(errs...)
}

func (b *BucketConfig) credentials() (c s3.Credentials, err error) {
	if c.AccessKeyID, err = secretOf("bucket.access_key_id_file", b.AccessKeyIDFile, s3.EnvAccessKeyID); err == nil {
		c.SecretAccessKey, err = secretOf("bucket.secret_access_key_file", b.SecretAccessKeyFile, s3.EnvSecretAccessKey)
	}
	if err == nil && (c.AccessKeyID == "" || c.SecretAccessKey == "") {
		err = configErrorf(
			"bucket: an access key is required; set access_key_id_file and secret_access_key_file, or %s and %s",
			s3.EnvAccessKeyID,
			s3.EnvSecretAccessKey,
		)
	}
	return c, err
}

// newClient completes cfg with the store's address and access key.
func (b *BucketConfig) newClient(cfg s3.Config) (*s3.Client, error) {
	first, keyErr := b.credentials()
	cfg.Endpoint, cfg.Region, cfg.Addressing, cfg.CAFile = b.URL, b.Region, b.Addressing, b.CAFile
	cfg.Credentials = func() s3.Credentials {
		if current, err := b.credentials(); err == nil {
			return current
		}
		return first
	}
	client, err := s3.New(cfg)
	if err != nil {
		return nil, configErrorf("bucket: %w", err)
	}
	return client, keyErr
}

// openBucket returns a client with a circuit breaker of its own.
func (n *Node) openBucket(name, prefix, operation string) (*s3.Client, error) {
	spool := filepath.Join(n.cfg.Data, "spool")
	if err := os.MkdirAll(spool, 0o700); err != nil {
		return nil, err
	}
	client, err := n.cfg.Bucket.newClient(s3.Config{
		Bucket:   name,
		Prefix:   prefix,
		SpoolDir: spool,
		Breaker:  n.breakers.For(breaker.Bucket, operation),
	})
	if err == nil {
		n.push("bucket client", func(context.Context) error { client.Close(); return nil })
	}
	return client, err
}

// sourceBucket is the store's bucket. It implements gateway.Bucket.
type sourceBucket struct {
	n        *Node
	store    *bucket.Store
	location string // empty if no bucket is configured
}

// withBucket decorates the store even if no bucket is configured, because its rows may refer to one.
func (n *Node) withBucket(inner bucket.Inner) (_ *bucket.Store, err error) {
	b := n.cfg.Bucket
	cfg := bucket.Config{
		MinBytes:    b.MinBytes,
		KeepDeleted: b.KeepDeleted,
		Logger:      n.log,
		Uploads:     func() bool { return b.Uploads == uploadsToBucket && n.mayWrite(kb.FormatThird) },
	}
	n.bucket = sourceBucket{n: n}
	if b.Name != "" {
		if cfg.Client, err = n.openBucket(b.Name, b.Prefix, "sources"); err != nil {
			return nil, err
		}
		n.bucket.location = cfg.Client.URL("")
	}
	n.bucket.store = bucket.New(inner, cfg)
	return n.bucket.store, nil
}

// startBucket checks the bucket. An outage does not prevent the start, because searches need no bucket.
// Nor does anything in a paused copy, which may have a read-only access key.
func (n *Node) startBucket(ctx context.Context) (err error) {
	b, id := n.bucket, n.lineage.clusterID
	if own, ok := b.store.Inner.(*embedded.Store); ok {
		if id, err = own.InstanceID(n.sealed.ID()); err != nil {
			return err
		}
	}
	b.store.Start(id)
	warnings, err := b.check(ctx)
	switch {
	case bucket.IsMisconfigured(err) && !n.pause.isPaused():
		return configErrorf("bucket %s: %s", b.location, problemOf(err))
	case err != nil:
		n.log.Warn("the bucket is unavailable; large source files cannot be uploaded or read until it is back",
			"bucket", b.location, "error", problemOf(err))
	}
	for _, warning := range warnings {
		n.log.Warn("erasures in the bucket need attention", "bucket", b.location, "detail", warning)
	}
	if b.location == "" {
		return nil
	}
	n.beside("bucket", b.store.Run)
	return n.metrics.Bucket(b.store.Stats)
}

func (b sourceBucket) check(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, bucketCheckTime)
	defer cancel()
	warnings, err := b.store.Check(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("no answer within %v", bucketCheckTime)
	}
	return warnings, err
}

// problemOf returns the cause of a bucket's failure, for operators.
func problemOf(err error) string {
	return strings.TrimPrefix(err.Error(), storeapi.ErrBucketUnavailable.Error()+": ")
}

// forOperator adds the cause that tenants do not get to see.
func forOperator(err error) error {
	switch {
	case errors.Is(err, storeapi.ErrBucketUnavailable):
		return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonBucketUnavailable,
			"The bucket is unavailable: %s.", problemOf(err))
	case errors.Is(err, storeapi.ErrBackupRunning):
		return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
			"A backup is reading the source files. Retry when it has finished.")
	}
	return err
}

// Describe implements gateway.Bucket.
func (b sourceBucket) Describe(ctx context.Context) (*v1.GetBucketResponse, error) {
	c, err := b.store.Count(ctx)
	if err != nil {
		return nil, err
	}
	out := &v1.GetBucketResponse{
		Location:        b.location,
		ReceivesUploads: b.store.ReceivesUploads(),
		ObjectCount:     c.Live,
		ObjectBytes:     c.LiveBytes,
		DeletedCount:    c.Deleted,
		UploadingCount:  c.Uploading,
		InheritedCount:  c.Inherited,
	}
	if out.Warnings, err = b.check(ctx); err != nil {
		out.Problem = problemOf(err)
	}
	return out, nil
}

// Move implements gateway.Bucket.
func (b sourceBucket) Move(ctx context.Context, toBucket bool, report func(*v1.MoveSourcesResponse)) error {
	switch {
	case toBucket && b.location == "":
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonBucketNotConfigured,
			"No bucket is configured. Set bucket.url and bucket.name on all nodes.")
	case toBucket && !b.n.mayWrite(kb.FormatThird):
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonUpgradeUnfinished,
			"The previous release cannot read a bucket. Finish the upgrade first: see granary cluster upgrade.")
	}
	return forOperator(b.store.Move(ctx, toBucket, func(p bucket.MoveProgress) {
		report(&v1.MoveSourcesResponse{
			TotalCount:   p.Total,
			CheckedCount: p.Checked,
			MovedCount:   p.Moved,
			MovedBytes:   p.MovedBytes,
			DamagedCount: p.Damaged,
		})
	}))
}

// Sweep implements gateway.Bucket. Without a bucket, it only checks that none is needed.
func (b sourceBucket) Sweep(ctx context.Context, immediately bool, report func(*v1.SweepBucketResponse)) error {
	if b.location == "" {
		_, err := b.check(ctx)
		return forOperator(err)
	}
	return forOperator(b.store.Sweep(ctx, immediately, func(p bucket.SweepProgress) {
		report(&v1.SweepBucketResponse{
			ListedCount:  p.Listed,
			OrphanCount:  p.Orphans,
			DeletedCount: p.Deleted,
			AbortedCount: p.Aborted,
		})
	}))
}

// Adopt implements gateway.Bucket.
func (b sourceBucket) Adopt(ctx context.Context) (int64, error) {
	adopted, err := b.store.Adopt(ctx)
	return adopted, forOperator(err)
}
