package kb

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/apierror"
)

// An archive is a document without text whose files, its members, are documents of their own. A member's
// origin names its archive, so the link needs no stored field and survives an export.

// MemberScheme starts the origin of every member.
const MemberScheme = "granary-archive://"

// MemberOrigin returns the origin of the file at a path in an archive.
func MemberOrigin(archive, path string) string { return MemberScheme + archive + "/" + path }

// Archive returns the id of the archive that the document was extracted from, or "".
func (d *Document) Archive() string {
	if d == nil {
		return ""
	}
	return ArchiveOf(d.Origin)
}

// ArchiveOf returns the id of the archive that a member's origin names, or "".
func ArchiveOf(origin string) string {
	rest, isMember := strings.CutPrefix(origin, MemberScheme)
	if id, _, ok := strings.Cut(rest, "/"); isMember && ok && ValidDocumentID(id) {
		return id
	}
	return ""
}

// countMember adds a document to the count of its archive's members, or subtracts it.
func (ds *Documents) countMember(d *Document, by int32) {
	archive := d.Archive()
	if archive == "" || d.State == StateDeleting {
		return
	}
	if ds.members == nil {
		ds.members = make(map[string]int32)
	}
	ds.members[archive] += by
	if ds.members[archive] == 0 {
		delete(ds.members, archive)
	}
	if len(ds.members) == 0 {
		ds.members = nil
	}
}

// Member is a stored file of an archive.
type Member struct {
	Path   string
	Name   string // the display name, if it is not the path
	ID     string // the id of a new document, if it is free
	Source Source
}

// AddMembers decides, atomically, to add or update members on behalf of their archive's run. They get the
// archive's expiry, date, chunking and batch, and follow its access rule and metadata. complete fills in what all
// additions need. Errors are [ErrStale], an [*AllotmentShortfall], or an [*Error] that fails the archive.
func (k *KB) AddMembers(
	id string,
	version int64,
	attempt string,
	members []Member,
	complete func(AddRequest) AddRequest,
) ([]Event, error) {
	archive, err := k.Documents.currentRun(id, version, attempt, StateReadyEmpty)
	if err != nil {
		return nil, err
	}
	live := archive.Live
	replaced := version > 1 && (live == nil || live.Blob != archive.Source.Blob || live.Version != version-1)
	follows := k.Access.followers(archive)
	var list []AddRequest
	for _, m := range members {
		r := complete(AddRequest{
			Origin:      MemberOrigin(id, m.Path),
			Source:      m.Source,
			OnDuplicate: DuplicateReturn,
			ExpireAt:    archive.ExpireAt,
			Date:        archive.Date,
			Chunking:    archive.Chunking,
			Batch:       archive.Batch,
		})
		// Earlier releases would not apply the archive's deletion and rule to its members.
		if !Allows(r.Format, FeatureArchiveMembers) {
			return nil, UpgradeUnfinished()
		}
		switch d := k.Documents.fromOrigin(r.Origin); {
		case d == nil:
			r.Access = k.Access.memberRule(archive, nil, r, follows)
			r.Name = cmp.Or(m.Name, m.Path)
			r.Metadata = archive.Metadata
			r.Types = archive.Types
		case replaced:
			is := d.following(archive.servedDescription(), archive.description())
			r.Access = k.Access.memberRule(archive, d, r, follows)
			r.Metadata = is.Metadata
			r.Types = is.Types
			r.replaceMetadata = true
			r.replaceAccess = true
		case d.Source.SHA256 != m.Source.SHA256:
			continue // reprocessed or imported: the member was replaced by hand, perhaps to redact it
		default: // the member keeps its settings
			r.ExpireAt, r.Date, r.Chunking = time.Time{}, time.Time{}, d.Chunking
		}
		if k.Document(m.ID) == nil {
			r.NewID = m.ID
		}
		list = append(list, r)
	}
	added, err := k.AddAll(list)
	if batch, ok := errors.AsType[*BatchAddError](err); ok {
		if refusal, ok := errors.AsType[*apierror.Error](batch.Err); ok {
			path := strings.TrimPrefix(list[batch.Index].Origin, MemberOrigin(id, ""))
			return nil, apierror.Errorf(refusal.Code, refusal.Reason, "failed to add %.200q from the archive: %s",
				path, refusal.Message)
		}
	}
	var events []Event
	for _, a := range added {
		events = append(append(events, a.Events...), linkMember(a.ID, k.Document(a.ID), archive.Item)...)
	}
	return events, err
}

