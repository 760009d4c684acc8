package office

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/richardlehane/mscfb"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// Structures of the table stream, by the index of their offset and size in the File Information Block
// (FibRgFcLcb97).
const (
	fibStshf          = 1  // styles
	fibPlcffndRef     = 2  // footnote references
	fibPlcffndTxt     = 3  // footnote texts
	fibPlcfandTxt     = 5  // comment texts
	fibPlcfSed        = 6  // sections
	fibPlcfHdd        = 11 // headers and footers
	fibPlcfBteChpx    = 12 // bin table of character properties
	fibPlcfBtePapx    = 13 // bin table of paragraph properties
	fibSttbfFfn       = 15 // fonts
	fibDop            = 31 // document settings
	fibClx            = 33 // piece table
	fibPlcSpaMom      = 40 // shape anchors
	fibPlcfendRef     = 46 // endnote references
	fibPlcfendTxt     = 47 // endnote texts
	fibDggInfo        = 50 // drawings
	fibPlcftxbxTxt    = 56 // text boxes
	fibPlcfHdrtxbxTxt = 58 // text boxes in headers and footers
	fibPlfLst         = 73 // list definitions
	fibPlfLfo         = 74 // list format overrides
)

// fExtChar is the FIB flag of a file that has two bytes for each character.
const fExtChar = 0x1000

// The stories (document parts), in the order in which they follow one another in the text.
const (
	storyBody = iota
	storyFootnotes
	storyHeaders
	_
	storyComments
	storyEndnotes
	storyBoxes
	storyHeaderBoxes
	numStories
)

// docReader reads Word's binary format as specified in [MS-DOC], and that of Word 6 and 95. A CP is a character
// position in the text, and an FC is a byte offset in the WordDocument stream.
type docReader struct {
	*officeReader
	main, table, data core.Octets
	word6             bool        // Word 6 or 95
	fcLcb             core.Octets // the FIB's offset and size of each structure
	starts            [numStories + 1]int

	pieces      core.Ranges
	changes     []core.Octets // the CLX's property lists, which pieces refer to
	styles      []docStyle
	fonts       []docFont
	defaultFont int // font of the Normal style
	overrides   []*wordListOverride

	page                    int // code page of a Word 6 file
	word6List, word6Outline wordList

	marks   map[int]string                    // reference marks of notes, by CP
	anchors map[int]int                       // shape ids, by the CP of their anchor
	boxes   map[int][2]int                    // CP ranges of the text boxes not read yet, by shape id
	objects map[string]map[string]*mscfb.File // streams of embedded objects

	budget int // remaining work budget

	pages   codePageDecoder
	skipped skippedContent
}

// ParseDOC extracts the body of a Word file, then its notes, comments, headers and footers.
func ParseDOC(j *core.Job) (*pipeline.Parsed, error) {
	d := &docReader{
		officeReader: newOfficeReader(j),
		marks:        map[int]string{},
		anchors:      map[int]int{},
		boxes:        map[int][2]int{},
	}
	if err := d.open(); err != nil {
		return nil, err
	}
	d.readFonts()
	d.readStyles()
	d.readLists()
	d.findMarks()
	d.objects = storages(j.OLE, "objectpool/")
	body := &flow{b: j.NewBuilder()}
	for _, step := range []func(*flow) error{d.body, d.notes, d.headersAndFooters} {
		if err := step(body); err != nil {
			return nil, err
		}
	}
	if d.budget <= 0 {
		return nil, damagedDOC()
	}
	if d.skipped.pictures {
		d.warnOfScanBlips(d.data)
		d.warnOfScanBlips(d.main)
	}
	out := body.b.Done(core.TypeDOC)
	out.Metadata = summary(j.OLE)
	out.Title = cmp.Or(out.Metadata["title"], body.title.styled, body.title.heading)
	out.Warnings = slices.Concat(d.warnings, d.pages.warnings(), d.skipped.warnings(out.Text != ""))
	return out, nil
}

func damagedDOC() error {
	return core.Failf(core.ReasonMalformed, "the Word file is corrupt; open it in Word and save it again")
}

