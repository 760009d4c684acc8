//go:build unix

package sealed_test

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
	"granary.dev/granary/storage/embeddedtest"
	"granary.dev/granary/storage/sealed"
)

// I2: no file of the data folder and no table contains tenant data in plaintext.
func TestI2_NothingIsStoredInPlain(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		s := w.open(t)
		p := writeFixture(t, s, "acme", "handbook")
		var floats []byte
		for _, x := range vector {
			floats = binary.LittleEndian.AppendUint32(floats, math.Float32bits(x))
		}
		p.secrets["vector"] = floats
		for what, read := range p.reads(t.Context(), s) {
			if err := read(); err != nil {
				t.Errorf("%s: %v", what, err)
			}
		}
		check(t, s.Close())
		dump := w.dump(t)
		if len(dump) < 100_000 || !bytes.Contains(dump, []byte("handbook")) {
			t.Fatalf("the dump of %d bytes shows nothing", len(dump))
		}
		for what, secret := range p.secrets {
			for form, b := range map[string][]byte{"plain": secret, "hex": []byte(hex.EncodeToString(secret)),
				"base64": []byte(strings.TrimRight(base64.StdEncoding.EncodeToString(secret[:len(secret)/3*3]), "="))} {
				if bytes.Contains(dump, b) {
					t.Errorf("%s is stored in %s", what, form)
				}
			}
		}
	})
}

// dump returns all stored bytes: the files of the data folder, or the rows of all tables.
func (w *testEnv) dump(t *testing.T) []byte {
	t.Helper()
	var out bytes.Buffer
	if w.dir != "" {
		for path, data := range embeddedtest.ReadFiles(t, w.dir) {
			out.WriteString(path)
			out.Write(data)
		}
		return out.Bytes()
	}
	db := w.db(t)
	rows, err := db.Query(`SELECT tablename FROM pg_tables WHERE schemaname = 'public'`)
	check(t, err)
	var tables []string
	for rows.Next() {
		var name string
		check(t, rows.Scan(&name))
		tables = append(tables, name)
	}
	check(t, rows.Err())
	for _, table := range tables {
		rows, err := db.Query(`SELECT t::text FROM "` + table + `" t`)
		check(t, err)
		for rows.Next() {
			var row string
			check(t, rows.Scan(&row))
			out.WriteString(row) // bytea in hex
			if blob, err := hex.DecodeString(strings.Trim(row, `()"\x`)); err == nil {
				out.Write(blob)
			}
		}
		check(t, rows.Err())
	}
	return out.Bytes()
}

// forgery is a modification of stored rows that a reader must detect.
type forgery struct {
	name, query string
	read        string // the entry of fixture.reads that must fail
	only        string // the back end that it applies to; "" for both
}

