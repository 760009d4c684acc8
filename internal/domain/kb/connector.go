package kb

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
)

// WebsiteType is the type of a connector that crawls a website.
const WebsiteType = "website"

// Connectors is the part of a [KB] that holds its connectors, including websites, and their runs.
type Connectors struct {
	owner *identity
	docs  *Documents
	list  []*Site // by id; replaced on change, so that snapshots may share it
}

// Connection is how a connector reaches its source and selects items. A plain website has none. It is immutable.
type Connection struct {
	Type              string            `json:"type"`
	Settings          map[string]string `json:"settings,omitempty"`
	Secrets           Secrets           `json:"secrets,omitempty"`
	Include           []string          `json:"include,omitempty"`
	Exclude           []string          `json:"exclude,omitempty"`
	RequestsPerMinute int               `json:"requests_per_minute,omitempty"`
}

// Secrets are a connector's credentials. The store seals them, like all of the journal.
type Secrets map[string]string

// String implements fmt.Stringer.
func (Secrets) String() string { return "[redacted]" }

// Checkpoint is what a connector's run leaves for the next one.
type Checkpoint struct {
	Cursor      string    `json:"cursor,omitempty"`     // where the source's changes continue; "" forces a full listing
	Listed      time.Time `json:"listed,omitzero"`      // start of the last run that listed everything
	Permissions time.Time `json:"permissions,omitzero"` // start of the last run that stored all permissions
	NotBefore   time.Time `json:"not_before,omitzero"`  // the source has asked to wait until then
}

// SourceItem is the item of a connector's source that a document mirrors. It is immutable.
type SourceItem struct {
	Fingerprint string `json:"fingerprint,omitempty"` // of the newest version's content; "" if unknown
	Link        string `json:"link,omitempty"`        // where a person opens the item
	SetsAccess  bool   `json:"sets_access,omitempty"` // the document's access rule comes from the source
}

// DocumentSynced records the item that a document mirrors. It is committed together with the changes that it covers.
type DocumentSynced struct {
	ID   string     `json:"id"`
	Site string     `json:"site"`
	Item SourceItem `json:"item"`
}

// Type implements Event.
func (*DocumentSynced) Type() string { return "document.synced" }

// Link returns where a person opens the document's original, or "".
func (d *Document) Link() string {
	if d.Item != nil {
		return d.Item.Link
	}
	if d.Site != "" && d.Source.URL != "" && (strings.HasPrefix(d.Origin, "https://") || strings.HasPrefix(d.Origin, "http://")) {
		return d.Origin // the page may have moved since it was fetched
	}
	return d.Source.URL
}

// IsWebsite reports whether the connector crawls a website.
func (s *Site) IsWebsite() bool { return s.Connection == nil || s.Connection.Type == WebsiteType }

// SameSource reports whether two versions of a connector read the same items in the same way.
func (s *Site) SameSource(other *Site) bool {
	return s.Pages == other.Pages && reflect.DeepEqual(s.Connection, other.Connection)
}

// ConnectorGroupPrefix starts the ids of the directory's groups that a connector maintains.
func ConnectorGroupPrefix(kbID, connector string) string {
	return ConnectorGroups(kbID) + connector + "/"
}

// ConnectorGroups starts the ids of the groups of all connectors of a knowledge base.
func ConnectorGroups(kbID string) string { return "connector/" + kbID + "/" }

// Find looks up a connector of any type.
func (cs *Connectors) Find(id string) (*Site, error) {
	if err := cs.owner.Exists(); err != nil {
		return nil, err
	}
	if s := cs.Get(id); s != nil {
		return s, nil
	}
	return nil, Errorf(CodeNotFound, ReasonConnectorNotFound, "connector %q does not exist in knowledge base %q", id, cs.owner.id).With("connector", id)
}

// Create decides to add a connector. The caller has validated its settings.
func (cs *Connectors) Create(s Site) ([]Event, error) {
	if err := cs.owner.Exists(); err != nil {
		return nil, err
	}
	if err := s.checkConnector(); err != nil {
		return nil, err
	}
	switch {
	case cs.Get(s.ID) != nil:
		return nil, Errorf(CodeAlreadyExists, ReasonConnectorExists, "connector %q already exists in knowledge base %q", s.ID, cs.owner.id).With("connector", s.ID)
	case len(cs.list) >= MaxSites:
		return nil, Errorf(CodeResourceExhausted, ReasonTooMany, "a tenant can have at most %d connectors and websites in a knowledge base", MaxSites)
	case s.IsWebsite():
		return cs.CreateWebsite(s)
	}
	return []Event{s.set()}, nil
}

