package backup_test

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"
	"go.uber.org/goleak"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/backup"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/pgtest"
	"granary.dev/granary/storage/postgres"
)

var pg = pgtest.New(pgtest.Options{})

func TestMain(m *testing.M) {
	code := m.Run()
	if err := errors.Join(pg.Close(), goleak.Find()); err != nil {
		fmt.Fprintln(os.Stderr, "after the tests:", err)
		code = 1
	}
	os.Exit(code)
}

// leftOut lists the tables and columns that a backup omits on purpose.
var leftOut = []string{
	// The target of a restore has its own schema, and writes the newest format.
	"schema_version", "schema_sums", "schema_floor", "data_format",
	// The result of a restore is a new, paused cluster. Development clusters keep plaintext keys in cluster_secret.
	"boot", "cluster_view", "node_lease", "cluster_secret", "cluster_pause", "cluster_home", "node_heartbeat",
	"restore_revival",
	"rewind_reports", "owner.view",
	// Short keys of the embedded store. A backup has the names that they stand for.
	"scopes", "models", "attempts.number", "chunks.row", "chunks.scope", "vectors.row", "vectors.scope",
	// Indexes of the embedded store, which a restore builds.
	"chunk_hashes", "vector_hashes",
	// Unfinished writes and deletions.
	"attempts.gen", "attempts.pending", "chunks.gen", "blobs.ready", "blobs.deleted", "blobs.read_until",
	"index_parts.written",
	// In the backup's blob_parts, and summed into one row.
	"blobs.data", "usage_days.part",
	// A backup has the bytes of objects in blob_parts, and refers to no bucket.
	"objects", "object_namespaces",
}

// tablesOf backs a store up and returns the columns of each table.
func tablesOf(t *testing.T, write func(*backup.Writer) error) map[string][]string {
	t.Helper()
	var file bytes.Buffer
	w, err := backup.NewWriter(&file, backup.Header{})
	check(t, err)
	check(t, write(w), w.Close(nil))
	r, err := backup.NewReader(&file)
	check(t, err)
	tables := make(map[string][]string)
	for r.NextTable() {
		tables[r.Table().Name] = slices.Sorted(slices.Values(r.Table().Columns))
	}
	check(t, r.Err())
	return tables
}

func expectCovered(t *testing.T, tables map[string][]string, driver, source, listColumns string) {
	t.Helper()
	db, err := sql.Open(driver, source)
	check(t, err)
	defer db.Close()
	rows, err := db.QueryContext(t.Context(), listColumns)
	check(t, err)
	defer rows.Close()
	columns := 0
	for ; rows.Next(); columns++ {
		var table, column string
		check(t, rows.Scan(&table, &column))
		if !slices.Contains(tables[table], column) && !slices.Contains(leftOut, table) &&
			!slices.Contains(leftOut, table+"."+column) {
			t.Errorf(
				"%s: backups lack %s.%s; add it to backup.Tables or the store's backupQueries, or to leftOut with a reason",
				driver,
				table,
				column,
			)
		}
	}
	if check(t, rows.Err()); columns < 100 {
		t.Errorf("%s: the schema has only %d columns", driver, columns)
	}
}

func TestO1_EveryTableAndColumnIsBackedUpOrLeftOutOnPurpose(t *testing.T) {
	dir, url := t.TempDir(), pg.EmptyDatabase(t)
	lite, err := embedded.Open(t.Context(), embedded.Config{Dir: dir})
	check(t, err)
	defer lite.Close()
	shared, err := postgres.Open(t.Context(), postgres.Config{URL: postgres.Secret(url)})
	check(t, err)
	defer shared.Close()
	ofLite := tablesOf(t, func(w *backup.Writer) error { return lite.Backup(t.Context(), w) })
	ofShared := tablesOf(t, func(w *backup.Writer) error { return shared.Backup(t.Context(), w) })
	if !maps.EqualFunc(ofLite, ofShared, slices.Equal) || len(ofLite) != len(backup.Tables()) {
		t.Errorf("the stores write different formats:\n%v\n%v", ofLite, ofShared)
	}
	expectCovered(
		t,
		ofLite,
		"sqlite",
		filepath.Join(dir, "granary.db"),
		`SELECT t.name, c.name FROM sqlite_master t, pragma_table_info(t.name) c WHERE t.type = 'table' AND t.name NOT LIKE 'sqlite%'`,
	)
	expectCovered(t, ofShared, "pgx", url,
		`SELECT table_name, column_name FROM information_schema.columns WHERE table_schema = current_schema()`)
}

