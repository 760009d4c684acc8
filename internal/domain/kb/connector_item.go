package kb

import (
	"slices"
	"strings"
)

// SourceItem is the item of a connector's source that a document mirrors. It is immutable.
type SourceItem struct {
	Fingerprint string `json:"fingerprint,omitempty"` // of the newest version's content; "" if unknown
	Link        string `json:"link,omitempty"`        // where a person opens the item
	SetsAccess  bool   `json:"sets_access,omitempty"` // the document's access rule comes from the source

	// Location is where the item was last listed, in the connector's own terms.
	Location string `json:"location,omitempty"`
	// RefusedReader is a principal whom the item's permissions admit, but the source itself refuses.
	RefusedReader string `json:"refused_reader,omitempty"`
	// PrivateHistory hides previous versions from all readers who are subject to access rules.
	PrivateHistory bool `json:"private_history,omitempty"`
}

// DocumentSynced records the item that a document mirrors. It is committed together with the changes that it covers.
// A member of a connector's archive has one with only the link.
type DocumentSynced struct {
	ID   string     `json:"id"`
	Site string     `json:"site"`
	Item SourceItem `json:"item"`
}

// Type implements Event.
func (*DocumentSynced) Type() string { return "document.synced" }

// Link returns where a person opens the document's original, or "".
func (d *Document) Link() string {
	hasItemLink := d.Item != nil && d.Item.Link != ""
	if link := d.recordLink(); link != "" && !hasItemLink {
		return link
	}
	if d.Item != nil {
		return d.Item.Link
	}
	if d.Site != "" && d.Source.URL != "" &&
		(strings.HasPrefix(d.Origin, "https://") || strings.HasPrefix(d.Origin, "http://")) {
		return d.Origin // the page may have moved since it was fetched
	}
	return d.Source.URL
}

// withheldRule hides a document whose item has left the source. It admits nobody, and its deny list tells it from
// the rules of sources and people.
func withheldRule() *AccessRule {
	rule := &AccessRule{Allow: [][]string{nil}, Deny: []string{Everyone}}
	rule.ID = rule.derivedID()
	return rule
}

// IsWithheld reports whether the document is hidden because the guard against mass deletions has kept it.
func (d *Document) IsWithheld() bool {
	rule := d.access
	return rule != nil && len(rule.Deny) == 1 && rule.Deny[0] == Everyone && rule.ID == withheldRule().ID
}

// hideWithheld decides to hide documents whose deletion is withheld, because an item that has left the source may have
// been taken from its readers. A rule that was set by hand stays, since nothing could restore it.
func (cs *Connectors) hideWithheld(site string, ids []string) (events []Event) {
	rule, gone := withheldRule(), slices.Sorted(slices.Values(ids))
	for d := range cs.documentsOf(site) {
		if _, isGone := slices.BinarySearch(gone, d.ID); !isGone || d.Rule == rule.ID || d.Source.File != "" {
			continue
		}
		if d.OwnRuleID() == "" || d.hasSourceAccess() {
			events = append(events, &DocumentAccessChanged{ID: d.ID, Access: rule, Site: site})
		}
	}
	return events
}

// SyncItem decides the changes that make a document mirror an item: its access rule, name, content and link.
// r.Origin identifies the document. Without a source the content stays, and so does its fingerprint.
func (k *KB) SyncItem(r AddRequest, item SourceItem) (a Addition, err error) {
	if err := k.Connectors.checkRun(r.Site, r.SiteRun); err != nil {
		return Addition{}, err
	}
	d := k.Documents.fromOrigin(r.Origin)
	item.SetsAccess = r.Access != nil
	switch {
	case r.Source.Blob != "":
		a, err = k.addItem(d, r)
	case d == nil:
		err = NoDocument(k.id, r.Origin)
	default:
		var stored SourceItem
		if d.Item != nil {
			stored = *d.Item
		}
		stale := item.Fingerprint == "" || item.Fingerprint != stored.Fingerprint
		item.Fingerprint, item.SetsAccess = stored.Fingerprint, item.SetsAccess || stale && stored.SetsAccess
		a, err = k.describeItem(d, r, stale)
	}
	if err != nil {
		return Addition{}, err
	}
	if d == nil || !a.Exists || d.Site != r.Site || d.Item == nil || *d.Item != item {
		a.Events = append(a.Events, &DocumentSynced{ID: a.ID, Site: r.Site, Item: item})
	}
	return a, nil
}

// addItem decides an item's content together with its access rule. d is its document, or nil.
func (k *KB) addItem(d *Document, r AddRequest) (Addition, error) {
	r.replaceAccess = d != nil && d.hasSourceAccess()
	a, err := k.Add(r)
	for _, e := range a.Events {
		if e, ok := e.(*DocumentAccessChanged); ok {
			e.Site = r.Site
		}
	}
	return a, err
}

// describeItem decides a document's name and access rule. A rule that was set by hand stays unless the source has one.
// If the stored content is stale, the source's permissions describe other text, so they may only narrow the rule.
func (k *KB) describeItem(d *Document, r AddRequest, stale bool) (Addition, error) {
	rule := r.Access
	switch {
	case rule == nil && d.hasRuleByHand():
		rule = d.access
	case stale && (rule != nil || d.hasSourceAccess()):
		rule = k.Access.Policy().intersect(d.access, rule)
	}
	if r.Access == nil {
		rule = k.Access.keepFolderRules(rule, d, r)
	}

	update := UpdateRequest{
		ID:          d.ID,
		Paths:       []string{"display_name"},
		Description: Description{Name: r.Name},
		Access:      rule,
	}
	if k.Access.bind(d, rule).id() != d.Rule {
		update.Paths = append(update.Paths, "access")
	}
	events, err := k.UpdateDocument(update)
	attributeToConnector(events, r.Site)
	return Addition{ID: d.ID, Exists: true, Events: events}, err
}

// attributeToConnector marks the events of an update as those of a connector's run.
func attributeToConnector(events []Event, id string) {
	for _, e := range events {
		switch e := e.(type) {
		case *DocumentUpdated:
			e.Site = id
		case *DocumentAccessChanged:
			e.Site = id
		}
	}
}

// hasRuleByHand reports whether a connector's document has an access rule that does not come from the connector.
func (d *Document) hasRuleByHand() bool {
	return d.Rule != "" && !d.IsWithheld() && !d.hasSourceAccess()
}

// hasSourceAccess reports whether the document's access rule comes from a connector's source.
func (d *Document) hasSourceAccess() bool { return d.Item != nil && d.Item.SetsAccess }

// linkMember decides to give a member the link of its archive's item, which may be nil. d is nil for a new member.
func linkMember(id string, d *Document, item *SourceItem) []Event {
	if item == nil || d == nil && item.Link == "" || d != nil && d.Link() == item.Link {
		return nil
	}
	return []Event{&DocumentSynced{ID: id, Item: SourceItem{Link: item.Link}}}
}
