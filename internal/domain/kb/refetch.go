package kb

import (
	"cmp"
	"time"
)

// Adding a URL again refetches it as the next version of its document. That version starts with
// the stored bytes. If the page is unchanged, all results derived from them are reused, and only
// unfinished work is done.

// refetches reports whether the next version of d starts with the stored bytes. A version with
// other bytes or other processing settings starts from scratch.
func (d *Document) refetches(r AddRequest) bool {
	return r.Source.Blob == "" && r.Source.URL != "" && r.Source.URL == d.Source.URL && d.Source.Blob != "" &&
		r.OnDuplicate != DuplicateNewVersion &&
		(r.MediaType == "" || r.MediaType == d.MediaType) &&
		(r.Chunking == nil || r.Chunking.Equal(d.Chunking))
}

// refetch makes version e start with the stored source of d.
func (d *Document) refetch(e *DocumentAdded) {
	e.Refetch, e.Source = true, d.Source
	if e.Chunking == nil {
		e.Chunking = d.Chunking
	}
}

// inheritWork lets a refetched version reuse the results of the previous one.
func (d *Document) inheritWork(former *Document) {
	d.Kept = former.Kept || former.State == StateReady || former.State == StateReadyEmpty
	if !former.State.Pending() || former.Chunked == 0 {
		return
	}
	d.Attempt, d.Chunked, d.Model, d.Content = former.Attempt, former.Chunked, former.Model, former.Content
	if d.Live != nil && !d.Live.Embedded {
		live := *d.Live
		live.Version, d.Live = d.Version, &live
	}
}

// unchangedEvents returns the events for a page whose content has not changed.
func (d *Document) unchangedEvents(s Source, mediaType string) []Event {
	s.Blob, s.Size = d.Source.Blob, d.Source.Size
	if d.Kept {
		return []Event{&DocumentUnchanged{ID: d.ID, Version: d.Version, Source: s, Chunks: d.Live.Chunks}}
	}
	return []Event{&DocumentFetched{ID: d.ID, Version: d.Version, Source: s, MediaType: mediaType}}
}

// applyFetched records a page's fetched bytes, and discards results derived from other bytes.
func applyFetched(d *Document, e *DocumentFetched) {
	if e.Source.Blob != d.Source.Blob && d.Chunked > 0 {
		d.Attempt, d.Chunked, d.Model, d.Content = "", 0, "", Content{}
		if d.Live != nil && !d.Live.Embedded {
			d.Live = nil
		}
	}
	d.Source, d.Refetch, d.Kept = e.Source, false, false
	d.MediaType, d.Name = cmp.Or(d.MediaType, e.MediaType), cmp.Or(d.Name, e.Name)
}

// applyUnchanged assigns the searchable content to the newest version.
func applyUnchanged(d *Document, e *DocumentUnchanged) {
	live := *d.Live
	live.Version = d.Version
	if e.Content != nil {
		live.Content = *e.Content
	}

	d.Reread = Reread{Error: e.Error}
	d.Live, d.Unchanged, d.Refetch, d.Kept = &live, true, false, false
	d.Source, d.MediaType = e.Source, cmp.Or(d.MediaType, e.Source.MediaType)
	d.Running, d.RetryAt, d.Error = false, time.Time{}, nil
	d.Attempt, d.Chunked, d.Model, d.Content = live.Attempt, live.Chunks, live.Model, live.Content
}
