package recording

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// messageLists may gain items anywhere. In any other list, a further item is another result.
var messageLists = []string{"warnings", "notes"}

// resultFields are omitted from JSON while they are empty or false, so their appearance is no addition.
var resultFields = []string{
	"hits", "documents", "rows", "tables", "citations",
	"error", "truncated", "restricted", "uncited", "unsupportedFigures",
}

// differences returns what a later result has lost or changed. Each line names a place with both of its values, so
// that equal lines are the same difference.
func differences(old, now Step) []string {
	return slices.Concat(
		compareValues("command", old.Command, now.Command),
		compareValues("exit", old.Exit, now.Exit),
		compareValues("stdout", old.Stdout, now.Stdout),
		compareMessages("stderr", old.Stderr, now.Stderr),
	)
}

func compareValues(path string, old, now any) []string {
	switch old := old.(type) {
	case map[string]any:
		if now, ok := now.(map[string]any); ok {
			return compareObjects(path, old, now)
		}
	case []any:
		if now, ok := now.([]any); ok {
			return compareLists(path, old, now)
		}
	}

	if was, is := encode(old), encode(now); was != is {
		return []string{fmt.Sprintf("%s was %s, and is %s", path, was, is)}
	}
	return nil
}

func compareObjects(path string, old, now map[string]any) (found []string) {
	for _, name := range slices.Sorted(maps.Keys(old)) {
		at := path + "." + name
		value, isKept := now[name]
		messages, isList := old[name].([]any)

		switch {
		case isList && slices.Contains(messageLists, name):
			kept, _ := value.([]any)
			found = append(found, compareMessages(at, messages, kept)...)
		case isKept:
			found = append(found, compareValues(at, old[name], value)...)
		default:
			found = append(found, lost(at, old[name]))
		}
	}

	for _, name := range resultFields {
		if _, had := old[name]; !had && now[name] != nil {
			found = append(found, gained(path+"."+name, now[name]))
		}
	}
	return found
}

func compareLists(path string, old, now []any) (found []string) {
	for i := range max(len(old), len(now)) {
		switch at := fmt.Sprintf("%s[%d]", path, i); {
		case i >= len(now):
			found = append(found, lost(at, old[i]))
		case i >= len(old):
			found = append(found, gained(at, now[i]))
		default:
			found = append(found, compareValues(at, old[i], now[i])...)
		}
	}
	return found
}

// compareMessages expects the old messages among the new ones, in their order.
func compareMessages(path string, old, now []any) (found []string) {
	for _, message := range old {
		at := slices.IndexFunc(now, func(other any) bool { return keepsMessage(message, other) })
		if at < 0 {
			found = append(found, lost(path, message))
			continue
		}
		now = now[at+1:]
	}
	return found
}

// keepsMessage allows a message to gain further sentences at its end.
func keepsMessage(old, now any) bool {
	was, _ := old.(string)
	is, _ := now.(string)
	isExtended := strings.HasSuffix(was, ".") && strings.HasPrefix(is, was+" ")
	return isExtended || len(compareValues("", old, now)) == 0
}

func lost(path string, value any) string   { return path + " lost " + encode(value) }
func gained(path string, value any) string { return path + " gained " + encode(value) }