func TestO1_BackupsOmitShardsAndBlocks(t *testing.T) {
	lite, err := embedded.Open(t.Context(), embedded.Config{Dir: t.TempDir()})
	check(t, err)
	defer lite.Close()
	shared, err := postgres.Open(t.Context(), postgres.Config{URL: postgres.Secret(pg.EmptyDatabase(t))})
	check(t, err)
	defer shared.Close()

	type store interface {
		storeapi.Store
		Backup(context.Context, *backup.Writer) error
	}
	for _, s := range []store{lite, shared} {
		id := storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "kb"}
		f, _, err := s.Acquire(t.Context(), id, storeapi.Claim{Node: "n"})
		check(t, err)
		check(t, s.SaveIndex(t.Context(), f, []byte("the whole index")))
		check(t, s.ChangeIndexShards(t.Context(), f, storeapi.ShardChange{
			Put:       map[string][]byte{"1": []byte("a shard")},
			PutBlocks: map[string][]byte{"1.0": []byte("a block")},
		}))

		var file bytes.Buffer
		w, err := backup.NewWriter(&file, backup.Header{})
		check(t, err)
		check(t, s.Backup(t.Context(), w), w.Close(nil))

		r, err := backup.NewReader(&file)
		check(t, err)
		rows := 0
		for r.NextTable() {
			for r.Table().Name == "indexes" && r.Next() {
				rows++
			}
		}
		if check(t, r.Err()); rows != 1 {
			t.Errorf("%T: the backup has %d rows of indexes, want only the whole index", s, rows)
		}
	}
}

// hookedWriter calls a function before the first write of rows, when the snapshot has begun.
type hookedWriter struct {
	bytes.Buffer
	hook func()
}

func (w *hookedWriter) Write(p []byte) (int, error) {
	if hook := w.hook; p[0] == 'R' && hook != nil {
		w.hook = nil
		hook()
	}
	return w.Buffer.Write(p)
}

func TestO1_SourceFileDeletedDuringABackupIsInItAndDelaysTheReceipt(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	store, err := embedded.Open(ctx, embedded.Config{Dir: dir})
	check(t, err)
	defer store.Close()
	id := storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "kb"}
	_, _, err = store.Acquire(ctx, id, storeapi.Claim{Node: "n"})
	check(t, err)
	content := bytes.Repeat([]byte("0123456"), 2*backup.BlobPartSize/7+1)[:2*backup.BlobPartSize]
	blob, err := store.CreateBlob(ctx, id.Tenant)
	check(t, err)
	_, err = blob.Write(content)
	check(t, err)
	info, err := blob.Commit(ctx)
	check(t, err)
	check(t, store.PurgeDeleted(ctx, id))

	file := &hookedWriter{hook: func() {
		check(t, store.DeleteBlob(ctx, id.Tenant, info.ID))
		if err := store.PurgeDeleted(ctx, id); !errors.Is(err, storeapi.ErrUnavailable) {
			t.Errorf("purging while the file is still needed: %v", err)
		}
		check(t, store.PurgeDeleted(ctx, storeapi.Identity{Kind: "kb", Tenant: "globex", ID: "kb"}), store.Collect(ctx))
		if _, err := store.PutSealedBlob(
			ctx,
			id.Tenant,
			storeapi.SealedBlob{ID: info.ID},
			bytes.NewReader(content),
			nil,
		); !errors.Is(
			err,
			storeapi.ErrUnavailable,
		) {
			t.Errorf("re-encrypting a file during the backup: %v", err)
		}
	}}
	w, err := backup.NewWriter(file, backup.Header{})
	check(t, err)
	check(t, store.Backup(ctx, w), w.Close(nil), store.PurgeDeleted(ctx, id))
	if left, _ := filepath.Glob(filepath.Join(dir, "blobs", "*", "*")); len(left) > 0 || file.hook != nil {
		t.Errorf("after the backup: %v", left)
	}

	target := t.TempDir()
	r, err := backup.NewReader(bytes.NewReader(file.Bytes()[:file.Len()-1]))
	check(t, err)
	if err := embedded.Restore(ctx, target, r, storeapi.Revival{}); !errors.Is(err, backup.ErrInvalid) {
		t.Fatalf("a truncated backup: %v", err)
	}
	if left, _ := os.ReadDir(target); len(left) > 0 {
		t.Errorf("a failed restore left %v", left)
	}
	r, err = backup.NewReader(file)
	check(t, err)
	check(t, embedded.Restore(ctx, target, r, storeapi.Revival{}))
	restored, err := embedded.Open(ctx, embedded.Config{Dir: target})
	check(t, err)
	defer restored.Close()
	body, _, err := restored.OpenBlob(ctx, id.Tenant, info.ID)
	check(t, err)
	got, err := io.ReadAll(body)
	if check(t, err, body.Close()); !bytes.Equal(got, content) {
		t.Errorf("restored %d of %d bytes", len(got), len(content))
	}
}

func TestO1_InterruptedRestoreBlocksTheServerAndCanBeRepeated(t *testing.T) {
	dir := t.TempDir()
	check(
		t,
		os.Mkdir(filepath.Join(dir, "restoring"), 0o700),
		os.WriteFile(filepath.Join(dir, "restoring", "granary.db"), []byte("half"), 0o600),
	)
	if store, err := embedded.Open(t.Context(), embedded.Config{Dir: dir}); err == nil {
		t.Fatal("an empty store was created beside an unfinished restore", store.Close())
	}
	var file bytes.Buffer
	w, err := backup.NewWriter(&file, backup.Header{})
	check(t, err)
	check(t, w.Close(nil))
	r, err := backup.NewReader(&file)
	check(t, err)
	check(t, embedded.Restore(t.Context(), dir, r, storeapi.Revival{}))
	if entries, _ := os.ReadDir(dir); len(entries) != 2 || !embedded.Exists(dir) {
		t.Errorf("the directory has %v", entries)
	}
}
