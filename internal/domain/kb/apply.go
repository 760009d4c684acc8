package kb

import (
	"cmp"
	"fmt"
	"time"
)

// applyDocument folds an event about a document.
func (k *KB) applyDocument(seq int64, at time.Time, e Event) error {
	switch e := e.(type) {
	case *DocumentAdded:
		return k.applyAdded(seq, at, e)
	case *DocumentUpdated:
		k.Connectors.changeRun(e.Site, func(r *ConnectorRun) { r.Moved++ })
		return k.edit(seq, at, e.ID, func(old, d *Document) {
			d.Name, d.Origin, d.ExpireAt, d.Date, d.Batch = e.Name, e.Origin, e.ExpireAt, e.Date, e.Batch
			d.Metadata, d.Types = cloneOrNil(e.Metadata), cloneOrNil(e.Types)
			d.Edited = d.Edited || d.changesRecordText(old, k.config.Fields)
			d.applyDescription(old, e)
			k.Versions.retainPrevious(old, d, seq, at)
		})
	case *DocumentAccessChanged:
		k.Connectors.changeRun(e.Site, func(r *ConnectorRun) {
			if r.Ended.IsZero() { // otherwise the connector's settings have caused it
				r.AccessChanged++
			}
		})
		return k.edit(seq, at, e.ID, func(old, d *Document) { k.Access.applyChanged(old, d, e, seq, at) })
	case *DocumentSynced:
		return k.edit(seq, at, e.ID, func(old, d *Document) { k.Access.applySynced(old, d, e, seq) })
	case *DocumentDerived:
		return k.edit(seq, at, e.ID, func(_, d *Document) { d.setDerived(e.Derived) })
	case *DocumentVerified:
		return k.edit(seq, at, e.ID, func(_, d *Document) { e.applyTo(d, seq) })
	case *DocumentTableDeclared:
		return k.edit(seq, at, e.Document, func(_, _ *Document) { k.Tables.apply(TableDeclaration(*e)) })
	case *DocumentStarted:
		return k.applyStarted(seq, at, e)
	case *DocumentFetched:
		return k.change(seq, at, e.ID, e.Version, StateParsing, func(d *Document) { applyFetched(d, e) })
	case *DocumentUnchanged:
		return k.applyUnchanged(seq, at, e)
	case *DocumentChunked:
		return k.change(seq, at, e.ID, e.Version, StateEmbedding, func(d *Document) { applyChunked(d, e) })
	case *DocumentIndexed:
		return k.applyIndexed(seq, at, e)
	case *DocumentPaused:
		return k.change(seq, at, e.ID, e.Version, StateQueued, func(d *Document) {
			d.Running, d.Runs = false, max(0, d.Runs-1) // the next run resumes this one
		})
	case *DocumentRetried:
		return k.change(seq, at, e.ID, e.Version, StateQueued, func(d *Document) {
			d.Running, d.Failures, d.RetryAt, d.Error = false, d.Failures+1, e.RetryAt, &e.Error
			if e.Progressed {
				d.Failures = 1
			}
		})
	case *DocumentFailed:
		return k.change(seq, at, e.ID, e.Version, StateFailed, func(d *Document) {
			endRun(d)
			d.Error = &e.Error
		})
	case *DocumentCancelled:
		return k.change(seq, at, e.ID, e.Version, StateCancelled, endRun)
	case *DocumentDeleteRequested:
		k.Connectors.changeRun(e.Site, func(r *ConnectorRun) { r.Gone++ })
		k.Generations.state.redactKept(func(id string) bool { return id == e.ID })
		k.Tables.remove(func(d TableDeclaration) bool { return d.Document == e.ID })
		return k.change(seq, at, e.ID, 0, StateDeleting, func(d *Document) {
			d.Erasure = &Erasure{By: e.By, At: at, Seq: seq, Expired: e.Expired, Garbage: GarbageBetween(d, nil)}
			d.Erasure.Garbage.Blobs = append(d.Erasure.Garbage.Blobs, k.eraseFromArchive(d)...)
			endRun(d)
		})
	case *DocumentErasing:
		return k.applyDocErasing(seq, at, e)
	case *DocumentDeleted:
		return k.applyDeleted(seq, at, e.ID)
	case *DocumentBuilt:
		return k.applyBuilt(e)
	}
	return fmt.Errorf("unknown event")
}

// applyStarted moves the document to the stage that its durable work allows. That stage may
// precede the one that the previous run reached, so the transition goes through the queue.
func (k *KB) applyStarted(seq int64, at time.Time, e *DocumentStarted) error {
	if old := k.Document(e.ID); old != nil && !old.State.Pending() || !e.Stage.Processing() {
		return fmt.Errorf("document %q cannot start at %s", e.ID, e.Stage)
	}
	if err := k.change(seq, at, e.ID, e.Version, StateQueued, func(*Document) {}); err != nil {
		return err
	}
	return k.change(seq, at, e.ID, e.Version, e.Stage, func(d *Document) { startRun(d, e) })
}

