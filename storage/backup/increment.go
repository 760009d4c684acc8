package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"log/slog"
	"slices"
	"time"
)

const (
	// recheckAfter is how long a pack is reused before its checksum is verified again.
	recheckAfter = 7 * 24 * time.Hour
	// A table's packs below smallPack bytes are merged once there are more than maxSmallPacks.
	smallPack     = packTarget / 16
	maxSmallPacks = 16
	// A backup rewrites about 1/compactionShare of its data at most to compact packs.
	compactionShare = 100
)

// isDerived reports whether incremental backups omit a table. Index snapshots are re-encrypted after any
// change, and a knowledge base rebuilds its index from the chunks.
func isDerived(table string) bool { return table == "indexes" || table == "index_parts" }

// increment writes an incremental backup: it stores in new packs the rows that the previous backup lacks.
type increment struct {
	ctx  context.Context
	to   Destination
	log  *slog.Logger
	base []packRef // the previous backup's packs that can be reused

	// State of the current table.
	packs  []pack
	known  []recordRef // the records of base, ordered by key
	open   *packWriter
	key    recordKey // of the current record
	reused bool      // the current record is in base
	fresh  bool      // no row of the current record is written yet
	row    []byte

	created map[string]bool // paths of the new packs
	written int64
}

type recordRef struct{ pack, record uint32 }

// setBase chooses which packs of the previous backup to reuse. The rows of the others are copied again, which
// replaces damaged and archived packs, and compacts wasteful ones.
func (inc *increment) setBase(previous []packRef) error {
	files, err := inc.to.listData(inc.ctx)
	if err != nil {
		return err
	}

	for _, p := range withoutWasteful(previous) {
		err := inc.checkReusable(&p, files)
		if err == nil {
			inc.base = append(inc.base, p)
		} else if !inc.tolerate(err) {
			return err
		}
	}
	return nil
}

// checkReusable checks a pack against the listing, and verifies its checksum when that is due.
func (inc *increment) checkReusable(p *packRef, files map[string]dataFile) error {
	if files[p.Path+packSuffix].size != p.Bytes {
		return damaged(p.Path + packSuffix)
	}
	for _, name := range []string{p.Path + packSuffix, p.Path + keysSuffix} {
		if err := inc.to.checkAvailable(inc.ctx, name, files[name]); err != nil {
			return err
		}
	}

	if time.Since(p.Checked) <= recheckAfter {
		return nil
	}
	p.Checked = time.Now().UTC().Truncate(time.Second)
	return p.check(inc.ctx, inc.to)
}

// tolerate reports whether err means that a file of earlier backups is unreadable, and if so logs it. The new
// backup then copies the affected rows again.
func (inc *increment) tolerate(err error) bool {
	switch {
	case errors.Is(err, ErrInvalid):
		inc.log.Error("earlier backups are damaged; the new backup copies their data again", "error", err)
	case errors.Is(err, ErrArchived):
		inc.log.Warn("earlier backups are partly archived; the new backup copies their data again", "error", err)
	default:
		return false
	}
	return true
}

// withoutWasteful removes the packs that should be compacted: those that are mostly unused or too small. It
// starts with the ones that are cheapest to copy.
func withoutWasteful(packs []packRef) []packRef {
	var budget int64
	small := make(map[string]int)
	for _, p := range packs {
		budget += p.LiveBytes
		if p.Bytes < smallPack {
			small[p.table.Name]++
		}
	}
	budget /= compactionShare
	dropped := make(map[string]bool)
	for _, p := range slices.SortedFunc(slices.Values(packs), func(a, b packRef) int {
		return cmp.Compare(a.LiveBytes, b.LiveBytes)
	}) {
		isSparse := 2*p.LiveBytes < p.Bytes && budget > 0 // may exceed the budget, or a large pack would never go
		if isSparse || p.Bytes < smallPack && small[p.table.Name] > maxSmallPacks && p.LiveBytes <= budget {
			dropped[p.Path], budget = true, budget-p.LiveBytes
		}
	}
	return slices.DeleteFunc(packs, func(p packRef) bool { return dropped[p.Path] })
}

