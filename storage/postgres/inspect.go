package postgres

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5/stdlib"
)

// MinVersion is the oldest supported major version of PostgreSQL.
const MinVersion = 15

// Inspection describes a database server.
type Inspection struct {
	Version int // major
	// Durable is set unless fsync is off.
	Durable bool
	// Time is the server's clock at some moment between Asked and Answered, which are this machine's.
	Time, Asked, Answered time.Time
}

// Inspect connects to a database, and checks that it takes writes, that no pooler is in between, and that the login
// can create the schema if there is none. It changes nothing.
func Inspect(ctx context.Context, cfg Config) (in Inspection, err error) {
	pc, err := cfg.parse()
	if err != nil {
		return in, err
	}
	setSession(pc, "row_security", "off")
	db := stdlib.OpenDB(*pc.ConnConfig)
	defer func() { _ = db.Close() }() // read-only
	if err := checkSession(ctx, db); err != nil {
		return in, err
	}
	var migrated bool
	in.Asked = time.Now()
	err = db.QueryRowContext(
		ctx,
		`SELECT current_setting('server_version_num')::int / 10000, current_setting('fsync')::bool,
		clock_timestamp(), to_regclass('schema_floor') IS NOT NULL`,
	).Scan(
		&in.Version,
		&in.Durable,
		&in.Time,
		&migrated,
	)
	if in.Answered = time.Now(); err != nil || migrated {
		return in, readError(ctx, err)
	}
	return in, checkSchema(ctx, db)
}
