package office

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/htmldoc"
	"granary.dev/granary/internal/pipeline/parse/textdoc"
)

// rtfReader is the state of a walk over an RTF document.
type rtfReader struct {
	*officeReader
	rtfScanner
	rtfState
	rtfTables
	outer []rtfState

	body      *rtfStory
	notes     [3]*core.Builder // footnotes, endnotes, comments
	margins   *core.Builder
	noted     [2]int           // numbers of footnotes and endnotes so far
	noteMark  string           // mark of the last note
	wrapped   *strings.Builder // the HTML or plain text that Outlook encapsulated in RTF
	commenter string
	wrapsHTML bool

	raw       []byte // text in the code page of the font
	fallback  int    // fallback characters that remain to be skipped after \u
	surrogate rune
	optional  bool // the next word follows \*
	pages     codePageDecoder
	skipped   skippedContent
}

// rtfState is the state that a group inherits, and that its closing brace restores.
type rtfState struct {
	story *rtfStory
	sink  *strings.Builder // if set, receives the text instead of the story
	table rtfTable         // the header table that is being read
	field *rtfField
	atEnd func() error // called at the end of this group; not inherited

	font, wideFont, language, fallbackLength int
	wide                                     bool // \dbch: double-byte characters, which have their own font
	bold, deleted, hidden, notWrapped        bool
	run                                      core.RunStyle
	para                                     rtfPara
}

// rtfPara holds paragraph properties. level is the outline level plus one.
type rtfPara struct {
	style, level, list, listLevel, depth int
	inTable                              bool
}

// rtfStory is a self-contained text: the body, a note, a header or a text box.
type rtfStory struct {
	*flow
	text     core.Line
	label    strings.Builder
	emphasis boldCount
	labelled bool
	rows     [2]flowRow // layouts of the outermost table and of one inside of it
	nested   int        // index of the layout that is being defined
	cell     flowCell
}

// ParseRTF extracts the body of an RTF document, then its notes and comments, then headers and footers.
func ParseRTF(j *core.Job) (*pipeline.Parsed, error) {
	r := &rtfReader{
		officeReader: newOfficeReader(j),
		rtfScanner:   rtfScanner{source: j, window: make([]byte, 64<<10)},
		rtfTables:    newRTFTables(),
		body:         &rtfStory{flow: &flow{b: j.NewBuilder()}},
		notes:        [3]*core.Builder{j.NewBuilder(), j.NewBuilder(), j.NewBuilder()},
		margins:      j.NewBuilder(),
	}
	r.rtfState = rtfState{story: r.body, font: -1, wideFont: -1, fallbackLength: 1}
	if err := r.walk(); err != nil {
		return nil, err
	}
	out, err := r.result()
	if err != nil {
		return nil, err
	}
	out.MediaType, out.Charset, out.Metadata = core.TypeRTF, "", r.meta
	out.Title = cmp.Or(r.meta["title"], r.body.title.styled, r.body.title.heading)
	out.Warnings = slices.Concat(out.Warnings, r.warnings, r.pages.warnings(), r.skipped.warnings(out.Text != ""))
	return out, nil
}

func (r *rtfReader) result() (*pipeline.Parsed, error) {
	if r.wrapped != nil {
		return r.unwrapped()
	}
	if err := r.endStory(); err != nil {
		return nil, err
	}
	for _, notes := range r.notes {
		if err := r.body.b.Include(contentOf(notes), 0); err != nil {
			return nil, err
		}
	}
	if err := r.addMargin(r.body.b, r.margins); err != nil {
		return nil, err
	}
	return r.body.b.Done(core.TypeRTF), nil
}

// unwrapped parses the email body that the RTF encapsulates. It keeps all HTML content, because an email has no
// site navigation.
func (r *rtfReader) unwrapped() (*pipeline.Parsed, error) {
	text := core.StripControl(r.wrapped.String())
	if !r.wrapsHTML {
		return textdoc.ParsePlain(r.job, core.Decoded{Text: text, Charset: core.CharsetUTF8})
	}
	b := r.job.NewBuilder()
	if _, err := htmldoc.Page(b, text, false); err != nil {
		return nil, err
	}
	return b.Done(core.TypeRTF), nil
}

func (r *rtfReader) walk() error {
	for r.more(1) && r.buf[0] != '{' {
		r.take()
	}
	for r.more(1) {
		c := r.take()
		if err := r.token(c); err != nil {
			return err
		}
		if r.textBytes > r.job.Limits.TextBytes {
			return core.TextTooLarge(r.job.Limits)
		}
		if len(r.outer) == 0 {
			if !r.hasMoreRTF() {
				break
			}
			r.outer = append(r.outer, r.rtfState)
		}
	}
	for len(r.outer) > 0 {
		r.skipped.cut = true
		if err := r.closeGroup(); err != nil {
			return err
		}
	}
	return r.err
}

func (r *rtfReader) token(c byte) error {
	switch c {
	case '{':
		if len(r.outer) >= r.job.Limits.Depth {
			return core.TooDeep(r.job.Limits)
		}
		r.flush()
		r.outer = append(r.outer, r.rtfState)
		r.atEnd, r.fallback = nil, 0
	case '}':
		return r.closeGroup()
	case '\\':
		return r.control(r.word())
	case '\r', '\n', 0:
	default:
		r.addByte(c)
	}
	return nil
}

