package parse

import (
	"encoding/xml"
	"strings"
)

// docxNumbering works out the numbers of list items and sections, which Word does not store.
type docxNumbering struct {
	styles      docxStyles
	definitions map[string]*docxListDefinition
	lists       map[string]*docxList
}

// docxListDefinition is an abstract numbering. All lists that use it count on together.
type docxListDefinition struct {
	levels  [listLevels]*docxLevel
	link    string // the style whose numbering stands for this one
	counter listCounter
}

// docxList is what paragraphs name: a definition, and what is changed of it.
type docxList struct {
	definition string
	levels     [listLevels]*docxLevel
	starts     [listLevels]string
	begun      [listLevels]bool
}

type docxLevel struct {
	start   int
	format  string
	pattern string // such as "%1.%2)"
	style   string // of the paragraphs that are on this level
	restart int    // only items of so many upper levels let this one begin again
	legal   bool   // all numbers in digits
}

func (n *docxNumbering) read(w *xmlWalk, _ xml.StartElement) error {
	const most = 50_000 // Word itself gives up far earlier
	return w.children(func(e xml.StartElement) error {
		if len(n.definitions)+len(n.lists) > most {
			return failf(ReasonTooLarge, "the document has more than %d list definitions", most)
		}
		node, err := w.tree(e)
		if err != nil {
			return err
		}
		switch node.name() {
		case "abstractNum":
			n.definitions[node.attr("abstractNumId")] = &docxListDefinition{levels: docxLevels(node), link: node.at("numStyleLink").val()}
		case "num":
			list := &docxList{definition: node.at("abstractNumId").val(), levels: docxLevels(node)}
			for _, override := range node.all("lvlOverride") {
				list.starts[listLevelIndex(override.attr("ilvl"))] = override.at("startOverride").val()
			}
			n.lists[node.attr("numId")] = list
		}
		return nil
	})
}

func docxLevels(parent *xmlNode) (levels [listLevels]*docxLevel) {
	for _, l := range parent.all("lvl") {
		level := &docxLevel{
			start: xmlInt(l.at("start").val(), 0), pattern: l.at("lvlText").val(), style: l.at("pStyle").val(),
			restart: xmlInt(l.at("lvlRestart").val(), listLevels), legal: l.at("isLgl").on(),
		}
		if formats := l.all("numFmt"); len(formats) > 0 { // there may be a choice
			if level.format = formats[0].val(); level.format == "custom" {
				level.format = listFormatOf(formats[0].attr("format"))
			}
		}
		if len(level.pattern) > 255 {
			level.pattern = ""
		}
		levels[listLevelIndex(l.attr("ilvl"))] = level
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

// next counts a paragraph and gives its number, "" for a bullet.
func (n *docxNumbering) next(f docxFormat, style string) string {
	list := n.lists[f.list]
	if list == nil || f.list == "0" {
		return ""
	}
	d := n.definitionOf(list)
	if d == nil {
		return ""
	}
	var levels [listLevels]docxLevel
	at := listLevelIndex(f.listLevel)
	for i := range levels {
		if l := orDefault(list.levels[i], d.levels[i]); l != nil {
			levels[i] = *l
		}
		if f.listLevel == "" && style != "" && levels[i].style == style {
			at = i
		}
	}
	if list.starts[at] != "" && !list.begun[at] {
		d.counter.running[at] = false
	}
	list.begun[at] = true
	d.counter.step(at, func(l int) int { return xmlInt(list.starts[l], levels[l].start) })
	for l := at + 1; l < listLevels; l++ {
		if at < levels[l].restart {
			d.counter.running[l] = false
		}
	}
	return docxLabel(&levels, at, &d.counter)
}

func docxLabel(levels *[listLevels]docxLevel, at int, counter *listCounter) string {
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
			label.WriteString(listNumeral(counter.value[l], format))
		}
	}
	return collapse(label.String())
}
