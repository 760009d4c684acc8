package httpcompat

import "strings"

// ownPrefix is the path prefix of Granary's own methods.
const ownPrefix = "/granary.v1."

// longest is the maximum length of a name that is compared.
const longest = 40

// nearest returns the path of the method that path most likely meant, or "".
func nearest(methods []string, path string) (near string) {
	service, name := words(path)
	if name == "" || len(name) > longest || len(service) > longest {
		return ""
	}
	least := 0
	for _, m := range methods {
		s, n := words(m)
		d := distance(name, n)
		if d > max(1, len(n)/3) {
			continue
		}
		// Break ties by the distance of the service name.
		if d = d*2*longest + distance(service, s); near == "" || d < least {
			near, least = m, d
		}
	}
	return near
}

// words returns the service and method names of a path, in lower case.
func words(path string) (service, method string) {
	path = strings.ToLower(strings.Trim(path, "/"))
	if i := strings.LastIndexAny(path, "/."); i >= 0 {
		path, method = path[:i], path[i+1:]
		service = path[strings.LastIndexAny(path, "/.")+1:]
		return strings.TrimSuffix(service, "service"), method
	}
	return "", path
}

// distance returns the Levenshtein distance of a and b.
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		corner := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := corner
			if a[i] != b[j] {
				cost = min(corner, row[j], row[j+1]) + 1
			}
			corner, row[j+1] = row[j+1], cost
		}
	}
	return row[len(b)]
}
