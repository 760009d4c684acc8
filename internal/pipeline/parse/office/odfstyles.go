package office

import (
	"cmp"
	"encoding/xml"
	"strconv"
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// odfStyle holds the style properties that affect the text. An empty field is inherited from the parent.
type odfStyle struct {
	name    string // in lower case; automatic styles take that of their parent
	parent  string
	font    string
	list    string // name of the list style; odfNoList removes an inherited one
	weight  string
	display string
	raised  bool
	strike  string // style of the line through the text

	background string // of a cell
	visibility string // of a slide
}

func (s odfStyle) isShaded() bool {
	return strings.HasPrefix(s.background, "#") && !strings.EqualFold(s.background, "#ffffff")
}

const odfNoList = " "

// odfStyles are the styles of a document, by family and name, and those of its lists.
type odfStyles struct {
	byName  map[string]odfStyle
	lists   map[string]*odfListStyle
	outline *odfListStyle // numbers the headings
}

type odfListStyle [core.ListLevels]odfListLevel

type odfListLevel struct {
	format         string // as for [core.ListNumeral]
	prefix, suffix string
	pattern        string // such as "%1%.%2%)"; if set, it overrides prefix, suffix and shown
	shown          int    // how many levels the number has
	start          int
}

func (s *odfStyles) read(w *core.XMLWalk) error {
	const maxLists = 50_000
	return w.Children(func(e xml.StartElement) error {
		n, err := w.Tree(e)
		switch {
		case err != nil:
			return err
		case len(s.byName) > w.Job.Limits.Blocks || len(s.lists) > maxLists:
			return core.Failf(core.ReasonTooLarge, "the file has too many styles; copy its text into a new file")
		case n.LocalName() == "style":
			s.byName[n.Attribute("family")+" "+n.Attribute("name")] = odfStyleOf(n)
		case n.LocalName() == "list-style":
			s.lists[n.Attribute("name")] = odfListStyleOf(n)
		case n.LocalName() == "outline-style":
			s.outline = odfListStyleOf(n)
		}
		return nil
	})
}

func odfStyleOf(n *core.XMLNode) odfStyle {
	s := odfStyle{
		parent:  n.Attribute("parent-style-name"),
		weight:  n.At("text-properties").Attribute("font-weight"),
		display: cmp.Or(n.At("text-properties").Attribute("display"), n.At("table-properties").Attribute("display")),

		background: n.At("table-cell-properties").Attribute("background-color"),
		visibility: n.At("drawing-page-properties").Attribute("visibility"),
	}
	s.font = strings.TrimRight(
		cmp.Or(n.At("text-properties").Attribute("font-name"), n.At("text-properties").Attribute("font-family")),
		"1",
	)
	s.strike = cmp.Or(
		n.At("text-properties").Attribute("text-line-through-style"),
		n.At("text-properties").Attribute("text-line-through-type"),
	)
	shift, _, _ := strings.Cut(n.At("text-properties").Attribute("text-position"), " ")
	s.raised = shift == "super" || core.XMLInt(strings.TrimSuffix(shift, "%"), 0) > 0
	name := cmp.Or(n.Attribute("display-name"), strings.ReplaceAll(n.Attribute("name"), "_20_", " "))
	if automatic := strings.TrimRight(name, "0123456789"); automatic != "P" && automatic != "MP" && len(name) < 256 {
		s.name = strings.ToLower(name)
	}
	for _, a := range n.Attr {
		if a.Name.Local == "list-style-name" {
			s.list = cmp.Or(a.Value, odfNoList)
		}
	}
	return s
}

func odfListStyleOf(n *core.XMLNode) *odfListStyle {
	var style odfListStyle
	for _, l := range n.Children() {
		level := odfListLevel{
			format:  "none",
			prefix:  l.Attribute("num-prefix"),
			suffix:  l.Attribute("num-suffix"),
			pattern: l.Attribute("num-list-format"),
			shown:   core.XMLInt(l.Attribute("display-levels"), 1),
			start:   core.XMLInt(l.Attribute("start-value"), 1),
		}
		switch format := l.Attribute("num-format"); {
		case l.LocalName() != "list-level-style-number" && l.LocalName() != "outline-level-style",
			len(level.prefix)+len(level.suffix)+len(level.pattern) > 255:
			level = odfListLevel{format: "bullet", start: 1}
		case format != "":
			level.format = core.ListFormatOf(format)
		}
		style[odfLevelIndex(l.Attribute("level"))] = level
	}
	return &style
}

// odfLevelIndex converts a one-based level to an index, clamped to the valid range.
func odfLevelIndex(value string) int { return min(max(core.XMLInt(value, 1), 1), core.ListLevels) - 1 }

// resolve merges a style with its ancestors. The hop limit ends cycles.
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

// over returns s with its unset fields taken from base.
func (s odfStyle) over(base odfStyle) odfStyle {
	s.list, s.font, s.raised = cmp.Or(s.list, base.list), cmp.Or(s.font, base.font), s.raised || base.raised
	s.strike = cmp.Or(s.strike, base.strike)
	s.background, s.visibility = cmp.Or(s.background, base.background), cmp.Or(s.visibility, base.visibility)
	s.weight, s.display = cmp.Or(s.weight, base.weight), cmp.Or(s.display, base.display)
	return s
}

// next advances the counter and returns the item's label, or "" for a bullet. If from is set, the item gets
// that number.
func (s *odfListStyle) next(c *core.ListCounter, at int, from string) string {
	if s == nil {
		return ""
	}
	c.Step(at, func(l int) int { return s[l].start })
	c.Value[at] = core.XMLInt(from, c.Value[at])
	c.RestartBelow(at)
	level := s[at]
	if level.format == "" || level.format == "bullet" {
		return ""
	}
	var numbers []string
	pattern := level.pattern
	for l := range at + 1 {
		number := core.ListNumeral(c.Value[l], cmp.Or(s[l].format, "none"))
		pattern = strings.ReplaceAll(pattern, "%"+strconv.Itoa(l+1)+"%", number)
		if number != "" && at-l < max(level.shown, 1) {
			numbers = append(numbers, number)
		}
	}
	if level.pattern != "" && level.format != "none" && !strings.Contains(pattern, "%") {
		return core.Collapse(pattern)
	}
	return core.Collapse(level.prefix + strings.Join(numbers, ".") + level.suffix)
}
