package sourcesync

import (
	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/domain/kb"
)

// takeOver makes an imported document the connector's own, and changes neither its name nor its readers. A listed item
// does that for its document. One whose item is gone needs it too, because a run deletes only its own documents.
func (m *mirror) takeOver(d *kb.Document) {
	if d.Site == m.Site.ID || m.ctx.Err() != nil {
		return
	}

	w := &wanted{origin: d.Origin, name: d.Name}
	if d.IsWithheld() { // without a rule, it would count as listed again, and be shown
		w.rule = d.Outside(d.FolderRules()).Access()
	}
	if err := m.put(w, connector.Item{}, nil); err != nil {
		m.record(d.Name, err, false)
	}
}
