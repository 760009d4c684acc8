package doc

import (
	"context"
	"encoding/json"
	"hash/fnv"
	"slices"
	"time"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/typedmeta"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// catalog looks up the documents of a knowledge base by id. It fetches them one by one until that has cost as many
// calls as listing them all, and then lists them. So a small import into a large knowledge base stays cheap.
type catalog struct {
	session      *cmdutil.Session
	kb           string
	total        int64 // number of documents before the import
	hashMetadata bool

	documents map[string]*storedDocument // nil for an id that has none
	complete  bool
}

// storedDocument is what an import compares a record with.
type storedDocument struct {
	batch, name, sha256, rule string

	state  granaryv1.DocumentState
	bytes  int64
	date   time.Time // zero if it has none, or the one in its name
	fields int       // number of metadata keys
	values []uint64  // in a dry run: a hash of each metadata key with its value
}

func newCatalog(s *cmdutil.Session, target *granaryv1.KnowledgeBase, hashMetadata bool) *catalog {
	total := sumCounts(target.GetDocumentCounts())
	return &catalog{
		session:      s,
		kb:           target.GetName(),
		total:        total,
		hashMetadata: hashMetadata,
		documents:    make(map[string]*storedDocument),
		complete:     total == 0,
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

	if int64(len(c.documents)) >= c.total/maxBatchDocuments {
		err := c.listAll(ctx)
		return c.documents[id], err
	}

	req := &granaryv1.GetDocumentRequest{Name: resource.DocName(c.kb, id)}
	res, err := cmdutil.CallWithRetry(ctx, c.session, c.session.Docs.GetDocument, req)
	switch {
	case err == nil:
		c.documents[id] = c.summarize(res.GetDocument())
	case cmdutil.ReasonOf(err) == apierror.ReasonDocumentNotFound:
		c.documents[id] = nil
	default:
		return nil, err
	}
	return c.documents[id], nil
}

func (c *catalog) listAll(ctx context.Context) error {
	req := &granaryv1.ListDocumentsRequest{Parent: c.kb, PageSize: maxBatchDocuments}
	for page, err := range cmdutil.Pages(ctx, c.session, c.session.Docs.ListDocuments, req) {
		if err != nil {
			return err
		}
		for _, d := range page.GetDocuments() {
			c.documents[resource.DocID(d.GetName())] = c.summarize(d)
		}
	}

	c.complete = true
	return nil
}

func (c *catalog) summarize(d *granaryv1.Document) *storedDocument {
	stored := &storedDocument{
		batch:  d.GetBatch(),
		name:   d.GetDisplayName(),
		sha256: d.GetSha256(),
		rule:   d.GetAccess().GetId(),
		state:  d.GetState(),
		bytes:  d.GetSizeBytes(),
		fields: len(d.GetMetadata()),
	}

	if date := d.GetDocumentTime(); date != nil && !date.AsTime().Equal(kb.DateInName(stored.name)) {
		stored.date = date.AsTime()
	}
	if c.hashMetadata {
		stored.values = hashValues(d.GetMetadata(), d.GetTypedMetadata())
	}
	return stored
}

// hasMetadata reports whether the document has all these values.
func (d *storedDocument) hasMetadata(values map[string]*granaryv1.MetadataValue) bool {
	return !slices.ContainsFunc(
		hashValues(nil, values),
		func(hash uint64) bool { return !slices.Contains(d.values, hash) },
	)
}

func hashValues(texts map[string]string, typed map[string]*granaryv1.MetadataValue) (hashes []uint64) {
	for key, value := range typedmeta.MapToJSON(texts, typed) {
		hash := fnv.New64a()
		_ = json.NewEncoder(hash).Encode([]any{key, value}) // the values are valid JSON
		hashes = append(hashes, hash.Sum64())
	}
	return hashes
}
