package doctor

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/s3"
	"granary.dev/granary/storage/backup"
	"granary.dev/granary/storage/bucket"
	"granary.dev/granary/storage/postgres"
	"granary.dev/granary/storage/qdrant"
	"granary.dev/granary/storage/redis"
)

const (
	maxClockSkew = 2 * time.Second
	clockFix     = "Synchronize the clocks with NTP. Tokens, retention and backup names depend on them."
	bucketFix    = "Check bucket.url, the bucket's name, and that the access key may list, read, write and delete."
)

// Database checks PostgreSQL, and compares this machine's clock with its clock.
func Database(store *Store) Check {
	return Check{"database", "PostgreSQL", func(ctx context.Context, r *Report) {
		in, err := store.inspect(ctx)
		if r.Failed(databaseFix(err), err) {
			return
		}

		r.Subject = "PostgreSQL takes writes, and its clock agrees"
		reportForeignTables(r, in.ForeignTables)
		if !in.Durable {
			r.Warnf("Set fsync = on.",
				"PostgreSQL runs with fsync off, so a power failure can lose acknowledged writes")
		}
		if in.Version < postgres.MinVersion {
			r.Errorf("Upgrade PostgreSQL.", "PostgreSQL %d is older than %d", in.Version, postgres.MinVersion)
		}
		if skew := max(in.Asked.Sub(in.Time), in.Time.Sub(in.Answered)); skew > maxClockSkew {
			r.Name = "clocks"
			r.Warnf(clockFix, "the clock differs from PostgreSQL's by %v", skew.Round(time.Second))
		}
	}}
}

func databaseFix(err error) string {
	if errors.Is(err, postgres.ErrNewerSchema) {
		return newerSchemaFix
	}
	if errors.Is(err, postgres.ErrNameTaken) {
		return "Give Granary a schema or a database of its own; see docs/guides/scale-out.md."
	}
	if _, ok := errors.AsType[*postgres.RolesError](err); ok {
		return "Have a database administrator correct the roles; see docs/guides/scale-out.md."
	}
	return "Check that store names the running primary, with the right database, login and password."
}

// SourceFiles checks that the bucket has the objects that the store refers to. open is nil without a bucket.
func SourceFiles(store *Store, open func() (*s3.Client, error)) Check {
	const fix = "Set bucket.url, bucket.name and bucket.prefix as they were when the files were stored."
	return Probe("bucket", "location of the source files", fix, func(ctx context.Context) error {
		state, _ := store.State(ctx)
		if len(state.BucketNamespaces) == 0 {
			return nil
		}
		if open == nil {
			return errors.New("some are in a bucket, but no bucket is configured")
		}

		client, err := open()
		if err != nil {
			return err
		}
		defer client.Close()
		for _, namespace := range state.BucketNamespaces {
			if err := bucket.CheckMarker(ctx, client, namespace); err != nil {
				return err
			}
		}
		return nil
	})
}

// Bucket lists a bucket, and writes, reads and deletes a small object in it.
func Bucket(name, location string, open func() (*s3.Client, error)) Check {
	return Probe(name, location, bucketFix, func(ctx context.Context) error {
		client, err := open()
		if err != nil {
			return err
		}
		defer client.Close()
		key := "doctor-" + rand.Text()
		if err = client.List(ctx, key, func([]s3.Object) error { return nil }); err == nil {
			err = client.Put(ctx, key, []byte(probeText))
		}
		if err != nil {
			return err
		}
		body, _, err := client.Get(ctx, key)
		if err == nil {
			err = body.Close()
		}
		return errors.Join(err, client.Delete(ctx, key))
	})
}

// BucketStatus runs the same check as "granary cluster bucket status".
func BucketStatus(location string, check func(context.Context) (warnings []string, err error)) Check {
	return Check{"bucket", location, func(ctx context.Context, r *Report) {
		warnings, err := check(ctx)
		if errors.Is(err, storeapi.ErrUnavailable) && !errors.Is(err, storeapi.ErrBucketUnavailable) {
			r.Warnf("Fix the database first.", "not checked: %s", describeError(err))
			return
		}
		r.Failed(bucketFix, err)
		for _, w := range warnings {
			r.Warnf("See docs/guides/object-storage.md.", "%s", w)
		}
	}}
}

// BackupAge warns if the newest scheduled backup is overdue, or the last ledger has failed.
func BackupAge(s *backup.Schedule, ledgers *backup.Ledgers) Check {
	const fix = `Run "granary backup run" to see the cause; see docs/runbooks/backup-stale.md.`
	return Check{"backups", "the newest backup is recent", func(_ context.Context, r *Report) {
		if created := s.Status().Newest.Created; created.IsZero() {
			r.Warnf(fix, "there is no scheduled backup yet")
		} else if time.Since(created) > 2*s.Every+time.Minute { // the status may be a minute old
			r.Warnf(fix, "the newest backup is from %s", created.Format(time.RFC3339))
		}

		if ledgers.HasFailed() {
			r.Warnf(`Search the node's log for "scheduled ledger failed".`,
				"the last ledger failed, so a restore may not know of recent erasures and revocations")
		}
	}}
}

// Revival warns until the operator has decided on what a restore has brought back.
func Revival(store *Store) Check {
	return Check{"restore", "no restore awaits a decision", func(ctx context.Context, r *Report) {
		state, ok := store.State(ctx)
		if !ok {
			r.Subject = "not checked, because the store cannot be read"
		}
		if state.Revival.IsPending() {
			r.Warnf(state.Revival.Fix(), "%s", state.Revival.Problem())
		}
	}}
}

// Redis logs in to Redis.
func Redis(cfg redis.Config) Check {
	return Probe(
		"redis",
		"Redis",
		"Start Redis, or correct redis.addresses, redis.password_file and redis.tls.",
		func(ctx context.Context) error {
			cfg.Timeout = checkTimeout
			client, err := redis.Open(cfg)
			if err != nil {
				return err
			}
			return errors.Join(client.Reach(ctx), client.Close())
		},
	)
}

// Qdrant checks the connection, the API key, and the shards of the collections.
func Qdrant(cfg qdrant.Config) Check {
	const fix = "Start Qdrant, or correct qdrant.url (its gRPC port) and qdrant.api_key_file."

	return Check{"qdrant", "Qdrant", func(ctx context.Context, r *Report) {
		cfg.Timeout = checkTimeout
		store, err := qdrant.Open(cfg)
		if r.Failed(fix, err) {
			return
		}
		problems, err := store.Inspect(ctx)
		if r.Failed(fix, errors.Join(err, store.Close())) {
			return
		}

		for _, p := range problems {
			if p.Kind == qdrant.ShardsUnavailable {
				r.Errorf(p.Remedy(), "%s", p)
			} else {
				r.Warnf(p.Remedy(), "%s", p)
			}
		}
	}}
}

// LostVectors reports the knowledge bases that a running node has found to have lost their vectors.
func LostVectors(store *qdrant.Store) Check {
	return Check{"vectors", "no loss of vectors is known", func(ctx context.Context, r *Report) {
		_, _ = store.Inspect(ctx) // another check reports what that returns
		if store.LostScopes() > 0 {
			r.Errorf(vectorsFix, "Qdrant has lost a collection that knowledge bases have filled")
		}
	}}
}

// AuditLog checks that a node can record calls, without which it rejects them.
func AuditLog(ready func() error) Check {
	return Probe("audit", "audit log",
		"Free space on the disk of the node's data directory, and check that the node reaches the database.",
		func(context.Context) error { return ready() })
}
