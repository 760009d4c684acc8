package importer

import (
	"context"
	"maps"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/record"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// keepStoredKeys makes sure that a record with more fields than metadata holds loses none of the keys that its
// document has. A new column, or a list of objects that now gives several keys, would otherwise displace the last
// ones, and a filter that excludes by them would show the record.
func (im *importer) keepStoredKeys(ctx context.Context, r *v1.Record) error {
	if !im.report.Fields.IsTooWide {
		return nil
	}

	stored, err := im.stored.get(ctx, r.GetDocumentId())
	if stored == nil || err != nil {
		return err
	}
	keys := strings.Split(stored.keys.Value(), "\n")

	// The server reports a record that cannot be converted.
	fields, _ := record.Parse(r.GetFieldsJson())
	fields = fields.Without(func(path string) bool {
		return !slices.ContainsFunc(keys, func(key string) bool { return record.IsWithin(path, key) })
	})
	wanted, _ := record.New(record.Input{Fields: fields.JSON()})
	derived, _ := typedmeta.DocumentOf(r)
	if wanted == nil || derived == nil || hasAllKeys(derived.Metadata, wanted.Metadata) {
		return nil
	}

	r.TypedMetadata = explicitMetadata(wanted, r.GetTypedMetadata())
	return nil
}

func hasAllKeys(metadata, wanted map[string]string) bool {
	for key := range wanted {
		if _, found := metadata[key]; !found {
			return false
		}
	}
	return true
}

// explicitMetadata returns the metadata of d as values that take precedence over a record's fields. own are those
// that the record has already.
func explicitMetadata(d *record.Document, own map[string]*v1.MetadataValue) map[string]*v1.MetadataValue {
	out := make(map[string]*v1.MetadataValue)
	for key, text := range d.Metadata {
		out[key] = &v1.MetadataValue{Value: &v1.MetadataValue_Text{Text: text}}
	}
	maps.Copy(out, typedmeta.FromStored(d.Metadata, d.Types))

	for _, key := range slices.Sorted(maps.Keys(own)) {
		if out[key] != nil || len(out) < kb.MaxMetadata {
			out[key] = own[key]
		}
	}
	return out
}
