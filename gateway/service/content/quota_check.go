package content

import (
	"context"

	"granary.dev/granary/gateway/service"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// quotaCheck checks an upload against the storage quota each time its size has doubled, so that little more arrives
// than fits.
type quotaCheck struct {
	s    documents
	add  addition
	next int64
}

func (s documents) newQuotaCheck(a addition) *quotaCheck {
	return &quotaCheck{s: s, add: a, next: service.QuotaCheckBytes}
}

// check rejects an upload that exceeds the quota.
func (r *quotaCheck) check(ctx context.Context, size int64) error {
	if size < r.next {
		return nil
	}
	r.next = 2 * size
	ctx, cancel := context.WithTimeout(ctx, service.QuotaCheckTimeout)
	defer cancel()
	_, err := r.s.AskKnowledgeBase(
		ctx,
		r.add.owner,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Storage{
			Storage: &nodev1.StorageCall{
				Check:    size,
				Document: r.add.spec.GetDocumentId(),
				Origin:   r.add.spec.GetOrigin(),
			},
		}},
		r.add.key,
	)
	return service.KeepRejection(err)
}
