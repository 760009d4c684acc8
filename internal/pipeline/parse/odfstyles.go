package parse

import (
	"encoding/xml"
	"strconv"
	"strings"
)

// odfStyle is what matters of a style. What it leaves open is empty, and comes from its parent.
type odfStyle struct {
	name    string // in lower case; automatic styles take that of their parent
	parent  string
	font    string
	list    string // name of the list style; odfNoList takes an inherited one away
	weight  string
	display string
	raised  bool
}

const odfNoList = " "

// odfStyles are the styles of a document, by family and name, and those of its lists.
type odfStyles struct {
	byName  map[string]odfStyle
	lists   map[string]*odfListStyle
	outline *odfListStyle // numbers the headings
}

type odfListStyle [listLevels]odfListLevel

type odfListLevel struct {
	format         string // as [listNumeral] takes it
	prefix, suffix string
	pattern        string // such as "%1%.%2%)"; if it is there, it stands for the rest
	shown          int    // how many levels the number has
	start          int
}

func (s *odfStyles) read(w *xmlWalk) error {
	const mostLists = 50_000
	return w.children(func(e xml.StartElement) error {
		n, err := w.tree(e)
		switch {
		case err != nil:
			return err
		case len(s.byName) > w.job.lim.Blocks || len(s.lists) > mostLists:
			return failf(ReasonTooLarge, "the file has too many styles; copy its text into a new file")
		case n.name() == "style":
			s.byName[n.attr("family")+" "+n.attr("name")] = odfStyleOf(n)
		case n.name() == "list-style":
			s.lists[n.attr("name")] = odfListStyleOf(n)
		case n.name() == "outline-style":
			s.outline = odfListStyleOf(n)
		}
		return nil
	})
}

func odfStyleOf(n *xmlNode) odfStyle {
	s := odfStyle{
		parent: n.attr("parent-style-name"), weight: n.at("text-properties").attr("font-weight"),
		display: firstOf(n.at("text-properties").attr("display"), n.at("table-properties").attr("display")),
	}
	s.font = strings.TrimRight(firstOf(n.at("text-properties").attr("font-name"), n.at("text-properties").attr("font-family")), "1")
	shift, _, _ := strings.Cut(n.at("text-properties").attr("text-position"), " ")
	s.raised = shift == "super" || xmlInt(strings.TrimSuffix(shift, "%"), 0) > 0
	name := firstOf(n.attr("display-name"), strings.ReplaceAll(n.attr("name"), "_20_", " "))
	if automatic := strings.TrimRight(name, "0123456789"); automatic != "P" && automatic != "MP" && len(name) < 256 {
		s.name = strings.ToLower(name)
	}
	for _, a := range n.Attr {
		if a.Name.Local == "list-style-name" {
			s.list = firstOf(a.Value, odfNoList)
		}
	}
	return s
}

func odfListStyleOf(n *xmlNode) *odfListStyle {
	var style odfListStyle
	for _, l := range n.children() {
		level := odfListLevel{
			format: "none", prefix: l.attr("num-prefix"), suffix: l.attr("num-suffix"), pattern: l.attr("num-list-format"),
			shown: xmlInt(l.attr("display-levels"), 1), start: xmlInt(l.attr("start-value"), 1),
		}
		switch format := l.attr("num-format"); {
		case l.name() != "list-level-style-number" && l.name() != "outline-level-style", len(level.prefix)+len(level.suffix)+len(level.pattern) > 255:
			level = odfListLevel{format: "bullet", start: 1}
		case format != "":
			level.format = listFormatOf(format)
		}
		style[odfLevelIndex(l.attr("level"))] = level
	}
	return &style
}

// odfLevelIndex reads a level that counts from 1.
func odfLevelIndex(value string) int { return min(max(xmlInt(value, 1), 1), listLevels) - 1 }

// resolve follows the parents of a style; chains are short, and rings end.
func (s *odfStyles) resolve(family, name string) (out odfStyle) {
	for hop := 0; name != "" && hop < 16; hop++ {
		base := s.byName[family+" "+name]
		if out.name == "" || officeBlockKind(base.name) != officeBlockKind("") && out.name != "title" {
			out.name = base.name
		}
		out, name = out.over(base), base.parent
	}
	return out
}

// over fills what s leaves open from the style that lies under it.
func (s odfStyle) over(base odfStyle) odfStyle {
	s.list, s.font, s.raised = firstOf(s.list, base.list), firstOf(s.font, base.font), s.raised || base.raised
	s.weight, s.display = firstOf(s.weight, base.weight), firstOf(s.display, base.display)
	return s
}

// next counts an item and gives its number, "" for a bullet. It may be told what to count on from.
func (s *odfListStyle) next(c *listCounter, at int, from string) string {
	if s == nil {
		return ""
	}
	c.step(at, func(l int) int { return s[l].start })
	c.value[at] = xmlInt(from, c.value[at])
	c.restartBelow(at)
	level := s[at]
	if level.format == "" || level.format == "bullet" {
		return ""
	}
	var numbers []string
	pattern := level.pattern
	for l := range at + 1 {
		number := listNumeral(c.value[l], firstOf(s[l].format, "none"))
		pattern = strings.ReplaceAll(pattern, "%"+strconv.Itoa(l+1)+"%", number)
		if number != "" && at-l < max(level.shown, 1) {
			numbers = append(numbers, number)
		}
	}
	if level.pattern != "" && level.format != "none" && !strings.Contains(pattern, "%") {
		return collapse(pattern)
	}
	return collapse(level.prefix + strings.Join(numbers, ".") + level.suffix)
}
