package postgres

import (
	"context"
	"database/sql"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"

	"github.com/jackc/pgx/v5/stdlib"
	"github.com/pressly/goose/v3"
	"github.com/pressly/goose/v3/lock"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/storage/internal/schema"
)

//go:embed migrations/*.sql
var migrations embed.FS

// ErrNewerSchema means that the schema is too new for this binary: schema_floor names a version that it does
// not know.
var ErrNewerSchema = errors.New(
	"postgres: the database was migrated by a newer version of granary and is incompatible with this one",
)

const (
	// migrationLock is the advisory lock under which one node migrates.
	migrationLock = 0x6772616e617279 // "granary"
	// A migration that waits for a table lock blocks all statements behind it. It therefore times out before
	// they do (lockTimeout), and retries.
	migrationLockTimeout = lockTimeout / 2
	migrationPause       = lockTimeout / 2
	migrationTries       = 120
)

// migrate prepares Granary's schema, and makes cfg lead to it.
func migrate(ctx context.Context, cfg *Config, log *slog.Logger) (as roles, err error) {
	err = cfg.inNamespace(ctx, func() (err error) {
		if cfg.schema != "" {
			log.Info("using a separate database schema", "schema", cfg.schema)
		}
		as, err = migrateSchema(ctx, *cfg, log)
		return err
	})
	return as, err
}

// migrateSchema applies the migrations that the database lacks, even if it has higher-numbered ones. Nodes that start
// together take turns. A newer schema is left unchanged, because nodes of two versions run side by side in a
// rolling upgrade. A database that applied a different migration under the same number is rejected.
//
// The roles are created first, so that nothing changes if that fails. Tables are granted to them last; until
// then a new table is inaccessible.
func migrateSchema(ctx context.Context, cfg Config, log *slog.Logger) (as roles, err error) {
	pc, err := cfg.parse()
	if err != nil {
		return as, err
	}
	setTimeouts(pc, migrationLockTimeout, 0)
	setSession(pc, "row_security", "off")                      // fail rather than skip hidden rows
	setSession(pc, "idle_in_transaction_session_timeout", "0") // a migration may pause between statements
	db := stdlib.OpenDB(*cfg.connConfig(pc))
	defer func() { _ = db.Close() }() // everything is committed by then
	files, err := fs.Sub(migrations, "migrations")
	if err != nil {
		return as, fmt.Errorf("postgres: read migrations: %w", err)
	}
	m := &migrator{db: db, files: files, log: log}
	if cfg.After != nil {
		if err := checkRestored(ctx, db); err != nil {
			return as, err
		}
	}
	if as, err = ensureRoles(ctx, db); err != nil {
		return as, err
	}
	if err := m.run(ctx); err != nil {
		return as, err
	}
	return as, m.withLockRetry(ctx, "row-level security", func() error { return m.isolate(ctx, as) })
}

type migrator struct {
	db    *sql.DB
	files fs.FS
	log   *slog.Logger
}

func (m *migrator) run(ctx context.Context) error {
	p, known, err := schema.Open(goose.DialectPostgres, m.db, m.files)
	if err != nil {
		return fmt.Errorf("postgres: prepare migrations: %w", err)
	}
	if upToDate, err := m.compare(ctx, known); err != nil || upToDate {
		return err
	}
	if err := checkSchema(ctx, m.db); err != nil {
		return err
	}
	return m.withMigrationLock(ctx, func() error {
		if err := m.up(ctx, p, known); err != nil {
			return err
		}
		upToDate, err := m.compare(ctx, known)
		if err == nil && !upToDate {
			err = errors.New("postgres: migrations that were just applied are missing from the schema")
		}
		return err
	})
}

// compare reports whether all known migrations are applied, with matching checksums. Errors: ErrNewerSchema,
// [schema.ErrChanged].
func (m *migrator) compare(ctx context.Context, known schema.Migrations) (upToDate bool, err error) {
	state, err := m.state(ctx)
	if err != nil {
		return false, fmt.Errorf("postgres: read schema version: %w", readError(ctx, err))
	}
	if target := known.Target(); state.floor > target {
		return false, fmt.Errorf("%w: the schema requires version %d, and this binary supports up to %d",
			ErrNewerSchema, state.floor, target)
	}
	if err := known.Check(state.noted); err != nil {
		return false, fmt.Errorf("postgres: %w", err)
	}
	return !slices.ContainsFunc(known, func(x schema.Migration) bool {
		_, noted := state.noted[x.Version]
		_, ran := state.ran[x.Version]
		return !noted || !ran
	}), nil
}

// schemaState is what a database has recorded about its migrations.
type schemaState struct {
	floor      int64
	ran, noted map[int64]schema.Migration
}

func (m *migrator) state(ctx context.Context) (s schemaState, err error) {
	var versions, sums bool
	err = m.db.QueryRowContext(ctx, `
		SELECT to_regclass('`+schema.Table+`') IS NOT NULL AND to_regclass('schema_floor') IS NOT NULL, to_regclass('schema_sums') IS NOT NULL`).
		Scan(&versions, &sums)
	if err == nil && versions {
		err = m.db.QueryRowContext(ctx, `SELECT coalesce((SELECT version FROM schema_floor), 0)`).Scan(&s.floor)
	}
	if err == nil && versions {
		s.ran, err = schema.Ran(ctx, m.db)
	}
	if err == nil && sums {
		s.noted, err = schema.Noted(ctx, m.db)
	}
	return s, err
}

// withMigrationLock runs do while no other node migrates.
func (m *migrator) withMigrationLock(ctx context.Context, do func() error) error {
	locker, err := lock.NewPostgresSessionLocker(lock.WithLockID(migrationLock), lock.WithLockTimeout(1, 600))
	if err != nil {
		return fmt.Errorf("postgres: prepare migrations: %w", err)
	}
	conn, err := m.db.Conn(ctx)
	if err != nil {
		return fmt.Errorf("postgres: wait for other nodes' migrations: %w", readError(ctx, err))
	}
	defer func() { _ = conn.Close() }()
	if err := locker.SessionLock(ctx, conn); err != nil {
		return fmt.Errorf("postgres: wait for other nodes' migrations: %w", readError(ctx, err))
	}
	err = do()
	return errors.Join(err, locker.SessionUnlock(context.WithoutCancel(ctx), conn))
}

// up applies the missing migrations in order, and records their checksums. Each migration has its own
// transaction, so a retry continues where the last attempt stopped.
func (m *migrator) up(ctx context.Context, p *goose.Provider, known schema.Migrations) error {
	return m.withLockRetry(ctx, fmt.Sprintf("migrate schema to version %d", known.Target()), func() error {
		applied, err := p.Up(ctx)
		schema.LogApplied(m.log, applied)
		for _, x := range known {
			if err == nil {
				_, err = m.db.ExecContext(
					ctx,
					`INSERT INTO schema_sums (version, name, sum) VALUES ($1, $2, $3) ON CONFLICT DO NOTHING`,
					x.Version,
					x.Name,
					x.Sum,
				)
			}
		}
		return err
	})
}

// withLockRetry retries do while it fails with a lock timeout.
func (m *migrator) withLockRetry(ctx context.Context, what string, do func() error) error {
	for try := 1; ; try++ {
		err := do()
		switch {
		case err == nil:
			return nil
		case sqlState(err) != codeLockWait || try == migrationTries:
			return fmt.Errorf("postgres: %s: %w", what, schemaError(ctx, err))
		}
		m.log.Info("schema migration is waiting for a table lock", "try", try)
		if err := ctxtime.Sleep(ctx, migrationPause); err != nil {
			return err
		}
	}
}