// open reads the streams, the File Information Block (FIB) and the piece table.
func (d *docReader) open() (err error) {
	const fEncrypted, fWhichTblStm = 0x100, 0x200
	c := d.job.OLE
	if d.main, err = c.Read("worddocument"); err != nil {
		return err
	}
	version, flags, lengths := d.main.U16(2), d.main.U16(10), d.main.From(0x4C)
	d.word6 = version <= 105
	switch {
	case d.main.U8(1) != 0xA5 && d.main.U8(1) != 0xA6 && d.main.U8(1) != 0x80 || version < 101:
		return damagedDOC()
	case flags&fEncrypted != 0:
		return core.PasswordNeeded()
	case d.word6:
		d.table, d.fcLcb, lengths = d.main, d.main.Part(0x58, 8*(fibClx+1)), d.main.From(0x34)
		if d.page = codePageOfLanguage(d.main.U16(6)); d.main.U16(0x14) == 0x100 {
			d.page = 10000
		}
		if flags&fExtChar != 0 {
			d.warn("this is an East Asian Word 6 or 95 file, so characters may be wrong; save it as .docx")
		}
	default:
		d.fcLcb = d.main.Part(0x9A, 8*d.main.U16(0x98))
		if d.table, err = c.Read(strconv.Itoa(flags/fWhichTblStm&1) + "table"); err != nil {
			return err
		}
	}
	if f := c.Streams["data"]; f != nil && f.Size > d.job.Limits.WholeBytes { // mostly pictures
		d.warn("the file's images are too large to scan; form fields and wide tables may be incomplete")
	} else if f != nil {
		if d.data, err = c.Read("data"); err != nil {
			return err
		}
	}
	for i := range numStories {
		d.starts[i+1] = d.starts[i] + max(lengths.I32(4*i), 0)
	}
	// Pieces, notes and text boxes may all refer to the same bytes, so the total work is limited.
	d.budget = 32*(len(d.main)+len(d.table)) + 1<<16
	return d.readPieces()
}

func (d *docReader) part(n int) core.Octets {
	return d.table.Part(d.fcLcb.I32(8*n), d.fcLcb.I32(8*n+4))
}

// readPieces reads the CLX, whose piece table (PlcPcd) maps ranges of CPs to offsets in the file.
func (d *docReader) readPieces() error {
	o := d.part(fibClx)
	if d.word6 && d.main.U16(10)&4 == 0 { // fComplex is not set, so the text is one piece
		end := d.starts[numStories]
		whole := append(
			core.Octets{0, 0, 0, 0, byte(end), byte(end >> 8), byte(end >> 16), byte(end >> 24), 0, 0},
			d.main.Part(0x18, 4)...)
		d.pieces = append(whole, 0, 0).Ranges(8)
		return nil
	}
	for ; o.U8(0) == 1 && len(d.changes) < 1<<15; o = o.From(3 + o.U16(1)) {
		d.changes = append(d.changes, o.Part(3, o.U16(1)))
	}
	if d.pieces = o.Part(5, o.I32(1)).Ranges(8); o.U8(0) != 2 || d.pieces.N == 0 {
		return damagedDOC()
	}
	return nil
}

// findMarks records the CPs of note references and text box anchors.
func (d *docReader) findMarks() {
	for part, format := range map[int]int{fibPlcffndRef: 0, fibPlcfendRef: nfcLowerRoman} {
		marks := d.part(part).Ranges(2)
		for i := range min(marks.N, d.job.Limits.Blocks) {
			d.marks[marks.Start(i)] = "[" + wordNumber(i+1, format) + "]"
		}
	}
	anchors := d.part(fibPlcSpaMom).Ranges(26)
	for i := range anchors.N {
		d.anchors[anchors.Start(i)] = anchors.Record(i).I32(0)
	}
	d.eachBox(fibPlcftxbxTxt, storyBoxes, func(shape, from, to int) { d.boxes[shape] = [2]int{from, to} })
}