// Update decides to replace a connector's settings and schedule. It returns no events if nothing changes.
func (cs *Connectors) Update(s Site) ([]Event, error) {
	old, err := cs.Find(s.ID)
	if err != nil {
		return nil, err
	}
	if err := s.checkConnector(); err != nil {
		return nil, err
	}
	if s.Address = canonicalAddress(s.Address); s.Address != old.Address {
		return nil, InvalidField("connector.settings", "cannot change the url of a website; create another connector")
	}
	if s.SameSource(old) && s.Every == old.Every && s.Paused == old.Paused {
		return nil, nil
	}
	return []Event{s.set()}, nil
}

func (s *Site) checkConnector() error {
	switch {
	case !ValidSlug(s.ID):
		return InvalidField("connector_id", "must be 1 to 63 lower-case letters, digits and hyphens")
	case s.Every != 0 && (s.Every < MinSiteInterval || s.Every > MaxSiteInterval):
		return InvalidField("connector.interval", "must be between 1 minute and 1 year")
	}
	return nil
}

// BeginRun is [Connectors.BeginSiteRun] for a run that a caller requests.
func (cs *Connectors) BeginRun(id string, r SiteRunRequest, incremental bool, now time.Time) ([]Event, error) {
	if _, err := cs.Find(id); err != nil {
		return nil, err
	}
	events, err := cs.BeginSiteRun(id, r, now)
	for _, e := range events {
		e.(*SiteRunBegun).All = !incremental
	}
	return events, err
}

// EndRun is [Connectors.EndSiteRun] with a checkpoint, which the last event carries, so that it is never stored
// before the deletions. If they are withheld, the documents are hidden, and the next run lists everything and finds
// them again.
func (cs *Connectors) EndRun(id string, run int64, gone []string, r SiteResult, next *Checkpoint) ([]Event, error) {
	events, err := cs.EndSiteRun(id, run, gone, r)
	if err != nil || next == nil {
		return events, err
	}
	ended := events[len(events)-1].(*SiteRunEnded)
	if ended.Checkpoint = next; ended.Error != nil && ended.Error.Reason == ReasonMassDeletion {
		ended.Checkpoint = &Checkpoint{Permissions: next.Permissions}
		events = append(cs.hideWithheld(id, gone), events...)
	}
	return events, nil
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
		if d.Rule == "" || d.Item != nil && d.Item.SetsAccess {
			events = append(events, &DocumentAccessChanged{ID: d.ID, Access: rule, Site: site})
		}
	}
	return events
}

// massLossError is the error of a run that was stopped from deleting most documents.
func (s *Site) massLossError(lost, all int) *DocumentError {
	if s.IsWebsite() {
		return MassLossError("delete", lost, all)
	}
	return &DocumentError{Reason: ReasonMassDeletion, Stage: "list", Message: fmt.Sprintf(
		"the run would delete %d of the connector's %d documents, so they were kept and hidden; check the source, and run with --force to confirm", lost, all)}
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
	a, err := k.Add(r)
	if err != nil || d == nil {
		return a, err
	}
	if !slices.ContainsFunc(a.Events, func(e Event) bool { _, ok := e.(*DocumentAccessChanged); return ok }) &&
		r.Access == nil && d.Rule != "" && d.Item != nil && d.Item.SetsAccess {
		a.Events = slices.Insert(a.Events, 0, Event(&DocumentAccessChanged{ID: d.ID}))
	}
	for _, e := range a.Events {
		if e, ok := e.(*DocumentAccessChanged); ok {
			e.Site = r.Site
		}
	}
	return a, nil
}

// describeItem decides a document's name and access rule. A rule that was set by hand stays unless the source has one.
// If the stored content is stale, the source's permissions describe other text, so they may only narrow the rule.
func (k *KB) describeItem(d *Document, r AddRequest, stale bool) (Addition, error) {
	rule := r.Access
	switch {
	case rule == nil && d.hasRuleByHand():
		rule = d.access
	case stale && (rule != nil || d.Item != nil && d.Item.SetsAccess):
		rule = k.Access.Policy().intersect(d.access, rule)
	}
	update := UpdateRequest{ID: d.ID, Paths: []string{"display_name"}, Description: Description{Name: r.Name}, Access: rule}
	if rule.id() != d.Rule {
		update.Paths = append(update.Paths, "access")
	}
	events, err := k.UpdateDocument(update)
	for _, e := range events {
		switch e := e.(type) {
		case *DocumentUpdated:
			e.Site = r.Site
		case *DocumentAccessChanged:
			e.Site = r.Site
		}
	}
	return Addition{ID: d.ID, Exists: true, Events: events}, err
}

// hasRuleByHand reports whether a connector's document has an access rule that does not come from the connector.
func (d *Document) hasRuleByHand() bool {
	return d.Rule != "" && !d.IsWithheld() && (d.Item == nil || !d.Item.SetsAccess)
}
