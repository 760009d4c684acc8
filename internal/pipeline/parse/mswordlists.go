package parse

import "strings"

// readLists reads the lists, whose levels follow them all, and the uses that paragraphs refer to.
func (d *docReader) readLists() {
	const listSize, useSize, simple = 28, 16, 1
	if len(d.part(docLists)) == 0 {
		return
	}
	o := d.table.from(d.places.i32(8 * docLists))
	count := min(o.u16(0), len(o)/listSize)
	lists, levels := map[int]*wordList{}, o.from(2+count*listSize)
	for i := range count {
		head, list := o.part(2+i*listSize, listSize), &wordList{}
		for level := range wordListLevels {
			if list.levels[level], levels = docLevel(levels, level); head.u8(26)&simple != 0 {
				break
			}
		}
		lists[head.i32(0)] = list
	}
	o = d.part(docListUses)
	count = max(min(o.i32(0), len(o)/useSize, 1<<15), 0)
	changes := o.from(4 + count*useSize)
	for i := range count {
		head := o.part(4+i*useSize, useSize)
		use := &wordListUse{list: lists[head.i32(0)]}
		changes = docChangeLevels(use, changes.from(4), head.u8(12))
		d.uses = append(d.uses, use)
	}
}

func docChangeLevels(use *wordListUse, o octets, n int) octets {
	const restarts, reformats = 0x10, 0x20
	use.levels, use.restart = map[int]wordLevel{}, map[int]int{}
	for ; n > 0 && len(o) > 0; n-- {
		start, flags := o.i32(0), o.u8(4)
		level := flags & 0xF
		if o = o.from(8); flags&reformats != 0 {
			use.levels[level], o = docLevel(o, level)
			start = use.levels[level].start
		}
		if flags&restarts != 0 {
			use.restart[level] = start
		}
	}
	return o
}

// docLevel reads a level, and returns what is behind it.
func docLevel(o octets, level int) (wordLevel, octets) {
	const legal, ownRestart = 4, 8
	text := o.from(28 + o.u8(24) + o.u8(25))
	l := wordLevel{start: o.i32(0), format: o.u8(4), legal: o.u8(5)&legal != 0, pattern: text.part(2, 2*min(text.u16(0), 64)).wide()}
	if o.u8(5)&ownRestart != 0 {
		l.goesOn = max(level-o.u8(26), 0)
	}
	return l, text.from(2 + 2*text.u16(0))
}

// label counts a paragraph in its list.
func (d *docReader) label(p docPara) string {
	if d.old {
		return d.oldLabel(p)
	}
	if p.list < 1 || p.list > len(d.uses) {
		return ""
	}
	return d.uses[p.list-1].next(p.listItem)
}

// oldLabel numbers a paragraph of Word 6, which describes its own number: levels 1 to 9 are those of
// headings, and a plain list ends at the first paragraph that is not of it.
func (d *docReader) oldLabel(p docPara) string {
	const numbered, bulleted, withHigher = 10, 11, 4
	v, list, level := p.oldNumber, &d.oldOutline, p.oldLevel-1
	switch {
	case p.oldLevel == bulleted:
		return "•"
	case p.oldLevel > bulleted: // a paragraph without number, inside of a list
		return ""
	case p.oldLevel == numbered:
		list, level = &d.oldList, 0
	default:
		d.oldList.begun[0] = false
	}
	if level < 0 || len(v) == 0 {
		return ""
	}
	text := v.part(20, 32)
	before, after := d.pages.decode(d.page, text.part(0, v.u8(1))), d.pages.decode(d.page, text.part(v.u8(1), v.u8(2)-v.u8(1)))
	if v.u8(3)&withHigher != 0 && level > 0 {
		before = strings.TrimSuffix(list.levels[level-1].pattern, ".") + "."
	} else {
		before = stripControl(before)
	}
	list.levels[level] = wordLevel{start: v.u16(10), format: v.u8(0), pattern: before + string(rune(level)) + stripControl(after)}
	return (&wordListUse{list: list}).next(level)
}
