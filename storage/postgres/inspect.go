package postgres

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/pressly/goose/v3"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/inspect"
	"granary.dev/granary/storage/internal/schema"
)

// DevMasterKeySecret names the [Store.Secret] with the master key of development servers.
const DevMasterKeySecret = "dev-master-key"

// MinVersion is the oldest supported major version of PostgreSQL.
const MinVersion = 15

// Inspection describes a database server.
type Inspection struct {
	Version int // major
	// Durable is set unless fsync is off.
	Durable bool
	// Time is the server's clock at some moment between Asked and Answered, which are this machine's.
	Time, Asked, Answered time.Time

	State        storeapi.StoredState
	DevMasterKey []byte // nil if there is none

	ForeignTables []ForeignTable
}

// Inspect returns the error that [Open] would find in a database, or else describes it. It changes nothing.
func Inspect(ctx context.Context, cfg Config) (in Inspection, err error) {
	ns, err := cfg.locate(ctx)
	if err != nil {
		return in, err
	}
	cfg.schema = ns.name
	db, err := cfg.openAsLogin(ctx)
	if err != nil {
		return in, err
	}
	defer func() { _ = db.Close() }() // nothing is committed

	in.Asked = time.Now()
	err = db.QueryRowContext(ctx,
		`SELECT current_setting('server_version_num')::int / 10000, current_setting('fsync')::bool, clock_timestamp()`).
		Scan(&in.Version, &in.Durable, &in.Time)
	in.Answered = time.Now()
	if err != nil {
		return in, readError(ctx, err)
	}

	var isNewer bool
	if !ns.isMissing {
		if isNewer, err = checkMigratable(ctx, db); err != nil {
			return in, err
		}
	}
	err = in.readState(ctx, db)
	if isNewer {
		in.ForeignTables = nil // they may be that release's own
	}
	return in, err
}

// checkMigratable checks that the schema is up to date, or that this release and login could migrate it. It reports
// whether a newer release has migrated it.
func checkMigratable(ctx context.Context, db *sql.DB) (isNewer bool, err error) {
	files, err := fs.Sub(migrations, "migrations")
	if err != nil {
		return false, fmt.Errorf("postgres: read migrations: %w", err)
	}
	_, known, err := schema.Open(goose.DialectPostgres, db, files)
	if err != nil {
		return false, fmt.Errorf("postgres: prepare migrations: %w", err)
	}

	m := &migrator{db: db, files: files}
	upToDate, err := m.compare(ctx, known)
	if err != nil {
		return false, err
	}
	if !upToDate {
		return false, checkSchema(ctx, db)
	}

	state, err := m.state(ctx)
	return len(state.ran) > len(known), readError(ctx, err)
}

// readState sets up the roles as a start would, and reads across tenants with them. It then rolls back.
func (in *Inspection) readState(ctx context.Context, db *sql.DB) error {
	as, login, err := nameRoles(ctx, db)
	if err != nil {
		return err
	}
	missing, err := missingRoles(ctx, db, as, login)
	if err != nil {
		return fmt.Errorf("postgres: read roles: %w", readError(ctx, err))
	}

	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return readError(ctx, err)
	}
	defer func() { _ = tx.Rollback() }() // the connection closes next

	if err := tryRoles(ctx, tx, as, login, missing); err != nil {
		return err
	}
	if in.ForeignTables, err = findForeignTables(ctx, tx, as); err != nil {
		return fmt.Errorf("postgres: read policies and privileges: %w", readError(ctx, err))
	}
	if err := in.readAsSystem(ctx, tx, as); err != nil {
		return fmt.Errorf("postgres: read the stored keys: %w", readError(ctx, err))
	}
	return nil
}

// tryRoles runs the statements that create missing roles, and checks that the tenant role is isolated.
func tryRoles(ctx context.Context, tx *sql.Tx, as roles, login string, missing []string) error {
	for _, statement := range missing {
		_, err := tx.ExecContext(ctx, statement)
		if sqlState(err) == codeNoPrivilege {
			return &RolesError{Login: login, SQL: strings.Join(missing, "; ") + ";", cause: err}
		}
		if err != nil {
			return fmt.Errorf("postgres: create roles: %w", readError(ctx, err))
		}
	}

	var bypassesRLS bool
	err := tx.QueryRowContext(ctx, `SELECT rolsuper OR rolbypassrls FROM pg_roles WHERE rolname = $1`, as.tenant).
		Scan(&bypassesRLS)
	if err != nil {
		return fmt.Errorf("postgres: read roles: %w", readError(ctx, err))
	}
	if bypassesRLS {
		return &RolesError{Login: as.tenant, cause: errBypassesRLS}
	}
	return nil
}

func (in *Inspection) readAsSystem(ctx context.Context, tx *sql.Tx, as roles) error {
	// The role lacks its grants in a new database, and in a dump that was restored without them. A start
	// repairs that, and until then the content is unknown.
	var isGranted bool
	err := tx.QueryRowContext(ctx,
		`SELECT coalesce(has_table_privilege($1::name, to_regclass('tenant_keys')::oid, 'SELECT'), false)`, as.system).
		Scan(&isGranted)
	if err != nil || !isGranted {
		return err
	}

	_, err = tx.ExecContext(ctx, `SET LOCAL row_security = on; SET LOCAL ROLE `+pgx.Identifier{as.system}.Sanitize())
	if err != nil {
		return err
	}

	in.State, err = inspect.ReadState(ctx, tx, func(name string) (exists bool, err error) {
		err = tx.QueryRowContext(ctx, `SELECT to_regclass($1) IS NOT NULL`, name).Scan(&exists)
		return exists, err
	})
	if err != nil {
		return err
	}

	err = tx.QueryRowContext(ctx, `SELECT value FROM cluster_secret WHERE name = $1`, DevMasterKeySecret).
		Scan(&in.DevMasterKey)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	return err
}
