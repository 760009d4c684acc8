package office

import (
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// readLists reads the list definitions (PlfLst), which are followed by all their levels, and the list format
// overrides (PlfLfo) that paragraphs refer to.
func (d *docReader) readLists() {
	const listSize, useSize, simple = 28, 16, 1
	if len(d.part(fibPlfLst)) == 0 {
		return
	}
	o := d.table.From(d.fcLcb.I32(8 * fibPlfLst))
	count := min(o.U16(0), len(o)/listSize)
	lists, levels := map[int]*wordList{}, o.From(2+count*listSize)
	for i := range count {
		head, list := o.Part(2+i*listSize, listSize), &wordList{}
		for level := range wordListLevels {
			if list.levels[level], levels = docLevel(levels, level); head.U8(26)&simple != 0 {
				break
			}
		}
		lists[head.I32(0)] = list
	}
	o = d.part(fibPlfLfo)
	count = max(min(o.I32(0), len(o)/useSize, 1<<15), 0)
	changes := o.From(4 + count*useSize)
	for i := range count {
		head := o.Part(4+i*useSize, useSize)
		use := &wordListOverride{list: lists[head.I32(0)]}
		changes = readLevelOverrides(use, changes.From(4), head.U8(12))
		d.overrides = append(d.overrides, use)
	}
}

func readLevelOverrides(use *wordListOverride, o core.Octets, n int) core.Octets {
	const restarts, reformats = 0x10, 0x20
	use.levels, use.restart = map[int]wordLevel{}, map[int]int{}
	for ; n > 0 && len(o) > 0; n-- {
		start, flags := o.I32(0), o.U8(4)
		level := flags & 0xF
		if o = o.From(8); flags&reformats != 0 {
			use.levels[level], o = docLevel(o, level)
			start = use.levels[level].start
		}
		if flags&restarts != 0 {
			use.restart[level] = start
		}
	}
	return o
}

// docLevel reads a list level (LVL), and also returns the bytes after it.
func docLevel(o core.Octets, level int) (wordLevel, core.Octets) {
	const legal, ownRestart = 4, 8
	text := o.From(28 + o.U8(24) + o.U8(25))
	l := wordLevel{
		start:   o.I32(0),
		format:  o.U8(4),
		legal:   o.U8(5)&legal != 0,
		pattern: text.Part(2, 2*min(text.U16(0), 64)).Wide(),
	}
	if o.U8(5)&ownRestart != 0 {
		l.noRestartLevels = max(level-o.U8(26), 0)
	}
	return l, text.From(2 + 2*text.U16(0))
}

// label advances the list of a paragraph and returns its label.
func (d *docReader) label(p docPara) string {
	if d.word6 {
		return d.word6Label(p)
	}
	if p.list < 1 || p.list > len(d.overrides) {
		return ""
	}
	return d.overrides[p.list-1].next(p.listItem)
}

// word6Label returns the label of a Word 6 paragraph, which carries its own number format (ANLD). Levels 1 to 9
// number headings. A plain list ends at the first paragraph that is not part of it.
func (d *docReader) word6Label(p docPara) string {
	const numbered, bulleted, withHigher = 10, 11, 4
	v, list, level := p.anld, &d.word6Outline, p.anldLevel-1
	switch {
	case p.anldLevel == bulleted:
		return "•"
	case p.anldLevel > bulleted: // a paragraph without number, inside of a list
		return ""
	case p.anldLevel == numbered:
		list, level = &d.word6List, 0
	default:
		d.word6List.begun[0] = false
	}
	if level < 0 || len(v) == 0 {
		return ""
	}
	text := v.Part(20, 32)
	before := d.pages.decode(d.page, text.Part(0, v.U8(1)))
	after := d.pages.decode(d.page, text.Part(v.U8(1), v.U8(2)-v.U8(1)))
	if v.U8(3)&withHigher != 0 && level > 0 {
		before = strings.TrimSuffix(list.levels[level-1].pattern, ".") + "."
	} else {
		before = core.StripControl(before)
	}
	list.levels[level] = wordLevel{
		start:   v.U16(10),
		format:  v.U8(0),
		pattern: before + string(rune(level)) + core.StripControl(after),
	}
	return (&wordListOverride{list: list}).next(level)
}
