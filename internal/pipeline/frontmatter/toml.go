package frontmatter

import (
	"cmp"
	"strings"

	"github.com/pelletier/go-toml/v2/unstable"

	"granary.dev/granary/internal/domain/draftmark"
)

// maxTableBytes bounds the name of a table, which each of its keys repeats.
const maxTableBytes = 256

// parseTOML returns the entries of a block. Those of a table are named by their path, such as taxonomies.tags.
//
// Filters that were written for earlier releases know them without the table, unless they are indented. So they also
// keep that name. If a top-level key has it too, only a list adds to that.
func parseTOML(body string) ([]entry, error) {
	if len(body) > maxParsedBytes {
		return nil, errTooComplex
	}

	var p unstable.Parser
	p.Reset([]byte(body))

	var entries, byPath []entry
	table, topLevel := "", make(map[string]bool)
	for p.NextExpression() {
		node := p.Expression()
		name, offset := tomlKey(node)
		if node.Kind != unstable.KeyValue {
			table = name[:min(len(name), maxTableBytes)] + "."
			continue
		}

		v, err := convertTOML(&p, node.Value(), 0)
		if err != nil {
			return nil, err
		}

		if table == "" {
			topLevel[strings.ToLower(name)] = true
			entries = append(entries, entry{name: name, value: v})
			continue
		}

		isIndented := offset > 0 && body[offset-1] != '\n'
		keepsName := !isIndented && (v.kind == kindList || !topLevel[strings.ToLower(name)]) &&
			!marksOtherDraft(table, name, v)
		if keepsName {
			entries = append(entries, entry{name: name, value: v})
		}
		byPath = append(byPath, entry{name: table + name, value: v, isRepetition: keepsName})
	}
	return append(entries, byPath...), p.Error()
}

// marksOtherDraft reports whether an entry says that the subject of its table is a draft, and not the page. Zola and
// Hugo have a page's own fields in extra and params. "draft = true" is taken for the page's in any table, because a
// line that is added at the end of a block lands in the last one.
func marksOtherDraft(table, name string, v value) bool {
	mark, _ := draftmark.Named(name)
	isOfPage := strings.EqualFold(table, "extra.") || strings.EqualFold(table, "params.")
	return mark.Name == "status" && mark.Matches(v.text) && !isOfPage
}

// tomlKey returns the dotted key of a table or an entry, and where it begins.
func tomlKey(node *unstable.Node) (name string, offset uint32) {
	var parts []string
	for keys := node.Key(); keys.Next(); {
		if parts == nil {
			offset = keys.Node().Raw.Offset
		}
		parts = append(parts, string(keys.Node().Data))
	}
	return strings.Join(parts, "."), offset
}

func convertTOML(p *unstable.Parser, node *unstable.Node, depth int) (value, error) {
	switch {
	case depth > maxDepth:
		return value{}, errTooComplex
	case node.Kind == unstable.String:
		return value{text: string(node.Data), written: string(p.Raw(node.Raw))}, nil
	case node.Kind != unstable.Array && node.Kind != unstable.InlineTable:
		return value{kind: kindPlain, text: string(node.Data)}, nil
	}

	var items []entry
	var parts []string
	for children := node.Children(); children.Next(); {
		child, label := children.Node(), ""
		if child.Kind == unstable.KeyValue {
			name, _ := tomlKey(child)
			child, label = child.Value(), name+" = "
		}

		v, err := convertTOML(p, child, depth+1)
		if err != nil {
			return value{}, err
		}
		items = append(items, entry{value: v})
		parts = append(parts, label+cmp.Or(v.written, v.text))
	}

	if node.Kind == unstable.Array {
		return value{kind: kindList, items: items, written: "[" + strings.Join(parts, ", ") + "]"}, nil
	}
	return value{kind: kindMapping, written: "{ " + strings.Join(parts, ", ") + " }"}, nil
}
