package settings

import (
	"strconv"
	"strings"
)

// MetadataKeyOf returns the metadata key that a setting names. It also accepts the spelling of filters and sort
// orders, such as metadata."units sold".
func MetadataKeyOf(name string) string {
	key := strings.TrimPrefix(strings.TrimSpace(name), "metadata.")
	if unquoted, err := strconv.Unquote(key); err == nil {
		return unquoted
	}
	return key
}

// ParsePopularityField splits retrieval.popularity_field into its metadata key and its direction.
func ParsePopularityField(setting string) (key string, ascending bool) {
	setting = strings.TrimSpace(setting)
	if at := strings.LastIndexByte(setting, ' '); at >= 0 {
		if direction := strings.ToLower(setting[at+1:]); direction == "asc" || direction == "desc" {
			return MetadataKeyOf(setting[:at]), direction == "asc"
		}
	}
	return MetadataKeyOf(setting), false
}
