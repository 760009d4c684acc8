// Package restriction finds a user or a filter in the parts of a request that a protocol adapter does not read.
//
// The OpenAI, Dify and MCP protocols ignore what they do not know, and their clients put extra options in many places.
// Ignoring one that restricts would answer from every document, so the adapters refuse it.
package restriction

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"granary.dev/granary/gateway/rpc"
)

// normalize reduces spellings such as asUser, as_user, as_user[user] and X-Granary-As-User to one.
func normalize(name string) string {
	name = strings.TrimPrefix(strings.ToLower(name), "x-")
	for _, filler := range []string{"-", "_", "]"} {
		name = strings.ReplaceAll(name, filler, "")
	}

	if rest := strings.TrimLeft(strings.TrimPrefix(name, "granary"), ".[/"); rest != "" {
		name = rest
	}
	if end := strings.IndexAny(name, ".["); end > 0 {
		name = name[:end]
	}
	return name
}

// IsName reports whether a field with this name is meant to restrict what a request sees.
func IsName(name string) bool {
	name = normalize(name)
	switch name {
	case "asuser", "asgroup", "asgroups", "enduser":
		return true
	case "filter", "filters", "attributefilter", "metadatacondition", "metadataconditions":
		return true
	}
	return strings.HasPrefix(name, "metadatafilter")
}

// NamesReader reports whether a name means the reader in a place that has no other use for it. OpenAI's protocol and
// proxies' headers use the same names as mere labels.
func NamesReader(name string) bool {
	return slices.Contains([]string{"user", "userid", "group", "groups"}, normalize(name))
}

// MisspellsMember reports whether a header is meant to be [rpc.HeaderMember], as X-Granary-Member is.
func MisspellsMember(header string) bool {
	// Each header of each call comes here, so most must cost no allocation.
	if !strings.HasSuffix(header, "ember") && !strings.HasSuffix(header, "EMBER") {
		return false
	}

	isOwn := strings.Contains(strings.ToLower(header), "granary")
	return isOwn && !strings.EqualFold(header, rpc.HeaderMember) && normalize(header) == "member"
}

// InJSON returns the path of the first restriction in a JSON value, or "". It skips the paths that the caller reads
// itself, or that hold content. A path joins keys with dots, and does not count arrays.
func InJSON(data []byte, skip ...string) string {
	var value any
	_ = json.Unmarshal(data, &value) // the caller reports invalid JSON
	return InValue(value, skip...)
}

// InValue is [InJSON] for a decoded value.
func InValue(value any, skip ...string) string {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			if found := InValue(item, skip...); found != "" {
				return found
			}
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(value)) {
			if slices.Contains(skip, key) {
				continue
			}
			if IsName(key) && !isBlank(key, value[key]) {
				return key
			}
			if text, isText := value[key].(string); isText && key == "granary" && InJSON([]byte(text)) != "" {
				return key // OpenAI's metadata holds only strings
			}
			if found := InValue(value[key], below(key, skip)...); found != "" {
				return fmt.Sprintf("%.64s.%.200s", key, found)
			}
		}
	}
	return ""
}

// below returns the rest of the paths that start with a key.
func below(key string, paths []string) (rest []string) {
	for _, path := range paths {
		if first, tail, ok := strings.Cut(path, "."); ok && first == key {
			rest = append(rest, tail)
		}
	}
	return rest
}

// isBlank reports whether a value restricts nothing. An empty user does: it is an anonymous visitor.
func isBlank(name string, value any) bool {
	isUser := strings.HasSuffix(normalize(name), "user")
	switch value := value.(type) {
	case string:
		return value == "" && !isUser
	case []any:
		return len(value) == 0
	case map[string]any:
		return len(value) == 0 && !isUser
	}
	return value == nil
}

// InURLOrHeader returns the name of a query parameter or a header that restricts, or "". It skips the parameters that the
// route reads.
func InURLOrHeader(r *http.Request, skip ...string) string {
	// A malformed parameter counts too, which url.ParseQuery would drop.
	for pair := range strings.SplitSeq(r.URL.RawQuery, "&") {
		name, _, _ := strings.Cut(strings.ReplaceAll(pair, "%5B", "["), "=")
		isRule := slices.Contains([]string{"access", "allow", "deny"}, normalize(name))
		if (IsName(name) || NamesReader(name) || isRule) && !slices.Contains(skip, name) {
			return name
		}
	}

	for name := range r.Header {
		if IsName(name) || strings.Contains(name, "Granary") && NamesReader(name) || MisspellsMember(name) {
			return name
		}
	}
	return ""
}

// Refusal explains why a request with a restriction in some place is refused.
func Refusal(place string) string {
	return fmt.Sprintf(
		"'%.200s' looks like a user, a filter or an access rule, which Granary does not read in this place. "+
			"Ignoring it could show too much. Send it as the manual describes for this route, or use a scoped token.",
		place,
	)
}
