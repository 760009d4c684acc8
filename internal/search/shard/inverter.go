package shard

// Occurrence is a chunk that contains a term.
type Occurrence struct{ Chunk, Frequency uint32 }

// Inverter turns the terms of chunks into the chunks of terms. It is a radix sort in two passes, because one pass would
// miss the CPU's cache for nearly every posting. It reuses its memory after [Inverter.Reset].
type Inverter struct {
	counts  []uint32
	entries []uint64 // by bucket: the low bits of the term, the chunk, the frequency
	buckets []span   // in entries
	sorted  []Occurrence
	misfit  bool
}

// span is a range of an array, which is filled from its start up to next.
type span struct{ start, next, end uint32 }

const (
	bucketBits  = 12 // a bucket has this many low bits of a term
	chunkBits   = 32 - bucketBits
	maxPostings = 1 << 27 // of a shard
)

// Reset starts with the shard of a head. The only error is [ErrCorrupt].
func (v *Inverter) Reset(h *Head) error {
	v.counts, v.misfit, v.buckets = h.Counts, false, v.buckets[:0]
	total := uint32(0)
	for term, count := range h.Counts {
		if term%(1<<bucketBits) == 0 {
			v.buckets = append(v.buckets, span{start: total, next: total})
		}
		if count > maxPostings-total {
			return ErrCorrupt
		}
		total += count
		v.buckets[len(v.buckets)-1].end = total
	}
	v.entries = resize(v.entries, int(total))
	return nil
}

// Add adds the postings of a chunk. Chunks must be added in ascending order.
func (v *Inverter) Add(chunk uint32, postings []Posting) {
	v.misfit = v.misfit || chunk >= 1<<chunkBits
	buckets, entries := v.buckets, v.entries
	for _, p := range postings {
		at := int(p.Term >> bucketBits)
		if at >= len(buckets) || buckets[at].next == buckets[at].end {
			v.misfit = true
			return
		}
		entries[buckets[at].next] = uint64(p.Term<<chunkBits|chunk)<<32 | uint64(p.Frequency)
		buckets[at].next++
	}
}

// Lists visits the terms that occur, in order. A list is valid until visit returns. The only error is [ErrCorrupt].
func (v *Inverter) Lists(visit func(term int, list []Occurrence)) error {
	lists := new([1 << bucketBits]span) // in sorted
	for i, b := range v.buckets {
		first, total := i<<bucketBits, uint32(0)
		clear(lists[:])
		for j, count := range v.counts[first:min(len(v.counts), first+len(lists))] {
			lists[j], total = span{total, total, total + count}, total+count
		}
		sorted := resize(v.sorted, int(total))
		for _, e := range v.entries[b.start:b.next] {
			l := &lists[e>>(32+chunkBits)]
			if l.next == l.end {
				return ErrCorrupt
			}
			sorted[l.next] = Occurrence{Chunk: uint32(e>>32) % (1 << chunkBits), Frequency: uint32(e)}
			l.next++
		}
		for j, l := range lists {
			if l.next > l.start {
				visit(first+j, sorted[l.start:l.next])
			}
		}
		v.sorted = sorted
	}
	if v.misfit {
		return ErrCorrupt
	}
	return nil
}
