package postgres

import "strings"

// The planner takes a knowledge base that its statistics do not know for a single row. Any index
// that starts with the tenant then looks equally cheap, and so does a nested loop over all rows of
// the knowledge base. Statements on chunks and vectors therefore leave it no choice: each looks up
// one key at a time in a lateral subquery, and starts with one of these hints.
const (
	// byIndex reads each table through the index that has the order of its ORDER BY. A key that must
	// stay in the ORDER BY is compared with BETWEEN, because the planner drops one that equals a constant.
	byIndex = "/* by index */"
	// byCTID finds rows by their ctid only.
	byCTID = "/* by ctid */"
)

// disabledPlans returns the planner settings that a statement's hint turns off.
func disabledPlans(sql string) []string {
	switch {
	case strings.HasPrefix(sql, byIndex):
		return []string{"enable_seqscan", "enable_bitmapscan", "enable_sort"}
	case strings.HasPrefix(sql, byCTID):
		return []string{"enable_seqscan", "enable_bitmapscan", "enable_indexscan"}
	}
	return nil
}

// setPlans sets planner settings until the transaction ends. NULL restores their defaults.
const setPlans = `SELECT set_config(name, $2, true) FROM unnest($1::text[]) AS name`
