package kb

import "slices"

// Derived names the blob with the text that external services derived from one source of a document, such as a
// transcript. That text was paid for, so it is kept as long as the source. Like chunks, it takes no storage quota.
type Derived struct {
	// Source has only its Blob. A restore rewrites the blob ids of events, and finds them by that key.
	Source Source `json:"source"`
	Blob   string `json:"blob"`
}

// DocumentDerived replaces the derived text of one source of a document. It needs [FormatFifth].
type DocumentDerived struct {
	ID string `json:"id"`
	Derived
}

// Type implements Event.
func (*DocumentDerived) Type() string { return "document.derived" }

// Derive decides that blob has the derived text of a document's source. It returns [ErrStale] if the document no
// longer has that source.
func (ds *Documents) Derive(id, source, blob string) ([]Event, error) {
	d := ds.get(id)
	if ds.owner.phase != PhaseActive || d == nil {
		return nil, ErrStale
	}
	if d.State == StateDeleting || !d.keepsSource(source) {
		return nil, ErrStale
	}

	return []Event{&DocumentDerived{ID: id, Derived: Derived{Source: Source{Blob: source}, Blob: blob}}}, nil
}

// WithDerived extends the events that add an imported document, so that it has its derived text from the start.
func WithDerived(events []Event, blob string) []Event {
	for _, e := range events {
		if added, ok := e.(*DocumentAdded); ok && added.Source.Blob != "" {
			entry := Derived{Source: Source{Blob: added.Source.Blob}, Blob: blob}
			return append(events, &DocumentDerived{ID: added.ID, Derived: entry})
		}
	}
	return events
}

// DerivedBlob returns the blob with the derived text of a source, or "".
func (d *Document) DerivedBlob(source string) string {
	for _, derived := range d.Derived {
		if derived.Source.Blob == source {
			return derived.Blob
		}
	}
	return ""
}

// setDerived adds or replaces an entry. It copies the list, which earlier values of the document share.
func (d *Document) setDerived(entry Derived) {
	d.Derived = slices.DeleteFunc(slices.Clone(d.Derived), func(other Derived) bool {
		return other.Source.Blob == entry.Source.Blob
	})
	d.Derived = append(d.Derived, entry)
}

// inheritDerived gives a new version the derived text of the previous one, if their bytes are the same.
func (d *Document) inheritDerived(previous *Document) {
	blob := previous.DerivedBlob(previous.Source.Blob)
	hasSameBytes := d.Source.Blob != "" && d.Source.SHA256 == previous.Source.SHA256
	if blob != "" && hasSameBytes {
		d.setDerived(Derived{Source: Source{Blob: d.Source.Blob}, Blob: blob})
	}
}

// pruneDerived drops the derived text of sources that the document no longer has. It accepts nil.
func (d *Document) pruneDerived() {
	if d == nil || d.Derived == nil {
		return
	}

	isOrphan := func(entry Derived) bool { return !d.keepsSource(entry.Source.Blob) }
	if !slices.ContainsFunc(d.Derived, isOrphan) {
		return
	}

	d.Derived = slices.DeleteFunc(slices.Clone(d.Derived), isOrphan)
	if len(d.Derived) == 0 {
		d.Derived = nil
	}
}

// keepsSource reports whether the newest, the searchable or a retained version has this blob as its source. The blob
// may be that of a tenant's file.
func (d *Document) keepsSource(blob string) bool {
	if blob == "" {
		return false
	}
	if d.Source.Blob == blob || d.Live != nil && d.Live.Blob == blob {
		return true
	}

	return slices.ContainsFunc(d.past().Versions, func(v FormerVersion) bool {
		return v.Input != nil && v.Input.Source.Blob == blob
	})
}
