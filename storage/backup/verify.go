package backup

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/eventblock"
)

// A Keyring checks a backup against a master key.
type Keyring interface {
	// Add fails unless the master key unwraps the record. Records arrive ordered by tenant.
	Add(ctx context.Context, r storeapi.KeyRecord) error
	// Authenticates reports whether the store whose keys were added signed the digest.
	Authenticates(digest, signature []byte) bool
}

// Summary lists the contents of a backup.
type Summary struct {
	Header
	Bytes  int64 `json:"bytes"` // including the rows in packs
	digest []byte
	// MasterKeyIDs are the master keys that a restore needs. KMS is the key that wraps them, if any.
	MasterKeyIDs []string `json:"master_key_ids"`
	KMS          string   `json:"kms,omitempty"`
	// Authenticated is set if the keys and the signature were checked with a master key.
	Authenticated bool             `json:"authenticated"`
	Tenants       []*Tenant        `json:"tenants"`
	Rows          map[string]int64 `json:"rows"` // by table
}

// Tenant lists what a backup holds of one tenant.
type Tenant struct {
	ID             string   `json:"id"`
	KnowledgeBases []string `json:"knowledge_bases"`
	Documents      int64    `json:"documents"` // only those with chunks
	Chunks         int64    `json:"chunks"`
	Vectors        int64    `json:"vectors"`
	SourceBytes    int64    `json:"source_bytes"`
	Events         int64    `json:"events"`
	AuditRecords   int64    `json:"audit_records"`
	Receipts       int64    `json:"receipts"`
}

// Verify reads a whole backup and checks its checksums. With a keyring, it also checks that the
// master key unwraps every key, and that the file is the one that the server signed.
func Verify(ctx context.Context, r *Reader, keys Keyring) (*Summary, error) {
	c := counter{
		Summary:   Summary{Header: r.Header, Rows: make(map[string]int64)},
		tenants:   make(map[string]*Tenant),
		documents: make(map[uint64]bool),
	}
	for r.NextTable() {
		var rows int64
		for ; r.Next(); rows++ {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			if err := c.count(ctx, r, keys); err != nil {
				return nil, err
			}
		}
		c.Rows[r.table.Name] = rows
	}
	if r.err != nil {
		return nil, r.err
	}
	if c.Authenticated = keys != nil; c.Authenticated && !keys.Authenticates(r.trailer.SHA256, r.trailer.Signature) {
		return nil, Invalidf("the file was altered: its signature does not match")
	}
	c.Bytes, c.digest = r.offset+liveBytes(r.packs), r.trailer.SHA256
	for _, t := range c.tenants {
		slices.Sort(t.KnowledgeBases)
	}
	c.Tenants = slices.AppendSeq([]*Tenant{}, maps.Values(c.tenants))
	slices.SortFunc(c.Tenants, func(a, b *Tenant) int { return strings.Compare(a.ID, b.ID) })
	return &c.Summary, nil
}

func liveBytes(packs []packRef) (sum int64) {
	for _, p := range packs {
		sum += p.LiveBytes
	}
	return sum
}

// Expect makes the reader fail at the end unless it has read the file that was verified.
func (r *Reader) Expect(verified *Summary) { r.expected = verified.digest }

// counter builds a [Summary] from the rows of a backup.
type counter struct {
	Summary
	tenants   map[string]*Tenant
	uid       string          // the knowledge base whose attempts are being read
	documents map[uint64]bool // hashes of its documents; of all documents if incremental, as packs are unordered
}

func (c *counter) count(ctx context.Context, r *Reader, keys Keyring) error {
	switch r.table.Name {
	case "tenant_keys":
		return c.countKeys(ctx, keyRecord(r), keys)
	case "owner":
		c.countGrain(r)
		return nil
	}
	name := r.Bytes("tenant")
	if r.table.Name == "accesses" || r.table.Name == "access_blocks" {
		tenant, _ := storeapi.ParseAuditScope(string(name))
		name = []byte(tenant)
	}
	t := c.tenants[string(name)]
	if t == nil {
		return nil
	}
	switch r.table.Name {
	case "attempts":
		if uid := r.Text("uid"); uid != c.uid && !c.Incremental {
			c.uid = uid
			clear(c.documents)
		}
		if document := xxhash.Sum64String(r.Text("uid") + "/" + r.Text("document")); !c.documents[document] {
			c.documents[document] = true
			t.Documents++
		}
	case "chunks":
		t.Chunks++
	case "vectors":
		t.Vectors++
	case "blobs":
		t.SourceBytes += r.Int("size")
	case "events":
		t.Events += eventblock.Count(r.Text("type"))
	case "accesses":
		t.AuditRecords++
	case "access_blocks":
		t.AuditRecords += r.Int("last_seq") - r.Int("first_seq") + 1
	case "receipts":
		t.Receipts++
	}
	return nil
}

func (c *counter) countKeys(ctx context.Context, record storeapi.KeyRecord, keys Keyring) error {
	switch {
	case record.Destroyed():
		return nil
	case record.Tenant == storeapi.MasterKeys:
		c.KMS = record.Master
	case !slices.Contains(c.MasterKeyIDs, record.Master):
		c.MasterKeyIDs = append(c.MasterKeyIDs, record.Master)
	}
	if keys == nil {
		return nil
	}
	return keys.Add(ctx, record)
}

// countGrain adds a tenant or knowledge base to the summary, unless its journal is erased.
func (c *counter) countGrain(r *Reader) {
	if r.Int("head") <= r.Int("erased") {
		return
	}
	id := r.Text("tenant")
	if c.tenants[id] == nil {
		c.tenants[id] = &Tenant{ID: id, KnowledgeBases: []string{}}
	}
	if r.Text("kind") == "kb" {
		c.tenants[id].KnowledgeBases = append(c.tenants[id].KnowledgeBases, r.Text("id"))
	}
}

// keyRecord returns the current row of tenant_keys, without its times.
func keyRecord(r *Reader) storeapi.KeyRecord {
	return storeapi.KeyRecord{
		Tenant:  r.Text("tenant"),
		Version: r.Int("version"),
		Wrapped: slices.Clone(r.Bytes("wrapped")),
		Master:  r.Text("master"),
	}
}
