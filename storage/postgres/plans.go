package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgxpool"
)

// The planner takes a tenant or knowledge base that its statistics do not know for a single row. A
// scan of all its rows then looks as cheap as a lookup. So sessions leave it one kind of plan, see
// [restrictPlans], and statements are written to leave it one index:
//
//   - A list of keys is looked up one key at a time, in a lateral subquery or a function. With
//     "= ANY", the planner may use only the columns before that one.
//   - Where two indexes start with the tenant, ORDER BY selects one. The planner drops a column
//     that equals a constant from ORDER BY, so such a key is compared with BETWEEN.
//   - UPDATE and DELETE have no ORDER BY. On those tables they find rows by ctid.
//   - "(condition) IS TRUE" keeps a condition from selecting an index.
//
// A test explains every statement of this package under several kinds of wrong statistics.

// restrictPlans makes the sessions of a pool use indexes and nested loops wherever they can.
func restrictPlans(pc *pgxpool.Config) {
	for _, plan := range []string{"seqscan", "bitmapscan", "sort", "incremental_sort", "hashjoin", "mergejoin"} {
		setSession(pc, "enable_"+plan, "off")
	}
	setSession(pc, "plan_cache_mode", "force_generic_plan") // the same plan for all arguments
	setSession(pc, "max_parallel_workers_per_gather", "0")
	// These costs make any index scan dearer than fetching a list of ctids.
	setSession(pc, "random_page_cost", "0")
	setSession(pc, "cpu_index_tuple_cost", "1")
}

// allowAllPlans undoes [restrictPlans] for a session that reads whole tables.
func allowAllPlans(ctx context.Context, q querier) error {
	_, err := q.Exec(
		ctx,
		`SELECT set_config(name, boot_val, false) FROM pg_settings
		WHERE name ~ '^enable_|_cost$' AND source IN ('client', 'session')`,
	)
	return err
}

// changeRows runs change on the ctids that query selects and locks, and returns their number. A single
// statement would miss a row that another transaction updates meanwhile.
func changeRows(ctx context.Context, tx querier, change, query string, args ...any) (int, error) {
	rows, err := tx.Query(ctx, query, args...)
	if err != nil {
		return 0, err
	}
	ctids, err := pgx.CollectRows(rows, pgx.RowTo[pgtype.TID])
	if err == nil && len(ctids) > 0 {
		_, err = tx.Exec(ctx, change, ctids)
	}
	return len(ctids), err
}