func (r *rtfReader) closeGroup() error {
	r.flush()
	if r.atEnd != nil {
		if err := r.atEnd(); err != nil {
			return err
		}
	}
	last := len(r.outer) - 1
	if last > 0 { // the last paragraph may lack its mark, and needs its properties
		r.rtfState = r.outer[last]
	}
	r.outer, r.fallback, r.optional = r.outer[:last], 0, false
	if last == 0 {
		r.story, r.sink, r.table, r.atEnd = r.body, nil, rtfNoTable, nil
	}
	return nil
}

func (r *rtfReader) addByte(c byte) {
	if r.fallback > 0 {
		r.fallback--
		return
	}
	r.raw = append(r.raw, c)
	r.textBytes++
}

// flush decodes and writes the pending bytes. It must be called before the font changes.
func (r *rtfReader) flush() {
	if len(r.raw) == 0 {
		return
	}
	raw, font := r.raw, r.currentFont()
	r.raw, r.textBytes = r.raw[:0], r.textBytes-len(raw)
	if font.glyphs == glyphsLetters || r.table != rtfNoTable || r.wrapped != nil || r.inFieldCode() {
		r.write(r.pages.decode(r.codePageOf(font, raw), raw))
		return
	}
	for _, c := range raw {
		r.write(string(font.glyphs.show(rune(c))))
	}
}

func (r *rtfReader) currentFont() rtfFont {
	if f, ok := r.fonts[r.wideFont]; ok && r.wide && f.page != codePageWestern {
		return f
	}
	if r.font < 0 {
		return r.fonts[r.defaultFont]
	}
	return r.fonts[r.font]
}

// codePageOf chooses the code page for raw. Simple RTF generators declare every font as Western, but write UTF-8 or
// the document's code page. The latter shows as a run of non-ASCII bytes that no Western language has.
func (r *rtfReader) codePageOf(font rtfFont, raw []byte) int {
	page, run := cmp.Or(font.page, r.page), highRun(raw)
	switch {
	case run == 0:
	case r.table != rtfNoTable || r.wrapped != nil && r.sink != nil:
		page = r.page
	case page != codePageWestern && page != 0:
	case utf8.Valid(raw):
		page = 65001
	case r.page != 0 && run > 2:
		page = r.page
	case page == 0:
		page = codePageOfLanguage(cmp.Or(r.language, r.defaultLanguage))
		r.pages.guessed(page, raw)
	}
	return cmp.Or(page, codePageWestern)
}

// unicode writes the character of a \u control word, which may be half of a surrogate pair.
func (r *rtfReader) unicode(n int) {
	c := rune(n)
	if n < 0 {
		c = rune(uint16(n))
	}
	r.fallback = r.fallbackLength
	switch {
	case c >= 0xD800 && c < 0xDC00:
		r.surrogate = c
		return
	case utf16.IsSurrogate(c):
		c = utf16.DecodeRune(r.surrogate, c)
	case r.table == rtfNoTable:
		c = r.currentFont().glyphs.show(c)
	}
	r.surrogate = 0
	r.write(string(c))
}

// write writes text to the destination of the current group.
func (r *rtfReader) write(text string) {
	to := r.sink
	switch {
	case r.wrapped != nil && r.notWrapped:
		return
	case r.table == rtfFonts && to == nil:
		r.fontName(text)
	case to != nil || r.table != rtfNoTable:
	case r.wrapped != nil:
		to = r.wrapped
	case r.deleted:
		r.skipped.deleted = true
	case r.hidden:
		r.skipped.hidden = r.skipped.hidden || strings.ContainsFunc(text, isWordRune)
	default:
		r.story.text.AddLinked(text, r.run, r.field.url())
		r.textBytes += len(text)
		r.story.emphasis.count(text, r.bold)
		if r.field != nil && text != "" {
			r.field.shown = true
		}
	}
	if to != nil {
		to.WriteString(text)
		r.textBytes += len(text)
	}
}

// takeParagraph returns the current paragraph, and starts a new one.
func (r *rtfReader) takeParagraph() flowPara {
	s, own := r.story, r.para
	style := r.styleOf(own.style)
	p := flowPara{
		text:     s.text.String(),
		links:    s.text.Links(),
		label:    s.label.String(),
		style:    style.name,
		depth:    max(own.depth, 0),
		emphasis: s.emphasis,
	}
	if level := cmp.Or(own.level, style.level); level > 0 && level <= wordListLevels {
		p.level = min(level, 6)
	}
	if own.inTable {
		p.depth = max(p.depth, 1)
	}
	if counted := r.uses[own.list].next(own.listLevel); !s.labelled {
		p.label = counted
		r.textBytes += len(counted)
	} else if strings.TrimSpace(p.label) == "o" && !strings.ContainsFunc(counted, isWordRune) {
		p.label = "•" // Word's hollow bullet is a letter
	}
	s.text.Reset()
	s.label.Reset()
	s.labelled, s.emphasis = false, boldCount{}
	return p
}

func (r *rtfReader) endStory() error {
	if r.story.text.Len() > 0 {
		if err := r.story.paragraph(r.takeParagraph()); err != nil {
			return err
		}
	}
	return r.story.end()
}
