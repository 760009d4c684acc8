package filter

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/draftmark"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/search/analysis"
)

// The same file can have different metadata, depending on the release that read it and on the other rows of its
// table. A comparison that hides documents therefore also holds for the other readings of a value. That protects
// stored documents at once, with their previous versions and their copies in backups.

// withOtherReadings extends n, which is the condition for m, to the other readings of values.
func (e effect) withOtherReadings(n Node, m *metadataComparison) Node {
	isOrder := m.op != opEqual && m.op != opHas
	nodes := AnyOf{n}
	add := func(match func(value string, typ kb.ValueType, inList bool) bool) {
		nodes = append(nodes, &itemCondition{field: Field{KindMetadata, m.key}, match: match})
	}

	// A request finds the drafts that a key hides.
	mark, isMark := draftmark.Named(strings.TrimPrefix(m.key, kb.FrontMatterPrefix))
	if isMark && !isOrder && mark.Matches(m.value) && (e == excludes || e == selects && m.frontMatter) {
		add(func(value string, _ kb.ValueType, _ bool) bool {
			return slices.ContainsFunc(strings.Split(withoutSyntax(value), ","), mark.Matches)
		})
	}

	switch {
	case e != excludes:
	case m.frontMatter:
		nodes = append(nodes, &unparsedFrontMatter{m.key, n})
	case m.op == opHas || m.op == opEqual && strings.HasPrefix(m.value, "{"):
		nodes = append(nodes, newNestedText(m.key, m.value))
	case m.op == opEqual && m.isNumber: // a column of ids has too many values to test each
		field := Field{KindMetadata, m.key}
		nodes = append(nodes, &itemCondition{field: field, match: m.equalsInOtherType, locate: m.Locate})
	case m.op == opEqual && isBoolean(m.value):
		add(m.equalsInOtherType)
	}

	if len(nodes) == 1 {
		return n
	}
	return nodes
}

func isBoolean(text string) bool {
	return strings.EqualFold(text, "true") || strings.EqualFold(text, "false")
}

// equalsInOtherType reports whether a cell would be equal if its column had another type: TRUE and true, or 2.0 and 2.
// Versions 1.10 and 1.1 stay different.
func (m *metadataComparison) equalsInOtherType(value string, _ kb.ValueType, _ bool) bool {
	return strings.EqualFold(withoutZeroFraction(value), withoutZeroFraction(m.value))
}

func withoutZeroFraction(number string) string {
	if whole, fraction, _ := strings.Cut(number, "."); strings.Trim(fraction, "0") == "" {
		return whole
	}
	return number
}

// leftoverSyntax matches what releases up to 0.6.0 took for a part of a value in front matter: an anchor or a tag
// before it, and after it a comment, an entry of a TOML table or a quoted key.
var leftoverSyntax = lazyregexp.New(`^[&!]\S+ |(?:\s+#|\s+\[+[\w.-]+\]|\s+[\w.-]+ ?=|\s+["'][^"']+["'] ?[:=]).*`)

func withoutSyntax(value string) string {
	return strings.Trim(leftoverSyntax.ReplaceAllString(value, ""), `"' `)
}

// unparsedFrontMatter tests a value of front matter without its leftover syntax.
type unparsedFrontMatter struct {
	key       string
	condition Node
}

func (u *unparsedFrontMatter) Match(d *Document, page uint32) bool {
	e := d.lookup(u.key)
	if e == nil || !strings.ContainsAny(e.Value, `#=&!"'`) {
		return false
	}

	for item := range kb.MetadataValues(e.Value, e.Type) {
		readings := []string{withoutSyntax(item)}
		if list, isList := strings.CutPrefix(readings[0], "["); isList {
			readings = strings.Split(strings.TrimSuffix(list, "]"), ",")
		}

		for _, text := range readings {
			entry := Entry{Key: e.Key, Value: strings.Trim(text, `"' `), Type: kb.ValueText}
			if isBoolean(entry.Value) {
				entry.Value, entry.Type = strings.ToLower(entry.Value), kb.ValueBoolean
			}
			if u.condition.Match(&Document{Metadata: []Entry{entry}}, page) {
				return true
			}
		}
	}
	return false
}

// NestedText looks for a text in the fields below a key. Release 0.4.0 stored a list of objects as their JSON under
// labels, whereas a record has labels.name. The JSON cannot be put together again, so each of its parts is looked for.
type NestedText struct {
	Prefix string   // of the keys
	parts  []string // case-folded
}

func newNestedText(key, text string) *NestedText {
	isSyntax := func(r rune) bool { return strings.ContainsRune("{}[]\":,*\n", r) }
	return &NestedText{Prefix: key + ".", parts: strings.FieldsFunc(analysis.FoldCase(text), isSyntax)}
}

// Match implements [Node].
func (n *NestedText) Match(d *Document, _ uint32) bool {
	var fields []string
	for _, e := range d.Metadata {
		if name, isNested := strings.CutPrefix(e.Key, n.Prefix); isNested {
			fields = append(fields, name, e.Value)
		}
	}
	if fields == nil {
		return false
	}

	text := analysis.FoldCase(strings.Join(fields, "\n"))
	return !slices.ContainsFunc(n.parts, func(part string) bool { return !strings.Contains(text, part) })
}
