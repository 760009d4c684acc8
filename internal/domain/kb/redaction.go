package kb

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"
)

// An erasure also removes what describes a document: its name, origin, metadata, title, dates, hashes and messages.
// For a customer's record, that is nearly all of it. What remains is needed to fold the journal and to decide who may
// see its events: IDs, versions, sizes and access rules.

// Redact removes from an event what describes its document. Any mix of redacted and original events of an erased
// document folds to the same state of all other documents, so a redaction need not be atomic. The one exception is
// for [KB.AlignOrigins].
func Redact(e Event) {
	switch e := e.(type) {
	case *DocumentAdded:
		e.Name, e.Origin = "", redactedOrigin(e.ID, e.Origin)
		e.Metadata, e.Types, e.Date = nil, nil, time.Time{}
		e.Source = e.Source.redacted()
		e.MediaType = "" // its parameters may name the file
	case *DocumentUpdated:
		e.Description = Description{Origin: redactedOrigin(e.ID, e.Origin), ExpireAt: e.ExpireAt, Batch: e.Batch}
	case *DocumentFetched:
		e.Name, e.MediaType = "", ""
		e.Source = e.Source.redacted()
	case *DocumentUnchanged:
		e.Source = e.Source.redacted()
		if e.Content != nil {
			e.Content = new(e.Content.redacted())
		}
		if e.Error != nil {
			e.Error.Message = ""
		}
	case *DocumentChunked:
		e.Content = e.Content.redacted()
	case *DocumentIndexed:
		e.Content = e.Content.redacted()
	case *DocumentRetried:
		e.Error.Message = ""
	case *DocumentFailed:
		e.Error.Message = ""
	case *DocumentBuilt:
		e.Live.Content = e.Live.redacted()
		if e.Kept != nil {
			e.Kept.Message = ""
		}
	case *DocumentTableDeclared:
		*e = DocumentTableDeclared{Document: e.Document}
	case *DocumentVerified:
		e.Verification = Verification{Sources: e.Sources}
	case *DocumentSynced:
		e.Item = e.Item.redacted()
	}
}

// AlignOrigins decides to give a fold of a redacted journal the origins of the original state. A URL becomes the origin
// of its document only if no other has it, and a redacted document no longer shows that it had.
func (k *KB) AlignOrigins(original *KB) (events []Event) {
	for d := range original.Documents.All {
		folded := k.Document(d.ID)
		if d.State != StateDeleting && folded != nil && folded.Origin != d.Origin {
			events = append(events, &DocumentUpdated{ID: d.ID, Description: d.description()})
		}
	}
	return events
}

// IsDeleted reports whether the document that had an ID at a revision was deleted since. The view must not be older
// than that revision.
func (v View) IsDeleted(id string, revision int64) bool {
	d := v.Get(id)
	return d == nil || d.State == StateDeleting || d.CreatedSeq > revision
}

// redact empties a document that is being deleted, so that no snapshot describes it from then on. Its [Erasure] has
// all that the eraser needs.
func (d *Document) redact() {
	d.Name, d.Origin, d.MediaType = "", originDigest(d.Origin), ""
	d.Metadata, d.Types, d.Date = nil, nil, time.Time{}
	d.Source, d.Content, d.Error = d.Source.redacted(), d.Content.redacted(), nil
	d.Live, d.Next, d.Former = redactedLive(d.Live), redactedLive(d.Next), redactedLive(d.Former)
	if d.Item != nil {
		d.Item = new(d.Item.redacted())
	}

	// Previous versions count against the quota until they are erased, so their sizes stay.
	var versions []FormerVersion
	for _, v := range d.past().Versions {
		versions = append(versions, FormerVersion{
			Shown: v.Shown,
			Ended: v.Ended,
			Live:  redactedLive(v.Live),
			Input: redactedInput(v.Input),
		})
	}
	d.setPast(versions, redactedInput(d.past().Seen))
}

// redactedOrigin keeps only that a document is a member of an archive, whose stored versions its deletion erases.
func redactedOrigin(id, origin string) string {
	if archive := ArchiveOf(origin); archive != "" {
		return MemberOrigin(archive, id)
	}
	return ""
}

// originDigest is the origin of a document while it is being deleted. It tells a new upload from the same origin, which
// waits for the ID to become free, from one that only asks for the same ID.
func originDigest(origin string) string {
	prefix := redactedOrigin("", origin) + "granary-deleted:"
	if origin == "" || strings.HasPrefix(origin, prefix) {
		return origin
	}
	return fmt.Sprintf("%s%08x", prefix, crc32.ChecksumIEEE([]byte(origin)))
}

func redactedLive(l *Live) *Live {
	if l == nil {
		return nil
	}

	l = new(*l)
	l.Content = l.redacted()
	return l
}

func redactedInput(in *Input) *Input {
	if in == nil {
		return nil
	}
	return &Input{Source: in.Source.redacted()}
}

func (s Source) redacted() Source { return Source{Blob: s.Blob, Size: s.Size, File: s.File} }

func (c *Content) redacted() Content {
	return Content{MediaType: c.MediaType, Pages: c.Pages, Fields: FieldUse{FieldRules: c.Fields.FieldRules}}
}

func (i SourceItem) redacted() SourceItem {
	return SourceItem{SetsAccess: i.SetsAccess, PrivateHistory: i.PrivateHistory}
}

// redactKept removes the messages that say why a document could not be rechunked, because they may quote it.
func (g *generations) redactKept(isDeleted func(id string) bool) {
	redact := func(of *Generation) *Generation {
		if of == nil || len(of.Kept) == 0 {
			return of
		}

		of = new(*of) // a snapshot may be reading the original
		of.Kept = slices.Clone(of.Kept)
		for i, kept := range of.Kept {
			if isDeleted(kept.Document) {
				of.Kept[i].Error.Message = ""
			}
		}
		return of
	}

	g.Serving, g.Building, g.Former = *redact(&g.Serving), redact(g.Building), redact(g.Former)
}
