package core

import "strings"

// Metadata is kept small: it is stored and shown, not searched.
const (
	MaxMetadata      = 64
	MaxMetadataValue = 1024
)

// SetMeta stores a metadata value, cleaned up and truncated. It ignores empty values and overlong keys.
func SetMeta(meta map[string]string, key, value string) {
	value = Collapse(StripControl(strings.ToValidUTF8(value, "\uFFFD")))
	if value == "" || len(key) > 64 {
		return
	}
	if len(value) > MaxMetadataValue {
		value = strings.ToValidUTF8(value[:MaxMetadataValue], "")
	}
	meta[key] = value
}
