package postgres

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"granary.dev/granary/storage/internal/schema"
)

// Granary's tables are in the login's default schema. If another application was there first, they are in ownSchema,
// because names such as events and files would collide with its present or future tables.
const ownSchema = "granary"

// installLock is the advisory lock under which one node chooses the schema of a new installation, and fills it.
const installLock = migrationLock + 1

// ErrNameTaken means that another application has a table with the name of one of Granary's.
var ErrNameTaken = errors.New("postgres: the schema has tables of another application with names that Granary needs")

// ownSchemaHint tells an operator how to keep Granary apart from another application.
const ownSchemaHint = "create a schema that the login owns, and add search_path=SCHEMA to the database URL"

// namespace is the schema that has Granary's tables, or will get them.
type namespace struct {
	name        string // "" if the search path leads to it for the login and its roles
	isInstalled bool
	isMissing   bool // the schema itself must be created
}

// foreignRelations selects the tables and views in the default schema of a database in which Granary is not installed.
// It leaves out those of extensions, and goose's table, which precedes the first migration.
const foreignRelations = `
	SELECT c.relname::text FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
	WHERE n.nspname = current_schema() AND c.relkind IN ('r', 'p', 'v', 'm', 'f')
		AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
		AND NOT (c.relname = '` + schema.Table + `'
			AND EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attname = 'is_applied'))`

// namespaceFacts is what the catalog says about the schemas that Granary could use.
type namespaceFacts struct {
	login, current string
	installedIn    string // the schema of the search path that has an installation
	isPathInURL    bool
	isShared       bool // the current schema has tables
	canCreate      bool // schemas

	ownExists, ownIsOurs, ownIsInstalled, ownIsEmpty bool
}

// An installation is recognized by a function of the first migration, which a dump also creates before any table.
const selectNamespaceFacts = `
	SELECT current_user, coalesce(current_schema(), ''),
		coalesce((SELECT n.nspname FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace
			WHERE p.proname = 'granary_refuse' AND pg_function_is_visible(p.oid)), ''),
		(SELECT source IN ('client', 'session') FROM pg_settings WHERE name = 'search_path'),
		EXISTS (` + foreignRelations + `),
		has_database_privilege(current_database(), 'CREATE'),
		own.oid IS NOT NULL,
		coalesce(has_schema_privilege(own.oid, 'CREATE'), false),
		EXISTS (SELECT FROM pg_proc WHERE pronamespace = own.oid AND proname = 'granary_refuse'),
		NOT EXISTS (SELECT FROM pg_tables WHERE schemaname = own.nspname AND tablename <> '` + schema.Table + `')
	FROM (SELECT) AS one LEFT JOIN pg_namespace own ON own.nspname = '` + ownSchema + `'`

func (f namespaceFacts) choose() namespace {
	isOwnFree := f.ownIsOurs && f.ownIsEmpty || !f.ownExists && f.canCreate

	ns := namespace{name: f.current}
	switch {
	case f.installedIn != "":
		ns = namespace{name: f.installedIn, isInstalled: true}
	case f.isPathInURL: // the operator has chosen
	case f.ownIsInstalled && (f.ownIsOurs || f.isShared):
		ns = namespace{name: ownSchema, isInstalled: true}
	case f.isShared && isOwnFree:
		ns = namespace{name: ownSchema, isMissing: !f.ownExists}
	}

	// "$user" in the search path finds a schema for the login, but not for the roles that sessions run as.
	if ns.name == f.current && ns.name != f.login {
		ns.name = ""
	}
	return ns
}

