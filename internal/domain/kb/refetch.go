package kb

// A page that is added again is fetched again, as the next version of its document. That
// version begins with the bytes that are there. When the page still has them, all that was
// made of them holds, and only what was not made yet is.

// refetches reports whether the next version of d begins with the bytes that it has.
// One that comes with others, or is to be processed in another way, begins anew.
func (d *Document) refetches(r AddRequest) bool {
	return r.Source.Blob == "" && r.Source.URL != "" && r.Source.URL == d.Source.URL && d.Source.Blob != "" && r.OnDuplicate != DuplicateNewVersion &&
		(r.MediaType == "" || r.MediaType == d.MediaType) && (r.Chunking == nil || r.Chunking.same(d.Chunking))
}

// refetch makes the version e of d begin with what is there.
func (d *Document) refetch(e *DocumentAdded) {
	e.Refetch, e.Source = true, d.Source
	if e.Chunking == nil {
		e.Chunking = d.Chunking
	}
}

// takeOver leaves to a version that begins with the bytes of the former what was made of them.
func (d *Document) takeOver(former *Document) {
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

// sameBytes decides what it means that a page has not changed.
func (d *Document) sameBytes(s Source, mediaType string) []Event {
	s.Blob, s.Size = d.Source.Blob, d.Source.Size
	if d.Kept {
		return []Event{&DocumentUnchanged{ID: d.ID, Version: d.Version, Source: s, Chunks: d.Live.Chunks}}
	}
	return []Event{&DocumentFetched{ID: d.ID, Version: d.Version, Source: s, MediaType: mediaType}}
}

// applyFetched takes the bytes of a page. What was made of others is over.
func applyFetched(d *Document, e *DocumentFetched) {
	if e.Source.Blob != d.Source.Blob && d.Chunked > 0 {
		d.Attempt, d.Chunked, d.Model, d.Content = "", 0, "", Content{}
		if d.Live != nil && !d.Live.Embedded {
			d.Live = nil
		}
	}
	d.Source, d.Refetch, d.Kept = e.Source, false, false
	d.MediaType, d.Name = firstOf(d.MediaType, e.MediaType), firstOf(d.Name, e.Name)
}

// applyUnchanged makes what searches see the newest version.
func applyUnchanged(d *Document, e *DocumentUnchanged) {
	live := *d.Live
	live.Version = d.Version
	d.Live, d.Unchanged, d.Refetch, d.Kept = &live, true, false, false
	d.Source, d.MediaType = e.Source, firstOf(d.MediaType, e.Source.MediaType)
	d.Running, d.Error = false, nil
	d.Attempt, d.Chunked, d.Model, d.Content = live.Attempt, live.Chunks, live.Model, live.Content
}
