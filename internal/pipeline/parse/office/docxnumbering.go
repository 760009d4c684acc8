package office

import (
	"cmp"
	"encoding/xml"
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// docxNumbering computes the numbers of list items and headings, which Word does not store.
type docxNumbering struct {
	styles      docxStyles
	definitions map[string]*docxListDefinition
	lists       map[string]*docxList
}

// docxListDefinition is an abstractNum element. All lists that use it share one counter.
type docxListDefinition struct {
	levels  [core.ListLevels]*docxLevel
	link    string // numStyleLink: the style whose numbering replaces this one
	counter core.ListCounter
}

// docxList is a num element, which paragraphs refer to: a definition with overrides.
type docxList struct {
	definition string
	levels     [core.ListLevels]*docxLevel
	starts     [core.ListLevels]string
	begun      [core.ListLevels]bool
}

type docxLevel struct {
	start   int
	format  string
	pattern string // such as "%1.%2)"
	style   string // paragraph style that is linked to this level
	restart int    // lvlRestart: only items of the first restart levels restart this one
	legal   bool   // isLgl: all levels are shown as decimal numbers
}

func (n *docxNumbering) read(w *core.XMLWalk, _ xml.StartElement) error {
	const maxDefinitions = 50_000 // Word's own limit is far lower
	return w.Children(func(e xml.StartElement) error {
		if len(n.definitions)+len(n.lists) > maxDefinitions {
			return core.Failf(core.ReasonTooLarge, "the document has more than %d list definitions", maxDefinitions)
		}
		node, err := w.Tree(e)
		if err != nil {
			return err
		}
		switch node.LocalName() {
		case "abstractNum":
			n.definitions[node.Attribute("abstractNumId")] = &docxListDefinition{
				levels: docxLevels(node),
				link:   node.At("numStyleLink").Val(),
			}
		case "num":
			list := &docxList{definition: node.At("abstractNumId").Val(), levels: docxLevels(node)}
			for _, override := range node.All("lvlOverride") {
				list.starts[core.ListLevelIndex(override.Attribute("ilvl"))] = override.At("startOverride").Val()
			}
			n.lists[node.Attribute("numId")] = list
		}
		return nil
	})
}

func docxLevels(parent *core.XMLNode) (levels [core.ListLevels]*docxLevel) {
	for _, l := range parent.All("lvl") {
		level := &docxLevel{
			start:   core.XMLInt(l.At("start").Val(), 0),
			pattern: l.At("lvlText").Val(),
			style:   l.At("pStyle").Val(),
			restart: core.XMLInt(l.At("lvlRestart").Val(), core.ListLevels),
			legal:   l.At("isLgl").On(),
		}
		if formats := l.All("numFmt"); len(formats) > 0 { // AlternateContent may offer several
			if level.format = formats[0].Val(); level.format == "custom" {
				level.format = core.ListFormatOf(formats[0].Attribute("format"))
			}
		}
		if len(level.pattern) > 255 {
			level.pattern = ""
		}
		levels[core.ListLevelIndex(l.Attribute("ilvl"))] = level
	}
	return levels
}

// definitionOf follows the link of a list style.
func (n *docxNumbering) definitionOf(list *docxList) *docxListDefinition {
	d := n.definitions[list.definition]
	if d != nil && d.link != "" {
		if linked := n.lists[n.styles[d.link].list]; linked != nil && n.definitions[linked.definition] != nil {
			return n.definitions[linked.definition]
		}
	}
	return d
}

// next advances the list of a paragraph and returns its label, or "" for a bullet.
func (n *docxNumbering) next(f docxFormat, style string) string {
	list := n.lists[f.list]
	if list == nil || f.list == "0" {
		return ""
	}
	d := n.definitionOf(list)
	if d == nil {
		return ""
	}
	var levels [core.ListLevels]docxLevel
	at := core.ListLevelIndex(f.listLevel)
	for i := range levels {
		if l := cmp.Or(list.levels[i], d.levels[i]); l != nil {
			levels[i] = *l
		}
		if f.listLevel == "" && style != "" && levels[i].style == style {
			at = i
		}
	}
	if list.starts[at] != "" && !list.begun[at] {
		d.counter.Running[at] = false
	}
	list.begun[at] = true
	d.counter.Step(at, func(l int) int { return core.XMLInt(list.starts[l], levels[l].start) })
	for l := at + 1; l < core.ListLevels; l++ {
		if at < levels[l].restart {
			d.counter.Running[l] = false
		}
	}
	return docxLabel(&levels, at, &d.counter)
}

func docxLabel(levels *[core.ListLevels]docxLevel, at int, counter *core.ListCounter) string {
	if levels[at].format == "bullet" {
		return ""
	}
	var label strings.Builder
	for rest := levels[at].pattern; rest != ""; rest = rest[1:] {
		if len(rest) < 2 || rest[0] != '%' || rest[1] < '1' || rest[1] > '9' {
			label.WriteByte(rest[0])
			continue
		}
		rest = rest[1:]
		if l := int(rest[0] - '1'); l <= at {
			format := levels[l].format
			if levels[at].legal && format != "decimalZero" {
				format = "decimal"
			}
			label.WriteString(core.ListNumeral(counter.Value[l], format))
		}
	}
	return core.Collapse(label.String())
}
