package review

import (
	"context"
	"slices"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/answerlog"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// reviewer is the caller of one call, whom a knowledge base has admitted to its inbox.
type reviewer struct {
	Service
	knowledgeBase string // its id
	settings      *v1.ReviewSettings
	inbox         *nodev1.Inbox
	sources       service.SourceReader
}

// admit reads the inbox of a knowledge base, or with logOnly just checks that the caller may.
func (s Service) admit(ctx context.Context, name string, logOnly bool) (*reviewer, error) {
	id, _, err := rpc.ParseKnowledgeBase("knowledge_base", name)
	if err != nil {
		return nil, err
	}
	settings, err := s.backend.ReadReviewSettings(ctx)
	if err != nil {
		return nil, err
	}

	read := &nodev1.KnowledgeBaseCall_ReadInbox{
		ReadInbox: &nodev1.ReadInbox{AllowRestricted: settings.GetRestrictedEditors(), AccessOnly: logOnly},
	}
	reply, err := s.backend.AskKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: read}, "")
	if err := rpc.Check(reply.GetInbox(), service.ExplainUnknownOperation(err)); err != nil {
		return nil, err
	}

	return &reviewer{
		Service:       s,
		knowledgeBase: id,
		settings:      settings,
		inbox:         reply.GetInbox(),
		sources:       s.answers.NewSourceReader(),
	}, nil
}

// mayRead reports whether a record exists, and the reviewer may read it.
func (r *reviewer) mayRead(ctx context.Context, record *answerlog.Record) (bool, error) {
	isTenantAdmin := tenant.AllowsTenant(caller.FromContext(ctx).Principal.Grants, tenant.RoleAdmin)
	switch {
	case record == nil:
		return false, nil
	case record.Asked.Before(r.inbox.GetCreateTime().AsTime()): // of a deleted knowledge base with the same id
		return false, nil
	case record.Audience >= answerlog.TenantAdmins && !isTenantAdmin:
		return false, nil
	case r.inbox.GetRestricted() && (record.Audience != answerlog.Readers || len(record.Sources) == 0):
		return false, nil
	}
	return r.sources.MayRead(ctx, record)
}

// listKeys leaves out what a change of the settings has yet to erase.
func (r *reviewer) listKeys(ctx context.Context, kind answerlog.Kind) ([]answerlog.Key, error) {
	if r.entries == nil {
		return nil, nil
	}

	keys, err := r.answerLog(ctx).List(ctx, r.knowledgeBase, kind)
	return slices.DeleteFunc(keys, func(k answerlog.Key) bool { return !service.LogPolicy(r.settings).Keeps(k) }), err
}

// readableRecords returns the records of some feedback that the reviewer may read, by the feedback's id.
func (r *reviewer) readableRecords(ctx context.Context, ids []string) (map[string]*answerlog.Record, error) {
	records := make(map[string]*answerlog.Record)
	if len(ids) == 0 {
		return records, nil
	}

	shared, err := r.answers.FilterShared(ctx, r.knowledgeBase, ids)
	if err != nil {
		return nil, err
	}
	for _, id := range shared {
		if records[id], err = r.answers.SharedRecord(ctx, r.knowledgeBase, id); err != nil {
			return nil, err
		}
	}

	// The newest counts, because a user may share the answer after the feedback.
	attached, err := r.listKeys(ctx, answerlog.Attached)
	if err != nil {
		return nil, err
	}
	for _, key := range attached {
		if id := key.Tag(); records[id] == nil && slices.Contains(ids, id) {
			if records[id], err = r.answerLog(ctx).Get(ctx, key); err != nil {
				return nil, err
			}
		}
	}

	for id, record := range records {
		switch ok, err := r.mayRead(ctx, record); {
		case err != nil:
			return nil, err
		case !ok:
			delete(records, id)
		}
	}
	return records, nil
}
