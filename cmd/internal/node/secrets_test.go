package node_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/apikey"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/embeddedtest"
	"granary.dev/granary/storage/sealed"
	"granary.dev/granary/storage/sealed/sealedtest"
)

// serverSecrets are the secrets that a server generates.
type serverSecrets struct{ pepper, audit, receipts []byte }

func must(t *testing.T) func([]byte, error) []byte {
	t.Helper()
	return func(b []byte, err error) []byte {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
}

// forms returns the encodings in which the secrets or their key seeds could be stored.
func (s serverSecrets) forms(t *testing.T) (out [][]byte) {
	t.Helper()
	for _, b := range [][]byte{s.pepper, s.audit, s.receipts} {
		raw := b
		if block, _ := pem.Decode(b); block != nil {
			raw = block.Bytes[len(block.Bytes)-32:] // of PKCS #8: the seed of an Ed25519 key
			if _, err := x509.ParsePKCS8PrivateKey(block.Bytes); err != nil {
				t.Fatal(err)
			}
			out = append(out, bytes.TrimSpace(b), block.Bytes)
		}
		out = append(out, raw, []byte(hex.EncodeToString(raw)), []byte(base64.StdEncoding.EncodeToString(raw)[:40]))
	}
	return out
}

// in counts the forms that occur in data.
func (s serverSecrets) in(t *testing.T, data []byte) (n int) {
	t.Helper()
	for _, f := range s.forms(t) {
		if bytes.Contains(data, f) {
			n++
		}
	}
	return n
}

// wantUsed proves that a node works with these secrets, and returns an API key.
func (s serverSecrets) wantUsed(t *testing.T, c *nodetest.Clients) string {
	t.Helper()
	key, err := c.Access.CreateApiKey(
		t.Context(),
		&granaryv1.CreateApiKeyRequest{Grants: []*granaryv1.AccessGrant{{Role: "viewer"}}},
	)
	if err != nil {
		t.Fatal(err)
	}
	if k, err := apikey.Parse(key.GetSecret()); err != nil || !k.Issued(s.pepper) {
		t.Errorf("API keys are made with another pepper (%v)", err)
	}
	receipts, err := c.Erasures.GetReceiptKey(t.Context(), &granaryv1.GetReceiptKeyRequest{})
	if err != nil || receipts.GetPublicKey() != publicPEM(t, s.receipts) {
		t.Errorf("receipts are signed with another key (%v)", err)
	}
	return key.GetSecret()
}

func publicPEM(t *testing.T, key []byte) string {
	t.Helper()
	block, _ := pem.Decode(key)
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	der := must(t)(x509.MarshalPKIXPublicKey(parsed.(ed25519.PrivateKey).Public()))
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
}

// sealedIn reads the secrets from an encrypted store.
func sealedIn(t *testing.T, s *sealed.Store) (out serverSecrets) {
	t.Helper()
	for name, to := range map[string]*[]byte{"api-key-pepper": &out.pepper, "audit-signing-key": &out.audit, "receipt-signing-key": &out.receipts} {
		value, err := s.Secret(t.Context(), name, func() ([]byte, error) { return nil, errors.New("it is not there") })
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		*to = value
	}
	return out
}

// allFiles returns the concatenated files of a directory.
func allFiles(t *testing.T, dir string) []byte {
	t.Helper()
	var out bytes.Buffer
	for _, data := range embeddedtest.ReadFiles(t, dir) {
		out.Write(data)
	}
	return out.Bytes()
}

// openFolder opens and decrypts the store of a stopped node.
func openFolder(t *testing.T, s *nodetest.Server) *sealed.Store {
	t.Helper()
	inner, err := embedded.Open(t.Context(), embedded.Config{Dir: s.Data})
	if err != nil {
		t.Fatal(err)
	}
	master, err := sealed.FixedMaster(must(t)(os.ReadFile(filepath.Join(s.Data, "master-key"))))
	if err != nil {
		t.Fatal(err)
	}
	store, err := sealed.Open(t.Context(), inner, sealed.Config{Master: master, SingleNode: true})
	if err != nil {
		t.Fatal(err)
	}
	return store
}

// I2: a single node's generated secrets are nowhere in its data directory in plaintext.
func TestI2_SingleNodeEncryptsItsSecrets(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	s.CreateKB(t, "handbook")
	s.Stop()
	store := openFolder(t, s)
	own := sealedIn(t, store)
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	if n := own.in(t, allFiles(t, s.Data)); n > 0 || len(own.pepper) != 32 {
		t.Errorf("%d forms of secrets of %d bytes are in the data folder", n, len(own.pepper))
	}
}

// dumpTables returns all rows as text, with byte strings both raw and in hex.
func dumpTables(t *testing.T, c *nodetest.Cluster) []byte {
	t.Helper()
	var out bytes.Buffer
	rows, err := c.DB.Query(t.Context(),
		`SELECT relname::text FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'p')`)
	if err != nil {
		t.Fatal(err)
	}
	tables, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil || len(tables) < 15 {
		t.Fatalf("%d tables, %v", len(tables), err)
	}
	for _, table := range tables {
		rows, err := c.DB.Query(t.Context(), `SELECT * FROM `+table)
		if err != nil {
			t.Fatal(err)
		}
		for rows.Next() {
			values, err := rows.Values()
			if err != nil {
				t.Fatal(err)
			}
			for _, v := range values {
				if b, ok := v.([]byte); ok {
					out.Write(b)
					fmt.Fprintf(&out, " %x ", b)
					continue
				}
				fmt.Fprint(&out, v, " ")
			}
		}
		if err := rows.Err(); err != nil {
			t.Fatal(err)
		}
	}
	return out.Bytes()
}

// I2: three nodes that start concurrently on an empty database share their generated secrets, and no table
// has them in plaintext.
func TestI2_ClusterEncryptsItsSecrets(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	c := nodetest.StartCluster(t, pg.Database(t), 0)
	var all sync.WaitGroup
	for range 3 {
		m := c.Make()
		all.Go(func() {
			if err := m.Begin(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if t.Failed() {
		return
	}
	c.Settle(c.Nodes...)
	unseal, err := sealedtest.Open(t.Context(), c.DB)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unseal.Close() }()
	own := sealedIn(t, unseal)
	for i, m := range c.Nodes {
		key := own.wantUsed(t, m.Clients)
		next := c.Nodes[(i+1)%len(c.Nodes)]
		if _, err := nodetest.Dial(
			t,
			next.URL,
			key,
		).KBs.ListKnowledgeBases(
			t.Context(),
			&granaryv1.ListKnowledgeBasesRequest{},
		); err != nil {
			t.Errorf("a key made by %s at %s: %v", m.Name, next.Name, err)
		}
	}
	if n := own.in(t, dumpTables(t, c)); n > 0 {
		t.Errorf("%d forms of secrets are in the tables", n)
	}
}