func forgeries() []forgery {
	move := func(table, columns, to, from string) string {
		return fmt.Sprintf("UPDATE %[1]s SET (%[2]s) = (SELECT %[2]s FROM %[1]s WHERE %[4]s) WHERE %[3]s",
			table, columns, to, from)
	}
	mine := "tenant = 'acme' AND id = 'handbook'"
	scope := "tenant = 'acme' AND uid = 'uid-handbook'"
	return []forgery{
		{
			name:  "event of another seq",
			read:  "event",
			query: move("events", "data", mine+" AND seq = 1", mine+" AND seq = 2"),
		},
		{
			name:  "event of another knowledge base",
			read:  "event",
			query: move("events", "data", mine+" AND seq = 1", "tenant = 'acme' AND id = 'other' AND seq = 1"),
		},
		{
			name:  "event of another tenant",
			read:  "event",
			query: move("events", "data", mine+" AND seq = 1", "tenant = 'rival' AND id = 'handbook' AND seq = 1"),
		},
		{
			name:  "event of another type",
			read:  "event",
			query: "UPDATE events SET type = 'forged' WHERE " + mine + " AND seq = 2",
		},
		{
			name:  "event in plain",
			read:  "event",
			query: "UPDATE events SET data = CAST('{}' AS PLAIN) WHERE " + mine + " AND seq = 1",
		},
		{
			name:  "empty event",
			read:  "event",
			query: "UPDATE events SET data = CAST('' AS PLAIN) WHERE " + mine + " AND seq = 1",
		},
		{
			name:  "snapshot of another knowledge base",
			read:  "snapshot",
			query: move("snapshots", "state, state_sum", mine, "tenant = 'acme' AND id = 'other'"),
		},
		{
			name:  "response of another tenant",
			read:  "response",
			query: move("idempotency", "response", mine, "tenant = 'rival' AND id = 'handbook'"),
		},
		{
			name: "index of another knowledge base",
			read: "index",
			query: move("index_parts", "data", mine+" AND part = 0",
				"tenant = 'acme' AND id = 'other' AND part = 0") + ";" +
				move("indexes", "sum", mine, "tenant = 'acme' AND id = 'other'"),
		},
		{
			name:  "chunk of another place",
			read:  "chunks",
			query: move("chunks", "text", scope+" AND ordinal = 0", scope+" AND ordinal = 1"),
		},
		{
			name: "chunk of another knowledge base",
			read: "chunk by reference",
			query: move("chunks", "text", scope+" AND ordinal = 0",
				"tenant = 'acme' AND uid = 'uid-other' AND ordinal = 0"),
		},
		{name: "chunk of another tenant", read: "chunks", query: move("chunks", "text", scope+" AND ordinal = 0",
			"tenant = 'rival' AND uid = 'uid-handbook' AND ordinal = 0")},
		{
			name:  "chunk in plain",
			read:  "chunks",
			query: "UPDATE chunks SET text = CAST('forged' AS TEXTTYPE) WHERE " + scope + " AND ordinal = 0",
		},
		{
			name:  "vectors of another chunk",
			read:  "vectors",
			query: move("vectors", "data", scope, scope+" ORDER BY hash LIMIT 1"),
		},
		{name: "vectors of another space", read: "vectors", query: "UPDATE vectors SET space = 3 WHERE " + scope},
		{
			name: "value of another key",
			read: "shelf",
			query: move("shelf", "value", "tenant = 'acme' AND key = 'draft/handbook'",
				"tenant = 'acme' AND key = 'draft/other'"),
		},
		{
			name: "file of another id",
			read: "file",
			query: move("files", "data", "tenant = 'acme' AND id = 'file-handbook'",
				"tenant = 'acme' AND id = 'file-other'"),
		},
		{
			name:  "note of another blob",
			read:  "small blob",
			query: "UPDATE blobs SET note = (SELECT note FROM blobs WHERE id = 'BLOB1') WHERE id = 'BLOB0'",
		},
		{name: "no note", read: "small blob", query: "UPDATE blobs SET note = NULL WHERE id = 'BLOB0'"},
		{
			name:  "bytes of another blob",
			read:  "small blob",
			only:  "embedded",
			query: "UPDATE blobs SET data = (SELECT data FROM blobs WHERE id = 'BLOB1') WHERE id = 'BLOB0'",
		},
		{
			name:  "blob cut off",
			read:  "large blob",
			only:  "postgres",
			query: "UPDATE blob_parts SET data = substr(data, 1, 65573) WHERE id = 'BLOB2' AND part = 0",
		},
		{
			name:  "frames in another order",
			read:  "large blob",
			only:  "postgres",
			query: "UPDATE blob_parts SET data = substr(data, 65574, 65573) || substr(data, 1, 65573) || substr(data, 131147) WHERE id = 'BLOB2' AND part = 0",
		},
		{
			name:  "bytes of another blob",
			read:  "small blob",
			only:  "postgres",
			query: "UPDATE blob_parts SET data = (SELECT data FROM blob_parts WHERE id = 'BLOB1') WHERE id = 'BLOB0'",
		},
		{
			name:  "more after the blob",
			read:  "small blob",
			only:  "postgres",
			query: "UPDATE blob_parts SET data = data || data WHERE id = 'BLOB0'",
		},
	}
}

// I2, INV13: a modified or moved value fails to decrypt. All other values stay readable.
func TestI2_ForgedRowsAreNoticed(t *testing.T) {
	testsize.Large(t)
	for _, f := range forgeries() {
		for kind, newEnv := range backends {
			if f.only != "" && f.only != kind {
				continue
			}
			t.Run(kind+"/"+f.name, func(t *testing.T) {
				plain, text := "BLOB", "TEXT"
				if kind == "postgres" {
					plain, text = "bytea", "bytea"
					if f.only == "" {
						testsize.Long(t)
					}
				}
				w := newEnv(t)
				s := w.open(t)
				p := writeFixture(t, s, "acme", "handbook")
				others := []*fixture{writeFixture(t, s, "acme", "other"), writeFixture(t, s, "rival", "handbook")}
				r := strings.NewReplacer(
					"AS PLAIN",
					"AS "+plain,
					"AS TEXTTYPE",
					"AS "+text,
					"BLOB0",
					p.blobs[0].ID,
					"BLOB1",
					p.blobs[1].ID,
					"BLOB2",
					p.blobs[2].ID,
				)
				query := r.Replace(f.query)
				if kind == "embedded" {
					query = regexp.MustCompile(`uid = '[^']*'`).ReplaceAllString(query,
						"scope IN (SELECT number FROM scopes WHERE $0)")
				}
				w.exec(t, query)
				for what, read := range p.reads(t.Context(), s) {
					if err := read(); what == f.read && !errors.Is(err, storeapi.ErrCorrupt) {
						t.Errorf("%s: %v", what, err)
					}
				}
				for _, o := range others {
					for what, read := range o.reads(t.Context(), s) {
						if err := read(); err != nil {
							t.Errorf("%s of %s: %v", what, o.f.Identity, err)
						}
					}
				}
				if st := s.Stats(); st.Failures() == 0 {
					t.Errorf("nothing was counted: %+v", st)
				}
			})
		}
	}
}

