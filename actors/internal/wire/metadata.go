package wire

import (
	"strconv"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/typedmeta"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// KeepExactNumbers restores in texts the numbers of d that typed repeats as their nearest double,
// so that a read-modify-write by a client that ignores decimal does not round them.
func KeepExactNumbers(texts map[string]string, typed map[string]*granaryv1.MetadataValue, d *kb.Document) {
	for key, v := range typed {
		number, ok := v.GetValue().(*granaryv1.MetadataValue_Number)
		if !ok || v.GetDecimal() != "" || !d.Types[key].IsNumber() {
			continue
		}
		if stored, err := strconv.ParseFloat(d.Metadata[key], 64); err == nil && stored == number.Number {
			texts[key] = d.Metadata[key]
		}
	}
}

// MetadataOf is [typedmeta.ToStored].
func MetadataOf(plain map[string]string, typed map[string]*granaryv1.MetadataValue) (map[string]string, kb.ValueTypes) {
	return typedmeta.ToStored(plain, typed)
}

// TypedMetadataProto is [typedmeta.FromStored].
func TypedMetadataProto(texts map[string]string, types kb.ValueTypes) map[string]*granaryv1.MetadataValue {
	return typedmeta.FromStored(texts, types)
}
