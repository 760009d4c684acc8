package kb

import (
	"maps"
	"slices"
	"strings"
)

// frontMatterPrefix starts the metadata keys that come from a document's content. It keeps a file from setting
// keys that its owner filters on, for example in scoped tokens.
const frontMatterPrefix = "front_matter."

func isFrontMatterKey(key string) bool { return strings.HasPrefix(key, frontMatterPrefix) }

// SetFrontMatter decides to replace the metadata that comes from a document's front matter. Fields that do not
// fit beside the other metadata are left out.
func (ds *Documents) SetFrontMatter(id string, fields map[string]string) []Event {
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
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if key := frontMatterPrefix + name; len(texts) < MaxMetadata && len(key) <= 64 {
			texts[key] = fields[name]
		}
	}
	if is.Metadata, is.Types = cloneOrNil(texts), cloneOrNil(types); is.same(d.description()) {
		return nil
	}
	return []Event{&DocumentUpdated{ID: id, Description: is}}
}

// withFrontMatter returns metadata that replaces the document's, with the values from its front matter kept.
func (d *Document) withFrontMatter(metadata map[string]string) map[string]string {
	var all map[string]string
	for _, key := range slices.Sorted(maps.Keys(d.Metadata)) {
		if _, set := metadata[key]; set || !isFrontMatterKey(key) || max(len(all), len(metadata)) >= MaxMetadata {
			continue
		}
		if all == nil {
			all = make(map[string]string, len(metadata)+1)
			maps.Copy(all, metadata)
		}
		all[key] = d.Metadata[key]
	}
	if all == nil {
		return metadata
	}
	return all
}
