package embedded

// Hashes are random, so in a large B-tree each new one dirties a page of its own, which is written twice. The indexes
// on hashes are therefore tables of two levels, like a small LSM tree. New entries go to level 0, where a commit's
// entries share pages. They move to level 1 in runs of adjacent keys, which share pages too.
//
// Whoever inserts chunks or vectors adds their entries in the same operation. Triggers delete them.
const (
	// recentHashes is the size of level 0. It balances the writes to both levels at about a million rows.
	recentHashes = 16 << 10
	// mergesPerTurnover is the number of merges in which recentHashes entries move to level 1.
	mergesPerTurnover = 16

	// indexChunks and indexVectors add the entries of the last ?2 rows to level ?1; -1 means all rows.
	indexChunks  = `INSERT INTO chunk_hashes SELECT ?1, scope, substr(hash, 1, 6), row FROM chunks ORDER BY row DESC LIMIT ?2`
	indexVectors = `INSERT INTO vector_hashes SELECT ?1, scope, hash, row, model FROM vectors ORDER BY row DESC LIMIT ?2`

	// vectorKeys are the entries of both levels, for lookups.
	vectorKeys = `(SELECT * FROM vector_hashes WHERE level IN (0, 1))`
	// vectorKeysAfter are the first ?5 entries of scopeNumberSQL and modelNumberSQL after the hash ?3. SQLite merges the levels without sorting.
	vectorKeysAfter   = vectorKeysOfLevel + `0 UNION ALL ` + vectorKeysOfLevel + `1 ORDER BY hash LIMIT ?5`
	vectorKeysOfLevel = `SELECT row, hash FROM vector_hashes WHERE scope = ` + scopeNumberSQL + ` AND hash > ?3 AND model = ` + modelNumberSQL + ` AND level = `
	// chunksOfVector selects the chunks c that refer to the vector row v.
	chunksOfVector = `SELECT 1 FROM chunk_hashes h CROSS JOIN chunks c ON c.row = h.row
		WHERE h.level IN (0, 1) AND h.scope = v.scope AND h.hash = substr(v.hash, 1, 6) AND c.hash = v.hash`
)

// hashIndex is the writer's progress in merging one such table. Losing it in a rollback or a restart only delays a merge.
type hashIndex struct {
	table, insert string
	capacity      int // of level 0
	added         int // entries since the last merge
	cursor        hashKey
}

// hashKey is the key of an entry within its level. The zero value precedes all.
type hashKey struct {
	scope, row int64
	hash       any
}

// add indexes the rows that were just inserted.
func (x *hashIndex) add(t *txn, rows int) error {
	if err := t.exec(x.insert, 0, rows); err != nil {
		return err
	}
	x.added += rows
	if x.added < x.capacity/mergesPerTurnover {
		return nil
	}
	limit, size := 2*x.added, 0
	x.added = 0
	if _, err := t.row(
		`SELECT count(*) FROM `+x.table+` WHERE level = 0`,
		nil,
		&size,
	); err != nil ||
		size <= x.capacity {
		return err
	}
	return x.merge(t, min(limit, size-x.capacity))
}

// merge moves up to n entries to level 1. The cursor cycles through the keys, so it is always where they are densest.
func (x *hashIndex) merge(t *txn, n int) error {
	const afterCursor = ` WHERE level = 0 AND (scope, hash, row) > (?1, ?2, ?3)`
	from, to := x.cursor, hashKey{}
	if from.hash == nil {
		from.hash = ""
	}
	found, err := t.row(
		`SELECT scope, hash, row FROM `+x.table+afterCursor+` ORDER BY scope, hash, row LIMIT 1 OFFSET ?4`,
		[]any{from.scope, from.hash, from.row, n - 1},
		&to.scope,
		&to.hash,
		&to.row,
	)
	if err != nil {
		return err
	}
	x.cursor = to
	move := `UPDATE ` + x.table + ` SET level = 1` + afterCursor
	if !found {
		return t.exec(move, from.scope, from.hash, from.row)
	}
	return t.exec(
		move+` AND (scope, hash, row) <= (?4, ?5, ?6)`,
		from.scope,
		from.hash,
		from.row,
		to.scope,
		to.hash,
		to.row,
	)
}
