package search

import (
	"slices"
	"sort"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search/blocks"
	"granary.dev/granary/internal/search/codes"
)

// The vectors of a set are stored in pages, and their codes in groups. Each is a file for some consecutive rows, which
// an erasure replaces without the others.
//
// A page has the blocks of its high plane, and then those of its low plane, if that is not all zeros. A group has the
// head of its codes, and then a block for each cluster. The clusters are trained on the group's rows alone.
const (
	// vectorBlockBytes lets a block with its encryption fit a page of either database.
	vectorBlockBytes = 7800
	// pageBlocks is the usual number of blocks in a plane of a page.
	pageBlocks = 32
	// groupBytes is the most vectors that one group has. An erasure reads them all and trains their clusters again, in
	// a time that grows with the square of this. With smaller groups, clusters would be coarser, so a search would have
	// to read more of them.
	groupBytes = 4 << 20
)

// storedVectors is the directory of a vector set in the store.
type storedVectors struct {
	stride int
	pages  []rowFile
	groups []rowFile // nil: the set has no codes
}

// rowFile is a page or a group, for the rows [from, to).
type rowFile struct {
	from, to int
	file     *blocks.File
}

func (v *storedVectors) rowsPerBlock() int { return max(1, vectorBlockBytes/v.stride) }

// planeBlocks returns the number of blocks in each plane of a page.
func (v *storedVectors) planeBlocks(page rowFile) int {
	return (page.to - page.from + v.rowsPerBlock() - 1) / v.rowsPerBlock()
}

func (v *storedVectors) hasLow(page rowFile) bool { return page.file.Len() > v.planeBlocks(page) }

// writeVectors stores a set that is in memory.
func writeVectors(w *blocks.Writer, set *vectorSet, stop func() bool) *storedVectors {
	v, rows := &storedVectors{stride: set.stride()}, len(set.chunks)

	for from, size := 0, pageBlocks*v.rowsPerBlock(); from < rows; from += size {
		to := min(from+size, rows)
		v.pages = append(v.pages, rowFile{from, to, v.writePage(w, set, from, to)})
	}

	groups := (rows*v.stride + groupBytes - 1) / groupBytes
	for i := 0; i < groups && set.needsCodes(); i++ {
		from, to := i*rows/groups, (i+1)*rows/groups
		v.groups = append(v.groups, rowFile{from, to, writeCodes(w, set, from, to, stop)})
	}
	return v
}

// writePage stores the rows [from, to) of a set.
func (v *storedVectors) writePage(w *blocks.Writer, set *vectorSet, from, to int) *blocks.File {
	planes := [][]int8{set.high.rows(from, to, nil)}
	if set.low != nil {
		if low := set.low.rows(from, to, nil); slices.ContainsFunc(low, func(x int8) bool { return x != 0 }) {
			planes = append(planes, low)
		}
	}

	var encoded [][]byte
	for _, rows := range planes {
		encoded = slices.AppendSeq(encoded, slices.Chunk(asBytes(rows), v.rowsPerBlock()*v.stride))
	}
	return w.Write(encoded)
}

// writeCodes trains and stores the codes of the rows [from, to) of a set. The file is empty if stop interrupted it.
func writeCodes(w *blocks.Writer, set *vectorSet, from, to int, stop func() bool) *blocks.File {
	var buf []int8
	read := func(first, end int) []int8 { return set.high.rows(from+first, from+end, &buf) }

	trained := codes.Build(codes.Rows{Width: set.stride(), Scales: set.scales[from:to], Read: read}, stop)
	if trained == nil {
		return w.Write(nil)
	}

	head, clusters := trained.Split(set.stride())
	return w.Write(append([][]byte{head}, clusters...))
}

// readWith gives a set in the store planes that read with r, which may be nil.
func (v *vectorSet) readWith(r *blocks.Reader) {
	v.high = &plane{stride: v.stride(), reader: &planeReader{storedVectors: v.stored, blocks: r}}
	if slices.ContainsFunc(v.stored.pages, v.stored.hasLow) {
		v.low = &plane{stride: v.stride(), reader: &planeReader{storedVectors: v.stored, blocks: r, isLow: true}}
	}
}

// planeReader is a plane in the store, as one request reads it.
type planeReader struct {
	*storedVectors
	blocks *blocks.Reader
	isLow  bool
}

// rowBlock is the block with the rows [from, to) of a plane. file is nil if they are zeros that are not stored.
type rowBlock struct {
	file     *blocks.File
	number   int
	from, to int
}

func (p *planeReader) blockOf(row int) rowBlock {
	page := p.pages[sort.Search(len(p.pages), func(i int) bool { return p.pages[i].to > row })]

	b := rowBlock{file: page.file, number: (row - page.from) / p.rowsPerBlock()}
	b.from = page.from + b.number*p.rowsPerBlock()
	b.to = min(page.to, b.from+p.rowsPerBlock())

	if p.isLow && !p.hasLow(page) {
		b.file = nil
	} else if p.isLow {
		b.number += p.planeBlocks(page)
	}
	return b
}

