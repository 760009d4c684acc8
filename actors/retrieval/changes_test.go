package retrieval

import (
	"testing"

	"granary.dev/granary/internal/domain/kb"
)

func TestTheChangeLogIsCompleteOrSaysSo_P16(t *testing.T) {
	const last = 2 * maxLoggedChanges
	var l ChangeLog
	l.start(10)
	for revision := int64(11); revision <= last; revision++ {
		l.Add(nil, &kb.Document{Shown: revision, Live: &kb.Live{Chunks: 1}})
	}
	for revision, want := range map[int64]bool{10: false, l.after - 1: false, l.after: true, last - 1000: true} {
		if ids, ok := l.since(revision); ok != want || ok && int64(len(ids)) != last-revision {
			t.Errorf("%d changes since %d, complete: %v", len(ids), revision, ok)
		}
	}
}
