package search

import "encoding/binary"

// A posting list is: uvarint(number of postings), then for each posting
// uvarint(gap<<1 | more) and, when more is set, uvarint(frequency-2). gap is the
// distance to the chunk before, starting from -1, less one. Most words occur once
// in a chunk, so most postings take one byte.

// postingWriter writes one list of a known length.
type postingWriter struct {
	out  []byte
	last int64
}

func beginPostings(out []byte, count int) postingWriter {
	return postingWriter{out: binary.AppendUvarint(out, uint64(count)), last: -1}
}

func (w *postingWriter) add(chunk, frequency uint32) {
	gap := uint64(int64(chunk) - w.last - 1)
	w.last = int64(chunk)
	if frequency == 1 {
		w.out = binary.AppendUvarint(w.out, gap<<1)
		return
	}
	w.out = binary.AppendUvarint(w.out, gap<<1|1)
	w.out = binary.AppendUvarint(w.out, uint64(frequency-2))
}

// postingReader reads a list that was written by a postingWriter or checked by
// validPostings.
type postingReader struct {
	data  []byte
	left  int
	chunk int64
	freq  uint32
}

func readPostings(list []byte) postingReader {
	n, size := binary.Uvarint(list)
	return postingReader{data: list[size:], left: int(n), chunk: -1}
}

func postingCount(list []byte) int {
	n, _ := binary.Uvarint(list)
	return int(n)
}

func (r *postingReader) next() bool {
	if r.left == 0 {
		return false
	}
	r.left--
	v, size := binary.Uvarint(r.data)
	r.data = r.data[size:]
	r.chunk += int64(v>>1) + 1
	r.freq = 1
	if v&1 != 0 {
		f, size := binary.Uvarint(r.data)
		r.data = r.data[size:]
		r.freq = uint32(f) + 2
	}
	return true
}

type posting struct{ chunk, freq uint32 }

// nextBatch decodes as many postings as fit into batch.
func (r *postingReader) nextBatch(batch []posting) []posting {
	batch = batch[:min(len(batch), r.left)]
	for n := r.readShort(batch); n < len(batch); n += 1 + r.readShort(batch[n+1:]) {
		r.next()
		batch[n] = posting{chunk: uint32(r.chunk), freq: r.freq}
	}
	return batch
}

// readShort decodes postings while their numbers take one byte each, and returns how many. It does not
// branch on whether a frequency follows, which the CPU cannot predict.
func (r *postingReader) readShort(batch []posting) (n int) {
	data, chunk, at := r.data, uint32(r.chunk), 0
	for ; n < len(batch) && at+1 < len(data); n++ {
		v := uint32(data[at])
		more := v & 1
		extra := uint32(data[at+1]) & -more
		if v|extra >= 0x80 {
			break
		}
		chunk, at = chunk+v>>1+1, at+1+int(more)
		batch[n] = posting{chunk: chunk, freq: 1 + more + extra}
	}
	r.data, r.left, r.chunk = data[at:], r.left-n, int64(int32(chunk))
	return n
}

// validPostings reports whether an untrusted list is well-formed, is not empty and refers only to
// chunks below n.
func validPostings(list []byte, n int) bool {
	count, size := binary.Uvarint(list)
	if size <= 0 || count == 0 || count > uint64(n) {
		return false
	}
	list = list[size:]
	chunk := int64(-1)
	for range count {
		v, size := binary.Uvarint(list)
		if size <= 0 || v>>1 >= uint64(n) {
			return false
		}
		list = list[size:]
		chunk += int64(v>>1) + 1
		if chunk >= int64(n) {
			return false
		}
		if v&1 != 0 {
			f, size := binary.Uvarint(list)
			if size <= 0 || f > 1<<30 {
				return false
			}
			list = list[size:]
		}
	}
	return len(list) == 0
}
