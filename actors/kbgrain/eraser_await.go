package kbgrain

import (
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
)

// maxAdditionWait is how long an addition waits for one erasure. An upload's deadline can be far later, and an erasure
// can wait for hours for an unavailable vector store.
const maxAdditionWait = 30 * time.Second

// await calls resume when the document that an addition was refused for has been erased. If that takes too long, it
// replies with the refusal, which asks for a retry.
func (e *eraser) await(c grain.Call, refusal error, resume func(error)) {
	deleted := e.kb.Document(kb.AwaitedErasure(refusal))
	if deleted == nil { // the call itself would have added it, already expired
		c.Reply(wire.ErrorReply(refusal), nil)
		return
	}

	e.awaited++
	e.waiters.add(e.Tell, &waiter{
		call:  c,
		limit: maxAdditionWait,
		isReady: func() bool {
			d := e.kb.Document(deleted.ID)
			return d == nil || d.CreatedSeq != deleted.CreatedSeq || e.kb.Phase() != kb.PhaseActive
		},
		resume: func(err error) {
			e.awaited--
			resume(err)
		},
		giveUp: func() {
			e.awaited--
			c.Reply(wire.ErrorReply(refusal), nil)
		},
	})
}
