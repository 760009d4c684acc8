package filter

import "granary.dev/granary/internal/domain/kb"

// ParseRestriction parses the filter of a key or token. Nobody reads such a filter again when Granary learns to
// match more, so it must never select a document that it hid in an earlier release. A comparison that admits
// documents must hold under the earlier rules too, and one that excludes them needs to hold under either.
func ParseRestriction(text string) (*Filter, error) {
	f, err := parse(text, admits)
	if f != nil {
		f.source += " ) as a restriction" // selections are cached by this text, which no valid filter has
	}
	return f, err
}

// effect is what a comparison does to the documents that it matches.
type effect int8

const (
	selects  effect = 0 // in the filter of a request
	admits   effect = 1
	excludes effect = -1
)

func (e effect) negated() effect { return -e }

// textNode returns the condition for a comparison of a text field.
func (e effect) textNode(t *textComparison) Node {
	if e == admits {
		return t
	}
	return t.withRecords()
}

// comparison returns a comparison of metadata.
func (e effect) comparison(key string, op operator, operand lexeme) *metadataComparison {
	m := newMetadataComparison(key, op, operand.text)
	m.percent = e.percentageOf(operand)
	m.readsUnits = e != admits || m.hasNoEarlierRules()
	return m
}

// metadataNode returns the condition for a comparison of metadata.
func (e effect) metadataNode(m *metadataComparison) Node {
	nodes := []Node{m}
	if e != selects && m.isNumber && m.op != opHas {
		nodes = append(nodes, m.underEarlierRules())
	}

	if e != admits {
		nodes = append(nodes, m.writtenDates()...)
		if list := m.writtenList(e == excludes); list != nil {
			nodes = append(nodes, list)
		}
	}

	switch {
	case len(nodes) == 1:
		return m
	case e == admits:
		return AllOf(nodes)
	}
	return AnyOf(nodes)
}

// underEarlierRules returns the comparison as releases up to 0.5.0 made it.
func (m *metadataComparison) underEarlierRules() *metadataComparison {
	if m.hasNoEarlierRules() {
		return m
	}

	earlier := *m
	earlier.plainOnly, earlier.readsUnits = true, false
	earlier.number, earlier.isNumber = kb.NumberOf(m.value)
	return &earlier
}

func (m *metadataComparison) hasNoEarlierRules() bool {
	return m.percent != nil && m.percent.isUnquoted
}
