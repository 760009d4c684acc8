//go:build unix

package auditchain_test

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/auditchain"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
)

// audited lists the tables that the audit chain covers.
var audited = []string{
	"events", "owner", "snapshots", "accesses", "access_blocks", "audit_streams", "audit_checkpoints",
}

func (env *testEnv) exec(query string, args ...any) {
	env.Helper()
	for q := range strings.SplitSeq(query, ";") {
		if strings.TrimSpace(q) == "" {
			continue
		}
		r, err := env.db.ExecContext(env.Context(), q, args...)
		check(env, err)
		if n, err := r.RowsAffected(); strings.Contains(q, "acme") && (err != nil || n == 0) {
			env.Fatalf("%s changed nothing", q)
		}
	}
}

func (env *testEnv) save() {
	env.Helper()
	for _, t := range audited {
		env.exec("CREATE TABLE saved_" + t + " AS SELECT * FROM " + t)
	}
}

func (env *testEnv) restore() {
	env.Helper()
	for _, t := range audited {
		env.exec("DELETE FROM " + t + "; INSERT INTO " + t + " SELECT * FROM saved_" + t)
	}
}

// changed returns an SQL expression that changes a column's value.
func (env *testEnv) changed(column, kind string) string {
	switch kind = strings.ToUpper(kind); {
	case column == "packed" && env.lite:
		return "1 - packed"
	case strings.HasPrefix(kind, "INT"):
		return column + " + 1000"
	case strings.HasPrefix(kind, "TIMESTAMP"):
		return column + " + interval '1 microsecond'"
	case strings.HasPrefix(kind, "BOOL"):
		return "NOT " + column
	case kind == "BLOB":
		return "CAST(" + column + " || x'01' AS BLOB)"
	case kind == "BYTEA":
		return column + ` || '\x01'::bytea`
	}
	return column + " || 'x'"
}

type column struct{ name, kind string }

func (env *testEnv) columns(table string) (out []column) {
	env.Helper()
	rows, err := env.db.QueryContext(env.Context(), "SELECT * FROM "+table+" LIMIT 1")
	check(env, err)
	defer rows.Close()
	types, err := rows.ColumnTypes()
	check(env, err)
	for _, c := range types {
		out = append(out, column{c.Name(), c.DatabaseTypeName()})
	}
	check(env, rows.Err())
	return out
}

// names reports whether a report has a problem at this chain and position.
func names(r *auditchain.Report, chain string, seqs ...int64) bool {
	return len(r.Problems) > 0 && slices.ContainsFunc(r.Problems, func(p auditchain.Problem) bool {
		return p.Chain == chain && (len(seqs) == 0 || slices.Contains(seqs, p.Seq))
	})
}

// unaudited lists the columns that hold ownership or the store's bookkeeping instead of history. Moving a
// snapshot only loses a cache. The column "former" matters only to a recreated tenant's chain.
var unaudited = map[string][]string{
	"owner":     {"epoch", "activation", "node", "released", "since", "erasures", "purging", "view", "former"},
	"snapshots": {"tenant", "kind", "id"},
	// A higher value makes the store drop new records, which verification then reports as missing.
	"audit_streams": {"compacted"},
}

func TestI1_EveryFieldOfEveryRowThatIsChangedIsNamed(t *testing.T) {
	testsize.Large(t)
	each(t, func(env *testEnv) {
		env.fill()
		env.save()
		n := 0
		for _, c := range []struct {
			table, where, chain string
			seqs                []int64
		}{
			{"events", "tenant = 'acme' AND id = 'handbook' AND seq = 3", "journal/kb/handbook", []int64{3}},
			{"events", "tenant = 'acme' AND id = 'handbook' AND seq = 1", "journal/kb/handbook", []int64{1}},
			{"events", "tenant = 'acme' AND id = 'handbook' AND seq = 5", "journal/kb/handbook", []int64{5}},
			{"events", "tenant = 'acme' AND id = 'gone' AND seq = 4", "journal/kb/gone", []int64{4}},
			{"events", "tenant = 'acme' AND kind = 'tenant' AND seq = 2", "journal/tenant/acme", []int64{2}},
			{"owner", "tenant = 'acme' AND id = 'handbook'", "journal/kb/handbook", nil},
			{"owner", "tenant = 'acme' AND id = 'gone'", "journal/kb/gone", nil},
			{"snapshots", "tenant = 'acme' AND id = 'handbook'", "", nil},
			{"accesses", "tenant = 'acme' AND stream = 'n#1' AND seq = 2", "accesses/n#1", []int64{2}},
			{"accesses", "tenant = 'acme' AND stream = 'n#2' AND seq = 3", "accesses/n#2", []int64{3}},
			{"audit_streams", "tenant = 'acme' AND stream = 'n#1'", "accesses/n#1", nil},
			{"audit_streams", "tenant = 'acme' AND stream = ''", "checkpoints", nil},
			{"audit_checkpoints", "tenant = 'acme' AND number = 1", "checkpoints", []int64{1}},
			{"audit_checkpoints", "tenant = 'acme' AND number = 2", "checkpoints", []int64{2}},
			{"audit_checkpoints", "tenant = 'acme' AND number = 3", "checkpoints", []int64{3}},
		} {
			for _, col := range env.columns(c.table) {
				if slices.Contains(unaudited[c.table], col.name) {
					continue
				}
				env.exec(fmt.Sprintf("UPDATE %s SET %s = %s WHERE %s",
					c.table, col.name, env.changed(col.name, col.kind), c.where))
				r := env.verify()
				if chain := c.chain; !names(r, chain, c.seqs...) &&
					(chain != "" || !names(r, "journal/kb/handbook") && !names(r, "journal/kb/handbook (snapshot)")) {
					env.Errorf("%s of %s where %s: %v", col.name, c.table, c.where, r.Problems)
				}
				env.restore()
				n++
			}
		}
		env.wantGood()
		env.Logf("%d fields were changed", n)
	})
}

