package ingest

import "granary.dev/granary/internal/domain/kb"

// Lane separates documents that were queued by themselves from those of a bulk load, which they overtake.
type Lane uint8

// The lanes, in the order of service.
const (
	LaneSingle Lane = iota
	LaneBulk
)

// RunQueue holds the documents that wait for a run, in one FIFO queue per stage that they need and lane.
type RunQueue struct {
	queues [kb.PendingReindex + 1][LaneBulk + 1][]string
	stage  map[string]kb.PendingStage // the queue that a document is in; its entries in other queues are obsolete
}

// Add appends a document to a queue, unless it waits for that stage already.
func (q *RunQueue) Add(id string, n kb.PendingStage, lane Lane) {
	if q.stage[id] == n {
		return
	}
	if q.stage == nil {
		q.stage = make(map[string]kb.PendingStage)
	}
	q.stage[id] = n
	q.queues[n][lane] = append(q.queues[n][lane], id)
}

// Peek returns the next document of a stage.
func (q *RunQueue) Peek(n kb.PendingStage) (id string, ok bool) {
	for lane := range q.queues[n] {
		for waiting := &q.queues[n][lane]; len(*waiting) > 0; *waiting = (*waiting)[1:] {
			if id = (*waiting)[0]; q.stage[id] == n {
				return id, true
			}
		}
		q.queues[n][lane] = nil
	}
	return "", false
}

// Pop removes the document that Peek returned.
func (q *RunQueue) Pop(n kb.PendingStage) {
	id, _ := q.Peek(n)
	delete(q.stage, id)
	q.Peek(n) // drops its entry
}

// Len returns the number of queued documents.
func (q *RunQueue) Len() int { return len(q.stage) }

// StageLen returns how many documents wait for a stage, including obsolete entries.
func (q *RunQueue) StageLen(n kb.PendingStage) int {
	return len(q.queues[n][LaneSingle]) + len(q.queues[n][LaneBulk])
}

// Has reports whether a document is queued.
func (q *RunQueue) Has(id string) bool { return q.stage[id] != kb.PendingNone }

// LaneLen is [RunQueue.StageLen] for one lane.
func (q *RunQueue) LaneLen(n kb.PendingStage, lane Lane) int { return len(q.queues[n][lane]) }
