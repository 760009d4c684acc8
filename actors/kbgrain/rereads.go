package kbgrain

import (
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline/parse/versions"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A [kb.Reread] is a pending version like any other, so the runner resumes, retries and cancels it. This file has
// what differs.

// readerStatus counts the documents that the caller sees by their reader state. It returns nil if there is nothing to
// report, or if the versions of readers cannot be recorded yet.
func (b *base) readerStatus() *granaryv1.ReaderStatus {
	if !b.cfg.Allows(kb.FeatureRereads) {
		return nil
	}

	var n [kb.ReaderChanged + 1]int64
	for g := range b.kb.Access.VisibleGroups {
		n[g.Sample.ReaderState(versions.Of)] += int64(g.Documents)
	}
	if n[kb.ReaderOutdated]+n[kb.ReaderRereading]+n[kb.ReaderChanged] == 0 {
		return nil
	}

	return &granaryv1.ReaderStatus{
		OutdatedCount:     n[kb.ReaderOutdated],
		ReprocessingCount: n[kb.ReaderRereading],
		ChangedCount:      n[kb.ReaderChanged],
	}
}

// countUrgent counts the pending documents without the rereads, which delay no other.
func (b *base) countUrgent() int {
	return b.kb.Documents.Pending() - b.kb.Documents.CountInStage(kb.PendingReindex)
}

// hasRoomForReread leaves a permit to new documents, because a run cannot give up its own while it parses.
func (r *runner) hasRoomForReread() bool {
	return r.running() < max(1, r.settings.maxRuns()-1)
}

func (r *runner) receiveUnchanged(m *ingest.UnchangedReport) {
	events, err := r.kb.Documents.SameChunksRead(m.Doc, m.Version, m.Attempt, m.Content)
	switch {
	case err != nil:
	case r.kb.Document(m.Doc).Live.Attempt != m.Compared:
		// Another generation serves by now, so the next run compares with that.
		events = []kb.Event{&kb.DocumentPaused{ID: m.Doc, Version: m.Version}}
	default:
		events = append(r.kb.Documents.SetFrontMatter(m.Doc, m.FrontMatter), events...)
	}
	r.recordOutcome(m.RunID, "chunk", events, err, nil)
}