func TestI1_RemovedSwappedForgedAndReplayedRowsAreNamed(t *testing.T) {
	each(t, func(env *testEnv) {
		env.fill()
		env.save()
		const handbook, kb = "tenant = 'acme' AND kind = 'kb' AND id = 'handbook'", "journal/kb/handbook"
		const stream = "tenant = 'acme' AND stream = 'n#1'"
		back := func(table, seq, rows, where string) string {
			return fmt.Sprintf(
				"UPDATE %s SET %s = %s - 1, hash = (SELECT hash FROM %s r WHERE r.%s AND r.seq = 4) WHERE %s",
				table,
				seq,
				seq,
				rows,
				strings.ReplaceAll(where, "AND ", "AND r."),
				where,
			)
		}
		for _, c := range []struct {
			what, query, chain string
			seq                int64
		}{
			{"the first event is removed", "DELETE FROM events WHERE " + handbook + " AND seq = 1", kb, 1},
			{"one in the middle", "DELETE FROM events WHERE " + handbook + " AND seq = 3", kb, 3},
			{"two in the middle", "DELETE FROM events WHERE " + handbook + " AND seq IN (2, 3)", kb, 2},
			{"the last", "DELETE FROM events WHERE " + handbook + " AND seq = 5", kb, 5},
			{"the last, and the owner row set back", "DELETE FROM events WHERE " + handbook + " AND seq = 5;" + back("owner", "head", "events", handbook), kb, 5},
			{"all of them", "DELETE FROM events WHERE " + handbook, kb, 1},
			{"all with the owner row", "DELETE FROM events WHERE " + handbook + "; DELETE FROM owner WHERE " + handbook, kb, 1},
			{"two events change places", "UPDATE events SET seq = 99 WHERE " + handbook + " AND seq = 2; UPDATE events SET seq = 2 WHERE " + handbook +
				" AND seq = 3; UPDATE events SET seq = 3 WHERE " + handbook + " AND seq = 99", kb, 2},
			{"an event of another journal", "UPDATE events SET seq = 6 WHERE tenant = 'acme' AND kind = 'tenant' AND seq = 2;" +
				"UPDATE events SET kind = 'kb', id = 'handbook' WHERE tenant = 'acme' AND kind = 'tenant' AND seq = 6", kb, 6},
			{"hashes are taken away", "UPDATE events SET hash = '' WHERE " + handbook, kb, 3},
			{"the first record is removed", "DELETE FROM accesses WHERE " + stream + " AND seq = 1", "accesses/n#1", 1},
			{"one in the middle", "DELETE FROM accesses WHERE " + stream + " AND seq = 3", "accesses/n#1", 3},
			{"the last", "DELETE FROM accesses WHERE " + stream + " AND seq = 5", "accesses/n#1", 5},
			{"the last, and the head set back", "DELETE FROM accesses WHERE " + stream + " AND seq = 5;" + back("audit_streams", "seq", "accesses", stream), "accesses/n#1", 5},
			{"the whole stream", "DELETE FROM accesses WHERE " + stream + "; DELETE FROM audit_streams WHERE " + stream, "accesses/n#1", 1},
			{"two records change places", "UPDATE accesses SET seq = 99 WHERE " + stream + " AND seq = 2; UPDATE accesses SET seq = 2 WHERE " + stream +
				" AND seq = 3; UPDATE accesses SET seq = 3 WHERE " + stream + " AND seq = 99", "accesses/n#1", 2},
			{"the first checkpoint is removed", "DELETE FROM audit_checkpoints WHERE tenant = 'acme' AND number = 1", "checkpoints", 1},
			{"the second", "DELETE FROM audit_checkpoints WHERE tenant = 'acme' AND number = 2", "checkpoints", 2},
			{"the last", "DELETE FROM audit_checkpoints WHERE tenant = 'acme' AND number = 3", "checkpoints", 3},
			{"an old checkpoint is replayed", "DELETE FROM audit_checkpoints WHERE tenant = 'acme' AND number = 3;" +
				"INSERT INTO audit_checkpoints SELECT tenant, 3, body, key_id, signature FROM audit_checkpoints WHERE tenant = 'acme' AND number = 2", "checkpoints", 3},
			{"one more is replayed", "INSERT INTO audit_checkpoints SELECT tenant, 4, body, key_id, signature FROM audit_checkpoints WHERE tenant = 'acme' AND number = 1", "checkpoints", 4},
		} {
			query := c.query
			if !env.lite {
				query = strings.ReplaceAll(query, "hash = ''", "hash = ''::bytea")
			} else {
				query = strings.ReplaceAll(query, "hash = ''", "hash = x''")
			}
			env.exec(query)
			if r := env.verify(); !names(r, c.chain, c.seq) || r.Problems[0].Chain != c.chain {
				env.Errorf("%s: %v", c.what, r.Problems)
			}
			if strings.Contains(c.what, "rolled back") { // a chain that contradicts the last checkpoint is not signed
				env.accesses("n#3", 1)
				if _, _, err := env.maker.Make(env.Context(), "acme"); !errors.Is(err, storeapi.ErrChain) {
					env.Errorf("%s: the next checkpoint: %v", c.what, err)
				}
				delete(env.chains, "n#3")
			}
			env.restore()
		}
		env.wantGood()
	})
}