// want adds the rows [from, to) to the next batch, as far as the plane has them.
func (p *planeReader) want(from, to int) {
	for to = min(to, p.pages[len(p.pages)-1].to); from < to; {
		b := p.blockOf(from)
		if b.file != nil {
			p.blocks.Want(b.file, b.number)
		}
		from = b.to
	}
}

// read calls take with the rows [from, to), one block at a time, and with the number of each block's first row.
// Unreadable rows read as zeros.
func (p *planeReader) read(from, to int, take func(at int, rows []int8)) {
	p.want(from, to)

	for from < to {
		b := p.blockOf(from)
		if b.file != nil && p.blocks.IsBulk() && p.blocks.Want(b.file, b.number) {
			p.want(b.to, b.to+bulkReadAhead*p.rowsPerBlock())
		}

		var data []byte
		if b.file != nil {
			data = p.blocks.Get(b.file, b.number)
		}
		if data == nil {
			data = make([]byte, (b.to-b.from)*p.stride)
		}

		end := min(to, b.to)
		take(from, asInt8(data[(from-b.from)*p.stride:(end-b.from)*p.stride]))
		from = end
	}
}

// expectAt announces that the vectors of the chunk at a row are about to be read.
func (v *vectorSet) expectAt(at int) {
	if v.stored == nil {
		return
	}

	from, to := v.windowsAt(at)
	v.high.reader.want(from, to)
	if v.low != nil {
		v.low.reader.want(from, to)
	}
}

// expectCandidates announces the vectors of both lists of candidates.
func (col *collector) expectCandidates() {
	if col.view.reader == nil {
		return
	}

	for _, w := range col.words {
		col.expectVectors(w.chunk)
	}
	for _, n := range col.near {
		col.expectVectors(n.chunk)
	}
}

// expectVectors announces that a chunk is about to be compared with the query's vectors, including that of the rescoring
// model. The candidates of a search are all over the index, so each would otherwise cost a round trip.
func (sc *scope) expectVectors(chunk uint32) {
	s := sc.view.segmentOf(chunk)
	for i := range s.seg.vectors {
		set := &s.seg.vectors[i]
		isCompared := sc.query.Mode != ModeKeyword
		if set.space == pipeline.SpaceRescoring {
			isCompared = len(sc.query.RescoringVector) > 0
		}

		if at, ok := set.row(chunk - s.base); ok && isCompared {
			set.expectAt(at)
		}
	}
}

// storedClusters implements [codes.Clusters].
type storedClusters struct {
	file   *blocks.File
	blocks *blocks.Reader
}

// Want implements [codes.Clusters].
func (c storedClusters) Want(cluster int) { c.blocks.Want(c.file, 1+cluster) }

// Read implements [codes.Clusters].
func (c storedClusters) Read(cluster int) []byte { return c.blocks.Get(c.file, 1+cluster) }

// codeGroup is the codes of the rows [from, to) of a set.
type codeGroup struct {
	from, to int
	set      *codes.Set
	clusters codes.Clusters // nil: set has them
}

func (v *vectorSet) hasCodes() bool {
	return v.codes != nil || v.stored != nil && v.stored.groups != nil
}

// expectCodes announces a call of [vectorSet.codeGroups].
func (v *vectorSet) expectCodes() {
	if v.stored != nil {
		for _, g := range v.stored.groups {
			v.high.reader.blocks.Want(g.file, 0)
		}
	}
}

// codeGroups returns the codes of a set that has some.
func (v *vectorSet) codeGroups() ([]codeGroup, error) {
	if v.stored == nil {
		return []codeGroup{{to: len(v.chunks), set: v.codes}}, nil
	}

	r, groups := v.high.reader.blocks, make([]codeGroup, len(v.stored.groups))
	for i, g := range v.stored.groups {
		set, err := codes.OpenHead(r.Get(g.file, 0), g.to-g.from, v.stride())
		if err != nil {
			return nil, err
		}
		groups[i] = codeGroup{from: g.from, to: g.to, set: set, clusters: storedClusters{g.file, r}}
	}
	return groups, nil
}

// readAhead reads one batch of the allowed rows, from a position of a flat scan on. It returns where it has stopped.
func (s *scan) readAhead(at scanPosition) scanPosition {
	// Rows that are cached fill no batch. This keeps a scan from holding the whole cache.
	const maxRows = scanTask

	r, rows := s.view.reader.blocks, 0
	defer r.ReadWanted()

	for ; at.source < len(s.sources); at = (scanPosition{source: at.source + 1}) {
		src := &s.sources[at.source]
		for end := len(src.set.chunks); src.set.stored != nil && at.row < end; {
			if rows >= maxRows || rows > 0 && r.IsFull() {
				return at
			}

			from, to := at.row, min(at.row+scanBlock, end)
			if src.allowed != nil {
				from, to = src.nextRun(at.row, end)
			}
			src.set.high.reader.want(from, to)
			at.row, rows = to, rows+to-from
		}
	}
	return at
}

// scanPosition is a row of a source of a scan.
type scanPosition struct{ source, row int }

func (p scanPosition) isBefore(other scanPosition) bool {
	return p.source < other.source || p.source == other.source && p.row < other.row
}
