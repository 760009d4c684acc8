package chunk

import (
	"granary.dev/granary/internal/pipeline"
)

// packer gathers the units of a document and then packs them into chunks.
type packer struct {
	doc *pipeline.Parsed

	target, maxPlain, maxBlock int // quarter words
	overlap                    int // sentences

	units        []unit
	heads        []repeatedHeader // table headers to repeat; entry 0 is empty
	repeatBudget int              // remaining budget for repeated bytes
	paths        [][]string       // heading path of each section; 0 is before any heading
	definitions  []bool           // parallel to paths: the section defines a name
	levels       []int            // levels of the current path
	last         lead             // of the last table
	chunks       []pipeline.Chunk
}

func newPacker(doc *pipeline.Parsed, opt Options) *packer {
	return &packer{
		doc:          doc,
		target:       opt.TargetWords * costWord,
		maxPlain:     opt.MaxWords * costWord,
		maxBlock:     opt.MaxBlockWords * costWord,
		overlap:      opt.OverlapSentences,
		paths:        [][]string{nil},
		definitions:  []bool{false},
		heads:        []repeatedHeader{{}},
		repeatBudget: maxRepeated * len(doc.Text),
	}
}

// pack runs over the units once. start is where the chunk begins, overlap
// included; fresh is the first unit that no chunk holds yet.
func (p *packer) pack() {
	for i := len(p.units) - 1; i >= 0; i-- {
		p.units[i].rest = p.units[i].cost
		if i+1 < len(p.units) && p.units[i+1].section == p.units[i].section {
			p.units[i].rest += p.units[i+1].rest
		}
	}
	start := 0
	for fresh := 0; fresh < len(p.units); {
		var end int
		start, end = p.fill(start, fresh)
		p.emit(start, end)
		start = p.overlapStart(start, end)
		fresh = end
	}
}

// fill returns the range of the chunk that begins at start. It drops the overlap if the first new
// unit does not fit with it.
func (p *packer) fill(start, fresh int) (from, end int) {
	size, body := 0, false
	for _, u := range p.units[start:fresh] {
		size += u.cost
		body = true
	}
	if first := p.units[fresh]; size > 0 && size+first.cost+p.heads[p.units[start].head].cost > p.maxPlain {
		start, size, body = fresh, 0, false
	}
	room := p.maxPlain - p.heads[p.units[start].head].cost
	end = fresh
	hasFigure := false
	for ; end < len(p.units); end++ {
		u := p.units[end]
		if hasFigure && endsFigureChunk(u) {
			break
		}
		if end > fresh &&
			(p.startsPage(end) || p.shouldClose(u, size, room, body) || size+u.cost > p.limit(u, room, body)) {
			break
		}
		if end > fresh && p.isTooLate(start, end) {
			break
		}
		size += u.cost
		body = body || u.kind != pipeline.BlockHeading
		hasFigure = hasFigure || u.figure != nil
	}
	return start, p.withoutTrailingHeadings(fresh, p.bestCodeCut(fresh, end, size))
}

// startsPage reports whether unit i starts a page. A chunk never spans pages, because it can cite only one.
func (p *packer) startsPage(i int) bool { return p.units[i].page != p.units[i-1].page }

// limit returns the maximum size of a chunk that contains u. A row, or a table or code block kept
// whole, may exceed the usual limit, but only headings may precede it then.
func (p *packer) limit(u unit, room int, body bool) int {
	if !body && u.cost > p.maxPlain {
		return p.maxBlock - (p.maxPlain - room)
	}
	return room
}

// shouldClose reports whether a chunk that still has room should end before u.
func (p *packer) shouldClose(u unit, size, room int, body bool) bool {
	switch {
	case u.startsChunk:
		return true
	case u.keepsChunk:
		return false
	case !body:
		return false // headings stay with the text that follows
	case u.kind == pipeline.BlockHeading:
		// However short a definition is, it shares no chunk, so that its name titles the hit.
		bordersDefinition := p.definitions[u.section] || p.definitions[u.section-1]
		return bordersDefinition || size >= p.target/smallSectionDivisor
	case size+u.rest <= room:
		return false // the rest of the section fits: no small leftover
	case size >= p.target:
		return true
	default:
		return u.first && size >= p.target-p.target/5
	}
}

// withoutTrailingHeadings moves a chunk's trailing headings to the next chunk, which holds their text.
func (p *packer) withoutTrailingHeadings(fresh, end int) int {
	if end == len(p.units) || p.startsPage(end) {
		return end
	}
	cut := end
	for cut > fresh && p.units[cut-1].kind == pipeline.BlockHeading {
		cut--
	}
	if cut == fresh {
		return end
	}
	return cut
}

// overlapStart returns the start of the chunk after [start, end). It goes back by up to overlap
// sentences if both sides are prose of the same section.
func (p *packer) overlapStart(start, end int) int {
	if end == len(p.units) || !p.units[end].prose && !p.figureNeedsLead(start, end) {
		return end
	}
	from, size := end, 0
	for n := 0; n < p.overlap && from-1 > start; n++ {
		u := p.units[from-1]
		if !u.prose || p.startsPage(from) || u.section != p.units[end].section || size+u.cost > p.target/2 {
			break
		}
		if p.isTooLate(from-1, end) || p.followsPause(from) {
			break
		}
		size += u.cost
		from--
	}
	return from
}

// emit appends the chunk of units [start, end).
func (p *packer) emit(start, end int) {
	first, last := p.units[start], p.units[end-1]
	c := pipeline.Chunk{
		Ordinal:  len(p.chunks),
		Text:     p.repeated(first) + p.doc.Text[first.start:last.end],
		Start:    first.start,
		End:      last.end,
		Page:     first.page,
		Headings: p.path(start, end),
		Language: p.doc.Language,
		Kind:     kindOf(p.units[start:end]),
	}
	setFigure(&c, p.units[start:end])
	p.chunks = append(p.chunks, c)
}

// path is the heading path that all text of units [start, end) shares; headings
// count only when the chunk holds nothing else.
func (p *packer) path(start, end int) []string {
	var path []string
	section, seen := -1, false
	for _, u := range p.units[start:end] {
		if u.section == section || u.kind == pipeline.BlockHeading {
			continue
		}
		section = u.section
		if !seen {
			path, seen = p.paths[section], true
			continue
		}
		path = path[:shared(path, p.paths[section])]
	}
	if !seen {
		path = p.paths[p.units[end-1].section]
	}
	if len(path) == 0 {
		return nil
	}
	return path[:len(path):len(path)]
}

func shared(a, b []string) int {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

// kindOf is the kind that all units but headings share, else a paragraph.
func kindOf(units []unit) pipeline.BlockKind {
	kind, seen := pipeline.BlockHeading, false
	for _, u := range units {
		switch {
		case u.kind == pipeline.BlockHeading:
		case !seen:
			kind, seen = u.kind, true
		case u.kind != kind:
			return pipeline.BlockParagraph
		}
	}
	return kind
}
