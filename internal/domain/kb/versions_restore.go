package kb

import (
	"slices"

	"granary.dev/granary/internal/domain/apierror"
)

// RestoreOutcome is the effect of a restore on one document. Values match
// granary.v1.RestoreOutcome. The state has no record of erased documents.
type RestoreOutcome uint8

// The outcomes.
const (
	RestoreDone    RestoreOutcome = 1
	RestoreNewer   RestoreOutcome = 2
	RestoreDeleted RestoreOutcome = 3
	RestoreNotKept RestoreOutcome = 5
)

// MaxRestoredListed limits the documents listed in a restore response.
const MaxRestoredListed = 1000

// Restored describes a document that differs from the target revision.
type Restored struct {
	ID, Name      string
	Outcome       RestoreOutcome
	FormerVersion int64 // the version that was searchable at that revision
	Version       int64 // the version that now has its content
}

// RestoreTo decides to restore the given documents, or all, to a revision. It needs no additional
// storage, because the retained sources already count. It is idempotent.
func (k *KB) RestoreTo(
	revision int64,
	ids []string,
	deleteNewer bool,
) (events []Event, restored []Restored, err error) {
	if err := k.Exists(); err != nil {
		return nil, nil, err
	}
	if err := k.Versions.CheckRevision(revision, k.revision); err != nil {
		return nil, nil, err
	}
	docs, err := k.toRestore(ids, revision)
	if err != nil {
		return nil, nil, err
	}
	// Expanding an archive's earlier content would erase the members that were added since.
	grown := k.Access.archivesWith(func(member *Document) bool { return member.CreatedSeq > revision && !deleteNewer })
	for _, d := range docs {
		switch was, input := d.asOf(revision); {
		case d.State == StateDeleting:
		case was != nil:
			more, r := k.restore(d, d.withOwnDescription(was, revision), input)
			if grown[d.ID] && r.Version > d.Version {
				restored = append(restored, Restored{ID: d.ID, Name: d.Name, Outcome: RestoreNewer})
			} else if len(more) > 0 || r.Outcome == RestoreNotKept {
				events, restored = append(events, more...), append(restored, r)
			}
		case d.CreatedSeq > revision && deleteNewer:
			events = append(events, &DocumentDeleteRequested{ID: d.ID})
			restored = append(restored, Restored{ID: d.ID, Name: d.Name, Outcome: RestoreDeleted})
		case d.CreatedSeq > revision || d.Live != nil:
			restored = append(restored, Restored{ID: d.ID, Name: d.Name, Outcome: RestoreNewer})
		}
	}
	return events, restored, nil
}

func (k *KB) toRestore(ids []string, revision int64) (docs []*Document, err error) {
	if len(ids) == 0 {
		return slices.Collect(k.Documents.View().mayDifferFrom(revision).All), nil
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		d, err := k.Find(id)
		if err != nil {
			return nil, apierror.Errorf(
				apierror.CodeNotFound,
				apierror.ReasonDocumentNotFound,
				"document %q does not exist in knowledge base %q; deleting a document erases all its versions, so it cannot be restored",
				id,
				k.id,
			).
				With("document", id)
		}
		docs = append(docs, d)
	}
	return docs, nil
}

// withOwnDescription returns was, which is d as of a revision, with the name and metadata that came with its text.
// A version that was pending or had failed then may have had others. Its metadata must not open that text to a scoped
// token's filter, and its name must not select the parser for that text.
func (d *Document) withOwnDescription(was *Document, revision int64) *Document {
	served := d.guards().Served
	for _, v := range d.past().Versions {
		if d.Shown > revision && v.Shown <= revision {
			served = v.Served
		}
	}
	if served != nil {
		was = was.clone()
		was.Name = served.Name
		was.Metadata, was.Types = served.Metadata, served.Types
	}
	return was
}