// startRun counts a run. If the previous run is still marked as running, it crashed.
func startRun(d *Document, e *DocumentStarted) {
	if d.Running {
		d.Crashes++
	}
	if d.Attempt != e.Attempt {
		d.Chunked, d.Model = 0, ""
	}
	d.Running, d.Attempt, d.RetryAt = true, e.Attempt, time.Time{}
	d.Runs++
}

// endRun ends a version unsuccessfully. The data that its attempt wrote becomes garbage.
func endRun(d *Document) {
	d.Reread = Reread{}
	d.Running, d.RetryAt = false, time.Time{}
	d.Attempt, d.Chunked, d.Model = "", 0, ""
	if d.Live != nil && !d.Live.Embedded {
		// A version that failed or was cancelled before it was fully indexed is removed from
		// search, because a permanently partial result would mislead.
		d.Live = nil
	}
}

func applyChunked(d *Document, e *DocumentChunked) {
	d.Chunked, d.Content, d.Attempt, d.Model = e.Chunks, e.Content, e.Attempt, e.Model
	if d.Live != nil && d.Live.Embedded {
		return // the previous version stays searchable until this one is complete
	}
	d.Live = nil
	if e.Chunks > 0 {
		d.Live = &Live{
			Version: d.Version,
			Attempt: e.Attempt,
			Chunks:  e.Chunks,
			Content: e.Content,
			Blob:    d.Source.Blob,
			File:    d.Source.File,
		}
	}
}

func (k *KB) applyIndexed(seq int64, at time.Time, e *DocumentIndexed) error {
	return k.change(seq, at, e.ID, e.Version, ReadyState(e.Chunks), func(d *Document) {
		d.Running, d.RetryAt, d.Error = false, time.Time{}, nil
		d.Attempt, d.Chunked, d.Model, d.Content = e.Attempt, e.Chunks, e.Model, e.Content
		d.Reread, d.Kept = Reread{Changed: e.Changed}, false
		d.Live = &Live{
			Version:  e.Version,
			Attempt:  e.Attempt,
			Chunks:   e.Chunks,
			Embedded: true,
			Model:    e.Model,
			Vectors:  e.Vectors,
			Content:  e.Content,
			Blob:     d.Source.Blob,
			File:     d.Source.File,
		}
	})
}

// applyUnchanged completes a version whose bytes are already indexed.
func (k *KB) applyUnchanged(seq int64, at time.Time, e *DocumentUnchanged) error {
	if d := k.Document(e.ID); d == nil || !d.Kept || d.Live == nil {
		return fmt.Errorf("document %q has no version to keep", e.ID)
	}

	// A reread may end at any stage.
	stage := max(k.Document(e.ID).State, StateParsing)
	if err := k.change(seq, at, e.ID, e.Version, stage, func(*Document) {}); err != nil {
		return err
	}
	return k.change(seq, at, e.ID, e.Version, ReadyState(e.Chunks), func(d *Document) { applyUnchanged(d, e) })
}

func (k *KB) applyAdded(seq int64, at time.Time, e *DocumentAdded) error {
	old := k.Document(e.ID)
	if old == nil {
		d := &Document{ID: e.ID, Created: at, CreatedSeq: seq, Site: e.Site}
		k.Documents.fillVersion(d, e, at)
		k.Access.assign(d, e.Access)
		d.setOwnRule(k.Access.differsFromArchive(d))
		d.Updated, d.UpdatedSeq = at, seq
		k.Folders.place(nil, d)
		k.Connectors.changeRun(e.Site, func(r *ConnectorRun) { r.New++ })
		return nil
	}
	if e.Version != old.Version+1 {
		return fmt.Errorf("version %d follows %d", e.Version, old.Version)
	}
	k.Connectors.changeRun(e.Site, func(r *ConnectorRun) { r.Changed++ })
	return k.change(seq, at, e.ID, 0, StateQueued, func(d *Document) {
		k.Documents.fillVersion(d, e, at)
		if e.Refetch {
			d.inheritWork(old)
		}
		if e.Reread {
			d.beginReread(old)
		}
		d.inheritDerived(old)
		k.Access.applyVersion(old, d, seq, at)
		d.rememberReplaced(old, e.Site != "")
	})
}