// DropMembers decides the deletion of the members that the indexed version of a document does not have.
// paths is empty for a version that is no archive.
func (ds *Documents) DropMembers(id string, paths map[string]bool) (events []Event) {
	if ds.members[id] == 0 {
		return nil
	}
	prefix := MemberOrigin(id, "")
	for d := range ds.Where(func(d *Document) bool { return d.Archive() == id }) {
		if path, ok := strings.CutPrefix(d.Origin, prefix); ok && !paths[path] && d.State != StateDeleting &&
			d.ID != id {
			events = append(events, &DocumentDeleteRequested{ID: d.ID})
		}
	}
	return events
}

// documentChange is what a list of events does to one document.
type documentChange struct {
	deleted     *DocumentDeleteRequested
	access      *DocumentAccessChanged
	description *Description
	added       *DocumentAdded
	item        *SourceItem
	unchanged   bool // its URL has returned the same content
}

func changesOf(events []Event) map[string]documentChange {
	changes := make(map[string]documentChange)
	for _, e := range events {
		id := Subject(e)
		c := changes[id]
		switch e := e.(type) {
		case *DocumentDeleteRequested:
			c.deleted = e
		case *DocumentAccessChanged:
			c.access = e
		case *DocumentUpdated:
			c.description = &e.Description
		case *DocumentAdded:
			c.added, c.description = e, &Description{Metadata: e.Metadata, Types: e.Types, ExpireAt: e.ExpireAt}
		case *DocumentSynced:
			c.item = &e.Item
		case *DocumentUnchanged:
			c.unchanged = true
		default:
			continue
		}
		changes[id] = c
	}
	return changes
}

// WithMembers returns the events together with their consequences for archives and their members. Members are
// deleted with their archive, and follow changes of its metadata and expiry. They follow a change of its
// access rule unless they have a rule of their own.
func (k *KB) WithMembers(events []Event) []Event {
	if k.Documents.members == nil {
		return events
	}
	events = slices.Concat(k.cancelForExpiry(events), events)
	if !slices.ContainsFunc(events, func(e Event) bool { return k.Documents.members[Subject(e)] > 0 }) {
		return events
	}
	changes, cascades := changesOf(events), make(map[string]*cascade)
	for id, change := range changes {
		if archive := k.Document(id); archive != nil && k.Documents.members[id] > 0 {
			cascades[id] = k.newCascade(archive, change)
		}
	}
	for d := range k.Documents.Where(func(d *Document) bool { return cascades[d.Archive()] != nil }) {
		if c := cascades[d.Archive()]; d.State != StateDeleting && changes[d.ID].deleted == nil {
			events = append(events, c.eventsFor(d, changes[d.ID])...)
		}
	}
	return events
}

// cascade is a change of an archive that its members follow.
type cascade struct {
	documentChange
	policy   Policy
	follows  func(*Document) bool
	was, now Description
	// deferred means that the change comes with new content. The members still have their older text, so nothing
	// may open them before the archive is expanded. [KB.AddMembers] completes the change.
	deferred bool
	// binding means that the rule is the permissions of a connector's item, so it also narrows the members' own rules.
	binding bool
}

