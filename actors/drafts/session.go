package drafts

import (
	"context"
	"slices"

	"granary.dev/granary/internal/domain/kb"
)

// Session is a [Manager] as one caller uses it. A source's access rule hides it as it will hide its document.
type Session struct {
	*Manager
	policy kb.Policy
	reader *kb.Reader // nil: the caller sees all documents
}

// As returns the session of a caller. A nil reader sees all sources.
func (m *Manager) As(policy kb.Policy, reader *kb.Reader) Session { return Session{m, policy, reader} }

func (m Session) hides(s *kb.DraftSource) bool {
	return m.reader != nil && !m.policy.AllowsDraft(m.reader, s)
}

// findWhole returns a draft for an operation that covers all its sources. The caller holds the write lock.
func (m Session) findWhole(ctx context.Context, id string) (*kb.Draft, error) {
	draft, err := m.find(ctx, id)
	if err == nil && slices.ContainsFunc(draft.Sources, m.hides) {
		return nil, kb.AllDocumentsError("the draft has sources that you may not see")
	}
	return draft, err
}