func (ds *Documents) fillVersion(d *Document, e *DocumentAdded, at time.Time) {
	if !e.Renewed || d.VersionAt.IsZero() {
		d.VersionAt = at
	}
	if d.Item != nil && d.Source.SHA256 != e.Source.SHA256 { // the fingerprint is that of other content
		d.Item = new(*d.Item)
		d.Item.Fingerprint = ""
	}
	d.ExpireAt, d.Date, d.Origin = e.ExpireAt, e.Date, ds.origin(d, e)
	d.Name, d.MediaType, d.OnDuplicate = e.Name, e.MediaType, e.OnDuplicate
	d.Metadata, d.Types = cloneOrNil(e.Metadata), cloneOrNil(e.Types)
	d.Chunking, d.Version, d.Source, d.State = e.Chunking, e.Version, e.Source, StateQueued
	d.Attempt, d.Chunked, d.Model, d.Runs, d.Failures, d.Crashes = "", 0, "", 0, 0, 0
	d.Running, d.RetryAt, d.Error, d.Content = false, time.Time{}, nil, Content{}
	d.Refetch, d.Kept, d.Unchanged, d.Renewed = e.Refetch, false, false, e.Renewed
	d.Edited, d.Reread = false, Reread{}
	d.Trace, d.Batch = e.Trace, cmp.Or(e.Batch, d.Batch)
}

// origin returns the origin of a version. Events of the first release have none; there a URL is
// the origin of the first document fetched from it.
func (ds *Documents) origin(d *Document, e *DocumentAdded) string {
	if e.Origin != "" {
		return e.Origin
	}
	if e.Source.URL != "" && ds.fromOrigin(e.Source.URL) == nil {
		return e.Source.URL
	}
	return d.Origin
}

// change replaces a document by a changed copy in state to. version 0 means any.
func (k *KB) change(seq int64, at time.Time, id string, version int64, to DocumentState, edit func(*Document)) error {
	old := k.Document(id)
	if old == nil {
		return fmt.Errorf("document %q does not exist", id)
	}
	if version != 0 && version != old.Version {
		return fmt.Errorf("document %q is at version %d, the event at %d", id, old.Version, version)
	}
	if !CanMove(old.State, to) {
		return fmt.Errorf("document %q cannot go from %s to %s", id, old.State, to)
	}
	d := old.clone()
	edit(d)
	d.State = to
	d.touch(seq, at)
	if !to.Pending() {
		d.Trace = nil
	}
	d.syncGenerations(old)
	d.settleGuards()
	k.Versions.retainPrevious(old, d, seq, at)
	if to == StateDeleting {
		k.Access.dropVerification(d)
		d.redact()
	}
	k.Folders.place(old, d)
	k.Generations.trackOrphans(old, d, at)
	return nil
}

// edit replaces a document by a changed copy in the same state.
func (k *KB) edit(seq int64, at time.Time, id string, edit func(old, d *Document)) error {
	old := k.Document(id)
	if old == nil || old.State == StateDeleting {
		return fmt.Errorf("document %q does not exist", id)
	}
	d := old.clone()
	edit(old, d)
	d.touch(seq, at)
	k.Folders.place(old, d)
	return nil
}

func (k *KB) applyDeleted(seq int64, at time.Time, id string) error {
	d := k.Document(id)
	if d == nil || d.State != StateDeleting {
		return fmt.Errorf("document %q is not being deleted", id)
	}
	k.Generations.trackOrphans(d, nil, at)
	k.Access.rememberErased(d, seq)
	k.put(d, nil)
	k.Documents.addTombstone(d)
	return nil
}

// put replaces old with now in all parts. old is nil for a new document, and now for one that is removed.
func (k *KB) put(old, now *Document) {
	now.refreshGuards()
	now.pruneDerived()
	k.Documents.put(old, now)
	if old != nil {
		k.forgetEmptyBatch(old.Batch)
	}
	k.Versions.account(old, now)
	k.Access.account(old, now)
	k.Folders.accountSiblings(old, now)
	k.Verified.account(old, now)
}

// applyVersionsExpired visits only the documents that have previous versions.
func (k *KB) applyVersionsExpired(at time.Time, bulk *BulkChange) {
	var garbage Garbage
	expire, stored := k.Versions.applyExpired(at), k.StoredBytes()
	for old := range k.Documents.Where(func(d *Document) bool { return d.State != StateDeleting && d.Past != nil }) {
		if now := expire(old); now != old {
			k.put(old, now)
			left := GarbageBetween(old, now)
			garbage.Attempts = append(garbage.Attempts, left.Attempts...)
			garbage.Blobs = append(garbage.Blobs, left.Blobs...)
		}
	}
	if bulk.FreedBytes = stored - k.StoredBytes(); len(garbage.Attempts)+len(garbage.Blobs) > 0 {
		bulk.Garbage = []Garbage{garbage}
	}
}
