package scim

import (
	"net/http"
	"slices"
	"strings"
)

// maxSelected is more than the attributes that a resource has.
const maxSelected = 100

// selection says which attributes a response has (RFC 7644, section 3.9).
type selection struct {
	Attributes         []string `json:"attributes"`
	ExcludedAttributes []string `json:"excludedAttributes"`
}

func selectionOf(r *http.Request) selection {
	list := func(name string) []string {
		return strings.Fields(strings.ReplaceAll(r.URL.Query().Get(name), ",", " "))
	}
	return selection{Attributes: list("attributes"), ExcludedAttributes: list("excludedAttributes")}
}

// mayHaveMembers is false for the requests with which Entra ID looks up a group.
func (s selection) mayHaveMembers() bool { return !slices.Contains(s.ExcludedAttributes, "members") }

// project returns the selected attributes of a resource. Unknown names select nothing.
func (k *kind) project(resource object, s selection) object {
	out, _ := prune(resource, k.keyPaths(s.ExcludedAttributes), false).(object)
	if len(s.Attributes) > 0 {
		out, _ = prune(out, k.keyPaths(s.Attributes), true).(object)
	}

	out["id"], out["schemas"] = resource["id"], resource["schemas"]
	return out
}

// keyPaths returns the keys that lead to each attribute, in lower case.
func (k *kind) keyPaths(names []string) (paths [][]string) {
	for _, name := range names[:min(len(names), maxSelected)] {
		name = strings.TrimPrefix(strings.ToLower(name), strings.ToLower(k.Schema.ID)+":")

		switch at := strings.LastIndex(name, ":"); {
		case k.schemaNamed(name) != "":
			paths = append(paths, []string{name})
		case at >= 0:
			paths = append(paths, append([]string{name[:at]}, strings.Split(name[at+1:], ".")...))
		default:
			paths = append(paths, strings.Split(name, "."))
		}
	}
	return paths
}

// prune returns a copy of a value with only what the paths name, or without it.
func prune(value any, paths [][]string, keep bool) any {
	if list, isList := value.([]any); isList {
		pruned := make([]any, len(list))
		for at, element := range list {
			pruned[at] = prune(element, paths, keep)
		}
		return pruned
	}
	attributes, isObject := value.(object)
	if !isObject {
		return value
	}

	pruned := object{}
	for name, attribute := range attributes {
		var below [][]string
		for _, path := range paths {
			if strings.EqualFold(path[0], name) {
				below = append(below, path[1:])
			}
		}

		isNamed := slices.ContainsFunc(below, func(path []string) bool { return len(path) == 0 })
		if len(below) > 0 && !isNamed {
			pruned[name] = prune(attribute, below, keep)
		} else if isNamed == keep {
			pruned[name] = attribute
		}
	}
	return pruned
}
