package kb

import "slices"

// RestoreOutcome is what a restore does about a document. The numbers equal those of
// granary.v1.RestoreOutcome; of erased documents the state knows nothing.
type RestoreOutcome uint8

// The outcomes.
const (
	RestoreDone    RestoreOutcome = 1
	RestoreNewer   RestoreOutcome = 2
	RestoreDeleted RestoreOutcome = 3
	RestoreNotKept RestoreOutcome = 5
)

// MaxRestoredListed is how many documents the answer to a restore names.
const MaxRestoredListed = 1000

// Restored is a document that is not as it was.
type Restored struct {
	ID, Name      string
	Outcome       RestoreOutcome
	FormerVersion int64 // that searches saw
	Version       int64 // that has its content from now on
}

// RestoreTo decides that the documents with these ids, or all, become what they were at a
// revision. It takes no storage: the sources are there, and count already. Asked again, it
// decides nothing more.
func (k *KB) RestoreTo(revision int64, ids []string, deleteNewer bool) (events []Event, told []Restored, err error) {
	if err := k.Exists(); err != nil {
		return nil, nil, err
	}
	if err := k.CheckRevision(revision, k.revision); err != nil {
		return nil, nil, err
	}
	docs, err := k.toRestore(ids)
	if err != nil {
		return nil, nil, err
	}
	for _, d := range docs {
		switch was, input := d.asOf(revision); {
		case d.State == StateDeleting:
		case was != nil:
			if more, r := d.restore(was, input); len(more) > 0 || r.Outcome == RestoreNotKept {
				events, told = append(events, more...), append(told, r)
			}
		case d.CreatedSeq > revision && deleteNewer:
			events = append(events, &DocumentDeleteRequested{ID: d.ID})
			told = append(told, Restored{ID: d.ID, Name: d.Name, Outcome: RestoreDeleted})
		case d.CreatedSeq > revision || d.Live != nil:
			told = append(told, Restored{ID: d.ID, Name: d.Name, Outcome: RestoreNewer})
		}
	}
	return events, told, nil
}

func (k *KB) toRestore(ids []string) (docs []*Document, err error) {
	if len(ids) == 0 {
		return k.docs, nil
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		d, err := k.Find(id)
		if err != nil {
			return nil, Errorf(CodeNotFound, ReasonDocumentNotFound,
				"document %q does not exist in knowledge base %q; deleting a document erases all its versions, so it cannot be restored", id, k.id).
				With("document", id)
		}
		docs = append(docs, d)
	}
	return docs, nil
}

// restore decides what makes d what it was. Origin and expiry stay: the one says which document
// it is, and a former end of its time might erase it at once.
func (d *Document) restore(was *Document, input *Input) (events []Event, r Restored) {
	r = Restored{ID: d.ID, Name: was.Name, Outcome: RestoreDone, FormerVersion: was.Live.Version, Version: d.Version}
	if !d.comesTo(was, input) {
		if d.State.Pending() {
			events = append(events, &DocumentCancelled{ID: d.ID, Version: d.Version})
		}
		switch {
		case input != nil && input.Source.File == d.Source.File: // else the deletion of a file would miss its document
			r.Version++
			return append(events, &DocumentAdded{ID: d.ID, Version: r.Version, Name: was.Name, MediaType: input.MediaType, Metadata: was.Metadata,
				Types: was.Types, Source: input.Source, Origin: d.Origin, OnDuplicate: d.OnDuplicate, Chunking: input.Chunking, ExpireAt: d.ExpireAt}), r
		case was.Live != d.Live:
			r.Outcome, r.Version = RestoreNotKept, 0
			return nil, r
		}
		r.Version = d.Live.Version // searches see it still
	}
	if !d.calledLike(was) {
		is := d.description()
		is.Name, is.Metadata, is.Types = was.Name, was.Metadata, was.Types
		events = append(events, &DocumentUpdated{ID: d.ID, Description: is})
	}
	return events, r
}

// comesTo reports whether d has the content that it had, or will when it is processed.
func (d *Document) comesTo(was *Document, input *Input) bool {
	if d.State == StateFailed || d.State == StateCancelled {
		return was.Live == d.Live && (input == nil || input.Source.Blob == d.Source.Blob)
	}
	return input != nil && !d.Refetch && input.Source.SHA256 == d.Source.SHA256 && input.MediaType == d.MediaType && input.Chunking.same(d.Chunking)
}
