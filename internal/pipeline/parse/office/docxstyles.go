package office

import (
	"cmp"
	"encoding/xml"
	"strconv"
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// docxFormat holds the paragraph or style properties that affect the text. An empty field is inherited from the
// base style.
type docxFormat struct {
	name      string // of the style, in lower case
	basedOn   string
	outline   string
	list      string // numbering id; "0" removes inherited numbering
	listLevel string
	bold      string
	hidden    string
	position  string
	struck    string
	headed    bool // a table style that highlights the first row
}

func docxFormatOf(paragraph, run *core.XMLNode) docxFormat {
	state := func(n *core.XMLNode) string {
		if n == nil {
			return ""
		}
		return strconv.FormatBool(n.On())
	}
	return docxFormat{
		outline:   paragraph.At("outlineLvl").Val(),
		list:      paragraph.At("numPr", "numId").Val(),
		listLevel: paragraph.At("numPr", "ilvl").Val(),
		bold:      state(run.At("b")),
		hidden:    state(run.At("vanish")),
		position:  run.At("vertAlign").Val(),
		struck:    state(cmp.Or(struckBy(run.At("dstrike")), run.At("strike"))),
	}
}

// struckBy returns a property if it is switched on, or nil.
func struckBy(n *core.XMLNode) *core.XMLNode {
	if n.On() {
		return n
	}
	return nil
}

// headingLevel maps Word's 0..8 to heading levels; 9 is body text.
func (f docxFormat) headingLevel() int {
	if n := core.XMLInt(f.outline, -1); n >= 0 && n <= 8 {
		return min(n+1, 6)
	}
	return 0
}

// docxStyles are the styles by id. The entry without an id is based on the default paragraph style.
type docxStyles map[string]docxFormat

func (s docxStyles) read(w *core.XMLWalk, _ xml.StartElement) error {
	return w.Children(func(e xml.StartElement) error {
		if e.Name.Local != "style" || len(s) >= w.Job.Limits.Blocks {
			return nil
		}
		n, err := w.Tree(e)
		if err != nil {
			return err
		}
		f := docxFormatOf(n.At("pPr"), n.At("rPr"))
		f.name, f.basedOn = strings.ToLower(n.At("name").Val()), n.At("basedOn").Val()
		if len(f.name) > 255 {
			f.name = "" // longer than Word allows, and the name is scanned for every paragraph
		}
		if level := headingName(f.name); level > 0 {
			f.outline = strconv.Itoa(level - 1)
		}
		for _, part := range n.All("tblStylePr") {
			f.headed = f.headed ||
				part.Attribute("type") == "firstRow" && (part.At("rPr", "b").On() || docxShaded(part.At("tcPr")))
		}
		s[n.Attribute("styleId")] = f
		if n.Attribute("type") == "paragraph" && core.XMLTrue(n.Attribute("default")) {
			s[""] = docxFormat{basedOn: n.Attribute("styleId")}
		}
		return nil
	})
}

// ofParagraph returns the style id of a paragraph with the given properties, which may be nil.
func (s docxStyles) ofParagraph(props *core.XMLNode) string {
	return cmp.Or(props.At("pStyle").Val(), s[""].basedOn)
}

// paragraphFormat resolves the properties of a paragraph. The default style only adds its numbering: as an outline
// level or as bold type, it would mark all of the text.
func (s docxStyles) paragraphFormat(props *core.XMLNode) docxFormat {
	f := s.resolve(docxFormatOf(props, nil), props.At("pStyle").Val())
	if props.At("pStyle") == nil {
		numbered := s.resolve(f, s.ofParagraph(props))
		f.list, f.listLevel = numbered.list, numbered.listLevel
	}
	return f
}

// resolve fills the unset fields of f from a style and its ancestors. The hop limit ends cycles.
func (s docxStyles) resolve(f docxFormat, id string) docxFormat {
	for hop := 0; id != "" && hop < 16; hop++ {
		base, known := s[id]
		if level, ok := strings.CutPrefix(id, "Heading"); ok && !known { // Word has these built in
			base.outline = strconv.Itoa(core.XMLInt(level, 0) - 1)
		}
		f.name, f.outline = cmp.Or(f.name, base.name), cmp.Or(f.outline, base.outline)
		f.list, f.listLevel = cmp.Or(f.list, base.list), cmp.Or(f.listLevel, base.listLevel)
		f.bold, f.hidden = cmp.Or(f.bold, base.bold), cmp.Or(f.hidden, base.hidden)
		f.position, f.headed = cmp.Or(f.position, base.position), f.headed || base.headed
		f.struck = cmp.Or(f.struck, base.struck)
		id = base.basedOn
	}
	return f
}

// headingName returns the heading level of a built-in style name, or 0. Files store these names in English,
// whatever the language of Word.
func headingName(name string) int {
	if name == "title" {
		return 1
	}
	rest, ok := strings.CutPrefix(name, "heading ")
	if !ok {
		return 0
	}
	n, err := strconv.Atoi(rest)
	if err != nil || n < 1 || n > 9 {
		return 0
	}
	return min(n, 6)
}
