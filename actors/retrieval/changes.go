package retrieval

import (
	"slices"
	"strings"
	"sync"

	"granary.dev/granary/internal/domain/kb"
)

// maxLoggedChanges bounds a [ChangeLog].
const maxLoggedChanges = 1 << 14

// ChangeLog lists the recently added or updated documents of an index. A later page of a search leaves those out, and
// would otherwise look up every document. The zero value logs nothing until a search starts it.
type ChangeLog struct {
	mu      sync.Mutex
	after   int64 // all later revisions are logged; 0: not started
	changes []change
}

type change struct {
	id       string
	revision int64
}

// start begins the log, unless it is running. Call it on the mailbox.
func (l *ChangeLog) start(committed int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.after == 0 {
		l.after = committed
	}
}

// Add logs a committed change, before the index has it. Either state may be nil.
func (l *ChangeLog) Add(before, after *kb.Document) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.after == 0 || !IsSearchable(after) || IsSearchable(before) && before.Shown == after.Shown {
		return
	}
	if len(l.changes) == maxLoggedChanges {
		for _, c := range l.changes[:maxLoggedChanges/4] {
			l.after = max(l.after, c.revision)
		}
		l.changes = slices.Delete(l.changes, 0, maxLoggedChanges/4)
	}
	l.changes = append(l.changes, change{strings.Clone(after.ID), max(after.CreatedSeq, after.Shown)})
}

// since returns the documents that changed after a revision, or false if the log does not reach back to it.
func (l *ChangeLog) since(revision int64) (ids []string, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.after == 0 || revision < l.after {
		return nil, false
	}
	for _, c := range l.changes {
		if c.revision > revision {
			ids = append(ids, c.id)
		}
	}
	return ids, true
}
