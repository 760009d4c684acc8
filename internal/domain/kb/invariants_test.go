package kb_test

import (
	"reflect"
	"slices"
	"time"

	"pgregory.net/rapid"

	"granary.dev/granary/internal/domain/kb"
)

// judge checks the invariants of one event's effect on its document.
func (m *machine) judge(e kb.Event, id string, before *kb.Document) {
	m.observed[e.Type()]++
	if id == "" {
		return
	}
	after := m.k.Document(id)
	from, to := kb.StateNone, kb.StateNone
	if before != nil {
		from = before.State
	}
	if after != nil {
		to = after.State
	}
	legal := kb.CanMove(from, to)
	switch e := e.(type) {
	case *kb.DocumentStarted: // by way of the queue
		legal = from.Pending() && kb.CanMove(from, kb.StateQueued) && kb.CanMove(kb.StateQueued, to)
	case *kb.DocumentUpdated:
		legal = from != kb.StateDeleting && to == from
	case *kb.DocumentBuilt:
		if to != from || after.UpdatedSeq != before.UpdatedSeq || !after.Updated.Equal(before.Updated) {
			m.Fatalf("building moved %s to %s", image(m, before), image(m, after))
		}
		m.judgeLive(e, before, after)
		m.judgeGarbage(before, after)
		return
	case *kb.DocumentDeleteRequested:
		m.deleted[e.ID] = true
	case *kb.DocumentUnchanged:
		legal = from == kb.StateFetching && (to == kb.StateReady || to == kb.StateReadyEmpty) && after.Unchanged
	case *kb.DocumentErasing:
		legal = from == kb.StateDeleting && to == from
	case *kb.DocumentDeleted:
		legal = from == kb.StateDeleting && after == nil && m.deleted[e.ID]
		delete(m.deleted, e.ID)
	case *kb.DocumentAdded:
		delete(m.crashes, e.ID)
	}
	if !legal {
		m.Fatalf("%s moved %q from %s to %s", e.Type(), id, from, to)
	}
	if after != nil {
		created := before != nil && (after.CreatedSeq != before.CreatedSeq || !after.Created.Equal(before.Created)) ||
			before == nil && (after.CreatedSeq != m.k.Revision() || !after.Created.Equal(m.now))
		if created || after.UpdatedSeq != m.k.Revision() || !after.Updated.Equal(m.now) {
			m.Fatalf("event %d at %v left %s", m.k.Revision(), m.now, image(m, after))
		}
	}
	m.judgeLive(e, before, after)
	m.judgeGarbage(before, after)
}

// judgeLive checks that only certain events change the searchable version, and only in the allowed ways.
func (m *machine) judgeLive(e kb.Event, before, after *kb.Document) {
	if before == nil || after == nil || image(m, before.Live) == image(m, after.Live) {
		return
	}
	keywordOnly := before.Live != nil && !before.Live.Embedded
	switch e.(type) {
	case *kb.DocumentBuilt: // the same version with other vectors
		same := *before.Live
		same.Model, same.Vectors, same.Generation = after.Live.Model, after.Live.Vectors, after.Live.Generation
		if image(m, same) != image(m, after.Live) {
			m.Fatalf("built, and searches see %s instead of %s", image(m, after.Live), image(m, before.Live))
		}
	case *kb.DocumentAdded, *kb.DocumentUnchanged: // the same content under the newest version number
		same := *before.Live
		if same.Version = after.Version; image(m, same) != image(m, after.Live) {
			m.Fatalf("%s changed what searches see of %q from %s to %s",
				e.Type(), after.ID, image(m, before.Live), image(m, after.Live))
		}
	case *kb.DocumentFetched:
		if !keywordOnly || after.Live != nil || before.Source.SHA256 == after.Source.SHA256 {
			m.Fatalf("fetched, and searches see %s instead of %s", image(m, after.Live), image(m, before.Live))
		}
	case *kb.DocumentIndexed:
		if after.Live == nil || !after.Live.Embedded || after.Live.Version != after.Version {
			m.Fatalf("indexed, and searches see %s", image(m, after.Live))
		}
	case *kb.DocumentChunked:
		if before.Live != nil && before.Live.Embedded {
			m.Fatalf("a whole version was hidden by chunks of %q", after.ID)
		}
	case *kb.DocumentDeleteRequested: // searches see nothing of it, but the eraser needs its attempt
		if !keywordOnly && after.Live.Attempt != before.Live.Attempt || keywordOnly && after.Live != nil {
			m.Fatalf("deleted, and %s became %s", image(m, before.Live), image(m, after.Live))
		}
	case *kb.DocumentFailed, *kb.DocumentCancelled:
		if !keywordOnly || after.Live != nil {
			m.Fatalf("%s changed what searches see of %q from %s to %s",
				e.Type(), after.ID, image(m, before.Live), image(m, after.Live))
		}
	default:
		m.Fatalf("%s changed what searches see of %q", e.Type(), after.ID)
	}
}

