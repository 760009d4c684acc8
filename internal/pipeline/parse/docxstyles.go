package parse

import (
	"encoding/xml"
	"strconv"
	"strings"
)

// docxFormat is what matters of the properties of a paragraph or style. What these leave open is
// empty, and comes from the style that they are based on.
type docxFormat struct {
	name      string // of the style, in lower case
	basedOn   string
	outline   string
	list      string // id of the numbering; "0" takes an inherited one away
	listLevel string
	bold      string
	hidden    string
	position  string
	headed    bool // a style of tables that sets the first row apart
}

func docxFormatOf(paragraph, run *xmlNode) docxFormat {
	state := func(n *xmlNode) string {
		if n == nil {
			return ""
		}
		return strconv.FormatBool(n.on())
	}
	return docxFormat{
		outline: paragraph.at("outlineLvl").val(),
		list:    paragraph.at("numPr", "numId").val(), listLevel: paragraph.at("numPr", "ilvl").val(),
		bold: state(run.at("b")), hidden: state(run.at("vanish")), position: run.at("vertAlign").val(),
	}
}

// headingLevel maps Word's 0..8 to heading levels; 9 is body text.
func (f docxFormat) headingLevel() int {
	if n := xmlInt(f.outline, -1); n >= 0 && n <= 8 {
		return min(n+1, 6)
	}
	return 0
}

// docxStyles are the styles by id.
type docxStyles map[string]docxFormat

func (s docxStyles) read(w *xmlWalk, _ xml.StartElement) error {
	return w.children(func(e xml.StartElement) error {
		if e.Name.Local != "style" || len(s) >= w.job.lim.Blocks {
			return nil
		}
		n, err := w.tree(e)
		if err != nil {
			return err
		}
		f := docxFormatOf(n.at("pPr"), n.at("rPr"))
		f.name, f.basedOn = strings.ToLower(n.at("name").val()), n.at("basedOn").val()
		if len(f.name) > 255 {
			f.name = "" // longer than Word allows, and looked at for every paragraph
		}
		if level := headingName(f.name); level > 0 {
			f.outline = strconv.Itoa(level - 1)
		}
		for _, part := range n.all("tblStylePr") {
			f.headed = f.headed || part.attr("type") == "firstRow" && (part.at("rPr", "b").on() || docxShaded(part.at("tcPr")))
		}
		s[n.attr("styleId")] = f
		return nil
	})
}

// resolve fills what f leaves open from a style and its ancestors; chains are short, and rings end.
func (s docxStyles) resolve(f docxFormat, id string) docxFormat {
	for hop := 0; id != "" && hop < 16; hop++ {
		base, known := s[id]
		if level, ok := strings.CutPrefix(id, "Heading"); ok && !known { // Word has these built in
			base.outline = strconv.Itoa(xmlInt(level, 0) - 1)
		}
		f.name, f.outline = firstOf(f.name, base.name), firstOf(f.outline, base.outline)
		f.list, f.listLevel = firstOf(f.list, base.list), firstOf(f.listLevel, base.listLevel)
		f.bold, f.hidden = firstOf(f.bold, base.bold), firstOf(f.hidden, base.hidden)
		f.position, f.headed = firstOf(f.position, base.position), f.headed || base.headed
		id = base.basedOn
	}
	return f
}

// headingName reads the level of a built-in style name; these names are the
// same in the files of every language version.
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
