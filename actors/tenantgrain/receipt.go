package tenantgrain

import (
	"context"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
)

// purgeProof is the receipt of a tenant whose knowledge bases are erased: what theirs
// say in sum, and its own journal, which goes next. It is kept for operators; theirs
// go with the same commit. Made twice, the first one stays.
func (g *tenantGrain) purgeProof(ctx context.Context, asked journal.Event, last journal.Snapshot) (journal.Receipt, error) {
	r := kb.Receipt{Target: "tenants/" + g.ID().Tenant, Tenant: g.ID().Tenant, RequestedBy: asked.Principal, RequestTime: asked.Time.UTC(),
		CompleteTime: g.cfg.Now(), Reason: kb.ErasedByRequest, KeyDestroyed: g.cfg.Shredder != nil, Node: g.cfg.Node}
	q := journal.ReceiptQuery{Tenant: g.ID().Tenant, Limit: purgePage}
	for {
		page, err := g.cfg.Receipts.Receipts(ctx, q)
		if err != nil {
			return journal.Receipt{}, err
		}
		for _, row := range page {
			// Of the purge: nobody else deletes knowledge bases in the name of the system.
			if k, err := kb.ReadReceipt(row.Body); err == nil && k.RequestedBy == grain.System.Principal && k.Counts.KnowledgeBases > 0 && k.Reason != kb.ErasedExpired {
				r.Counts.Add(k.Counts)
			}
			q.After = row
		}
		if len(page) < purgePage {
			break
		}
	}
	o, err := g.cfg.Store.Owner(ctx, g.ID())
	if err != nil {
		return journal.Receipt{}, err
	}
	r.Counts.Events += last.Seq - o.Erased
	files, err := g.countFiles(ctx)
	if err != nil {
		return journal.Receipt{}, err
	}
	r.Counts.Blobs += files
	id := kb.ReceiptID(g.ID().Tenant, "", "", last.Seq)
	r.Name = kb.ReceiptPrefix + id
	body, err := kb.SealReceipt(g.cfg.ReceiptKey, r)
	return journal.Receipt{Name: id, Cluster: true, Time: r.CompleteTime, Body: body}, err
}

// countFiles counts the files, whose rows go last.
func (g *tenantGrain) countFiles(ctx context.Context) (n int64, err error) {
	q := journal.FileQuery{Limit: storeio.PageSize}
	for {
		page, err := g.cfg.Files.ListFiles(ctx, g.ID().Tenant, q)
		if err != nil || len(page) == 0 {
			return n, err
		}
		n, q.After = n+int64(len(page)), page[len(page)-1].ID
	}
}

// whoDeleted finds the event that asked for the tenant's deletion. After its keys are
// destroyed it cannot be read any more: then nobody is named.
func (g *tenantGrain) whoDeleted(ctx context.Context, head int64) (asked journal.Event) {
	for end := head; end > 0; end -= grain.EventPage {
		page, err := g.cfg.Store.Events(ctx, g.ID(), max(0, end-grain.EventPage), int(min(end, grain.EventPage)))
		if err != nil || len(page) == 0 {
			return asked
		}
		for _, e := range page {
			if e.Type == (*kb.TenantDeleteRequested)(nil).Type() {
				asked = e
			}
		}
		if asked.Seq > 0 {
			return asked
		}
	}
	return asked
}
