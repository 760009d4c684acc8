package kb

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"
)

// An archive is a document without text whose files, its members, are documents of their own. A member's
// origin names its archive, so the link needs no stored field and survives an export.

const memberScheme = "granary-archive://"

// MemberOrigin returns the origin of the file at a path in an archive.
func MemberOrigin(archive, path string) string { return memberScheme + archive + "/" + path }

// Archive returns the id of the archive that the document was extracted from, or "".
func (d *Document) Archive() string {
	if d == nil {
		return ""
	}
	return ArchiveOf(d.Origin)
}

// ArchiveOf returns the id of the archive that a member's origin names, or "".
func ArchiveOf(origin string) string {
	rest, isMember := strings.CutPrefix(origin, memberScheme)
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
	if ds.members[archive] += by; ds.members[archive] == 0 {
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
// archive's access rule, expiry, date, chunking and batch, and new ones its metadata. complete fills in what all
// additions need. Errors are [ErrStale], an [*AllotmentShortfall], or an [*Error] that fails the archive.
func (k *KB) AddMembers(id string, version int64, attempt string, members []Member, complete func(AddRequest) AddRequest) ([]Event, error) {
	archive, err := k.Documents.currentRun(id, version, attempt, StateReadyEmpty)
	if err != nil {
		return nil, err
	}
	replaced := archive.Live != nil && archive.Live.Blob != archive.Source.Blob
	list := make([]AddRequest, len(members))
	for i, m := range members {
		r := complete(AddRequest{Origin: MemberOrigin(id, m.Path), Source: m.Source, OnDuplicate: DuplicateReturn,
			Access: archive.Access(), ExpireAt: archive.ExpireAt, Date: archive.Date, Chunking: archive.Chunking, Batch: archive.Batch})
		if r.Format < FormatThird { // earlier releases would not apply the archive's deletion and rule to its members
			return nil, UpgradeUnfinished()
		}
		if d := k.Documents.fromOrigin(r.Origin); d == nil {
			r.Name, r.Metadata, r.Types = cmp.Or(m.Name, m.Path), archive.Metadata, archive.Types
		} else if !replaced && d.Source.SHA256 == m.Source.SHA256 { // reprocessed or imported: the member keeps its settings
			r.Access, r.ExpireAt, r.Date, r.Chunking = nil, time.Time{}, time.Time{}, d.Chunking
		}
		if k.Document(m.ID) == nil {
			r.NewID = m.ID
		}
		list[i] = r
	}
	added, err := k.AddAll(list)
	if batch, ok := errors.AsType[*BatchAddError](err); ok {
		if refusal, ok := errors.AsType[*Error](batch.Err); ok {
			return nil, Errorf(refusal.Code, refusal.Reason, "failed to add %.200q from the archive: %s", members[batch.Index].Path, refusal.Message)
		}
	}
	var events []Event
	for _, a := range added {
		events = append(events, a.Events...)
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
	for d := range ds.All {
		if path, ok := strings.CutPrefix(d.Origin, prefix); ok && !paths[path] && d.State != StateDeleting && d.ID != id {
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
			c.description = &Description{Metadata: e.Metadata, Types: e.Types, ExpireAt: e.ExpireAt}
		default:
			continue
		}
		changes[id] = c
	}
	return changes
}

// WithMembers returns the events followed by their consequences for the members of archives. Members are
// deleted with their archive, and follow changes of its metadata and expiry. They follow a change of its
// access rule unless they have a rule of their own.
func (ds *Documents) WithMembers(events []Event) []Event {
	affected := false
	for _, e := range events {
		affected = affected || ds.members[Subject(e)] > 0
	}
	if !affected {
		return events
	}
	changes := changesOf(events)
	events = events[:len(events):len(events)]
	for d := range ds.All {
		change, changed := changes[d.Archive()]
		archive, own := ds.get(d.Archive()), changes[d.ID]
		if !changed || archive == nil || d.State == StateDeleting || own.deleted != nil {
			continue
		}
		if change.deleted != nil {
			events = append(events, &DocumentDeleteRequested{ID: d.ID, By: change.deleted.By, Expired: change.deleted.Expired})
			continue
		}
		if change.access != nil && own.access == nil && d.Source.File == "" && (d.Rule == archive.Rule || d.Rule == "") {
			events = append(events, &DocumentAccessChanged{ID: d.ID, Access: change.access.Access})
		}
		if change.description != nil && own.description == nil {
			if is := d.following(archive.description(), *change.description); !is.same(d.description()) {
				events = append(events, &DocumentUpdated{ID: d.ID, Description: is})
			}
		}
	}
	return events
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
