//go:build unix

package postgres

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"granary.dev/granary/internal/testkit/testsize"
	"granary.dev/granary/storage/pgtest"
)

// wholeTableFiles read all rows on purpose, read only the catalog, or run before the schema exists.
var wholeTableFiles = []string{
	"backup.go", "inspect.go", "isolate.go", "namespace.go", "restore.go", "roles.go", "schema.go",
}

// exception accepts a waste, given as a regular expression, in the statements that contain a text.
type exception struct{ statement, waste string }

// exceptions are the scans that may read rows that they do not return.
var exceptions = []exception{
	// These stop at their first row, or nearly every row matches.
	{"SELECT EXISTS (SELECT 1 FROM owner)", `is read in full`},
	{"FROM chunks", `^chunks filters \(attempt <> ALL \(\$3\)\)$`},
	{"DELETE FROM idempotency", `^idempotency filters \(erasures < [^ ]+\)$`},
	{"DELETE FROM index_parts", `^index_parts filters \(gen IS DISTINCT FROM [^ ]+\)$`},
	{"DELETE FROM wakeups", `^wakeups filters \(key <> 'erase'::text\)$`},
	{"FROM receipts", `^receipts filters \(NOT cluster\)$`},
	{"FROM blobs", `^blobs filters \((ready AND \()?NOT deleted(\) AND \(note IS NOT NULL\))?\)$`},
	{"objects", `^objects filters .*\(state( \+ 0\))? = \d\)+$`},
	// A partial index has only rows that are about to be deleted.
	{"ORDER BY read_until", `^blobs filters`},
	{"ORDER BY created", `^blobs filters`},
	{"owner_id = '' AND blob <> ''", `^objects filters \(\(blob <> `},
	// Lists have optional filters without an index.
	{"= '' OR ", `^\w+ filters (\(*\$\d = ''::text\) OR \(\w+ = \$\d\)+( AND )?)+$`},
	// Operators ask for these totals.
	{"count(*), sum(size)", `^objects is read in full`},
	// The caller has just listed these rows, the parts of one snapshot. Deleting by ctid would miss a part that is being reencrypted.
	{"DELETE FROM snapshots", `^snapshots filters \(id = ANY \(\$13\)\)$`},
	// The hourly garbage collection reads a row for each MiB of snapshots.
	{"AND p.written <", `^index_parts is read in full`},
}

// analyzedEmpty is the one state in which the planner may take an index whose first column it cannot use:
// all indexes of an empty table cost the same. Autovacuum replaces that plan once the table has 50 rows.
const analyzedEmpty = "analyzed while empty"

// O3: whatever the statistics say, no statement reads more rows of a tenant's table than it needs.
func TestO3_NoPlanDependsOnStatistics(t *testing.T) {
	testsize.Long(t)
	testsize.Large(t)
	s := openAt(
		t,
		dedicatedServer(
			t,
			pgtest.Options{Settings: []string{"autovacuum=off", "allow_in_place_tablespaces=on"}},
		).URL(
			"postgres",
		),
	)
	p := &planChecker{t: t, store: s, waste: make(map[[2]string]string)}
	statements := recordBuiltStatements(t, s)
	p.readIndexes()
	statements = p.addSourceStatements(statements)
	explainAll := func(statistics string, tenants ...string) {
		for _, tenant := range tenants {
			for _, sql := range statements {
				p.checkPlan(sql, tenant, statistics)
			}
		}
	}
	p.exec(`TRUNCATE ` + strings.Join(p.tables, ", "))
	explainAll("no statistics", "new")
	p.exec(`VACUUM ANALYZE`)
	explainAll(analyzedEmpty, "new")
	p.fill(true)
	explainAll("one large tenant", "new", "large")
	p.fill(false)
	explainAll("many small tenants", "1")
	// A tablespace with dearer pages stands for indexes that are bloated or a level higher.
	p.exec(`CREATE TABLESPACE slow LOCATION '' WITH (random_page_cost = 0.5)`)
	p.moveIndexes("indisprimary", "slow")
	explainAll("large primary keys", "new")
	p.moveIndexes("indisprimary", "pg_default")
	p.moveIndexes("NOT indisprimary", "slow")
	explainAll("large secondary indexes", "new")
	p.report()
	t.Logf("explained %d statements", len(statements))
}

// planChecker explains statements, and collects the scans that read too much.
type planChecker struct {
	t        *testing.T
	store    *Store
	tables   []string // that have a tenant; the others grow only with the number of nodes
	indexes  map[string]indexKey
	prepared int
	waste    map[[2]string]string // by statement and description: the statistics that first showed it
}

type indexKey struct {
	Name    string
	Unique  bool
	Columns []string
}

func (p *planChecker) exec(sql string) {
	p.t.Helper()
	_, err := superuserPool(p.t, p.store.bulk).Exec(p.t.Context(), sql)
	check(p.t, err)
}

