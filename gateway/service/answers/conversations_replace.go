package answers

import (
	"context"
	"sync"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/chathistory"
)

// pendingReplacement is an edit or a regeneration that has no answer yet. As with a transaction, only the first commit
// or rollback counts. Its methods accept nil.
type pendingReplacement struct {
	conversations conversations
	replacement   chathistory.Replacement
	settled       sync.Once
}

func (p *pendingReplacement) commit(ctx context.Context) {
	p.settle(ctx, func(ctx context.Context) error {
		return p.conversations.history(ctx).Commit(ctx, p.replacement)
	})
}

func (p *pendingReplacement) rollBack(ctx context.Context) {
	p.settle(ctx, func(ctx context.Context) error {
		retention, err := p.conversations.retention(ctx) // an admin may have shortened it since the question
		if err != nil {
			return err
		}
		return p.conversations.history(ctx).RollBack(ctx, p.replacement, retention)
	})
}

// settle runs also if the caller has left. After a failure, the conversation has both the old turns and the new one.
func (p *pendingReplacement) settle(ctx context.Context, apply func(context.Context) error) {
	if p == nil {
		return
	}

	p.settled.Do(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rpc.DefaultUnaryTime)
		defer cancel()
		if err := apply(ctx); err != nil {
			p.conversations.Log.WarnContext(ctx, "failed to finish replacing a turn", "error", err)
		}
	})
}