// F4: a dead letter whose name cannot be decrypted is listed with a placeholder.
func TestF4_ForgedNameDoesNotHideOtherDeadLetters(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		s := w.open(t)
		writeFixture(t, s, "acme", "a")
		writeFixture(t, s, "acme", "b")
		w.exec(t, "UPDATE dead_letters SET name = (SELECT name FROM dead_letters WHERE id = 'b') WHERE id = 'a'")
		list, err := s.DeadLetters(t.Context(), storeapi.DeadLetterRow{}, 10)
		check(t, err)
		if len(list) != 2 || list[0].Name != "(unreadable)" || list[1].Name != string(secretOf("acme", "name")) {
			t.Fatalf("got %+v", list)
		}
	})
}

// I2: opening a store with the wrong master key fails and changes nothing.
func TestI2_WrongMasterKeyIsRefused(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		s := w.open(t)
		p := writeFixture(t, s, "acme", "handbook")
		check(t, s.Close())
		before := w.dump(t)
		inner := w.inner(t)
		_, err := sealed.Open(t.Context(), inner, sealed.Config{Master: newMaster(t), SingleNode: true})
		if !errors.Is(err, sealed.ErrMasterKey) || !strings.Contains(err.Error(), w.master.IDs()[0]) {
			t.Fatalf("got %v", err)
		}
		check(t, inner.Close())
		if w.url != "" && !bytes.Equal(before, w.dump(t)) {
			t.Fatal("a refused start changed something")
		}
		s = w.open(t)
		for what, read := range p.reads(t.Context(), s) {
			if err := read(); err != nil {
				t.Errorf("%s: %v", what, err)
			}
		}
	})
}

// I2: secrets print as [redacted] with every format verb.
func TestI2_SecretsDoNotPrint(t *testing.T) {
	text, err := sealed.NewMasterKey()
	check(t, err)
	m, err := sealed.FixedMaster(text)
	check(t, err)
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%x", "%q", "%d"} {
		for _, secret := range []any{text, m} {
			if got := fmt.Sprintf(verb, secret); got != "[redacted]" {
				t.Errorf("%s of %T prints %s", verb, secret, got)
			}
		}
	}
	for _, bad := range []sealed.Secret{nil, sealed.Secret("# nothing\n"), sealed.Secret("SECRETSECRET\n"), append(text, text...)} {
		_, err := sealed.FixedMaster(bad)
		if !errors.Is(err, sealed.ErrMasterKey) || strings.Contains(err.Error(), "SECRETSECRET") ||
			strings.Contains(err.Error(), strings.TrimSpace(string(text))) {
			t.Errorf("got %v", err)
		}
	}
}

// I2: unencrypted data is never read. A plaintext row is corrupt, and a store that has data but no keys is
// rejected and left unchanged.
func TestI2_PlainRowsAreRefused(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		ctx := t.Context()
		inner := w.inner(t)
		old := acquire(t, inner, grain("old", "k"))
		check(t, inner.Append(ctx, old, storeapi.Batch{Events: []storeapi.Event{{
			Seq:  1,
			Type: "t",
			Data: []byte("{}"),
		}}}))
		if _, err := sealed.Open(
			ctx,
			inner,
			sealed.Config{Master: newMaster(t), SingleNode: true},
		); !errors.Is(
			err,
			sealed.ErrUnencrypted,
		) {
			t.Errorf("a store with content and without keys: %v", err)
		}
		if made, err := sealed.Exists(ctx, inner); err != nil || made {
			t.Errorf("it was given keys: %v, %v", made, err)
		}
		check(t, inner.Close())
	})
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		s := w.openOver(t, w.inner(t), sealed.Config{SingleNode: true})
		writeFixture(t, s, "new", "k")
		w.setPlain(t, "new")
		if _, err := s.Events(t.Context(), grain("new", "k"), 0, 10); !errors.Is(err, storeapi.ErrCorrupt) {
			t.Errorf("a plain event: %v", err)
		}
	})
}

// setPlain replaces the data of all of a tenant's events with plaintext.
func (w *testEnv) setPlain(t *testing.T, tenant string) {
	t.Helper()
	plain := "CAST('{}' AS BLOB)"
	if w.url != "" {
		plain = "CAST('{}' AS bytea)"
	}
	w.exec(t, "UPDATE events SET data = "+plain+" WHERE tenant = '"+tenant+"'")
}