// An attacker with write access can recompute all hashes of a journal. Earlier signed checkpoints reveal
// that.
func TestI1_RewrittenJournalDiffersFromItsCheckpoints(t *testing.T) {
	each(t, func(env *testEnv) {
		env.fill()
		id := storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "handbook"}
		list, err := env.Events(env.Context(), id, 0, 100)
		check(env, err)
		var hash []byte
		for _, e := range list {
			if e.Seq == 2 {
				e.Principal = "mallory"
			}
			hash = storeapi.Link(hash, id, e)
			env.forge(
				"UPDATE events SET hash = $1, principal = $2 WHERE tenant = 'acme' AND id = 'handbook' AND seq = $3",
				hash,
				e.Principal,
				e.Seq,
			)
		}
		env.forge("UPDATE owner SET hash = $1 WHERE tenant = 'acme' AND id = 'handbook' AND head = $2", hash, len(list))
		env.forge("UPDATE snapshots SET hash = $1 WHERE tenant = 'acme' AND id = 'handbook' AND seq = $2",
			hash, len(list))
		r := env.verify()
		if !names(r, "journal/kb/handbook", 3) || !strings.Contains(r.Problems[0].What, "checkpoint 1") {
			env.Fatal(r.Problems)
		}
	})
}

func (env *testEnv) forge(query string, args ...any) {
	env.Helper()
	r, err := env.db.ExecContext(env.Context(), query, args...)
	check(env, err)
	if n, err := r.RowsAffected(); err != nil || n != 1 {
		env.Fatalf("%s changed %d rows, %v", query, n, err)
	}
}

// A redaction keeps the chain valid, so it must not be a way to change an event.
func TestI1_AChangeDisguisedAsARedactionIsNamed(t *testing.T) {
	each(t, func(env *testEnv) {
		env.fill()
		list, err := env.Events(env.Context(), storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "handbook"}, 1, 1)
		check(env, err)
		forged := storeapi.Redacted(list[0], []byte(`{"id":"salaries"}`))

		encode := base64.StdEncoding.EncodeToString
		export := strings.ReplaceAll(string(env.export(true)), encode(list[0].Data), encode(forged))
		r, err := auditchain.Read(strings.NewReader(export), env.signer.Public())
		if check(env, err); r.OK() {
			env.Error("the change of an export is not noticed")
		}

		env.forge("UPDATE events SET data = $1 WHERE tenant = 'acme' AND id = 'handbook' AND seq = 2", forged)
		if r := env.verify(); !names(r, "journal/kb/handbook", 2) {
			env.Errorf("after a change of the store: %v", r.Problems)
		}
	})
}
