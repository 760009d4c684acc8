package kbgrain

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The owner and its replicas prepare and run a search with the same functions.

// parseSearch validates a search, and adds the restrictions of its caller.
func (b *base) parseSearch(m *nodev1.KnowledgeBaseCall) (retrieval.Request, error) {
	request, err := retrieval.Parse(m.GetSearch())
	if err == nil {
		err = request.Restrict(m.GetHeader(), b.hiddenFields(m.GetHeader()))
	}

	request.Embeddings = m.GetQueryEmbeddings()
	request.Part = m.GetSearchPart()
	return request, err
}

// newTarget fixes the settings that a search runs with.
func (s *tenantSettings) newTarget(request *retrieval.Request) retrieval.Target {
	return retrieval.Target{
		KB:            s.ID().ID,
		Scope:         s.scope(),
		Retention:     s.kb.Documents.Retention(),
		Config:        s.effective(request.Override),
		ConfigVersion: s.kb.ConfigVersion(),
		TenantVersion: s.version(),
		HasAnswers:    s.kb.Verified.Any(),
		IsReplicated:  s.replicaCount() > 0,
		Filled:        storeio.FilledBy(&s.kb.Generations, request.Generation()),
		Began:         time.Now(),
	}
}

// describeState notes in a target what the index lacks. The counts cover only what t.Access allows, or they would reveal
// hidden documents.
func (b *base) describeState(t *retrieval.Target, interimTimeLeft func() *durationpb.Duration) {
	t.OldestRevision = b.kb.Versions.OldestRevision()
	t.Pending = b.pendingDocuments(&t.Access)

	if usesVectors := t.Config.Mode != settings.ModeKeyword; usesVectors {
		t.Notice = b.searchNotice(&t.Access)
		t.Interim = b.visibleInterim(&t.Access, interimTimeLeft)
	}
}

// runSearch answers a search, and tells its router about the nodes that serve the knowledge base. It needs a goroutine of
// its own.
func (b *base) runSearch(c grain.Call, q *retrieval.Query, nodes []string) {
	defer q.Close()
	grain.GrowStack(0)

	b.replyWith(c, func(ctx context.Context) (*nodev1.KnowledgeBaseReply, error) {
		running := &b.cfg.counts.runningSearches
		running.Add(1)
		defer running.Add(-1)

		reply, err := q.Reply(ctx)
		if err == nil && nodes != nil {
			reply.SearchRoute = &nodev1.SearchRoute{Nodes: nodes, Load: running.Load() - 1}
		}
		return reply, err
	})
}

// pendingDocuments counts the visible, committed documents that are not fully indexed yet. It returns nil if
// there are none.
func (b *base) pendingDocuments(access *retrieval.Access) *granaryv1.DocumentsOnTheWay {
	// Start with the hidden documents of each stage, and turn them into the visible ones.
	n := b.kb.Access.CountHiddenPending(access.Policy, access.Reader)
	for stage, hidden := range n {
		n[stage] = b.kb.Documents.CountInStage(kb.PendingStage(stage)) - hidden
	}

	// The state includes uncommitted writes, which a search must not see, so undo their effects.
	for _, wr := range b.Uncommitted() {
		for _, e := range wr.Effects {
			if access.Allows(e.After) {
				n[e.After.PendingStage()]--
			}
			if access.Allows(e.Before) {
				n[e.Before.PendingStage()]++
			}
		}
	}

	out := &granaryv1.DocumentsOnTheWay{
		NotFound:     int32(n[kb.PendingKeywordIndex] + n[kb.PendingReplacement]),
		FoundByWords: int32(n[kb.PendingVectors]),
	}
	if out.GetNotFound()+out.GetFoundByWords() == 0 {
		return nil
	}
	return out
}
