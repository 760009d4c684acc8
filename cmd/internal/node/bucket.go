package node

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"granary.dev/granary/cmd/internal/storeops"
	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/s3"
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
	// Credentials: keys, or aws for the IAM role of the machine; also GRANARY_BUCKET_CREDENTIALS. Default keys.
	Credentials string `yaml:"credentials"`
	// The access key; also GRANARY_BUCKET_ACCESS_KEY_ID and GRANARY_BUCKET_SECRET_ACCESS_KEY.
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
)

func (c *Completed) defaultBucket() {
	b := &c.Bucket
	b.URL = cmp.Or(b.URL, os.Getenv(s3.EnvURL))
	b.Name = cmp.Or(b.Name, os.Getenv("GRANARY_BUCKET_NAME"))
	b.Region = cmp.Or(b.Region, os.Getenv(s3.EnvRegion))
	b.Credentials = cmp.Or(b.Credentials, os.Getenv(s3.EnvCredentials), s3.KindKeys)
	b.Addressing = cmp.Or(b.Addressing, "auto")
	b.Uploads = cmp.Or(b.Uploads, uploadsToBucket)
	b.MinBytes = cmp.Or(b.MinBytes, bucket.DefaultMinBytes)
	b.KeepDeleted = cmp.Or(b.KeepDeleted, defaultKeepDeleted)
}

func (c *Completed) checkBucket() error {
	c.defaultBucket()

	b := c.Bucket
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

	if b.Name != "" {
		keyErr := c.readBucketKeys()
		if _, err := c.newBucketClient(s3.Config{Bucket: b.Name, Prefix: b.Prefix}); err != nil || keyErr != nil {
			return cmp.Or(err, keyErr)
		}
	}
	if !backsUp {
		return nil
	}

	_, err := c.readKeysAndNewBackupClient(s3.Config{Bucket: backupBucket, Prefix: backupPrefix})
	return err
}

// readKeysAndNewBackupClient is [Completed.newBackupClient] for a configuration that has not read that store's key yet.
func (c *Completed) readKeysAndNewBackupClient(cfg s3.Config) (*s3.Client, error) {
	var keyErr error
	if c.hasBackupStore() {
		if err := c.readBackupKeys(); err != nil {
			return nil, err
		}
	} else if c.bucketKeys == nil {
		keyErr = c.readBucketKeys()
	}

	client, err := c.newBackupClient(cfg)
	return client, cmp.Or(err, keyErr)
}

func (c *Completed) readBucketKeys() error {
	b := c.Bucket
	id, idErr := c.readSecret("bucket.access_key_id_file", b.AccessKeyIDFile, s3.EnvAccessKeyID)
	secret, err := c.readSecret("bucket.secret_access_key_file", b.SecretAccessKeyFile, s3.EnvSecretAccessKey)
	if err := cmp.Or(idErr, err); err != nil {
		return err
	}

	switch c.bucketKeys, err = s3.NewCredentialSource(b.Credentials, id.Current, secret.Current); {
	case errors.Is(err, s3.ErrNoKey):
		return configErrorf("bucket: %w; set access_key_id_file and secret_access_key_file, or %s and %s, "+
			"or use an IAM role with credentials: aws", err, s3.EnvAccessKeyID, s3.EnvSecretAccessKey)
	case err != nil:
		return configErrorf("bucket: %w", err)
	}
	return nil
}

// newBucketClient completes cfg with the store's address and credentials.
func (c *Completed) newBucketClient(cfg s3.Config) (*s3.Client, error) {
	b := c.Bucket
	cfg.Endpoint, cfg.Region, cfg.Addressing, cfg.CAFile = b.URL, b.Region, b.Addressing, b.CAFile
	cfg.Credentials = c.bucketKeys

	client, err := s3.New(cfg)
	if err != nil {
		return nil, configErrorf("bucket: %w", err)
	}
	return client, nil
}

// newClientFunc completes a configuration with the address and the access key of a store.
type newClientFunc func(s3.Config) (*s3.Client, error)

// openBucket returns a client with a circuit breaker of its own.
func (n *Node) openBucket(newClient newClientFunc, name, prefix, operation string) (*s3.Client, error) {
	spool := filepath.Join(n.cfg.Data, "spool")
	if err := os.MkdirAll(spool, 0o700); err != nil {
		return nil, err
	}
	client, err := newClient(s3.Config{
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

// withBucket decorates the store even if no bucket is configured, because its rows may refer to one.
func (n *Node) withBucket(inner bucket.Inner) (_ *bucket.Store, err error) {
	b := n.cfg.Bucket
	cfg := bucket.Config{
		MinBytes:    b.MinBytes,
		KeepDeleted: b.KeepDeleted,
		Logger:      n.log,
		Uploads:     func() bool { return b.Uploads == uploadsToBucket && n.allows(kb.FeatureBucket) },
	}
	n.bucket = storeops.Bucket{Allows: n.allows}
	if b.Name != "" {
		if cfg.Client, err = n.openBucket(n.cfg.newBucketClient, b.Name, b.Prefix, "sources"); err != nil {
			return nil, err
		}
		n.bucket.Location = cfg.Client.URL("")
	}
	n.bucket.Store = bucket.New(inner, cfg)
	return n.bucket.Store, nil
}

// startBucket checks the bucket, and starts its background work.
func (n *Node) startBucket(ctx context.Context) (err error) {
	b, id := n.bucket, n.clusterID
	if own, ok := b.Store.Inner.(*embedded.Store); ok {
		if id, err = own.InstanceID(n.sealed.ID()); err != nil {
			return err
		}
	}
	b.Store.Start(id)

	if err := b.CheckAtStart(ctx, n.pause.IsPaused, n.log); err != nil {
		return configErrorf("%w", err)
	}

	if b.Location == "" {
		return nil
	}
	n.spawn("bucket", b.Store.Run)
	return n.metrics.Bucket(b.Store.Stats)
}