func (p *planChecker) column(sql string, args ...any) []string {
	p.t.Helper()
	list, err := collect(p.t.Context(), superuserPool(p.t, p.store.bulk), sql, args, pgx.RowTo[string])
	check(p.t, err)
	return list
}

func (p *planChecker) readIndexes() {
	all := superuserPool(p.t, p.store.bulk)
	list, err := collect(p.t.Context(), all, `
		SELECT indexrelid::regclass::text, indisunique, ARRAY(SELECT pg_get_indexdef(indexrelid, n, true) FROM generate_series(1, indnkeyatts) AS n)
		FROM pg_index WHERE indexrelid >= 16384`, nil, pgx.RowToStructByPos[indexKey])
	check(p.t, err)
	p.tables, p.indexes = tenantTables(p.t, all), make(map[string]indexKey)
	for _, index := range list {
		index.Columns = strings.Split(strings.ReplaceAll(strings.Join(index.Columns, ","), `"`, ""), ",")
		p.indexes[index.Name] = index
	}
}

func (p *planChecker) moveIndexes(which, tablespace string) {
	p.exec(strings.Join(p.column(`SELECT format('ALTER INDEX %s SET TABLESPACE %s', indexrelid::regclass, $2::text)
		FROM pg_index WHERE indrelid::regclass::text = ANY ($1) AND `+which, p.tables, tablespace), ";"))
}

// fill replaces the rows of every table, and analyzes them. For one large tenant, only the last column
// of the primary key differs between rows, and an object's blob; otherwise all columns do.
func (p *planChecker) fill(oneTenant bool) {
	p.exec(`TRUNCATE ` + strings.Join(p.tables, ", "))
	for _, table := range p.tables {
		values := p.column(`
			SELECT replace(CASE atttypid::regtype::text
				WHEN 'text' THEN CASE WHEN same THEN '''large''' ELSE '#::text' END WHEN 'bytea' THEN '#::text::bytea'
				WHEN 'boolean' THEN '# % 100 = 0' WHEN 'timestamp with time zone' THEN 'to_timestamp(#)' ELSE '#' END,
				'#', CASE WHEN same THEN '1' ELSE 'n' END)
			FROM pg_attribute JOIN pg_index ON indrelid = attrelid AND indisprimary,
				LATERAL (SELECT $2 AND attnum = ANY (indkey) AND attnum <> indkey[indnatts - 1] AND attname <> 'blob') AS key (same)
			WHERE attrelid = $1::text::regclass AND attnum > 0 AND NOT attisdropped ORDER BY attnum`, table, oneTenant)
		p.exec(`SET LOCAL session_replication_role = replica; -- skips foreign keys
			INSERT INTO ` + table + ` SELECT ` + strings.Join(values, ", ") + ` FROM generate_series(1, 2000) AS n`)
	}
	p.exec(`ANALYZE ` + strings.Join(p.tables, ", "))
}

// addSourceStatements adds the constant statements of the source and of the schema's functions. It
// fails the test if any other SQL in the source is not part of a statement.
func (p *planChecker) addSourceStatements(statements []string) []string {
	statements = append(
		statements,
		p.column(
			`SELECT (regexp_matches(replace(prosrc, '[i]', ''), '(?:UPDATE|DELETE) [^;]*\$1[^;]*', 'g'))[1] FROM pg_proc WHERE proname LIKE 'granary%'`,
		)...)
	source := slices.DeleteFunc(findSQL(p.t), func(s sourceSQL) bool {
		return slices.Contains(wholeTableFiles, s.file)
	})
	for _, s := range source {
		if strings.Contains(s.text, gap) || strings.HasSuffix(s.text, " ") {
			continue
		}
		if _, err := p.explain(s.text, "new"); err == nil {
			statements = append(statements, s.text)
		}
	}
	for _, s := range source {
		if !slices.ContainsFunc(statements, s.isIn) && !strings.HasPrefix(s.text, "ALTER SYSTEM") {
			p.t.Errorf("%s: this SQL is invalid, or useBuiltStatements does not send it:\n%s",
				s.file, strings.ReplaceAll(s.text, gap, "…"))
		}
	}
	slices.Sort(statements)
	return slices.Compact(statements)
}

var (
	parameter = regexp.MustCompile(`\$(\d+)`)
	ofTenant  = regexp.MustCompile(`tenant = \$|ctid = ANY \(\$`)
)