// judgeGarbage checks that garbage is exactly what is no longer referenced.
func (m *machine) judgeGarbage(before, after *kb.Document) {
	g := kb.GarbageBetween(before, after)
	attempts, blobs := references(before)
	keptAttempts, keptBlobs := references(after)
	m.judgeRefs("attempt", g.Attempts, attempts, keptAttempts)
	m.judgeRefs("blob", g.Blobs, blobs, keptBlobs)
}

func (m *machine) judgeRefs(kind string, garbage []string, before, after map[string]bool) {
	named := make(map[string]bool)
	for _, id := range garbage {
		if named[id] || after[id] || !before[id] {
			m.Fatalf("%s %q is called garbage: named twice %v, referred to %v, known before %v",
				kind, id, named[id], after[id], before[id])
		}
		named[id] = true
	}
	for id := range before {
		if !after[id] && !named[id] {
			m.Fatalf("%s %q is lost: nobody refers to it and nobody collects it", kind, id)
		}
	}
}

func references(d *kb.Document) (attempts, blobs map[string]bool) {
	attempts, blobs = make(map[string]bool), make(map[string]bool)
	if d == nil {
		return attempts, blobs
	}
	attempts[d.Attempt], blobs[d.Source.Blob] = true, true
	for _, l := range []*kb.Live{d.Live, d.Next, d.Former} {
		if l != nil {
			attempts[l.Attempt], blobs[l.Blob] = true, true
		}
	}
	delete(attempts, "")
	delete(blobs, "")
	return attempts, blobs
}

// check checks the invariants of the whole state after every command.
func (m *machine) check(*rapid.T) {
	want := observe(m, m.k, allSources())
	if got := observe(m, m.fold(), allSources()); got != want {
		m.Fatalf("state is not the fold of its events (INV12):\n%s\nfold:\n%s", want, got)
	}
	if got := observe(m, m.restored(), allSources()); got != want {
		m.Fatalf("state is not what its snapshot restores (INV12):\n%s\nrestored:\n%s", want, got)
	}
	m.sameDeeply(m.fold())
	m.sameDeeply(m.restored())
	m.checkRedaction()
	m.recount()
	for d := range m.k.Documents.All {
		m.checkDocument(d)
		m.checkGenerations(d)
	}
	m.checkOrigins()
	m.checkExpiry()
}

// checkRedaction checks that a complete or an interrupted redaction changes no remaining document (M4).
func (m *machine) checkRedaction() {
	every := 1 + m.k.Revision()%3
	redacted := m.foldRedacting(func(seq int64) bool { return seq%every == 0 })
	aligned := make(map[string]string)
	for _, e := range redacted.AlignOrigins(m.k) {
		aligned[kb.Subject(e)] = e.(*kb.DocumentUpdated).Origin
	}

	for d := range m.k.Documents.All {
		got := new(*redacted.Document(d.ID))
		if origin, isAligned := aligned[d.ID]; isAligned {
			got.Origin = origin
		}
		if d.State != kb.StateDeleting && !reflect.DeepEqual(got, d) {
			m.Fatalf("after a redaction, %s folds to %s", image(m, d), image(m, got))
		}
	}
}

// checkExpiry checks that the next expiry is the earliest of all (I3).
func (m *machine) checkExpiry() {
	var next time.Time
	for d := range m.k.Documents.All {
		at := m.k.Documents.Retention().ExpiryOf(d)
		if d.State != kb.StateDeleting && !at.IsZero() && (next.IsZero() || at.Before(next)) {
			next = at
		}
	}
	for _, k := range []*kb.KB{m.k, m.fold(), m.restored()} {
		if got := k.Documents.NextExpiry(); !got.Equal(next) {
			m.Fatalf("the next expiry is %s, not %s", got, next)
		}
	}
}

