package kb

import (
	"cmp"
	"encoding/json"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"granary.dev/granary/internal/domain/draftmark"
)

// FrontMatterPrefix starts the metadata keys that come from a document's content. It keeps a file from setting
// keys that its owner filters on, for example in scoped tokens.
const FrontMatterPrefix = "front_matter."

func isFrontMatterKey(key string) bool { return strings.HasPrefix(key, FrontMatterPrefix) }

// FrontMatter has the fields at the top of a Markdown file, by name.
type FrontMatter struct {
	Texts    map[string]string
	Literals map[string]string // of those that are lists, numbers, booleans or times
}

// parseLiteral returns a literal of front matter as it is stored. The type is ValueText if it is no valid value.
func parseLiteral(literal string) (string, ValueType) {
	for _, layout := range [...]string{time.DateOnly, time.RFC3339} {
		if t, err := time.Parse(layout, literal); err == nil && checkDate("", t) == nil {
			return TimeText(t), ValueTime
		}
	}
	var value any
	if json.Unmarshal([]byte(literal), &value) != nil {
		return "", ValueText
	}
	switch v := value.(type) {
	case bool:
		return literal, ValueBoolean
	case float64:
		return literal, ValueNumber
	case []any:
		if len(v) <= MaxListItems && utf8.RuneCountInString(literal) <= MaxListChars {
			return literal, ValueList
		}
	}
	return "", ValueText
}

// SetFrontMatter decides to replace the metadata that comes from a document's front matter. Fields that do not
// fit beside the other metadata are left out.
func (ds *Documents) SetFrontMatter(id string, fields FrontMatter) []Event {
	d := ds.get(id)
	is := d.description()
	texts, types := make(map[string]string), make(ValueTypes)
	for key, text := range d.Metadata {
		if isFrontMatterKey(key) {
			continue
		}
		texts[key] = text
		if typ, typed := d.Types[key]; typed {
			types[key] = typ
		}
	}
	for _, name := range namesByPriority(fields.Texts) {
		if key := FrontMatterPrefix + name; len(texts) < MaxMetadata && len(key) <= 64 {
			texts[key] = fields.Texts[name]
			if text, typ := parseLiteral(fields.Literals[name]); typ != ValueText {
				texts[key], types[key] = text, typ
			}
		}
	}
	if is.Metadata, is.Types = cloneOrNil(texts), cloneOrNil(types); is.same(d.description()) {
		return nil
	}
	return []Event{&DocumentUpdated{ID: id, Description: is}}
}

// namesByPriority returns the names or keys of front matter in the order in which they get the free places of a
// document's metadata. A draft that lost its mark would be published, so those come first, and nested fields last.
func namesByPriority(fields map[string]string) []string {
	rank := func(key string) int {
		name := strings.TrimPrefix(key, FrontMatterPrefix)
		if _, isMark := draftmark.Named(name); isMark {
			return -1
		}
		return strings.Count(name, ".")
	}
	return slices.SortedFunc(maps.Keys(fields), func(a, b string) int {
		return cmp.Or(rank(a)-rank(b), strings.Compare(a, b))
	})
}

// withFrontMatter returns metadata that replaces the document's, with the values from its front matter kept.
func (d *Document) withFrontMatter(metadata map[string]string, types ValueTypes) (map[string]string, ValueTypes) {
	allTexts, allTypes := make(map[string]string), make(ValueTypes)
	maps.Copy(allTexts, metadata)
	maps.Copy(allTypes, types)
	for _, key := range namesByPriority(d.Metadata) {
		if _, set := metadata[key]; set || !isFrontMatterKey(key) || len(allTexts) >= MaxMetadata {
			continue
		}
		if allTexts[key] = d.Metadata[key]; d.Types[key] != 0 {
			allTypes[key] = d.Types[key]
		}
	}
	if len(allTexts) == len(metadata) {
		return metadata, types
	}
	return allTexts, cloneOrNil(allTypes)
}

// FieldValues is [MetadataValues] for the value of a key. In front matter, a text under a key such as tags
// is a list with commas. Files write it that way, and earlier releases stored every list so.
func FieldValues(key, text string, typ ValueType) (values iter.Seq2[string, ValueType], isList bool) {
	if typ > ValueText || !isListKey(key) {
		return MetadataValues(text, typ), typ == ValueList
	}
	return func(yield func(string, ValueType) bool) {
		for item := range strings.SplitSeq(text, ",") {
			if item = strings.TrimSpace(item); item != "" && !yield(item, ValueText) {
				return
			}
		}
	}, true
}

// isListKey reports whether a metadata key is one of front matter that has a list by convention.
func isListKey(key string) bool {
	name, ok := strings.CutPrefix(key, FrontMatterPrefix)
	return ok && (name == "tags" || name == "categories" || name == "keywords" || name == "aliases")
}
