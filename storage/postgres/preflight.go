package postgres

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// ErrPooler means that the database URL points to a connection pooler that drops session settings. These
// include the session's role, on which tenant isolation depends.
var ErrPooler = errors.New(
	"postgres: the database URL points to a connection pooler (such as PgBouncer) that does not keep session " +
		"settings; use its session mode, or connect directly to PostgreSQL",
)

// checkSession verifies that session settings reach the server. db must be configured with row_security = off.
// A pooler either rejects such settings or is configured to ignore them.
func checkSession(ctx context.Context, db *sql.DB) error {
	var security string
	err := db.QueryRowContext(ctx, `SELECT current_setting('row_security')`, pgx.QueryExecModeExec).Scan(&security)
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && strings.Contains(e.Message,
		"unsupported startup parameter") {
		return fmt.Errorf("%w (%s)", ErrPooler, e.Message)
	}
	if err != nil {
		return fmt.Errorf("postgres: connect: %w", readError(ctx, err))
	}
	if security != "off" {
		return ErrPooler
	}
	return nil
}

// checkSchema verifies that the login can create tables. Since PostgreSQL 15, only the database's owner can by
// default.
func checkSchema(ctx context.Context, db *sql.DB) error {
	var login, database string
	var schema sql.NullString
	var canCreate sql.NullBool
	err := db.QueryRowContext(ctx,
		`SELECT current_user, current_database(), current_schema(), has_schema_privilege(current_schema(), 'CREATE')`).
		Scan(&login, &database, &schema, &canCreate)
	if err != nil {
		return fmt.Errorf("postgres: read privileges: %w", readError(ctx, err))
	}
	if canCreate.Bool {
		return nil
	}
	name := "public"
	if schema.Valid {
		name = schema.String
	}
	return fmt.Errorf(
		"postgres: the login %s lacks permission to create tables in the schema %s; ask its owner or an administrator to run, in the database %s: GRANT USAGE, CREATE ON SCHEMA %s TO %s;",
		login,
		name,
		database,
		pgx.Identifier{name}.Sanitize(),
		pgx.Identifier{login}.Sanitize(),
	)
}
