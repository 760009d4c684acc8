package tenantgrain

import (
	"context"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
)

// signReceipt returns the erasure receipt of a tenant: the sum of its knowledge bases' receipts, plus its
// own journal. The commit that stores it for operators drops their receipts. If it is issued twice, the
// first one stays.
func (p *purger) signReceipt(
	ctx context.Context,
	request storeapi.Event,
	last storeapi.Snapshot,
) (storeapi.Receipt, error) {
	r := kb.Receipt{
		Target:       "tenants/" + p.ID().Tenant,
		Tenant:       p.ID().Tenant,
		RequestedBy:  request.Principal,
		RequestTime:  request.Time.UTC(),
		CompleteTime: p.cfg.Now(),
		Reason:       kb.ErasedByRequest,
		KeyDestroyed: p.cfg.Shredder != nil,
		Node:         p.cfg.Node,
	}
	q := storeapi.ReceiptQuery{Tenant: p.ID().Tenant, Limit: purgePage}
	for {
		page, err := p.cfg.Receipts.Receipts(ctx, q)
		if err != nil {
			return storeapi.Receipt{}, err
		}
		for _, row := range page {
			// Only a purge deletes unexpired knowledge bases as the system principal.
			if k, err := kb.ReadReceipt(row.Body); err == nil && k.RequestedBy == grain.System.Principal &&
				k.Counts.KnowledgeBases > 0 && k.Reason != kb.ErasedExpired {
				r.Counts.Add(k.Counts)
			}
			q.After = row
		}
		if len(page) < purgePage {
			break
		}
	}
	o, err := p.cfg.Store.Owner(ctx, p.ID())
	if err != nil {
		return storeapi.Receipt{}, err
	}
	r.Counts.Events += last.Seq - o.Erased
	files, err := p.countFiles(ctx)
	if err != nil {
		return storeapi.Receipt{}, err
	}
	r.Counts.Blobs += files
	id := kb.ReceiptID(p.ID().Tenant, "", "", last.Seq)
	r.Name = kb.ReceiptPrefix + id
	body, err := kb.SealReceipt(p.cfg.ReceiptKey, r)
	return storeapi.Receipt{Name: id, Cluster: true, Time: r.CompleteTime, Body: body}, err
}

// countFiles counts the file rows, which are removed last.
func (p *purger) countFiles(ctx context.Context) (n int64, err error) {
	q := storeapi.FileQuery{Limit: storeio.PageSize, SkipData: true}
	for {
		page, err := p.cfg.Files.ListFiles(ctx, p.ID().Tenant, q)
		if err != nil || len(page) == 0 {
			return n, err
		}
		n, q.After = n+int64(len(page)), page[len(page)-1].ID
	}
}

// findDeleteRequest returns the event that requested the tenant's deletion. Once the keys are destroyed
// the event is unreadable, and the result is empty.
func (p *purger) findDeleteRequest(ctx context.Context, head int64) (request storeapi.Event) {
	for end := head; end > 0; end -= grain.EventPage {
		page, err := p.cfg.Store.Events(ctx, p.ID(), max(0, end-grain.EventPage), int(min(end, grain.EventPage)))
		if err != nil || len(page) == 0 {
			return request
		}
		for _, e := range page {
			if e.Type == (*tenant.DeleteRequested)(nil).Type() {
				request = e
			}
		}
		if request.Seq > 0 {
			return request
		}
	}
	return request
}
