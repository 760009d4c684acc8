package postgres

import (
	"context"
	"database/sql"
	"fmt"
	"strings"

	"granary.dev/granary/storage/internal/inspect"
	"granary.dev/granary/storage/internal/schema"
)

// ForeignTable is another application's table, view or sequence that a release up to 0.6.0 took for one of Granary's.
// Only its owner knows what it was like before, so Granary does not repair it.
type ForeignTable struct {
	Name string // with its schema, and quoted for SQL
	// HasPolicies is set if it got Granary's row-level security. HasOwnPolicies is set if it has other policies too.
	HasPolicies, HasOwnPolicies bool

	grantees string // those of Granary's roles that have privileges on it, as an SQL list
}

// Repair returns the SQL that undoes the changes. It leaves row-level security on if the application uses it.
func (t ForeignTable) Repair() string {
	var statements []string
	if t.grantees != "" {
		statements = append(statements, fmt.Sprintf("REVOKE ALL ON %s FROM %s;", t.Name, t.grantees))
	}
	if t.HasPolicies {
		statements = append(statements,
			"DROP POLICY IF EXISTS granary_tenant ON "+t.Name+";",
			"DROP POLICY IF EXISTS granary_system ON "+t.Name+";")
	}
	if t.HasPolicies && !t.HasOwnPolicies {
		statements = append(statements,
			"ALTER TABLE "+t.Name+" NO FORCE ROW LEVEL SECURITY, DISABLE ROW LEVEL SECURITY;")
	}
	return strings.Join(statements, " ")
}

// selectForeignTables searches other schemas too, because Granary may have moved since. It leaves out Granary's own names,
// which are $3, and the schemas of other installations, which may be of a newer release.
const selectForeignTables = `
	SELECT * FROM (
		SELECT format('%I.%I', n.nspname, c.relname) AS name,
			EXISTS (SELECT FROM pg_policy WHERE polrelid = c.oid AND polname IN ('granary_tenant', 'granary_system')) AS has_policies,
			EXISTS (SELECT FROM pg_policy WHERE polrelid = c.oid AND polname NOT IN ('granary_tenant', 'granary_system')),
			(SELECT coalesce(string_agg(DISTINCT quote_ident(r.rolname), ', '), '')
				FROM aclexplode(c.relacl) a JOIN pg_roles r ON r.oid = a.grantee WHERE r.rolname IN ($1, $2)) AS grantees
		FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
		WHERE c.relname <> ALL($3) AND (n.nspname = current_schema()
			OR NOT EXISTS (SELECT FROM pg_class WHERE relnamespace = n.oid AND relname = 'schema_floor'))
	) AS t WHERE has_policies OR grantees <> '' ORDER BY name`

// findForeignTables also returns the tables that a newer release has added.
func findForeignTables(ctx context.Context, tx *sql.Tx, as roles) ([]ForeignTable, error) {
	own, err := ownRelations()
	if err != nil {
		return nil, err
	}
	own = append(own, schema.Table+"_id_seq") // goose creates it

	fields := func(t *ForeignTable) []any { return []any{&t.Name, &t.HasPolicies, &t.HasOwnPolicies, &t.grantees} }
	return inspect.QueryAll(ctx, tx, fields, selectForeignTables, as.tenant, as.system, own)
}
