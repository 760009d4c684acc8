package postgres

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
)

// roles are the two roles that a node's sessions run as. They are named after the owner of the tables, so
// installations with different owners on one server do not share them.
type roles struct{ tenant, system string }

var errBypassesRLS = errors.New("the role is a superuser or has BYPASSRLS")

// RolesError means that an administrator must fix the two roles: they are missing and the login cannot create
// them, or they bypass row-level security.
type RolesError struct {
	Login string // the user in the database URL
	SQL   string // the statements to run; "" if the roles bypass row-level security
	cause error
}

// Error implements error. The message includes the SQL to run.
func (e *RolesError) Error() string {
	if e.SQL == "" {
		return "postgres: row-level security is not enforced for the roles of " + e.Login + ": " + e.cause.Error()
	}
	return fmt.Sprintf(
		"postgres: the login %s lacks permission to create the tenant isolation roles (%s); ask a database administrator to run: %s",
		e.Login,
		e.cause,
		e.SQL,
	)
}

// Unwrap returns the server's error.
func (e *RolesError) Unwrap() error { return e.cause }

const (
	codeNoPrivilege = "42501"
	codeDuplicate   = "42710"
	codeUnique      = "23505" // two nodes create a role concurrently
	codeInternal    = "XX000" // two nodes grant a role concurrently
	// maxOwner leaves space for the suffix in PostgreSQL's 63-byte names.
	maxOwner = 55
	// rolesTries bounds the attempts when other nodes create the roles concurrently.
	rolesTries = 5
)

// nameRoles returns the roles of the schema's owner, and the login.
func nameRoles(ctx context.Context, db *sql.DB) (as roles, login string, err error) {
	var owner string
	err = db.QueryRowContext(ctx, `
		SELECT current_user, coalesce((SELECT pg_get_userbyid(relowner) FROM pg_class WHERE oid = to_regclass('owner')), current_user)`).
		Scan(&login, &owner)
	if err != nil {
		return as, "", fmt.Errorf("postgres: read the owner of the schema: %w", readError(ctx, err))
	}

	if len(owner) > maxOwner {
		owner = strings.ToValidUTF8(owner[:maxOwner], "")
	}
	return roles{tenant: owner + "_tenant", system: owner + "_system"}, login, nil
}

// ensureRoles creates the roles and grants them to the login, as far as that is still needed.
func ensureRoles(ctx context.Context, db *sql.DB) (as roles, err error) {
	as, login, err := nameRoles(ctx, db)
	if err != nil {
		return as, err
	}

	for try := 1; ; try++ {
		var missing []string
		if missing, err = missingRoles(ctx, db, as, login); err != nil {
			return as, fmt.Errorf("postgres: read roles: %w", readError(ctx, err))
		}
		if len(missing) == 0 {
			return as, nil
		}
		for _, statement := range missing {
			if _, err = db.ExecContext(ctx, statement); err != nil {
				break
			}
		}
		switch sqlState(err) {
		case "":
			if err != nil {
				return as, fmt.Errorf("postgres: create roles: %w", readError(ctx, err))
			}
		case codeDuplicate, codeUnique, codeInternal: // another node is creating them
		case codeNoPrivilege:
			return as, &RolesError{Login: login, SQL: strings.Join(missing, "; ") + ";", cause: err}
		default:
			return as, fmt.Errorf("postgres: create roles: %w", readError(ctx, err))
		}
		if try == rolesTries {
			return as, fmt.Errorf("%w: cannot create the roles %s and %s: %w",
				storeapi.ErrUnavailable, as.tenant, as.system, err)
		}
	}
}

// missingRoles returns the statements that are still needed. Since PostgreSQL 16, membership does not imply the
// right to SET ROLE, so even a role's creator must grant it to itself WITH SET.
func missingRoles(ctx context.Context, db *sql.DB, as roles, login string) (statements []string, err error) {
	var needsSetOption bool
	if err := db.QueryRowContext(ctx,
		`SELECT current_setting('server_version_num')::int >= 160000`).Scan(&needsSetOption); err != nil {
		return nil, err
	}
	become, with := "MEMBER", ""
	if needsSetOption {
		become, with = "SET", " WITH SET TRUE"
	}
	for _, role := range []string{as.tenant, as.system} {
		var exists, canSet bool
		err := db.QueryRowContext(ctx, `SELECT EXISTS (SELECT 1 FROM pg_roles WHERE rolname = $1)`, role).Scan(&exists)
		if err == nil && exists {
			err = db.QueryRowContext(ctx, `SELECT pg_has_role($1::name, $2)`, role, become).Scan(&canSet)
		}
		if err != nil {
			return nil, err
		}
		name := pgx.Identifier{role}.Sanitize()
		if !exists {
			statements = append(statements, "CREATE ROLE "+name+" NOLOGIN")
		}
		if !canSet {
			statements = append(statements, "GRANT "+name+" TO "+pgx.Identifier{login}.Sanitize()+with)
		}
	}
	return statements, nil
}

// checkIsolation fails if the tenant role bypasses row-level security, for example because it was made a
// superuser. A login that bypasses it only causes a warning, because sessions do not run as the login.
func (s *Store) checkIsolation(ctx context.Context) error {
	var enforced, bypassesRLS bool
	var role, login string
	err := s.queryRow(ctx, "", `
			SELECT row_security_active('owner'), current_user, session_user,
				(SELECT rolsuper OR rolbypassrls FROM pg_roles WHERE rolname = session_user)`, nil, &enforced, &role, &login, &bypassesRLS)
	if err == nil && bypassesRLS {
		s.log.Warn(
			"the database login is a superuser or bypasses row-level security, so its password exposes all tenants' rows; "+
				"use a login that only owns the database",
			"login",
			login,
		)
	}
	if err == nil && !enforced {
		err = &RolesError{Login: role, cause: errBypassesRLS}
	}
	return err
}
