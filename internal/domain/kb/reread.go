package kb

// A reread gives a document the text of a newer reader (parser). It is a new version from the stored source that nobody
// waits for, and that must not leave the document worse off. So it runs after all other work, does not restart the
// retention period, and ends with the old text instead of failing.

// Reread is the state of the reread that created a document's newest version. It is zero for any other version.
type Reread struct {
	Pending bool           `json:"pending,omitempty"`
	Changed bool           `json:"changed,omitempty"` // it has given other text
	Error   *DocumentError `json:"error,omitempty"`   // why the document has kept its old text
}

// ReaderState says how a document's text relates to the current reader. Values match granary.v1.ReaderState.
type ReaderState uint8

// The states.
const (
	ReaderCurrent ReaderState = iota
	ReaderOutdated
	ReaderRereading
	ReaderChanged
)

// ReaderVersions returns the version of the current reader of a media type.
type ReaderVersions func(mediaType string) int

// ReaderState returns the document's state. It accepts a [Group.Sample].
func (d *Document) ReaderState(current ReaderVersions) ReaderState {
	switch {
	case d.isRereading():
		return ReaderRereading
	case d.State != StateReady && d.State != StateReadyEmpty, d.Live == nil:
		return ReaderCurrent // its next run uses the current reader anyway
	case d.Live.Reader < current(d.Live.MediaType):
		return ReaderOutdated
	case d.Reread.Changed:
		return ReaderChanged
	}
	return ReaderCurrent
}

func (d *Document) isRereading() bool { return d.Reread.Pending && d.State.Pending() && d.Live != nil }

// Reread decides a reread. It returns no events for a document that is not outdated.
func (k *KB) Reread(id string, current ReaderVersions) ([]Event, error) {
	d, err := k.Find(id)
	if err != nil || d.ReaderState(current) != ReaderOutdated || d.Source.Erased() {
		return nil, err
	}

	events, err := k.Reprocess(id, nil)
	if err != nil {
		return nil, err
	}
	added := events[0].(*DocumentAdded)
	added.Renewed, added.Reread = true, true
	return events, nil
}

// SameChunksRead decides that a reread has given the chunks that the document has already.
func (ds *Documents) SameChunksRead(id string, version int64, attempt string, c Content) ([]Event, error) {
	d, err := ds.currentRun(id, version, attempt, StateReady)
	if err != nil || !d.isRereading() {
		return nil, ErrStale
	}

	e := d.keepChunks()
	e.Content = &c
	return []Event{e}, nil
}

// fail returns the event that ends the pending version with an error.
func (d *Document) fail(cause DocumentError) Event {
	if !d.isRereading() {
		return &DocumentFailed{ID: d.ID, Version: d.Version, Error: cause}
	}

	e := d.keepChunks()
	e.Error = &cause
	return e
}

// cancel returns the event that ends the pending version by request.
func (d *Document) cancel() Event {
	if d.isRereading() {
		return d.keepChunks()
	}
	return &DocumentCancelled{ID: d.ID, Version: d.Version}
}

func (d *Document) keepChunks() *DocumentUnchanged {
	return &DocumentUnchanged{ID: d.ID, Version: d.Version, Source: d.Source, Chunks: d.Live.Chunks}
}

// beginReread marks a new version as a reread of old. It may wait for days, so lists go on showing its title and date.
func (d *Document) beginReread(old *Document) {
	d.Reread.Pending = true
	d.Kept = true
	d.Content = old.Content
}

// dropReader leaves out the reader's version, so that the document counts as outdated once the upgrade is finished.
func dropReader(e Event) {
	switch e := e.(type) {
	case *DocumentChunked:
		e.Content.Reader, e.Content.HasOCR = 0, false
	case *DocumentIndexed:
		e.Content.Reader, e.Content.HasOCR = 0, false
	case *DocumentBuilt:
		e.Live.Reader, e.Live.HasOCR = 0, false
	}
}
