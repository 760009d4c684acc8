package records

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"unicode/utf8"

	"granary.dev/granary/internal/domain/kb"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// checksum returns [kb.TableReading.Header] for some names. Files with other columns or id prefixes can share a
// batch, and must not take over each other's choices.
func (f *File) checksum(names []string) string {
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(fmt.Appendf(nil, "%+q %+q", f.IDPrefix, names)))
}

// ReadingOf converts a reading, which may be nil.
func ReadingOf(r *v1.TableReading) kb.TableReading {
	out := kb.TableReading{Header: r.GetHeader(), IDFields: r.GetIdFields()}
	for key, scale := range r.GetPercentScales() {
		if out.Scales == nil {
			out.Scales = make(map[string]kb.PercentScale)
		}
		out.Scales[key] = kb.PercentScale(scale)
	}
	return out
}

// ReadingProto converts a reading, and returns nil for the zero value. What the API has no room for is left to the
// guess of the next import.
func ReadingProto(r kb.TableReading) *v1.TableReading {
	if r.Header == "" {
		return nil
	}
	isTooLong := func(name string) bool { return utf8.RuneCountInString(name) > maxKeyChars }

	out := &v1.TableReading{Header: r.Header, IdFields: r.IDFields, PercentScales: make(map[string]string)}
	if len(r.IDFields) > kb.MaxMetadata || slices.ContainsFunc(r.IDFields, isTooLong) {
		out.Header, out.IdFields = "unknown", nil
	}

	for _, key := range slices.Sorted(maps.Keys(r.Scales)) {
		if !isTooLong(key) && len(out.GetPercentScales()) < kb.MaxMetadata {
			out.PercentScales[key] = string(r.Scales[key])
		}
	}
	return out
}
