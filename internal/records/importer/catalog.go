package importer

import (
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"time"
	"unique"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// catalog looks up the documents of a knowledge base by id. It fetches them one by one until that has cost as many
// calls as listing them all, and then lists them. So a small import into a large knowledge base stays cheap.
type catalog struct {
	api   API
	wants func(id string) bool // nil: all
	kb    string
	total int64 // number of documents before the import

	documents map[string]*storedDocument // nil for an id that has none
	complete  bool
}

// storedDocument is what an import compares a record with.
type storedDocument struct {
	batch, name, sha256, rule string

	state  v1.DocumentState
	bytes  int64
	date   time.Time // zero if it has none, or the one in its name
	values []uint64  // a hash of each metadata key with its value

	keys unique.Handle[string] // of its metadata, one per line; the records of a table share them
}

func newCatalog(api API, target *v1.KnowledgeBase, wants func(id string) bool) *catalog {
	total := sumCounts(target.GetDocumentCounts())
	return &catalog{
		api:       api,
		wants:     wants,
		kb:        target.GetName(),
		total:     total,
		documents: make(map[string]*storedDocument),
		complete:  total == 0,
	}
}

// sumCounts adds up the numbers of documents in all states.
func sumCounts(counts map[string]int64) (total int64) {
	for _, n := range counts {
		total += n
	}
	return total
}

// get returns nil if there is no such document.
func (c *catalog) get(ctx context.Context, id string) (*storedDocument, error) {
	if d, known := c.documents[id]; known || c.complete {
		return d, nil
	}

	if int64(len(c.documents)) >= c.total/pageSize {
		err := c.listAll(ctx)
		return c.documents[id], err
	}

	req := &v1.GetDocumentRequest{Name: documentName(c.kb, id)}
	res, err := call(ctx, c.api, c.api.Docs.GetDocument, req)
	switch {
	case err == nil:
		c.documents[id] = c.summarize(res.GetDocument())
	case connect.CodeOf(err) == connect.CodeNotFound:
		c.documents[id] = nil
	default:
		return nil, err
	}
	return c.documents[id], nil
}

func (c *catalog) listAll(ctx context.Context) error {
	err := c.api.listDocuments(ctx, &v1.ListDocumentsRequest{Parent: c.kb}, func(id string, d *v1.Document) {
		if c.wants == nil || c.wants(id) {
			c.documents[id] = c.summarize(d)
		}
	})
	c.complete = err == nil
	return err
}

func (c *catalog) summarize(d *v1.Document) *storedDocument {
	stored := &storedDocument{
		batch:  d.GetBatch(),
		name:   d.GetDisplayName(),
		sha256: d.GetSha256(),
		rule:   d.GetAccess().GetId(),
		state:  d.GetState(),
		bytes:  d.GetSizeBytes(),
		values: hashValues(typedmeta.ToStored(d.GetMetadata(), d.GetTypedMetadata())),
		keys:   unique.Make(strings.Join(slices.Sorted(maps.Keys(d.GetMetadata())), "\n")),
	}

	if date := d.GetDocumentTime(); date != nil && !date.AsTime().Equal(kb.DateInName(stored.name)) {
		stored.date = date.AsTime()
	}
	return stored
}

// countEqual counts the metadata values that the document has too.
func (d *storedDocument) countEqual(metadata map[string]string, types kb.ValueTypes) (n int) {
	for _, hash := range hashValues(metadata, types) {
		if slices.Contains(d.values, hash) {
			n++
		}
	}
	return n
}

// hasMetadata reports whether the document has all these values.
func (d *storedDocument) hasMetadata(metadata map[string]string, types kb.ValueTypes) bool {
	return d.countEqual(metadata, types) == len(metadata)
}

var valueSeed = maphash.MakeSeed()

func hashValues(metadata map[string]string, types kb.ValueTypes) []uint64 {
	type entry struct {
		key, text string
		typ       kb.ValueType
	}

	hashes := make([]uint64, 0, len(metadata))
	for key, text := range metadata {
		hashes = append(hashes, maphash.Comparable(valueSeed, entry{key, text, types[key].Unmarked()}))
	}
	return hashes
}