// restore decides the events that return d to was. Origin and expiry are not restored: the origin
// identifies the document, and an old expiry could erase it immediately. Text gets back the rule that it had, in
// addition to the current one.
func (k *KB) restore(d, was *Document, input *Input) (events []Event, r Restored) {
	// Nothing says any more who may read an answer that was based on other sources.
	if d.predatesSources(was.Live.Version) {
		return nil, Restored{ID: d.ID, Name: d.Name, Outcome: RestoreNotKept, FormerVersion: was.Live.Version}
	}

	r = Restored{ID: d.ID, Name: was.Name, Outcome: RestoreDone, FormerVersion: was.Live.Version, Version: d.Version}
	if !d.matchesContent(was, input) {
		if d.State.Pending() {
			events = append(events, &DocumentCancelled{ID: d.ID, Version: d.Version})
		}
		switch {
		case input != nil && !input.Source.Erased() && input.Source.File == d.Source.File: // otherwise deleting a file would miss its document
			if rule := k.Access.Policy().intersectAll(d.access, d.earlierRules(was.Live.Version)); rule.id() != d.Rule {
				events = slices.Insert(events, 0, Event(&DocumentAccessChanged{ID: d.ID, Access: rule}))
			}
			r.Version++
			return append(events, &DocumentAdded{
				ID:          d.ID,
				Version:     r.Version,
				Name:        was.Name,
				MediaType:   input.restoredType(was.Live),
				Metadata:    was.Metadata,
				Types:       was.Types,
				Source:      input.Source,
				Origin:      d.Origin,
				OnDuplicate: d.OnDuplicate,
				Chunking:    input.Chunking,
				ExpireAt:    d.ExpireAt,
				Date:        was.Date,
			}), r
		case was.Live != d.Live:
			r.Outcome, r.Version = RestoreNotKept, 0
			return nil, r
		}
		r.Version = d.Live.Version // still searchable
	}
	if !d.sameNameAndMetadata(was) {
		is := d.description()
		is.Name, is.Metadata, is.Types, is.Date = was.Name, was.Metadata, was.Types, was.Date
		events = append(events, &DocumentUpdated{ID: d.ID, Description: is})
	}
	return events, r
}

// matchesContent reports whether d has the content of was, or will have it once processed.
func (d *Document) matchesContent(was *Document, input *Input) bool {
	if d.State == StateFailed || d.State == StateCancelled {
		return was.Live == d.Live && (input == nil || input.Source.Blob == d.Source.Blob)
	}
	return input != nil && !d.Refetch && input.Source.SHA256 == d.Source.SHA256 && input.Chunking.Equal(d.Chunking) &&
		(d.MediaType == input.MediaType || d.MediaType == input.restoredType(was.Live))
}

// restoredType returns the media type that parses the input as it was parsed for live. A generic type leaves the format
// to the extension, and the document may have had another name since.
func (in *Input) restoredType(live *Live) string {
	if isGenericType(in.MediaType) && !isGenericType(live.MediaType) {
		return live.MediaType
	}
	return in.MediaType
}

// MetadataChanges has, by document id, the name and metadata that the texts of a backup were given after it. A scoped
// token's filter reads them, so a restore repeats them. Those of another version must not open the backup's text.
type MetadataChanges map[string]Description

// Observe repeats for a restored document what one later event has changed. It accepts nil documents.
func (c MetadataChanges) Observe(restored, before, after *Document) {
	now, ok := restored.descriptionIn(after)
	if !ok {
		return
	}
	original, _ := restored.descriptionIn(restored)
	is, changed := c[restored.ID]
	if !changed {
		is = original
	}
	was, ok := restored.descriptionIn(before)
	if !ok { // the text has returned
		was = is
	}
	if was.Name != now.Name {
		is.Name = now.Name
	}
	merged := (&Document{Metadata: is.Metadata, Types: is.Types}).following(was, now)
	is.Metadata, is.Types = merged.Metadata, merged.Types
	if c[restored.ID] = is; is.same(original) || is.same(restored.description()) {
		delete(c, restored.ID)
	}
}

// Omits reports whether the document has other metadata now, which came with a version that the restore lacks.
func (c MetadataChanges) Omits(restored, now *Document) bool {
	is, changed := c[restored.ID]
	if !changed {
		is = restored.description()
	}
	return (now.Refetch || now.Source.SHA256 != restored.Source.SHA256) && !is.sameMetadata(now.description())
}

// descriptionIn returns the description that o, the same document at another time, has for the text that d serves or
// is about to serve. It reports false if o has another text.
func (d *Document) descriptionIn(o *Document) (Description, bool) {
	if d == nil || o == nil || o.State == StateDeleting {
		return Description{}, false
	}
	sameSource := d.Source.SHA256 == o.Source.SHA256 && d.Refetch == o.Refetch
	if d.State.Pending() || d.Live == nil || o.Live == nil || !d.servesOlderText() && !o.servesOlderText() {
		return o.description(), sameSource
	}
	is := o.servedDescription()
	if served := o.guards().Served; served != nil {
		is.Name = served.Name
	}
	return is, d.Live.Blob == o.Live.Blob
}
