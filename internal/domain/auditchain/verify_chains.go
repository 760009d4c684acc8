package auditchain

import (
	"bytes"
	"strings"

	"granary.dev/granary/internal/domain/storeapi"
)

func (v *Verifier) journal(j Journal) {
	w := &chainCursor{row: j, chain: journalChain(storeapi.Identity{Kind: j.Kind, ID: j.ID})}
	w.at = storeapi.Chain{Seq: j.Erased, Hash: j.Anchor}
	v.openChain(w)
	v.report.Journals++
	v.report.Uncovered += j.Head
	if _, since := storeapi.ParseAuditScope(v.report.Tenant); j.Erased > 0 && (since.IsZero() || j.Erased > j.Former) {
		v.report.Erased = append(v.report.Erased, Erasure{Chain: w.chain, Seq: j.Erased})
	}
	if j.Erased > 0 {
		v.compare(j.Erased, j.Anchor)
	}
	if folded := v.heads[w.chain]; j.Erased < folded.Erased {
		v.problem(w.chain, j.Erased, "a checkpoint records it as erased up to %d", folded.Erased)
	}
}

func (v *Verifier) event(e *Event) {
	w := v.cur
	if w == nil || w.row.Kind == "" {
		v.problem("export", v.items, "an event outside of a journal")
		return
	}
	v.report.Events++
	if e.Seq != w.at.Seq+1 {
		v.reportGap(w, e.Seq)
	}
	tenant, _ := storeapi.ParseAuditScope(v.report.Tenant)
	id := storeapi.Identity{Kind: w.row.Kind, Tenant: tenant, ID: w.row.ID}
	switch {
	case len(e.Hash) == 0:
		v.problem(w.chain, e.Seq, "the event has no hash")
	case w.broken: // the previous hash is unknown
	case !bytes.Equal(e.link(w.at.Hash, id), e.Hash):
		v.problem(w.chain, e.Seq, "hash mismatch: this event or an earlier one was modified")
	}
	v.step(e.Seq, e.Hash)
	if e.Seq == w.row.Head && !bytes.Equal(e.Hash, w.row.Hash) {
		v.problem(w.chain, e.Seq, "the hash does not match the owner row")
	}
	if e.Seq == w.row.Snapshot && len(w.row.SnapshotHash) > 0 && !bytes.Equal(e.Hash, w.row.SnapshotHash) {
		v.problem(w.chain, e.Seq, "the hash does not match the snapshot")
	}
}

func (v *Verifier) unreadable(u Unreadable) {
	if u.Redacted {
		v.problem(u.Chain, u.Seq, "the event was redacted, but its document or file was never deleted")
		return
	}

	if strings.HasPrefix(u.Chain, accessesPrefix) {
		v.problem(u.Chain, u.Seq, "the block of compacted records that ends here was modified")
	} else {
		v.problem(u.Chain, u.Seq, "the row cannot be decrypted: it was modified or moved")
	}
	if v.cur != nil && v.cur.chain == u.Chain {
		v.cur.at, v.cur.broken = storeapi.Chain{Seq: u.Seq}, true
	}
}

// reportGap reports missing or duplicate records.
func (v *Verifier) reportGap(w *chainCursor, seq int64) {
	switch {
	case seq <= w.at.Seq:
		v.problem(w.chain, seq, "comes after %d", w.at.Seq)
	case seq == w.at.Seq+2:
		v.problem(w.chain, seq-1, "is missing")
	default:
		v.problem(w.chain, w.at.Seq+1, "missing up to %d", seq-1)
	}
	w.broken = true
}

// step advances to a record, even if it failed verification.
func (v *Verifier) step(seq int64, hash []byte) {
	v.cur.at, v.cur.broken = storeapi.Chain{Seq: seq, Hash: hash}, false
	v.compare(seq, hash)
}

func (v *Verifier) journalEnd(end Journal) {
	w := v.cur
	if w == nil || w.row.Kind != end.Kind || w.row.ID != end.ID {
		v.problem("export", v.items, "a journal end marker outside of its journal")
		return
	}
	v.cur = nil
	if end.Erased > w.row.Erased { // erased during the export
		v.report.Erased = append(v.report.Erased, Erasure{Chain: w.chain, Seq: end.Erased})
		return
	}
	switch {
	case w.at.Seq > end.Head:
		v.problem(w.chain, end.Head+1, "continues to %d, but its owner row ends at %d", w.at.Seq, end.Head)
	case w.at.Seq < w.row.Head:
		v.problem(w.chain, w.at.Seq+1, "the tail is missing: the owner row is at %d", w.row.Head)
	}
	v.checkTail(w)
	if w.row.Snapshot > w.at.Seq {
		v.problem(w.chain, w.row.Snapshot, "the snapshot is ahead of the journal")
	}
}

// checkTail reports a chain that ends before its checkpointed head.
func (v *Verifier) checkTail(w *chainCursor) {
	if folded := v.heads[w.chain]; folded.Seq > w.at.Seq {
		v.problem(w.chain, w.at.Seq+1, "the tail is missing: checkpoint %d is at %d",
			v.attested[w.chain][folded.Seq].checkpoint, folded.Seq)
	}
}

// streamStart returns the position after the records that a checkpoint marks as retired.
func (v *Verifier) streamStart(chain string) storeapi.Chain {
	at := storeapi.Chain{Seq: v.heads[chain].Erased, Hash: v.heads[chain].Anchor}
	if over := v.endedStreams[chain]; over.Seq > at.Seq {
		at = storeapi.Chain{Seq: over.Seq, Hash: over.Hash}
	}
	return at
}

func (v *Verifier) stream(s Stream) {
	w := &chainCursor{stream: s, chain: streamChain(s.Stream)}
	w.at = v.streamStart(w.chain)
	w.from = w.at.Seq
	v.openChain(w)
	v.report.Streams++
	v.report.Retired += w.from
	v.report.Uncovered += max(0, s.Seq-w.from)
	if w.from > 0 {
		v.compare(w.from, w.at.Hash)
	}
	if s.Seq == 0 {
		v.problem(v.cur.chain, 0, "a stream without records")
	}
}

func (v *Verifier) access(a *Access) {
	w := v.cur
	if w == nil || w.stream.Stream == "" {
		v.problem("export", v.items, "a record outside of a stream")
		return
	}
	if a.Seq <= w.from {
		return // retired and about to be deleted
	}
	v.report.Accesses++
	if a.Seq != w.at.Seq+1 {
		v.reportGap(w, a.Seq)
	}
	if !w.broken && !bytes.Equal(a.link(w.at.Hash, v.report.Tenant, w.stream.Stream), a.Hash) {
		v.problem(w.chain, a.Seq, "hash mismatch: this record or an earlier one was modified")
	}
	v.step(a.Seq, a.Hash)
	if a.Seq == w.stream.Seq && !bytes.Equal(a.Hash, w.stream.Hash) {
		v.problem(w.chain, a.Seq, "the hash does not match the stream head")
	}
}