// startTable loads the keys that the previous backup has for a table.
func (inc *increment) startTable(t Table) error {
	for _, p := range inc.base {
		if p.table.Name != t.Name || !slices.Equal(p.table.Columns, t.Columns) {
			continue
		}
		keys, err := p.readKeys(inc.ctx, inc.to)
		if err != nil && !inc.tolerate(err) {
			return err
		}
		for i := range keys {
			if p.Live.has(i) {
				inc.known = append(inc.known, recordRef{uint32(len(inc.packs)), uint32(i)})
			}
		}
		p.Live, p.LiveBytes = nil, 0
		inc.packs = append(inc.packs, pack{p, keys})
	}
	slices.SortFunc(inc.known, func(a, b recordRef) int {
		return inc.compareKey(a, inc.packs[b.pack].keys[b.record].key)
	})
	return nil
}

func (inc *increment) compareKey(r recordRef, key recordKey) int {
	return bytes.Compare(inc.packs[r.pack].keys[r.record].key[:], key[:])
}

// startRecord looks up a record by the hash of its first row, and sets reused. The first part is enough to
// identify a blob, because a blob changes only when it is re-encrypted. For a blob in a bucket, that part is the
// pointer to its object.
func (inc *increment) startRecord(first []any) (err error) {
	if inc.row, err = appendRow(inc.row[:0], first, nil); err != nil {
		return err
	}
	sum := sha256.Sum256(inc.row)
	inc.key, inc.reused, inc.fresh = recordKey(sum[:]), false, true
	if at, found := slices.BinarySearchFunc(inc.known, inc.key, inc.compareKey); found {
		p, i := &inc.packs[inc.known[at].pack], int(inc.known[at].record)
		if inc.reused = !p.Live.has(i); inc.reused {
			p.Live.add(i)
			p.LiveBytes += int64(p.keys[i].size)
		}
	}
	return nil
}

// preventReuse gives the current record a random key, so that no later backup matches it. Call it before the
// record's first row is written.
func (inc *increment) preventReuse() { _, _ = rand.Read(inc.key[:]) } // never fails

// writeRow adds a row to the current record.
func (inc *increment) writeRow(values []any) (err error) {
	if inc.fresh && (inc.open == nil || inc.open.isFull()) {
		if err = inc.commitPack(); err == nil {
			inc.open, err = newPackWriter(inc.ctx, inc.to)
		}
	}
	if err == nil {
		inc.row, err = appendRow(inc.row[:0], values, nil)
	}
	if err != nil {
		return err
	}
	if inc.fresh {
		inc.open.startRecord(inc.key)
		inc.fresh = false
	}
	return inc.open.writeRow(inc.row)
}

func (inc *increment) commitPack() error {
	w := inc.open
	if inc.open = nil; w == nil {
		return nil
	}
	size, err := w.commit(inc.ctx, inc.to)
	inc.packs, inc.created[w.Path], inc.written = append(inc.packs, w.pack), true, inc.written+size
	return err
}

// endTable returns the packs that hold the table's rows.
func (inc *increment) endTable() (refs []packRef, err error) {
	err = inc.commitPack()
	for _, p := range inc.packs {
		if p.LiveBytes > 0 {
			p.KeysSHA256 = p.keys.digest(p.Live)
			refs = append(refs, p.packRef)
		}
	}
	inc.packs, inc.known, inc.reused, inc.fresh = nil, nil, false, true
	return refs, err
}

// abort discards the unfinished pack, if any. Pruning removes the finished ones of a failed backup.
func (inc *increment) abort() {
	if inc.open != nil {
		_ = inc.open.file.Abort() // the backup's error matters more
	}
}

// openNewPack replaces Reader.openPack when the new backup is verified. It skips the reused packs.
func (inc *increment) openNewPack(ref packRef) (*packReader, error) {
	if !inc.created[ref.Path] {
		return nil, nil
	}
	return openPack(inc.ctx, inc.to, ref)
}
