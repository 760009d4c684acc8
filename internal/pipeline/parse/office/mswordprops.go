package office

import (
	"cmp"
	"iter"
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// The property modifiers (Sprm) that affect the text.
const (
	sprmPIstd            = 0x4600 // paragraph style
	sprmPIlvl            = 0x260A // list level
	sprmPIlfo            = 0x460B // list
	sprmPOutLvl          = 0x2640 // outline level
	sprmPDcs             = 0x442C // drop cap
	sprmPFInTable        = 0x2416
	sprmPFTtp            = 0x2417 // end of a row
	sprmPItap            = 0x6649 // table nesting depth
	sprmPDtap            = 0x664A // change of that depth
	sprmPFInnerTableCell = 0x244B // end of a nested cell
	sprmPFInnerTtp       = 0x244C // end of a nested row
	sprmPHugePapx        = 0x6646 // the properties are in the Data stream
	sprmTDefTable        = 0xD608 // cells of a row
	sprmTTableHeader     = 0x3404
	sprmTVertMerge       = 0xD62B
	sprmTMerge           = 0x5624
	sprmCFStrike         = 0x0837
	sprmCFDStrike        = 0x2A53 // double strikethrough
	sprmCIss             = 0x2A48 // superscript or subscript
	sprmCFRMarkDel       = 0x0800 // tracked deletion
	sprmCFVanish         = 0x083C // hidden
	sprmCSymbol          = 0x6A09
	sprmCRgFtc0          = 0x4A4F // font
	sprmCPicLocation     = 0x6A03 // offset of a picture, or id of an object
	sprmSFTitlePage      = 0x300A
	sprmPChgTabs         = 0xC615
	sprmCFBold           = 0x0835

	// Word 6 only.
	sprm6PAnld    = 12 // number format
	sprm6PNLvlAnm = 13 // numbering level
	sprm6CSymbol  = 74
)

type docPara struct {
	style                 string
	level, list, listItem int
	depth                 int
	inTable, dropCap      bool
	cellEnd, rowEnd       bool
	row                   flowRow
	anld                  core.Octets
	anldLevel             int
}

type docRun struct {
	bold, deleted, hidden bool
	style                 core.RunStyle
	font, picLocation     int
	symbol                rune
}

type docStyle struct {
	name           string
	level, basedOn int
	properties     core.Octets
}

type docFont struct {
	glyphs glyphs
	page   int
}

// properties iterates over a property list (grpprl), and yields each Sprm with its operand. The Sprm encodes
// the operand's size.
func (d *docReader) properties(o core.Octets) iter.Seq2[int, core.Octets] {
	return func(yield func(int, core.Octets) bool) {
		for len(o) > 1 && d.budget > 0 {
			d.budget--
			code, at := o.U16(0), 2
			size := [8]int{1, 1, 2, 4, 2, 2, -1, 3}[code>>13]
			if d.word6 {
				code, size = word6Sprm(o.U8(0))
				at = 1
			}
			switch {
			case code == sprmTDefTable || size == -2:
				size, at = max(o.U16(at)-1, 0), at+2
			case code == sprmPChgTabs && o.U8(at) == 255:
				size = 2 + 4*o.U8(at+1)
				size += 1 + 3*o.U8(at+size)
			case size < 0:
				size, at = o.U8(at), at+1
			}
			if !yield(code, o.Part(at, size)) {
				return
			}
			o = o.From(at + size)
		}
	}
}

// word6Sprm converts a Word 6 Sprm to its Word 97 code, and returns the size of its operand. A size of -1 or
// -2 means that the operand has a length prefix of one or two bytes.
func word6Sprm(code int) (later, size int) {
	const sizes = "002v11111111v11v2222422v11222122222221222222122222110vvvvvvvvvvv" + // from 0
		"v111v24123v1vvvv2vv0v111111112132212121v1vv2v2222vvvv111v2222" // from 64
	const tableSizes = "22211cw2wv454242254" // from 182
	sizeCode := byte('v')
	if code < len(sizes) {
		sizeCode = sizes[code]
	} else if code >= 182 && code-182 < len(tableSizes) {
		sizeCode = tableSizes[code-182]
	}
	switch size = int(sizeCode - '0'); sizeCode {
	case 'v':
		size = -1
	case 'w':
		size = -2
	case 'c':
		size = 12
	}
	return cmp.Or(expandShortSprm(code), code), size
}

// expandShortSprm converts a one-byte Sprm, as used by Word 6 and by Prm0 in later files, to its two-byte code.
// It returns 0 for those that are not needed.
func expandShortSprm(code int) int {
	switch code {
	case 2:
		return sprmPIstd
	case 24:
		return sprmPFInTable
	case 25:
		return sprmPFTtp
	case 46:
		return sprmPDcs
	case 65:
		return sprmCFRMarkDel
	case 85:
		return sprmCFBold
	case 92:
		return sprmCFVanish
	case 93:
		return sprmCRgFtc0
	case 68:
		return sprmCPicLocation
	case 186:
		return sprmTTableHeader
	case 190:
		return sprmTDefTable
	}
	return 0
}

// formatAt returns the character (CHPX) or paragraph (PAPX) properties at a file offset, and the offset at
// which they end. They are stored in 512-byte formatted disk pages (FKP), which the given bin table indexes.
func (d *docReader) formatAt(part, offset int) (properties core.Octets, end int) {
	const pageSize = 512
	numberSize, entrySize := 4, 13
	if d.word6 {
		numberSize, entrySize = 2, 7
	}
	if part == fibPlcfBteChpx {
		entrySize = 1
	}
	pages := d.part(part).Ranges(numberSize)
	number := pages.Record(pages.Find(offset)).I32(0) & 0x3FFFFF
	if pages.Find(offset) < 0 {
		if !d.word6 || pages.N == 0 {
			return nil, offset + 1
		}
		number = d.findUnlistedFKP(pages.Record(pages.N-1).U16(0), offset)
	}
	page := d.main.Part(number*pageSize, pageSize)
	runs := core.Ranges{Data: page, N: page.U8(pageSize - 1), Size: entrySize}
	i := runs.Find(offset)
	if i < 0 {
		return nil, offset + 1
	}
	at := 2 * runs.Record(i).U8(0)
	switch size := page.U8(at); {
	case at == 0:
	case part == fibPlcfBteChpx:
		properties = page.Part(at+1, size)
	case d.word6:
		properties = page.Part(at+1, 2*size)
	case size == 0:
		properties = page.Part(at+2, 2*page.U8(at+1))
	default:
		properties = page.Part(at+1, 2*size-1)
	}
	return properties, runs.Start(i + 1)
}

// findUnlistedFKP searches the FKPs from number on for the one that covers offset. The bin table of Word 6 may
// list only the first ones.
func (d *docReader) findUnlistedFKP(number, offset int) int {
	for ; d.budget > 0; number++ {
		page := d.main.Part(number*512, 512)
		d.budget--
		if page.U8(511) == 0 || page.I32(4*page.U8(511)) > offset {
			break
		}
	}
	return number
}

// pieceProperties returns the properties that a fast save has applied to a whole piece, from the piece's Prm.
func (d *docReader) pieceProperties(piece core.Octets) core.Octets {
	ref := piece.U16(6)
	code := ref & 0xFF >> 1
	switch {
	case ref&1 != 0 && ref>>1 < len(d.changes):
		return d.changes[ref>>1]
	case ref&1 != 0 || ref == 0:
		return nil
	case d.word6:
		return core.Octets{byte(code), byte(ref >> 8)}
	case code == 12:
		code = sprmPIlvl
	default:
		code = expandShortSprm(code)
	}
	return core.Octets{byte(code), byte(code >> 8), byte(ref >> 8)}
}

func (d *docReader) runOf(lists ...core.Octets) docRun {
	r := docRun{font: d.defaultFont}
	for _, list := range lists {
		for code, v := range d.properties(list) {
			switch on := v.U8(0)&1 != 0; code {
			case sprmCFRMarkDel:
				r.deleted = on
			case sprmCFBold:
				r.bold = on
			case sprmCFVanish:
				r.hidden = on
			case sprmCFStrike, sprmCFDStrike:
				r.style.Struck = r.style.Struck || on
			case sprmCIss:
				r.style.Raised, r.style.Lowered = v.U8(0) == 1, v.U8(0) == 2
			case sprmCRgFtc0:
				r.font = v.U16(0)
			case sprmCPicLocation:
				r.picLocation = v.I32(0)
			case sprmCSymbol, sprm6CSymbol:
				r.symbol = d.font(v.U16(0)).glyphs.show(rune(v.U16(2)))
			}
		}
	}
	return r
}

func (d *docReader) font(i int) docFont {
	if i >= len(d.fonts) {
		return docFont{}
	}
	return d.fonts[i]
}

// paraOf returns the properties of a paragraph. It applies its style, then its PAPX, then the properties of its
// piece.
func (d *docReader) paraOf(own, changes core.Octets) (p docPara) {
	style := own.U16(0)
	for code, v := range d.properties(changes) {
		if code == sprmPIstd {
			style = v.U16(0)
		}
	}
	d.applyStyle(&p, style, 16)
	if own = own.From(2); !d.word6 && (own.U16(0) == sprmPHugePapx || own.U16(0) == sprmPHugePapx-1) {
		o := d.data.From(own.I32(2))
		own = o.Part(2, o.U16(0))
	}
	d.apply(&p, own)
	d.apply(&p, changes)
	if p.depth = max(p.depth, 0); p.inTable {
		p.depth = max(p.depth, 1)
	}
	return p
}

func (d *docReader) applyStyle(p *docPara, i, hops int) {
	if i >= len(d.styles) || hops == 0 {
		return
	}
	s := d.styles[i]
	d.applyStyle(p, s.basedOn, hops-1)
	d.apply(p, s.properties)
	p.style, p.level = s.name, cmp.Or(s.level, p.level)
}

func (d *docReader) apply(p *docPara, list core.Octets) {
	for code, v := range d.properties(list) {
		switch on := v.U8(0) != 0; code {
		case sprmPIlvl:
			p.listItem = v.U8(0)
		case sprmPIlfo:
			p.list = max(v.I16(0), -v.I16(0))
		case sprmPOutLvl:
			if p.level = min(v.U8(0)+1, 6); v.U8(0) >= wordListLevels {
				p.level = 0
			}
		case sprmPDcs:
			p.dropCap = v.U8(0)&7 != 0
		case sprmPFInTable:
			p.inTable = on
		case sprmPFTtp, sprmPFInnerTtp:
			p.rowEnd = on
		case sprmPFInnerTableCell:
			p.cellEnd = on
		case sprmPItap:
			p.depth = v.I32(0)
		case sprmPDtap:
			p.depth += v.I32(0)
		case sprm6PAnld:
			p.anld = v
		case sprm6PNLvlAnm:
			p.anldLevel = v.U8(0)
		default:
			d.applyToRow(&p.row, code, v)
		}
	}
}

func (d *docReader) applyToRow(row *flowRow, code int, v core.Octets) {
	switch code {
	case sprmTTableHeader:
		row.head = v.U8(0) != 0
	case sprmTDefTable:
		n, size := min(v.U8(0), len(v)/2), 20
		if d.word6 {
			size = 10
		}
		d.budget -= n
		row.left, row.cells = v.I16(1), make([]flowCell, n)
		for i := range n {
			flags := v.U16(3 + 2*n + size*i)
			row.cells[i] = flowCell{
				right:      v.I16(3 + 2*i),
				mergedLeft: flags&2 != 0,
				mergedUp:   !d.word6 && flags>>5&3 == 1,
			}
		}
	case sprmTVertMerge:
		if i := v.U8(0); i < len(row.cells) {
			row.cells[i].mergedUp = v.U8(1) == 1
		}
	case sprmTMerge:
		for i := v.U8(0) + 1; i < min(v.U8(1), len(row.cells)); i++ {
			row.cells[i].mergedLeft = true
		}
	}
}

// readStyles reads the style sheet (STSH). It detects headings by built-in style id (sti), because the names
// are localized.
func (d *docReader) readStyles() {
	const titleStyle, paragraphStyle = 62, 1
	o := d.part(fibStshf)
	count, fixed := o.U16(2), o.U16(4)
	for o = o.From(2 + o.U16(0)); len(d.styles) < count && len(o) >= 2; o = o.From(2 + o.U16(0)) {
		entry := o.Part(2, o.U16(0))
		name, end := entry.Part(fixed+2, min(2*entry.U16(fixed), 256)).Wide(), fixed+4+2*entry.U16(fixed)
		if d.word6 {
			name, end = string(entry.Part(fixed+1, entry.U8(fixed))), (fixed+3+entry.U8(fixed))&^1
		}
		name, _, _ = strings.Cut(strings.ToLower(name), ",")
		s := docStyle{name: name, basedOn: entry.U16(2) >> 4, level: headingName(name)}
		if id := entry.U16(0) & 0xFFF; id == titleStyle {
			s.name, s.level = "title", 1
		} else if id >= 1 && id <= wordListLevels {
			s.level = min(id, 6)
		}
		if entry.U8(2)&0xF == paragraphStyle {
			s.properties = entry.Part(end+4, entry.U16(end)-2)
			end += (3 + entry.U16(end)) &^ 1
			if len(d.styles) == 0 {
				d.defaultFont = d.runOf(entry.Part(end+2, entry.U16(end))).font
			}
		} else {
			s = docStyle{basedOn: count}
		}
		d.styles = append(d.styles, s)
	}
}

func (d *docReader) readFonts() {
	o := d.part(fibSttbfFfn).From(4)
	if d.word6 {
		o = d.part(fibSttbfFfn).From(2)
	}
	for ; len(o) > 0 && len(d.fonts) < 1<<16; o = o.From(1 + o.U8(0)) {
		entry := o.Part(0, 1+o.U8(0))
		name := entry.From(40).Wide()
		if d.word6 {
			name = string(entry.From(6))
		}
		font := docFont{glyphs: glyphsOfFont(core.CutAtNUL(name)), page: codePageOfFontName(core.CutAtNUL(name))}
		if charset := entry.U8(4); charset != 0 {
			font.page = codePageOfFont(charset)
		}
		d.fonts = append(d.fonts, font)
	}
}
