package office

import (
	"bytes"
	"compress/zlib"
	"io"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// Record types, named as in the RecordType enumeration of [MS-PPT].
const (
	rtDocument                    = 1000
	rtSlide                       = 1006
	rtSlideAtom                   = 1007
	rtNotes                       = 1008
	rtEnvironment                 = 1010
	rtSlidePersistAtom            = 1011
	rtSlideShowSlideInfoAtom      = 1017
	rtExternalObjectList          = 1033
	rtDrawing                     = 1036
	rtList                        = 2000
	rtFontCollection              = 2005
	rtExternalObjectRefAtom       = 3009
	rtPlaceholderAtom             = 3011
	rtOutlineTextRefAtom          = 3998
	rtTextHeaderAtom              = 3999
	rtTextCharsAtom               = 4000
	rtStyleTextPropAtom           = 4001
	rtTextBytesAtom               = 4008
	rtStyleTextProp9Atom          = 4012
	rtOutlineTextPropsHeader9Atom = 4015
	rtCString                     = 4026
	rtHeadersFooters              = 4057
	rtHeadersFootersAtom          = 4058
	rtSlideListWithText           = 4080
	rtUserEditAtom                = 4085
	rtExternalOleObjectAtom       = 4035
	rtProgTags                    = 5000
	rtBinaryTagDataBlob           = 5003
	rtPersistDirectoryAtom        = 6002
	rtComment10                   = 12000
	artDgContainer                = 0xF002
)

// pptReader reads PowerPoint's binary format, as [MS-PPT] describes it.
type pptReader struct {
	*officeReader
	b              *core.Builder
	stream         core.Octets
	persistOffsets map[int]int // stream offsets of the current objects, by persist id
	document       artRecord
	fonts          []glyphs
	numbers        map[[2]int]core.Octets // numbering of the texts in slide lists, by slide id and index
	objects        map[int]int            // persist ids of embedded objects, by their exObjId

	title   string
	budget  int // remaining read budget, because all slides may refer to the same bytes
	skipped skippedContent
}

// pptPage is a slide, master or notes page, with the texts that the outline view shows.
type pptPage struct {
	id, object int
	texts      []pptText
}

// ParsePPT extracts the slides in the order of the show, each followed by its notes. A slide is a page.
func ParsePPT(j *core.Job) (*pipeline.Parsed, error) {
	p := &pptReader{officeReader: newOfficeReader(j), b: j.NewBuilder(), persistOffsets: map[int]int{}}
	if err := p.open(); err != nil {
		return nil, err
	}
	p.readShared()
	const slides, masters, notes = 0, 1, 2
	others := map[int]pptPage{}
	for _, page := range slices.Concat(p.pages(masters), p.pages(notes)) {
		others[page.id] = page
	}
	for _, page := range p.pages(slides) {
		if err := p.slide(page, others); err != nil {
			return nil, err
		}
	}
	if p.skipped.pictures {
		pictures, _ := j.OLE.Read("pictures") // the text does not depend on this stream
		p.warnOfScanBlips(pictures)
	}

	p.warnOfHiddenSlides()
	out := p.b.Done(core.TypePPT)
	out.Metadata = summary(j.OLE)
	out.Title = p.title
	out.Warnings = slices.Concat(p.warnings, p.skipped.warnings(out.Text != ""))
	// PowerPoint writes these titles by default.
	if t := out.Metadata["title"]; t != "" && !strings.Contains(t, "PowerPoint") && t != "Slide 1" &&
		t != "No Slide Title" {
		out.Title = t
	}
	return out, nil
}

// open finds the current version of each object. A save appends what changed, so the file also
// holds slides that were deleted or rewritten.
func (p *pptReader) open() (err error) {
	c, prefix := p.job.OLE, ""
	if c.Has("pp97_dualstorage/powerpoint document") {
		prefix = "pp97_dualstorage/"
	} else if c.Has("persistentstorage directory") || c.Has("header") && c.Has("text_content") {
		return core.Failf(core.ReasonUnsupported, "PowerPoint 95 presentations are not supported; save it as .pptx")
	}
	if p.stream, err = c.Read(prefix + "powerpoint document"); err != nil {
		return err
	}
	p.budget = 16*len(p.stream) + 1<<16
	at := p.lastEdit(prefix)
	last := artRecordAt(p.stream, at)
	if last.kind == rtUserEditAtom && last.body.I32(28) != 0 || c.Has("encryptedsummary") {
		return core.PasswordNeeded()
	}
	for edit := last; edit.kind == rtUserEditAtom && p.budget > 0; edit = artRecordAt(p.stream, at) {
		p.readDirectory(artRecordAt(p.stream, edit.body.I32(12)))
		before := edit.body.I32(8)
		if before == 0 || before >= at {
			break
		}
		at = before
	}
	if p.document = p.object(last.body.I32(16)); p.document.kind != rtDocument {
		return damagedPPT()
	}
	return nil
}

func damagedPPT() error {
	return core.Failf(core.ReasonMalformed, "the presentation is corrupt; open it in PowerPoint and save it again")
}

// lastEdit returns the offset of the last UserEditAtom. It scans the stream if the Current User stream does not
// point to one.
func (p *pptReader) lastEdit(prefix string) int {
	if user, err := p.job.OLE.Read(prefix + "current user"); err == nil {
		if at := core.Octets(user).I32(16); artRecordAt(p.stream, at).kind == rtUserEditAtom {
			return at
		}
	}
	last, at := 0, 0
	for r := range (artRecord{body: p.stream}).children() {
		if r.kind == rtUserEditAtom {
			last = at
		}
		at += 8 + len(r.body)
	}
	return last
}

func (p *pptReader) readDirectory(r artRecord) {
	p.budget -= len(r.body)
	for o := r.body; r.kind == rtPersistDirectoryAtom && len(o) >= 4; o = o.From(4 + 4*(o.U16(2)>>4)) {
		for i := range min(o.U16(2)>>4, len(o)/4-1) {
			number := o.I32(0)&0xFFFFF + i
			if _, newer := p.persistOffsets[number]; !newer {
				p.persistOffsets[number] = o.I32(4 + 4*i)
			}
		}
	}
}

func (p *pptReader) object(number int) artRecord {
	at, ok := p.persistOffsets[number]
	if !ok {
		return artRecord{}
	}
	r := artRecordAt(p.stream, at)
	p.budget -= len(r.body)
	p.skipped.cut = p.skipped.cut || len(r.body) != p.stream.I32(at+4)
	return r
}

// readShared reads the fonts, numbering and embedded objects that all slides share.
func (p *pptReader) readShared() {
	for font := range p.document.child(rtEnvironment, rtFontCollection).children() {
		if font.instance == len(p.fonts) {
			p.fonts = append(p.fonts, glyphsOfFont(core.CutAtNUL(font.body.Part(0, 64).Wide())))
		}
	}
	p.numbers, p.objects = map[[2]int]core.Octets{}, map[int]int{}
	var text [2]int
	eachTagRecord(p.document.child(rtList), func(r artRecord) {
		switch r.kind {
		case rtOutlineTextPropsHeader9Atom:
			text = [2]int{r.body.I32(0), r.instance}
		case rtStyleTextProp9Atom:
			p.numbers[text] = r.body
		}
	})
	p.document.child(rtExternalObjectList).below(2, func(r artRecord) {
		if r.kind == rtExternalOleObjectAtom && r.body.I32(4) == 0 { // embedded, not linked or a control
			p.objects[r.body.I32(8)] = r.body.I32(16)
		}
	})
}

// eachTagRecord visits the records in programmable tags, where later versions store what PowerPoint 97 does not
// know.
func eachTagRecord(holder artRecord, visit func(artRecord)) {
	for tag := range holder.child(rtProgTags).children() {
		tag.child(rtBinaryTagDataBlob).below(2, visit)
	}
}

func (p *pptReader) pages(which int) (pages []pptPage) {
	for list := range p.document.children() {
		if list.kind != rtSlideListWithText || list.instance != which {
			continue
		}
		for r := range list.children() {
			n := len(pages)
			switch {
			case n > p.job.Limits.Pages: // enough to exceed the limit later
				return pages
			case r.kind == rtSlidePersistAtom:
				pages = append(pages, pptPage{id: r.body.I32(12), object: r.body.I32(0)})
			case n > 0 && r.kind == rtTextHeaderAtom:
				page := &pages[n-1]
				p.budget -= 64
				if p.budget > 0 {
					page.texts = append(page.texts, pptText{
						role:    r.body.I32(0),
						numbers: p.numbers[[2]int{page.id, len(page.texts)}],
					})
				}
			case n > 0 && len(pages[n-1].texts) > 0:
				pages[n-1].texts[len(pages[n-1].texts)-1].take(r)
			}
		}
	}
	return pages
}

func (p *pptReader) slide(page pptPage, others map[int]pptPage) error {
	if err := p.b.NextPage(); err != nil {
		return err
	}
	slide := p.object(page.object)
	p.skipped.cut = p.skipped.cut || slide.kind != rtSlide

	const fHidden = 4
	if slide.child(rtSlideShowSlideInfoAtom).body.U8(10)&fHidden != 0 {
		p.hiddenSlides = append(p.hiddenSlides, p.b.Page)
	}

	if err := (&pptShapeWalk{pptReader: p, texts: page.texts}).read(slide); err != nil {
		return err
	}
	atom := slide.child(rtSlideAtom).body
	if master, ok := others[atom.I32(12)]; ok && atom.U8(20)&1 != 0 { // the slide shows the master's shapes
		delete(others, master.id)
		if err := (&pptShapeWalk{pptReader: p, master: true}).read(p.object(master.object)); err != nil {
			return err
		}
	}
	if err := p.footers(slide.child(rtHeadersFooters)); err != nil {
		return err
	}
	if p.b.Page == 1 {
		if err := p.sharedFooters(); err != nil {
			return err
		}
	}
	if notes, ok := others[atom.I32(16)]; ok && notes.id != 0 {
		if err := (&pptShapeWalk{pptReader: p, texts: notes.texts, notes: true}).read(
			p.object(notes.object),
		); err != nil {
			return err
		}
	}
	if p.budget <= 0 {
		return damagedPPT()
	}
	return p.comments(slide)
}

// footers adds the visible header and footer of r, unless they were added before.
func (p *pptReader) footers(r artRecord) error {
	const header, footer = 1, 2
	for _, which := range []int{header, footer} {
		if r.child(rtHeadersFootersAtom).body.U16(2)>>(3+which)&1 != 0 { // it is shown
			if err := p.addOnce(pptStringOf(r, which)); err != nil {
				return err
			}
		}
	}
	return nil
}

// sharedFooters adds the document-wide headers and footers of slides and handouts. It is called for the first
// slide.
func (p *pptReader) sharedFooters() error {
	for r := range p.document.children() {
		if r.kind == rtHeadersFooters {
			if err := p.footers(r); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *pptReader) addOnce(text string) error {
	if text = strings.TrimSpace(text); text == "" || !p.firstVisit("margin "+text) {
		return nil
	}
	return p.b.Paragraph(text)
}

func pptStringOf(holder artRecord, instance int) string {
	for r := range holder.children() {
		if r.kind == rtCString && r.instance == instance {
			return strings.ReplaceAll(r.body.Wide(), "\r", "\n")
		}
	}
	return ""
}

// embedded adds the text of an embedded object, which is a compound file and is usually compressed.
func (p *pptReader) embedded(id int) error {
	number, ok := p.objects[id]
	if !ok || !p.firstVisit("object "+strconv.Itoa(number)) {
		return nil
	}
	r := p.object(number)
	data := r.body
	if r.instance == 1 {
		z, err := zlib.NewReader(bytes.NewReader(r.body.From(4)))
		if err != nil {
			return p.addObject(p.b, nil, core.Failf(core.ReasonMalformed, "it is corrupt"))
		}
		// PowerPoint does not always terminate the zlib stream, so the error is ignored. Real damage shows when
		// the compound file is opened.
		data, _ = io.ReadAll(io.LimitReader(z, min(int64(r.body.I32(0)), p.job.Limits.ArchiveEntryBytes)))
		if err := p.job.CountEmbedded(int64(len(data))); err != nil {
			return err
		}
	}
	inner, err := parseObjectFile(p.job, data)
	return p.addObject(p.b, inner, err)
}

func (p *pptReader) comments(slide artRecord) (err error) {
	eachTagRecord(slide, func(r artRecord) {
		if r.kind == rtComment10 && err == nil && pptStringOf(r, 1) != "" {
			err = p.b.Paragraph(officeCommentLabel("Comment", pptStringOf(r, 0)) + " " + pptStringOf(r, 1))
		}
	})
	return err
}