// explain plans a statement in one of the store's own sessions: a tenant's if it names one.
func (p *planChecker) explain(sql, tenant string) (plan planNode, err error) {
	sessions, parameters, args := p.store.wide, 0, ""
	if ofTenant.MatchString(sql) {
		sessions = p.store.bulk.pool
	}
	for _, match := range parameter.FindAllStringSubmatch(sql, -1) {
		n, _ := strconv.Atoi(match[1])
		parameters = max(parameters, n)
	}
	if parameters > 0 {
		args = "(NULL" + strings.Repeat(", NULL", parameters-1) + ")"
	}
	p.prepared++
	err = sessions.AcquireFunc(p.t.Context(), func(c *pgxpool.Conn) error {
		results, err := c.Conn().PgConn().Exec(p.t.Context(), fmt.Sprintf(
			"SET LOCAL granary.tenant = '%s'; PREPARE s%d AS %s; EXPLAIN (FORMAT JSON, COSTS OFF) EXECUTE s%[2]d %[4]s; DEALLOCATE s%[2]d",
			tenant,
			p.prepared,
			sql,
			args,
		)).ReadAll()
		if err != nil {
			return err
		}
		return json.Unmarshal(results[2].Rows[0][0], &[]struct{ Plan *planNode }{{&plan}})
	})
	return plan, err
}

// planNode is a node of EXPLAIN's output.
type planNode struct {
	Type         string `json:"Node Type"`
	Relationship string `json:"Parent Relationship"`
	Table        string `json:"Relation Name"`
	Index        string `json:"Index Name"`
	Condition    string `json:"Index Cond"`
	JoinFilter   string `json:"Join Filter"`
	Filter       string
	Plans        []planNode
}

func (p *planChecker) checkPlan(sql, tenant, statistics string) {
	plan, err := p.explain(sql, tenant)
	if err != nil {
		p.t.Fatalf("%v:\n%s", err, sql)
	}
	p.walk(plan, false, "", func(waste string) {
		if statistics == analyzedEmpty && strings.Contains(waste, "skips the first column") {
			return
		}
		if key := [2]string{sql, waste}; p.waste[key] == "" {
			p.waste[key] = statistics
		}
	})
}

// walk reports the wasteful scans of a plan. Above the node, there may be a limit, and a step that discards rows.
func (p *planChecker) walk(n planNode, limited bool, discards string, report func(string)) {
	if n.Relationship == "InitPlan" || n.Relationship == "SubPlan" {
		limited, discards = false, ""
	}
	switch {
	case n.Type == "Limit":
		limited, discards = true, ""
	case limited && (strings.HasSuffix(n.Type, "Sort") || n.Type == "Aggregate"):
		limited, discards = false, "sorts before its limit"
	case n.JoinFilter != "" || n.Type == "Hash Join" || n.Type == "Merge Join":
		discards = "joins without an index"
	case strings.HasSuffix(n.Type, "Scan") && slices.Contains(p.tables, n.Table):
		if waste := p.wasteOf(n, limited, discards); waste != "" {
			report(n.Table + " " + waste)
		}
	}
	for _, child := range n.Plans {
		p.walk(child, limited, discards, report)
	}
}

// rowSecurity is the policy of the system role.
var rowSecurity = regexp.MustCompile(`^\((.*) AND \(CURRENT_USER = '\w+'::name\)\)$|^\(CURRENT_USER = '\w+'::name\)$`)

// wasteOf says why a scan may read rows that the statement does not need, or returns "".
func (p *planChecker) wasteOf(n planNode, limited bool, discards string) string {
	if n.Type == "Tid Scan" {
		return ""
	}
	index := p.indexes[n.Index]
	condition := strings.NewReplacer(`"`, "", "(", " ").Replace(n.Condition)
	compares := func(column string, operators ...string) bool {
		return slices.ContainsFunc(operators, func(o string) bool { return strings.Contains(condition, " "+column+o) })
	}
	equal := 0
	for equal < len(index.Columns) && compares(index.Columns[equal], " = ") {
		equal++
	}
	filter := rowSecurity.ReplaceAllString(n.Filter, "$1")
	switch {
	case index.Unique && equal == len(index.Columns):
		return ""
	case n.Index == "" || n.Condition == "" && !limited:
		return "is read in full"
	case n.Condition != "" && !compares(index.Columns[equal%len(index.Columns)], " <", " >", ", ") &&
		slices.ContainsFunc(index.Columns[equal:], func(c string) bool { return compares(c, " = ", " <", " >") }):
		return fmt.Sprintf("skips %s column of %s", map[bool]string{true: "the first", false: "a"}[equal == 0], n.Index)
	case filter != "":
		return "filters " + filter
	}
	return discards
}

func (p *planChecker) report() {
	for _, key := range slices.SortedFunc(maps.Keys(p.waste), func(a, b [2]string) int {
		return slices.Compare(a[:], b[:])
	}) {
		if !slices.ContainsFunc(exceptions, func(e exception) bool {
			return strings.Contains(key[0], e.statement) && regexp.MustCompile(e.waste).MatchString(key[1])
		}) {
			p.t.Errorf("%s: %s:\n%s", p.waste[key], key[1], key[0])
		}
	}
}
