package codes

import (
	"encoding/binary"
	"unsafe"

	"granary.dev/granary/internal/search/simd"
)

// A set can also be stored in pieces, so that a search reads only the clusters that it visits. The head has the
// centres, their scales, the radii and the starts, and then the number of clusters. A cluster has blocks of its own,
// the row of each code, and then the number of codes.

// Clusters gives a search the clusters of a set that was opened with [OpenHead].
type Clusters interface {
	// Want announces that a cluster will be read soon.
	Want(cluster int)
	// Read returns a cluster as [Set.Split] did, or nil if it cannot. The search skips it then, and its caller must
	// discard the result.
	Read(cluster int) []byte
}

// Split returns the pieces of a set of rows of a width.
func (s *Set) Split(width int) (head []byte, clusters [][]byte) {
	n := s.scales.len()

	head = append(head, unsafe.Slice((*byte)(unsafe.Pointer(&s.centres[0])), len(s.centres))...)
	head = append(append(append(head, s.scales...), s.radii...), s.starts...)
	head = binary.LittleEndian.AppendUint32(head, uint32(n))

	for c := range n {
		clusters = append(clusters, s.copyCluster(int(s.starts.at(c)), int(s.starts.at(c+1)), width))
	}
	return head, clusters
}

// copyCluster returns the stored form of the slots [from, to).
func (s *Set) copyCluster(from, to, width int) []byte {
	size, signBytes := simd.BlockBytes(width), width/8*simd.BlockRows
	blocks := shape{rows: to - from, width: width}.blockBytes()
	out := make([]byte, blocks, blocks+4*(to-from)+4)

	for slot := from; slot < to; slot++ {
		source, sourceLane := s.blocks[slot/simd.BlockRows*size:][:size], slot%simd.BlockRows
		target, lane := out[(slot-from)/simd.BlockRows*size:][:size], (slot-from)%simd.BlockRows

		for at := 0; at < signBytes; at += simd.BlockRows {
			target[at+lane] = source[at+sourceLane]
		}
		for _, factor := range [...]int{0, simd.BlockRows} { // the bias and the gain
			words(target[signBytes:]).put(factor+lane, words(source[signBytes:]).at(factor+sourceLane))
		}
	}

	out = append(out, s.rows[4*from:4*to]...)
	return binary.LittleEndian.AppendUint32(out, uint32(to-from))
}

// OpenHead returns a set without its codes, which a search gets from [Part.Clusters]. It keeps head. The caller vouches
// for the clusters. The only error is [ErrCorrupt].
func OpenHead(head []byte, rows, width int) (*Set, error) {
	if len(head) < 4 {
		return nil, ErrCorrupt
	}
	n := int(words(head[len(head)-4:]).at(0))
	if n < 1 || n > rows || len(head) != n*width+4*(3*n+2) {
		return nil, ErrCorrupt
	}

	s := &Set{centres: unsafe.Slice((*int8)(unsafe.Pointer(&head[0])), n*width)}
	rest := words(head[n*width:])
	s.scales, s.radii, s.starts = rest[:4*n], rest[4*n:8*n], rest[8*n:12*n+4]

	if s.size() != rows {
		return nil, ErrCorrupt
	}
	return s, nil
}

// size returns the number of rows.
func (s *Set) size() int { return int(s.starts.at(s.scales.len())) }

// clusterCodes is where the codes of a cluster are in memory: in the slots [from, to) of some blocks and rows.
type clusterCodes struct {
	blocks   []byte
	rows     words
	from, to int
}

// codesOf finds the codes of a cluster, and reads them if necessary.
func (p *Part) codesOf(cluster, width int) clusterCodes {
	from, to := int(p.Set.starts.at(cluster)), int(p.Set.starts.at(cluster+1))
	if p.Clusters == nil {
		return clusterCodes{blocks: p.Set.blocks, rows: p.Set.rows, from: from, to: to}
	}

	data, blocks := p.Clusters.Read(cluster), shape{rows: to - from, width: width}.blockBytes()
	if data == nil {
		return clusterCodes{}
	}
	return clusterCodes{blocks: data[:blocks], rows: data[blocks:], to: to - from}
}

// maxWantedClusters bounds the memory of one batch of clusters.
const maxWantedClusters = 1024

// wantAhead announces the next clusters in an order, until they probably have some more allowed rows. It returns
// their number, which is at least one.
func (s *search) wantAhead(clusters []cluster, order heap, allowed float64) (n int) {
	for order = append(heap(nil), order...); len(order) > 0 && allowed >= 0 && n < maxWantedClusters; n++ {
		c := clusters[order.pop().number()]
		p := &s.parts[c.part]
		if p.Clusters != nil {
			p.Clusters.Want(int(c.number))
		}

		rows := p.Set.starts.at(int(c.number)+1) - p.Set.starts.at(int(c.number))
		allowed -= float64(rows) * float64(p.Allowed) / float64(p.Set.size())
	}
	return n
}
