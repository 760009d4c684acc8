package office

import (
	"bytes"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

type rtfField struct {
	code   strings.Builder
	target string // cache of url
	form   formField
	shown  bool // its result has text
}

// url returns the address that the field's result links to, or "". It accepts nil.
func (f *rtfField) url() string {
	if f == nil {
		return ""
	}
	if !f.shown {
		f.target = fieldURL(f.code.String())
	}
	return f.target
}

func (r *rtfReader) inFieldCode() bool { return r.field != nil && r.sink == &r.field.code }

// control handles a control word. An unknown word is ignored, but after \* its whole group is skipped.
func (r *rtfReader) control(w rtfWord) error {
	switch w.name {
	case "'":
		if w.numbered {
			r.addByte(byte(w.n))
		}
		return nil
	case `\`, "{", "}":
		r.addByte(w.name[0])
		return nil
	}
	r.flush()
	optional := r.optional
	r.optional, r.fallback = w.name == "*", 0
	if text := rtfCharacter(w.name); text != "" {
		r.write(text)
		return nil
	}
	switch {
	case w.name == "objdata":
		return r.object()
	case r.optional, r.table != rtfNoTable && r.tableWord(w), r.header(w), r.destination(w.name), r.fieldWord(w):
	case optional && w.name != "cs":
		r.skipGroup()
	case r.characterWord(w), r.paragraphWord(w), r.rowWord(w):
	default:
		return r.mark(w.name)
	}
	return nil
}

func rtfCharacter(name string) string {
	switch name {
	case "tab", "pmartabql", "pmartabqc", "pmartabqr", "pindtabql", "pindtabqc", "pindtabqr":
		return "\t"
	case "line", "page", "column":
		return "\n"
	case "~", "emspace", "enspace", "qmspace":
		return " "
	case "_":
		return "-"
	case "emdash":
		return "—"
	case "endash":
		return "–"
	case "bullet":
		return "•"
	case "lquote":
		return "‘"
	case "rquote":
		return "’"
	case "ldblquote":
		return "“"
	case "rdblquote":
		return "”"
	case "zwnj":
		return "\u200C"
	case "zwj":
		return "\u200D"
	}
	return ""
}

// destination handles the control words that set a group's destination, and reports whether name is one.
func (r *rtfReader) destination(name string) bool {
	switch name {
	case "pict":
		r.skipped.pictures = true
		r.picture()
		r.skipGroup()
	case "colortbl", "nonshppict", "nonesttables", "shprslt", "mmathPict", "xe", "tc", "txe", "rxe", "pn",
		"template", "revtbl", "filetbl", "ftnsep", "ftnsepc", "ftncn", "aftnsep", "aftnsepc", "aftncn",
		"objclass", "objname", "bkmkstart", "bkmkend", "private", "generator":
		r.skipGroup()
	case "shpinst", "do", "shppict", "ud", "moMath", "moMathPara", "formfield": // marked with \*, but read
	case "upr": // the same text twice: in a code page, then in Unicode
		for r.more(1) && r.take() != '{' {
			continue
		}
		r.skipGroup()
		r.take()
	case "sp":
		r.shapeProperty()
	case "listtext", "pntext":
		r.story.label.Reset()
		r.sink, r.story.labelled = &r.story.label, true
	case "htmltag":
		if r.sink, r.notWrapped = r.wrapped, false; r.wrapped == nil {
			r.skipGroup()
		}
	case "footnote":
		r.openStory(&flow{b: r.notes[r.noteKind()], aside: true})
	case "annotation":
		r.openStory(&flow{b: r.notes[2], aside: true, intro: officeCommentLabel("Comment", r.commenter)})
	case "atnauthor":
		r.collect(func(s string) { r.commenter = s[:min(len(s), 128)] })
	case "header", "headerl", "headerr", "headerf", "footer", "footerl", "footerr", "footerf":
		r.openStory(&flow{b: r.margins, aside: true})
	case "shptxt", "dptxbxtext":
		r.openStory(r.story.box())
	default:
		return false
	}
	return true
}

// noteKind returns 1 at the mark or start of an endnote, and 0 for a footnote. It looks ahead, because \ftnalt
// comes after both.
func (r *rtfReader) noteKind() int {
	const ahead = 64
	r.more(ahead)
	next := r.buf[:min(len(r.buf), ahead)]
	if before, _, found := bytes.Cut(next, []byte(`\ftnalt`)); found && !bytes.Contains(before, []byte(`\chftn`)) {
		return 1
	}
	return 0
}

// shapeProperty reads a shape property if it is the text of WordArt, and skips it otherwise.
func (r *rtfReader) shapeProperty() {
	const wordArt = `{\sn gtextUNICODE}`
	r.more(len(wordArt))
	if !strings.HasPrefix(string(r.buf[:min(len(r.buf), len(wordArt))]), wordArt) {
		r.skipGroup()
		return
	}
	r.buf = r.buf[len(wordArt):]
	r.openStory(r.story.box())
}

func (r *rtfReader) openStory(f *flow) {
	if r.deleted || r.wrapped != nil || r.atEnd != nil {
		r.skipGroup()
		return
	}
	r.story, r.sink, r.field, r.para, r.hidden, r.atEnd = &rtfStory{flow: f}, nil, nil, rtfPara{}, false, r.endStory
}

// collect collects the text of the current group, and passes it to use at the group's end.
func (r *rtfReader) collect(use func(string)) {
	text := &strings.Builder{}
	r.sink, r.textBytes = text, r.textBytes+1
	r.atEnd = func() error {
		use(text.String())
		return nil
	}
}

func (r *rtfReader) fieldWord(w rtfWord) bool {
	f := r.field
	switch {
	case w.name == "field":
		r.openField()
	case f == nil:
		return false
	case w.name == "fldinst":
		r.sink = &f.code
	case w.name == "ffres":
		f.form.chosen = w.n
	case w.name == "ffdefres":
		f.form.preset = w.n
	case w.name == "ffl":
		r.collect(func(s string) { f.form.choices = append(f.form.choices, s) })
	default:
		return false
	}
	return true
}

func (r *rtfReader) openField() {
	f, outer := &rtfField{form: formField{chosen: formUnset}}, r.field
	if r.field = f; r.atEnd != nil { // not at the start of a group
		return
	}
	r.atEnd = func() error {
		if code := f.code.String(); !f.shown && r.wrapped == nil {
			r.write(renderField(code[:min(len(code), maxFieldCode)], f.form))
		}
		if outer != nil {
			outer.shown = outer.shown || f.shown
		}
		return nil
	}
}

func (r *rtfReader) characterWord(w rtfWord) bool {
	switch w.name {
	case "u":
		r.unicode(w.n)
	case "uc":
		r.fallbackLength = w.n
	case "f", "af":
		if r.wide {
			r.wideFont = w.n
		}
		if w.name == "f" {
			r.font = w.n
		}
	case "dbch", "loch", "hich", "rtlch", "ltrch":
		r.wide = w.name == "dbch"
	case "lang":
		r.language = w.n
	case "plain":
		r.font, r.wideFont, r.wide, r.bold, r.hidden, r.deleted = -1, -1, false, false, false, false
		r.run = core.RunStyle{}
	case "strike", "striked":
		r.run.Struck = w.on()
	case "super", "sub", "nosupersub":
		r.run.Raised, r.run.Lowered = w.name == "super", w.name == "sub"
	case "b":
		r.bold = w.on()
	case "v":
		r.hidden = w.on()
	case "deleted", "mvf":
		r.deleted = w.on()
	case "htmlrtf":
		r.notWrapped = w.on()
	case "chftn":
		if !slices.Contains(r.notes[:], r.story.b) {
			kind := r.noteKind()
			r.noted[kind]++
			r.noteMark = "[" + wordNumber(r.noted[kind], kind*nfcLowerRoman) + "]"
		}
		r.write(r.noteMark)
	default:
		return false
	}
	return true
}

func (r *rtfReader) paragraphWord(w rtfWord) bool {
	switch w.name {
	case "pard":
		r.para = rtfPara{}
	case "s":
		r.para.style = w.n
	case "outlinelevel":
		r.para.level = w.n + 1
	case "ls":
		r.para.list = w.n
	case "ilvl":
		r.para.listLevel = w.n
	case "intbl":
		r.para.inTable = true
	case "itap":
		r.para.depth = w.n
	default:
		return false
	}
	return true
}

func (r *rtfReader) rowWord(w rtfWord) bool {
	s := r.story
	row := &s.rows[s.nested]
	switch w.name {
	case "trowd":
		*row, s.cell = flowRow{}, flowCell{}
	case "trleft":
		row.left = w.n
	case "trhdr":
		row.head = w.on()
	case "clmrg":
		s.cell.mergedLeft = true
	case "clvmrg":
		s.cell.mergedUp = true
	case "cellx":
		if s.cell.right = w.n; len(row.cells) < core.MaxColumnSpan {
			row.cells = append(row.cells, s.cell)
		}
		s.cell = flowCell{}
	default:
		return false
	}
	return true
}

// mark handles the control words that end paragraphs, cells and rows.
func (r *rtfReader) mark(name string) error {
	s := r.story
	switch name {
	case "par", "\r", "\n", "sect", "cell", "nestcell", "row", "nestrow":
	default:
		return nil
	}
	if r.wrapped != nil || r.sink != nil || r.table != rtfNoTable {
		r.write("\n")
		return nil
	}
	if strings.HasSuffix(name, "row") {
		r.textBytes += flowCellCost
	}
	switch name {
	case "cell", "nestcell":
		p := r.takeParagraph()
		if p.depth = max(p.depth, 2); name == "cell" {
			p.depth = 1
		}
		r.textBytes += flowCellCost
		return s.endCell(p)
	case "row":
		return s.endRow(1, s.rows[0])
	case "nestrow":
		s.nested = 0
		return s.endRow(max(r.para.depth, 2), s.rows[1])
	}
	if r.deleted {
		return nil
	}
	p := r.takeParagraph()
	if len(s.tables) > 0 && len(s.tables[0].cells) > 0 {
		p.depth = max(p.depth, 1) // a row is open, whatever the paragraph says
	}
	return s.paragraph(p)
}
