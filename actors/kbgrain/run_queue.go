package kbgrain

import (
	"granary.dev/granary/internal/domain/kb"
)

// runQueue is the documents that are owed a run, in a queue for each thing they may lack.
type runQueue struct {
	queues [kb.NeedVectors + 1][]string
	at     map[string]kb.Need // the queue a document stands in; elsewhere it has left a trace
}

// add puts a document at the end of a queue, unless it stands there.
func (q *runQueue) add(id string, n kb.Need) {
	if q.at[id] == n {
		return
	}
	if q.at == nil {
		q.at = make(map[string]kb.Need)
	}
	q.at[id] = n
	q.queues[n] = append(q.queues[n], id)
}

// first is who stands first in a queue.
func (q *runQueue) first(n kb.Need) (id string, ok bool) {
	for len(q.queues[n]) > 0 {
		if id = q.queues[n][0]; q.at[id] == n {
			return id, true
		}
		q.queues[n] = q.queues[n][1:]
	}
	q.queues[n] = nil
	return "", false
}

// leave takes out who stands first in a queue.
func (q *runQueue) leave(n kb.Need) {
	delete(q.at, q.queues[n][0])
	q.queues[n] = q.queues[n][1:]
}

func (q *runQueue) empty() bool { return len(q.at) == 0 }

func (q *runQueue) has(id string) bool { return q.at[id] != kb.NeedNothing }