// findNamespace changes nothing. Errors: [ErrNameTaken].
func findNamespace(ctx context.Context, db *sql.DB) (namespace, error) {
	var f namespaceFacts
	err := db.QueryRowContext(ctx, selectNamespaceFacts).Scan(
		&f.login, &f.current, &f.installedIn, &f.isPathInURL, &f.isShared, &f.canCreate,
		&f.ownExists, &f.ownIsOurs, &f.ownIsInstalled, &f.ownIsEmpty,
	)
	if err != nil {
		return namespace{}, fmt.Errorf("postgres: find the schema: %w", readError(ctx, err))
	}
	if f.isPathInURL && f.current == "" {
		return namespace{}, errors.New("postgres: the search_path of the database URL names no usable schema; " +
			ownSchemaHint)
	}

	ns := f.choose()
	if isCurrent := ns.name == "" || ns.name == f.current; isCurrent && f.isShared && !ns.isInstalled {
		err = checkNamesAreFree(ctx, db)
	}
	return ns, err
}

// checkNamesAreFree keeps the migrations from failing halfway in another application's schema.
func checkNamesAreFree(ctx context.Context, db *sql.DB) error {
	own, err := ownRelations()
	if err != nil {
		return err
	}

	// Another node may have begun to install meanwhile.
	var taken sql.NullString
	err = db.QueryRowContext(ctx, `
		SELECT string_agg(relname, ', ' ORDER BY relname) FROM (`+foreignRelations+`) AS r
		WHERE relname = ANY($1) AND to_regproc('granary_refuse') IS NULL`, own).Scan(&taken)
	if taken.Valid {
		return fmt.Errorf("%w (%s); %s", ErrNameTaken, taken.String, ownSchemaHint)
	}
	return readError(ctx, err)
}

// openAsLogin connects as the login, with the search path that leads to c.schema. It notes in c whether the URL
// leads to a session pooler.
func (c *Config) openAsLogin(ctx context.Context) (*sql.DB, error) {
	db, err := c.openChecked(ctx)
	if !errors.Is(err, ErrPooler) {
		return db, err
	}

	if err := c.checkSessionMode(ctx); err != nil {
		return nil, err
	}
	c.isPooled = true
	return c.openChecked(ctx)
}

// openChecked connects as the login, and verifies that settings reach the server.
func (c Config) openChecked(ctx context.Context) (*sql.DB, error) {
	pc, err := c.parse()
	if err != nil {
		return nil, err
	}
	setSession(pc, "row_security", "off")

	db := stdlib.OpenDB(*c.connConfig(pc))
	if err := checkSession(ctx, db); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// locate is findNamespace with a connection of its own.
func (c *Config) locate(ctx context.Context) (namespace, error) {
	db, err := c.openAsLogin(ctx)
	if err != nil {
		return namespace{}, err
	}
	defer func() { _ = db.Close() }() // read-only

	return findNamespace(ctx, db)
}

// inNamespace finds or creates Granary's schema, sets it in c, and calls install.
func (c *Config) inNamespace(ctx context.Context, install func() error) error {
	db, err := c.openAsLogin(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }() // releases the lock

	// The successor of a replaced store waits for its data, and never starts a new installation.
	ns, err := findNamespace(ctx, db)
	if err == nil && !ns.isInstalled && c.After == nil {
		ns, err = claimNamespace(ctx, db)
	}
	if err != nil {
		return err
	}

	c.schema = ns.name
	return install()
}

// claimNamespace chooses again under installLock, which lasts until db is closed. Otherwise, nodes that start while
// another application creates its first table could choose different schemas.
func claimNamespace(ctx context.Context, db *sql.DB) (namespace, error) {
	if _, err := db.ExecContext(ctx, `SELECT pg_advisory_lock($1)`, int64(installLock)); err != nil {
		return namespace{}, fmt.Errorf("postgres: wait for other nodes' migrations: %w", readError(ctx, err))
	}

	ns, err := findNamespace(ctx, db)
	if err != nil || !ns.isMissing {
		return ns, err
	}
	if _, err := db.ExecContext(ctx, `CREATE SCHEMA `+pgx.Identifier{ns.name}.Sanitize()); err != nil {
		return ns, fmt.Errorf("postgres: create the schema %s: %w", ns.name, schemaError(ctx, err))
	}
	return ns, nil
}
