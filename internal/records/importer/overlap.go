package importer

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"unicode"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/record"
	"granary.dev/granary/internal/records"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxExaminedBatches bounds the calls for a file whose records are spread over many batches.
const maxExaminedBatches = 32

// overlap is the documents of another batch that have the ids of records.
type overlap struct {
	documents int
	unrelated int // do not look like earlier editions of their records
	shrunk    int // are more than twice as large as their records

	example string          // the id of one of them
	keys    map[string]bool // of their records' metadata
}

// addOverlap compares a record with the document of another batch that it would replace.
func (im *importer) addOverlap(plan *importPlan, d *storedDocument, r *v1.Record) {
	next, err := documentOf(r)
	if err != nil { // the server rejects it too
		return
	}

	o := plan.overlaps[d.batch]
	if o == nil {
		o = &overlap{example: r.GetDocumentId(), keys: make(map[string]bool)}
		plan.overlaps[d.batch] = o
	}
	o.documents++
	if len(plan.replacements) < maxComparedRecords {
		plan.replacements = append(plan.replacements, newReplacement(r))
	}

	for key := range next.Metadata {
		if len(o.keys) < pageSize {
			o.keys[key] = true
		}
	}
	if d.bytes > 2*int64(len(next.Source)) {
		o.shrunk++
	}
	if !im.isEarlierEdition(d, next) {
		o.unrelated++
	}
}

// isEarlierEdition reports whether a record has at least half as many fields as a document, and keeps its title, its
// content or most of its values. That is so when each export of a table has a new file name.
func (im *importer) isEarlierEdition(d *storedDocument, next *record.Document) bool {
	if 2*len(next.Metadata) < len(d.values) {
		return false
	}
	if len(im.report.Fields.Title) > 0 && d.name == next.Name || d.sha256 == hashOf(next.Source) {
		return true
	}

	for _, name := range im.report.Fields.ID { // they are equal in any case
		delete(next.Metadata, name)
	}
	return 2*d.countEqual(next.Metadata, next.Types) > len(next.Metadata)
}

// checkOverlaps rejects a file whose ids collide with those of a different table.
func (im *importer) checkOverlaps(ctx context.Context, plan *importPlan) error {
	isUnrelatedTable := sync.OnceValues(func() (bool, error) { return im.isUnrelatedTable(ctx, plan) })

	for i, batch := range slices.Sorted(maps.Keys(plan.overlaps)) {
		o := plan.overlaps[batch]
		isAccepted := im.Force || 2*o.unrelated <= o.documents
		if isAccepted && i >= maxExaminedBatches {
			continue
		}

		other, err := im.examine(ctx, batch, o.example)
		if err != nil {
			return err
		}
		im.continueTable(other)
		if isAccepted {
			continue
		}

		isUnrelated, err := isUnrelatedTable()
		if err != nil {
			return err
		}
		if isUnrelated || !im.isFileOfChanges(other, o) {
			return im.conflictError(batch, o)
		}
	}
	return nil
}

// storedTable is a look at the batch of a file, or at one that it overlaps with.
type storedTable struct {
	batch     string
	size      int64
	reading   kb.TableReading
	documents []*v1.Document // of an overlap, the first has the id of a record, and comes with its fields
}

func (im *importer) examine(ctx context.Context, batch, id string) (*storedTable, error) {
	one, err := call(ctx, im.API, im.API.Docs.GetDocument, &v1.GetDocumentRequest{Name: documentName(im.KB, id)})
	if err != nil {
		return nil, err
	}

	other := &storedTable{}
	if batch != "" {
		other, err = im.lookAt(ctx, batch)
	}
	other.documents = slices.Insert(other.documents, 0, one.GetDocument())
	return other, err
}

// lookAt fetches the first documents of a batch. The table is never nil.
func (im *importer) lookAt(ctx context.Context, batch string) (*storedTable, error) {
	req := &v1.ListDocumentsRequest{Parent: im.KB, Batch: batch, PageSize: pageSize}
	page, err := call(ctx, im.API, im.API.Docs.ListDocuments, req)
	return &storedTable{
		batch:     batch,
		size:      sumCounts(page.GetStateCounts()),
		reading:   records.ReadingOf(page.GetReading()),
		documents: page.GetDocuments(),
	}, err
}

// isFileOfChanges reports whether the file has the columns and the extent of changed rows of another batch.
func (im *importer) isFileOfChanges(other *storedTable, o *overlap) bool {
	// A file that changes every record is rather another table with the same columns, such as a translation.
	changesAll := o.unrelated > 1 && int64(o.unrelated) == other.size
	if changesAll && lettersOf(other.batch) != lettersOf(im.report.Batch) {
		return false
	}

	m, example := im.report.Fields, other.documents[0]
	fields := slices.Collect(maps.Keys(example.GetMetadata()))
	for _, member := range typedmeta.FieldsOf(example).Items {
		if member.Kind == record.String && member.Text != "" { // long texts are not metadata
			fields = append(fields, member.Name)
		}
	}
	if slices.ContainsFunc(fields, func(name string) bool { return !m.HasColumn(name) }) {
		return false
	}

	// A record that was imported as a text does not say which fields that came from.
	if example.GetMediaType() != kb.RecordType {
		losesText := len(m.Text)+len(m.Prose) == 0 && 2*o.shrunk > o.documents
		if losesText || example.GetOrigin() != "" {
			return false
		}
		fields = slices.Concat(fields, m.ID, m.Title, m.Text, m.Prose)
	}

	added := 0
	for key := range o.keys {
		hasKey := func(d *v1.Document) bool { return d.GetMetadata()[key] != "" }
		if !slices.Contains(fields, key) && !slices.ContainsFunc(other.documents, hasKey) {
			added++
		}
	}
	return newFieldShare*added <= len(o.keys)
}

// newFieldShare means that one in so many fields of a changed row may have been empty in the whole table.
const newFieldShare = 4

// lettersOf returns a name without the date or number that each export adds.
func lettersOf(name string) string {
	return strings.Join(strings.FieldsFunc(name, func(r rune) bool { return !unicode.IsLetter(r) }), "")
}

func (im *importer) conflictError(batch string, o *overlap) error {
	owner, replace := "without a batch", "to replace them, pass --force"
	if batch != "" {
		owner, replace = "of the batch "+batch, "to replace them, pass --batch "+batch+" or --force"
	}

	return &Error{
		Reason: apierror.ReasonImportConflict,
		Message: fmt.Sprintf("nothing was changed: %s would overwrite %s %s with different content",
			im.Name, plural(o.documents, "document"), owner),
		Hints: []string{
			"to keep both, pass --id-prefix",
			"to change only the fields that the file has, pass --update-metadata",
			replace,
		},
	}
}