func (k *KB) newCascade(archive *Document, change documentChange) *cascade {
	c := &cascade{
		documentChange: change,
		policy:         k.Access.Policy(),
		follows:        k.Access.followers(archive),
		was:            archive.description(),
	}
	c.now = *cmp.Or(change.description, &c.was)
	byConnector := change.access != nil && change.access.Site != ""
	c.binding = byConnector && (archive.hasSourceAccess() || change.item != nil && change.item.SetsAccess)
	switch {
	case change.unchanged: // nothing is expanded, so the deferred change is due now
		c.was, c.access = archive.servedDescription(), &DocumentAccessChanged{Access: archive.access}
	case change.added != nil && (change.added.Refetch || change.added.Source.Blob != archive.Source.Blob),
		(archive.State.Pending() || byConnector) && (archive.servesOlderText() || archive.Live == nil && archive.Version > 1):
		if c.deferred = true; archive.Live != nil {
			c.now.Metadata, c.now.Types = c.was.Metadata, c.was.Types
		}
	case !c.now.sameMetadata(c.was):
		c.was = archive.servedDescription()
	}
	return c
}

// eventsFor returns the events for a member, apart from what the commit changes about the member itself.
func (c *cascade) eventsFor(d *Document, own documentChange) (events []Event) {
	if c.deleted != nil {
		return []Event{&DocumentDeleteRequested{ID: d.ID, By: c.deleted.By, Expired: c.deleted.Expired}}
	}
	if c.access != nil && own.access == nil && d.Source.File == "" && (c.follows(d) || c.binding) {
		rule := c.access.Access
		if c.deferred || !c.follows(d) {
			for _, kept := range append(d.heldRules(), d.access) {
				rule = c.policy.intersect(kept, rule)
			}
		}
		if rule.id() != d.Rule {
			events = append(events, &DocumentAccessChanged{ID: d.ID, Access: rule, Site: c.access.Site})
		}
	}
	if is := d.following(c.was, c.now); own.description == nil && !is.same(d.description()) {
		events = append(events, &DocumentUpdated{ID: d.ID, Description: is})
	}
	return append(events, linkMember(d.ID, d, c.item)...)
}

// servedDescription returns the description with the metadata that came with the searchable version.
func (d *Document) servedDescription() Description {
	is := d.description()
	if served := d.guards().Served; served != nil {
		is.Metadata, is.Types = served.Metadata, served.Types
	}
	return is
}

// following returns a member's description with the changes that its archive's description went through.
func (d *Document) following(was, now Description) Description {
	is := d.description()
	if !was.ExpireAt.Equal(now.ExpireAt) {
		is.ExpireAt = now.ExpireAt
	}
	texts, types := make(map[string]string), make(ValueTypes)
	for key, text := range now.Metadata {
		if old, had := was.Metadata[key]; !had || old != text || was.Types[key] != now.Types[key] {
			texts[key] = text
			if typ, typed := now.Types[key]; typed {
				types[key] = typ
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(d.Metadata)) {
		_, had := was.Metadata[key]
		_, has := now.Metadata[key]
		if _, set := texts[key]; set || had && !has || len(texts) == MaxMetadata {
			continue
		}
		texts[key] = d.Metadata[key]
		if typ, typed := d.Types[key]; typed {
			types[key] = typ
		}
	}
	is.Metadata, is.Types = cloneOrNil(texts), cloneOrNil(types)
	return is
}

// HasMembers reports whether a document is an archive with members.
func (ds *Documents) HasMembers(id string) bool { return ds.members[id] > 0 }

// membersOf returns the members of an archive, and those of the archives among them.
func (ds *Documents) membersOf(id string) (members []*Document) {
	for queue := []string{id}; len(queue) > 0; queue = queue[1:] {
		if !ds.HasMembers(queue[0]) {
			continue
		}
		for d := range ds.Where(func(d *Document) bool { return d.Archive() == queue[0] }) {
			if d.State != StateDeleting && d.ID != id { // imported origins may form a cycle
				members, queue = append(members, d), append(queue, d.ID)
			}
		}
	}
	return members
}