// eachBox visits the text boxes that are in use. The last entry of the list is always a placeholder.
func (d *docReader) eachBox(part, story int, visit func(shape, from, to int)) {
	boxes, base := d.part(part).Ranges(22), d.starts[story]
	for i := range boxes.N - 1 {
		if box := boxes.Record(i); box.U16(8) == 0 {
			visit(box.I32(14), base+boxes.Start(i), min(base+boxes.Start(i+1), d.starts[story+1]))
		}
	}
}

// body reads the main text, and then the text boxes without an anchor of their own, such as those in groups.
func (d *docReader) body(f *flow) (err error) {
	if err = d.story(f, "", 0, d.starts[1]); err != nil {
		return err
	}
	if d.word6 {
		return d.wholeStory(f.b, storyBoxes)
	}
	d.eachBox(fibPlcftxbxTxt, storyBoxes, func(shape, from, to int) {
		if _, unread := d.boxes[shape]; unread && err == nil {
			err = d.story(&flow{b: f.b, aside: true}, "", from, to)
		}
	})
	return err
}

func (d *docReader) wholeStory(b *core.Builder, story int) error {
	return d.story(&flow{b: b, aside: true}, "", d.starts[story], d.starts[story+1])
}

func (d *docReader) notes(f *flow) error {
	for _, kind := range []struct{ story, texts, marks int }{
		{storyFootnotes, fibPlcffndTxt, fibPlcffndRef}, {storyEndnotes, fibPlcfendTxt, fibPlcfendRef}, {storyComments, fibPlcfandTxt, -1},
	} {
		texts, marks, base := d.part(kind.texts).Ranges(0), d.part(kind.marks).Ranges(2), d.starts[kind.story]
		if texts.N < 2 {
			if err := d.wholeStory(f.b, kind.story); err != nil {
				return err
			}
		}
		for i := range texts.N - 1 {
			note, mark := &flow{b: f.b, aside: true}, d.marks[marks.Start(i)]
			if kind.story == storyComments {
				note.intro, mark = officeCommentLabel("Comment", ""), ""
			}
			if err := d.story(
				note,
				mark,
				base+texts.Start(i),
				min(base+texts.Start(i+1), d.starts[kind.story+1]),
			); err != nil {
				return err
			}
		}
	}
	return nil
}

// headersAndFooters reads headers, footers and WordArt, which is mostly used for watermarks.
func (d *docReader) headersAndFooters(f *flow) (err error) {
	b := d.job.NewBuilder()
	read := func(_, from, to int) {
		if err == nil {
			err = d.story(&flow{b: b, aside: true}, "", from, to)
		}
	}
	if d.word6 {
		read(0, d.starts[storyHeaders], d.starts[storyHeaders+1])
		read(0, d.starts[storyHeaderBoxes], d.starts[numStories])
	} else {
		// PlcfHdd has six note separators, and then six stories for each section: even and odd header, even and
		// odd footer, and the first page's header and footer.
		even, first := d.part(fibDop).U8(0)&1 != 0, d.hasTitlePage()
		texts, base := d.part(fibPlcfHdd).Ranges(0), d.starts[storyHeaders]
		for i := 6; i < texts.N; i++ {
			if [6]bool{even, true, even, true, first, first}[i%6] {
				read(0, base+texts.Start(i), min(base+texts.Start(i+1), d.starts[storyHeaders+1]))
			}
		}
		d.eachBox(fibPlcfHdrtxbxTxt, storyHeaderBoxes, read)
	}
	drawings := d.part(fibDggInfo)
	for at := 0; at < len(drawings); at += 9 + len(artRecordAt(drawings, at).body) { // one byte separates the drawings
		artRecordAt(drawings, at).below(16, func(r artRecord) {
			if r.kind == artSpContainer && err == nil {
				err = b.Paragraph(r.wordArt())
			}
		})
	}
	if err != nil {
		return err
	}
	return d.addMargin(f.b, b)
}

func (d *docReader) hasTitlePage() bool {
	sections := d.part(fibPlcfSed).Ranges(12)
	for i := range sections.N {
		o := d.main.From(sections.Record(i).I32(2))
		for code, value := range d.properties(o.Part(2, o.U16(0))) {
			if code == sprmSFTitlePage && value.U8(0) != 0 {
				return true
			}
		}
	}
	return false
}
