package importer

import (
	"context"
	"slices"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/records"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Filters compare a text in other ways than a list or a number: tags = "public" matches the list [public, internal],
// but not the text "public, internal". The filters of keys and tokens hide documents, so an import must not change
// that as a side effect.

// storedTypes says which metadata keys the table's documents mostly have as text.
type storedTypes struct {
	textLead map[string]int // the number of texts minus that of other values
	noted    map[string]bool
}

func newStoredTypes() *storedTypes {
	return &storedTypes{textLead: make(map[string]int), noted: make(map[string]bool)}
}

func (t *storedTypes) observe(documents []*v1.Document) {
	for _, d := range documents {
		texts, types := typedmeta.ToStored(d.GetMetadata(), d.GetTypedMetadata())
		for key := range texts {
			if types[key] <= kb.ValueText {
				t.textLead[key]++
			} else {
				t.textLead[key]--
			}
		}
	}
}

// keepTexts gives a record the text of its cells as metadata, where the table has text so far.
func (im *importer) keepTexts(e records.Entry) {
	for key, text := range e.Written {
		if lead, isKnown := im.types.textLead[key]; !isKnown || lead < 0 {
			continue
		}

		if e.Record.TypedMetadata == nil {
			e.Record.TypedMetadata = make(map[string]*v1.MetadataValue)
		}
		e.Record.TypedMetadata[key] = &v1.MetadataValue{Value: &v1.MetadataValue_Text{Text: text}}
		if im.types.noted[key] {
			continue
		}

		option := "--decimal-separator"
		switch im.report.Fields.Types[key] {
		case "list":
			option = "--list " + key
		case "time":
			option = "--date-order"
		}
		im.types.noted[key] = true
		im.report.Fields.Types[key] = "text"
		im.notef("the field %.64q stays text for filters, as in earlier imports; "+
			"to convert it, check the filters of your keys and tokens, and pass %s", key, option)
	}
}

// continueTable makes the import keep the types and scales of a table whose records it replaces.
func (im *importer) continueTable(t *storedTable) {
	im.types.observe(t.documents)

	// A file can overlap with dozens of tables, and the first documents of each would fill the memory.
	kept := *t
	kept.documents = slices.Clone(t.documents[:min(len(t.documents), scaleSampleSize)])
	im.earlier = append(im.earlier, &kept)
	im.bareNumbers.observe(&kept)
}

// observeTableOf learns the types of the table that has a document, and reports whether there is one.
func (im *importer) observeTableOf(ctx context.Context, id string) (found bool, err error) {
	d, err := im.stored.get(ctx, id)
	if d == nil || err != nil {
		return false, err
	}

	table, err := im.examine(ctx, d.batch, id)
	if err != nil {
		return false, err
	}
	im.continueTable(table)
	return true, nil
}
