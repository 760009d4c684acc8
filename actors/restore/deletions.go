package restore

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
)

// A deletion counts from its acknowledgement, and its receipt can come much later. Until then it is only in a journal.
// A knowledge base issues the receipts of its documents before it erases its journal. So a reader misses no deletion if
// it reads the journal first, and the receipts afterwards.

const filePrefix = "files/"

// deletionTypes are the types of the events for which deletedTarget returns a name.
var deletionTypes = []string{
	new(kb.DocumentDeleteRequested).Type(),
	new(kb.DeleteRequested).Type(),
	new(tenant.KBUnregistered).Type(),
	new(tenant.FileDeleteRequested).Type(),
}

// deletedTarget returns what an event of a journal deletes, named as in a receipt, or "".
func deletedTarget(journal storeapi.Identity, e kb.Event) string {
	switch e := e.(type) {
	case *kb.DocumentDeleteRequested:
		return wire.DocumentName(journal.ID, e.ID)
	case *kb.DeleteRequested:
		return wire.KBName(journal.ID)
	case *tenant.KBUnregistered: // the only trace between the erasure of its journal and its receipt
		return wire.KBName(e.ID)
	case *tenant.FileDeleteRequested:
		return filePrefix + e.ID
	}
	return ""
}

// noteDeletion records a deletion, and reports whether it is new.
func (j *job) noteDeletion(target string, at time.Time) bool {
	if !at.After(j.erased[target]) {
		return false
	}
	j.erased[target] = at
	return true
}

func (j *job) sourceTenantJournal() storeapi.Identity {
	return storeapi.Identity{Kind: grain.KindTenant, Tenant: j.SourceTenant, ID: j.SourceTenant}
}

// loadErasures reads the receipts that the cluster has and the backup lacks, and the deletions in the tenant's journal.
// It reports whether the source tenant has existed here without a break, so that its state shows what was revoked.
func (j *job) loadErasures(ctx context.Context) (continues bool, err error) {
	if err := j.compareReceipts(ctx, j.From, j.To); err != nil {
		return false, err
	}
	if _, err := j.followJournal(ctx, j.sourceTenantJournal()); err != nil {
		return false, err
	}
	if err := j.readHolders(ctx); err != nil {
		return false, err
	}

	err = j.warnIfTenantIsLost(ctx)
	return err == nil && !j.isTenantLost, err
}

func (j *job) warnIfTenantIsLost(ctx context.Context) error {
	if j.isTenantLost {
		return nil
	}
	continues, err := j.continues(ctx, j.sourceTenantJournal())
	if err != nil || continues {
		return err
	}

	j.isTenantLost = true
	j.warn("Tenant %s was erased since the backup, or is from another cluster, so this server cannot know all that "+
		"was erased or revoked in it. Repeat those erasures and revocations.", j.SourceTenant)
	return nil
}

// compareReceipts notes the erasures that only the newer store has.
func (j *job) compareReceipts(ctx context.Context, older, newer Store) error {
	if err := j.eachReceipt(ctx, older, "", func(r kb.Receipt) { j.oldReceipts[r.Name] = true }); err != nil {
		return err
	}
	_, err := j.noteReceipts(ctx, newer, "")
	return err
}

// noteReceipts notes the erasures of one knowledge base, or of the whole tenant for "", and returns the new ones.
func (j *job) noteReceipts(ctx context.Context, store Store, knowledgeBase string) (targets []string, err error) {
	err = j.eachReceipt(ctx, store, knowledgeBase, func(r kb.Receipt) {
		if !j.oldReceipts[r.Name] && j.noteDeletion(r.Target, r.RequestTime) {
			targets = append(targets, r.Target)
		}
	})
	return targets, err
}

func (j *job) eachReceipt(ctx context.Context, store Store, knowledgeBase string, visit func(kb.Receipt)) error {
	q := storeapi.ReceiptQuery{Tenant: j.SourceTenant, KnowledgeBase: knowledgeBase, Limit: pageSize}
	for {
		rows, err := store.Receipts(ctx, q)
		if err != nil || len(rows) == 0 {
			return err
		}
		for _, row := range rows {
			r, err := kb.ReadReceipt(row.Body)
			if err != nil {
				return err
			}
			visit(r)
		}
		q.After = rows[len(rows)-1]
	}
}

// followKnowledgeBase notes what the cluster has deleted in a knowledge base of the source tenant, and in that tenant,
// since the last call. It returns the ids of the documents.
func (j *job) followKnowledgeBase(ctx context.Context, id string) (documents []string, err error) {
	targets, err := j.followJournal(ctx, storeapi.Identity{Kind: grain.KindKB, Tenant: j.SourceTenant, ID: id})
	if err != nil {
		return nil, err
	}
	return idsWithPrefix(targets, wire.DocumentName(id, "")), j.followTenant(ctx)
}

// followTenant notes the files and knowledge bases that the source tenant has deleted since the last call.
func (j *job) followTenant(ctx context.Context) error {
	targets, err := j.followJournal(ctx, j.sourceTenantJournal())
	for _, id := range idsWithPrefix(targets, filePrefix) {
		if !j.bringsBack(filePrefix + id) {
			j.lateFiles = append(j.lateFiles, id)
		}
	}
	return err
}

func idsWithPrefix(targets []string, prefix string) (ids []string) {
	for _, target := range targets {
		if id, ok := strings.CutPrefix(target, prefix); ok {
			ids = append(ids, id)
		}
	}
	return ids
}

// followJournal notes the deletions that a journal of the cluster has gained since the last call, or since the backup.
// It returns the targets of the new ones.
func (j *job) followJournal(ctx context.Context, id storeapi.Identity) (targets []string, err error) {
	position, err := j.positionIn(ctx, id)
	if err != nil {
		return nil, err
	}
	owner, err := j.To.Owner(ctx, id)
	if errors.Is(err, storeapi.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	hasGap := false
	for position < owner.Head {
		page, err := j.To.Events(ctx, id, position, pageSize)
		if err != nil {
			return nil, err
		}
		if len(page) == 0 {
			position, hasGap = owner.Head, true
			break
		}

		noted, err := j.noteEvents(id, page)
		if err != nil {
			return nil, err
		}
		targets = append(targets, noted...)

		last := page[len(page)-1].Seq
		hasGap = hasGap || last != position+int64(len(page))
		position = last
	}
	j.positions[id] = position

	// The deletions among erased events have receipts. An erased tenant keeps none, see warnIfTenantIsLost.
	if hasGap && id.Kind == grain.KindKB {
		noted, err := j.noteReceipts(ctx, j.To, id.ID)
		return append(targets, noted...), err
	}
	return targets, nil
}

// positionIn returns the last event of a journal that needs no search for deletions.
func (j *job) positionIn(ctx context.Context, id storeapi.Identity) (int64, error) {
	if position, ok := j.positions[id]; ok {
		return position, nil
	}
	if continues, err := j.continues(ctx, id); err != nil || !continues {
		return 0, err
	}
	inBackup, err := j.From.Owner(ctx, id)
	return inBackup.Head, err
}

// noteEvents notes the deletions among the events of a journal, and returns the targets of the new ones.
func (j *job) noteEvents(id storeapi.Identity, events []storeapi.Event) (targets []string, err error) {
	for _, e := range events {
		if !slices.Contains(deletionTypes, e.Type) {
			continue
		}
		decoded, err := event.Decode(e.Type, e.Data)
		if err != nil {
			return nil, err
		}
		if target := deletedTarget(id, decoded); j.noteDeletion(target, e.Time) {
			targets = append(targets, target)
		}
	}
	return targets, nil
}
