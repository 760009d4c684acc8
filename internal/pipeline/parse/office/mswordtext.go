package office

import (
	"cmp"
	"strconv"
	"strings"
	"unicode/utf16"

	"golang.org/x/text/encoding/charmap"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// Control characters in Word's text.
const (
	docPicture     = 1
	docNoteMark    = 2
	docCellEnd     = 7
	docShape       = 8
	docLineEnd     = 11
	docPageEnd     = 12
	docParaEnd     = 13
	docColumnEnd   = 14
	docFieldStart  = 19
	docFieldResult = 20
	docFieldEnd    = 21
	docHardHyphen  = 30
)

// docStory is the state of a walk over one text: the body, a note, a header, a text box.
type docStory struct {
	*docReader
	flow             *flow
	mark             string // reference mark, if the story is a note
	text             core.Line
	emphasis         boldCount
	raw              []byte // Word 6 text that is not decoded yet
	highSurrogate    rune   // pending high surrogate
	fields           []*docField
	openInstructions int // number of open fields whose instruction is being read

	run        docRun
	changes    core.Octets // properties of the current piece
	at, offset int         // CP and FC of the current character
	width      int
}

type docField struct {
	code          strings.Builder
	form          formField
	url           string // that the result links to
	result, shown bool
}

// story reads the text between two CPs.
func (d *docReader) story(f *flow, mark string, from, to int) error {
	s := &docStory{docReader: d, flow: f, mark: mark, at: from}
	for s.at < to {
		i := d.pieces.Find(s.at)
		if i < 0 {
			d.skipped.cut = true
			break
		}
		if err := s.piece(i, min(to, d.pieces.Start(i+1))); err != nil {
			return err
		}
	}
	d.skipped.cut = d.skipped.cut || s.openInstructions > 0
	if err := f.paragraph(flowPara{text: s.text.String()}); err != nil {
		return err
	}
	return f.end()
}

func (s *docStory) piece(i, to int) error {
	const fCompressed = 1 << 30
	piece := s.pieces.Record(i)
	s.offset, s.width, s.changes = piece.I32(2), 2, s.pieceProperties(piece)
	if s.word6 && s.main.U16(10)&fExtChar == 0 {
		s.width = 1
	} else if s.offset&fCompressed != 0 {
		s.offset, s.width = s.offset&^fCompressed/2, 1
	}
	s.offset += (s.at - s.pieces.Start(i)) * s.width
	defer s.flush()
	for runEnd := 0; s.at < to; s.at, s.offset = s.at+1, s.offset+s.width {
		s.budget--
		if s.budget <= 0 {
			return damagedDOC()
		}
		if s.offset < 0 || s.offset+s.width > len(s.main) {
			s.skipped.cut, s.at = true, to
			break
		}
		if s.offset >= runEnd {
			var own core.Octets
			own, runEnd = s.formatAt(fibPlcfBteChpx, s.offset)
			if run := s.runOf(own, s.changes); run != s.run {
				s.flush()
				s.run = run
			}
		}
		if err := s.character(rune(s.main.Part(s.offset, s.width).U16(0))); err != nil {
			return err
		}
	}
	return nil
}

func (s *docStory) character(c rune) error {
	if s.text.Len() > s.job.Limits.TextBytes {
		return core.TextTooLarge(s.job.Limits)
	}
	if s.at&0xFFFF == 0 {
		if err := s.job.CheckContext(); err != nil {
			return err
		}
	}
	if c < ' ' && c != '\t' {
		s.flush()
		return s.control(c)
	}
	switch glyphs := s.font(s.run.font).glyphs; {
	case s.run.symbol != 0 && c == '(':
		s.write(string(s.run.symbol))
	case isGlyphCode(c) || glyphs != glyphsLetters && s.openInstructions == 0:
		s.write(string(glyphs.show(c)))
	case s.word6 && c > 0xFF && c < 0x3000: // a Western character in an East Asian file
		s.flush()
		s.write(string(charmap.Windows1252.DecodeByte(byte(c))))
	case s.word6: // one byte, or the two of an East Asian code page
		if c >= 0x3000 {
			s.raw = append(s.raw, byte(c>>8))
		}
		s.raw = append(s.raw, byte(c))
	case s.width == 1:
		s.write(string(charmap.Windows1252.DecodeByte(byte(c))))
	case c >= 0xD800 && c < 0xDC00:
		s.highSurrogate = c
	case utf16.IsSurrogate(c):
		s.write(string(utf16.DecodeRune(s.highSurrogate, c)))
	default:
		s.write(string(c))
	}
	return nil
}

func (s *docStory) flush() {
	if len(s.raw) > 0 {
		page := cmp.Or(s.font(s.run.font).page, s.page)
		s.pages.guessed(page, s.raw)
		s.write(s.pages.decode(page, s.raw))
		s.raw = s.raw[:0]
	}
}

func (s *docStory) write(text string) {
	switch {
	case s.run.deleted:
		s.skipped.deleted = true
	case s.openInstructions > 0:
		if f := s.fields[len(s.fields)-1]; !f.result && f.code.Len() < maxFieldCode {
			f.code.WriteString(text)
		}
	case s.run.hidden:
		s.skipped.hidden = s.skipped.hidden || strings.ContainsFunc(text, isWordRune)
	default:
		s.emphasis.count(text, s.run.bold)
		url := ""
		if n := len(s.fields); n > 0 {
			s.fields[n-1].shown = true
			url = s.fields[n-1].url
		}
		s.text.AddLinked(text, s.run.style, url)
	}
}

func (s *docStory) control(c rune) error {
	switch c {
	case docParaEnd, docCellEnd, docPageEnd:
		return s.endParagraph(c)
	case docLineEnd, docColumnEnd:
		s.write("\n")
	case docHardHyphen:
		s.write("-")
	case docNoteMark:
		s.write(cmp.Or(s.mark, s.marks[s.at]))
	case docPicture:
		s.picture()
	case docShape:
		return s.shape()
	case docFieldStart, docFieldResult, docFieldEnd:
		return s.field(c)
	}
	return nil
}

// picture handles a picture character. It may refer to WordArt or, within a field instruction, to the data of a
// form field (FFData).
func (s *docStory) picture() {
	o := s.data.From(s.run.picLocation)
	o = o.Part(0, min(o.I32(0), 1<<14)).From(o.U16(4))
	if n := len(s.fields); n > 0 && !s.fields[n-1].result {
		if f := s.fields[n-1]; !s.word6 && strings.Contains(f.code.String(), "FORM") {
			f.form, s.budget = docForm(o), s.budget-len(o)
		}
		return
	}
	s.skipped.pictures = true
	if shape := artRecordAt(o, 0); shape.kind == artSpContainer {
		s.budget -= len(shape.body) / 8
		s.write(shape.wordArt())
	}
}

func docForm(o core.Octets) formField {
	form := formField{chosen: o.U16(4) >> 2 & 31}
	o = o.From(14 + 2*o.U16(10)) // after the name
	form.preset, o = o.U16(0), o.From(2)
	for range 5 { // format, help text, status text, entry macro and exit macro
		o = o.From(4 + 2*o.U16(0))
	}
	count := min(o.U16(2), formUnset)
	for o = o.From(6); len(form.choices) < count; {
		var choice string
		choice, o = o.Counted()
		form.choices = append(form.choices, choice)
	}
	return form
}

func (s *docStory) shape() error {
	s.skipped.pictures = true
	shape, anchored := s.anchors[s.at]
	box, ok := s.boxes[shape]
	if !anchored || !ok || s.flow.aside {
		return nil
	}
	delete(s.boxes, shape)
	if s.run.deleted {
		return nil
	}
	return s.story(s.flow.box(), "", box[0], box[1])
}

func (s *docStory) field(c rune) error {
	n := len(s.fields)
	if c == docFieldStart {
		if n >= 100*s.job.Limits.Depth {
			return core.TooDeep(s.job.Limits)
		}
		s.fields, s.openInstructions = append(s.fields, &docField{}), s.openInstructions+1
		return nil
	}
	if n == 0 {
		return nil
	}
	f := s.fields[n-1]
	if !f.result {
		f.result, s.openInstructions = true, s.openInstructions-1
		f.url = fieldURL(f.code.String())
		if !s.run.deleted && strings.HasPrefix(strings.TrimSpace(f.code.String()), "EMBED") {
			if err := s.object(); err != nil {
				return err
			}
		}
	}
	if c == docFieldEnd {
		if s.fields = s.fields[:n-1]; n > 1 && f.shown {
			s.fields[n-2].shown = true
		}
		if text := renderField(f.code.String(), f.form); !f.shown && text != "" {
			s.write(text)
		}
	}
	return nil
}

// object reads the embedded object of an EMBED field. The field separator's properties hold its id.
func (s *docStory) object() error {
	name := "_" + strconv.Itoa(s.run.picLocation)
	if !s.firstVisit(name) {
		return nil
	}
	p, err := parseObject(s.job, s.objects[name])
	return s.addObject(s.flow.box().b, p, err)
}

func (s *docStory) endParagraph(c rune) error {
	own, end := s.formatAt(fibPlcfBtePapx, s.offset)
	if c == docPageEnd && (end != s.offset+s.width || s.text.Len() == 0) { // otherwise it is a section break
		s.write("\n")
		return nil
	}
	p := s.paraOf(own, s.changes)
	if p.rowEnd && (c == docCellEnd || p.depth > 1) {
		return s.flow.endRow(p.depth, p.row)
	}
	cellEnd := c == docCellEnd || p.cellEnd && p.depth > 1
	if !cellEnd && (s.run.deleted || s.openInstructions > 0 || p.dropCap || s.run.hidden && s.text.Len() == 0) {
		return nil // the text continues in the next paragraph
	}
	out := flowPara{
		text:     s.text.String(),
		links:    s.text.Links(),
		style:    p.style,
		level:    p.level,
		depth:    p.depth,
		emphasis: s.emphasis,
	}
	if !s.run.deleted {
		out.label = s.label(p)
	}
	s.text.Reset()
	s.emphasis = boldCount{}
	s.textBytes += len(out.text) + len(out.label) + 1
	if s.textBytes > s.job.Limits.TextBytes {
		return core.TextTooLarge(s.job.Limits)
	}
	if cellEnd {
		s.textBytes += flowCellCost
		return s.flow.endCell(out)
	}
	return s.flow.paragraph(out)
}