// sameDeeply compares the values themselves, since JSON omits some state.
func (m *machine) sameDeeply(other *kb.KB) {
	if !reflect.DeepEqual(m.k.Config(), other.Config()) ||
		!reflect.DeepEqual(slices.Collect(m.k.Documents.All), slices.Collect(other.Documents.All)) {
		m.Fatalf("state is lost in its stored form (INV12): %s", image(m, slices.Collect(m.k.Documents.All)))
	}
}

func (m *machine) recount() {
	counts, needs := make(map[kb.DocumentState]int), make(map[kb.PendingStage]int)
	var bytes, chunks int64
	n, pending := 0, 0
	for d := range m.k.Documents.All {
		n++
		counts[d.State]++
		needs[d.PendingStage()]++
		bytes += d.Source.Size
		if d.State.Pending() {
			pending++
		}
		if d.Live != nil && d.State != kb.StateDeleting {
			chunks += int64(d.Live.Chunks)
		}
	}
	if n != m.k.Documents.Len() || bytes != m.k.Documents.SourceBytes() || chunks != m.k.Documents.Chunks() ||
		pending != m.k.Documents.Pending() {
		m.Fatalf(
			"kept: %d documents %d bytes %d chunks %d pending; counted: %d %d %d %d",
			m.k.Documents.Len(),
			m.k.Documents.SourceBytes(),
			m.k.Documents.Chunks(),
			m.k.Documents.Pending(),
			n,
			bytes,
			chunks,
			pending,
		)
	}
	for _, s := range kb.States() {
		if counts[s] != m.k.Documents.Count(s) {
			m.Fatalf("kept: %d in %s, counted %d", m.k.Documents.Count(s), s, counts[s])
		}
	}
	for n := kb.PendingKeywordIndex; n <= kb.PendingReindex; n++ {
		if needs[n] != m.k.Documents.CountInStage(n) {
			m.Fatalf("kept: %d that lack %d, counted %d", m.k.Documents.CountInStage(n), n, needs[n])
		}
	}
	if int64(n) > few.DocumentsPerKB || bytes > few.StorageBytes {
		m.Fatalf("%d documents with %d bytes: over the limits (C2)", n, bytes)
	}
}

func (m *machine) checkDocument(d *kb.Document) {
	l := d.Live
	switch {
	case d.State == kb.StateReady && (l == nil || !l.Embedded || l.Chunks == 0):
		m.Fatalf("READY without embedded chunks: %s", image(m, d))
	case d.State == kb.StateReadyEmpty && (l == nil || l.Chunks != 0):
		m.Fatalf("READY_EMPTY with chunks: %s", image(m, d))
	case (d.State == kb.StateReady || d.State == kb.StateReadyEmpty) && (l.Version != d.Version || l.Attempt != d.Attempt || d.Error != nil):
		m.Fatalf("READY, but not of this version: %s", image(m, d))
	case l != nil && !l.Embedded && (!d.State.Pending() || l.Version != d.Version || l.Attempt != d.Attempt || l.Chunks != d.Chunked):
		m.Fatalf("found by keywords through a stale attempt: %s", image(m, d))
	case d.Running && !d.State.Processing():
		m.Fatalf("running in %s", d.State)
	case d.State == kb.StateFailed && d.Error == nil:
		m.Fatalf("failed without a cause")
	case !d.RetryAt.IsZero() && d.State != kb.StateQueued:
		m.Fatalf("waits for a retry in %s", d.State)
	case d.Crashes >= kb.MaxCrashes || d.Failures >= patience.Attempts:
		m.Fatalf("%d crashes, %d failures: tried for ever", d.Crashes, d.Failures)
	}
}

// checkOrigins checks that an origin belongs to one document, while any number may have equal content (K1).
func (m *machine) checkOrigins() {
	owners := make(map[string]string)
	bytes := make(map[string]bool)
	for d := range m.k.Documents.All {
		if d.State == kb.StateDeleting {
			continue
		}
		if other, taken := owners[d.Origin]; taken && d.Origin != "" {
			m.Fatalf("documents %q and %q both come from %q (K1)", other, d.ID, d.Origin)
		}
		owners[d.Origin] = d.ID
		if bytes[d.Source.SHA256] && d.Source.SHA256 != "" {
			m.observed["shared"]++
		}
		bytes[d.Source.SHA256] = true
	}
}
