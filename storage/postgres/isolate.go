package postgres

import (
	"context"
	"database/sql"
	"fmt"
	"io/fs"
	"regexp"
	"strings"

	"granary.dev/granary/storage/internal/inspect"
	"granary.dev/granary/storage/internal/schema"
)

// The schema may have another application's tables too, so only the relations that the migrations create get grants and
// policies. The SQL functions granary_isolate_v1 and v2 take the whole schema, and remain only for earlier releases.

var createRelationPattern = regexp.MustCompile(`(?m)^CREATE (?:TABLE|SEQUENCE) (\w+)`)

// ownRelations returns the names of Granary's tables and sequences.
func ownRelations() ([]string, error) {
	files, err := fs.Glob(migrations, "migrations/*.sql")
	if err != nil {
		return nil, err
	}

	names := []string{schema.Table}
	for _, file := range files {
		text, err := migrations.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for _, match := range createRelationPattern.FindAllSubmatch(text, -1) {
			names = append(names, string(match[1]))
		}
	}
	return names, nil
}

// selectMissingIsolation returns the statements that the relations $3 still need, for the tenant role $1 and the system
// role $2. The login inherits the policies of both roles, so that of the system role checks that a session has become it.
// An outdated one is just "true".
const selectMissingIsolation = `
	WITH own AS (
		SELECT c.*, c.oid::regclass AS name,
			EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attname = 'tenant') AS of_tenants
		FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
		WHERE n.nspname = current_schema() AND c.relname = ANY($3)
	), roles (role, policy, visible) AS (VALUES
		($1::name, 'granary_tenant', $$tenant = nullif(current_setting('granary.tenant', true), '')$$),
		($2::name, 'granary_system', format('current_user = %L', $2::name))
	)
	SELECT format('GRANT USAGE ON SCHEMA %I TO %I', current_schema(), role) FROM roles
	WHERE NOT has_schema_privilege(role, current_schema(), 'USAGE')
	UNION ALL
	SELECT format('GRANT USAGE, SELECT ON SEQUENCE %s TO %I', name, role) FROM own, roles
	WHERE CASE relkind WHEN 'S' THEN NOT has_sequence_privilege(role, oid, 'USAGE') END
	UNION ALL
	SELECT format('GRANT SELECT, INSERT, UPDATE, DELETE ON %s TO %I', name, role) FROM own, roles
	WHERE relkind <> 'S' AND (of_tenants OR role = $2) AND NOT has_table_privilege(role, oid, 'DELETE')
	UNION ALL
	-- Acquiring a grain checks its placement.
	SELECT format('GRANT SELECT ON %s TO %I', name, $1::name) FROM own
	WHERE relname IN ('cluster_view', 'node_lease') AND NOT has_table_privilege($1, oid, 'SELECT')
	UNION ALL
	SELECT format('DROP POLICY IF EXISTS %1$I ON %2$s; CREATE POLICY %1$I ON %2$s TO %3$I USING (%4$s) WITH CHECK (%4$s)',
		policy, name, role, visible) FROM own, roles
	WHERE of_tenants AND NOT EXISTS (
		SELECT FROM pg_policy p JOIN pg_roles r ON p.polroles = ARRAY[r.oid]
		WHERE polrelid = own.oid AND polname = policy AND rolname = role AND pg_get_expr(polqual, polrelid) <> 'true')
	UNION ALL
	SELECT format('ALTER TABLE %s ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY', name) FROM own
	WHERE of_tenants AND NOT (relrowsecurity AND relforcerowsecurity)`

// isolate grants new tables to the roles, and enables row-level security on them.
func (m *migrator) isolate(ctx context.Context, as roles) error {
	tx, err := m.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // does nothing after the commit

	// This is the lock of granary_isolate_v1, so nodes of earlier releases take turns with this one.
	if _, err := tx.ExecContext(ctx, `SELECT pg_advisory_xact_lock(1735549294, 3)`); err != nil {
		return err
	}
	statements, err := missingIsolation(ctx, tx, as)
	if err != nil || len(statements) == 0 {
		return err
	}

	if _, err := tx.ExecContext(ctx, strings.Join(statements, ";")); err != nil {
		return err
	}
	m.log.Info("enabled row-level security on tables", "role", as.tenant)
	return tx.Commit()
}

func missingIsolation(ctx context.Context, tx *sql.Tx, as roles) ([]string, error) {
	own, err := ownRelations()
	if err != nil {
		return nil, fmt.Errorf("read migrations: %w", err)
	}
	return inspect.QueryAll(ctx, tx, inspect.ScanString, selectMissingIsolation, as.tenant, as.system, own)
}
