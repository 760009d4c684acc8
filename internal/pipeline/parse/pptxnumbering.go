package parse

import (
	"strconv"
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// pptxBullet is how a paragraph is marked. Without a scheme it has no number.
type pptxBullet struct {
	said   bool // else it is inherited
	sign   bool
	scheme string // such as "arabicPeriod"
	start  int
}

func pptxBulletOf(props *xmlNode) pptxBullet {
	if auto := props.at("buAutoNum"); auto != nil {
		return pptxBullet{said: true, scheme: firstOf(auto.attr("type"), "arabicPeriod"), start: xmlInt(auto.attr("startAt"), 1)}
	}
	sign := props.at("buChar") != nil || props.at("buBlip") != nil
	return pptxBullet{said: sign || props.at("buNone") != nil, sign: sign}
}

func (b pptxBullet) label(n int) string {
	format := "decimal"
	if len(b.scheme) > len("alphaLc") {
		format = map[string]string{"alphaLc": "lowerLetter", "alphaUc": "upperLetter", "romanLc": "lowerRoman", "romanUc": "upperRoman"}[b.scheme[:len("alphaLc")]]
	}
	number := listNumeral(n, format)
	switch {
	case strings.HasSuffix(b.scheme, "ParenBoth"):
		return "(" + number + ")"
	case strings.HasSuffix(b.scheme, "ParenR"):
		return number + ")"
	case strings.HasSuffix(b.scheme, "Plain"):
		return number
	}
	return number + "."
}

// pptxNumbers are the bullets that a shape gives its paragraphs on each level.
type pptxNumbers [listLevels]pptxBullet

// under takes what a list style says, and keeps the rest.
func (n pptxNumbers) under(style *xmlNode) pptxNumbers {
	for level := range n {
		if len(style.children()) > 0 {
			n[level] = orDefault(pptxBulletOf(style.at("lvl"+strconv.Itoa(level+1)+"pPr")), n[level])
		}
	}
	return n
}

// pptxLayout has the bullets of the placeholders of a layout, by their index.
type pptxLayout map[string]pptxNumbers

func (l pptxLayout) numbersOf(shape *xmlNode) pptxNumbers {
	var inherited pptxNumbers
	if ph := shape.at("nvSpPr", "nvPr", "ph"); ph != nil {
		inherited = l[ph.attr("idx")]
	}
	return inherited.under(shape.at("txBody", "lstStyle"))
}

func (p *pptxReader) layoutOf(rels map[string]relation) (pptxLayout, error) {
	const mostPlaceholders = 100
	part := p.job.zip.relatedOr(rels, "slideLayout", "")
	if layout, ok := p.layouts[part]; ok {
		return layout, nil
	}
	layout := pptxLayout{}
	p.layouts[part] = layout
	root, err := p.job.zip.partTree(part)
	for _, shape := range root.all("sp") {
		if ph := shape.at("nvSpPr", "nvPr", "ph"); ph != nil && len(layout) < mostPlaceholders {
			layout[ph.attr("idx")] = pptxNumbers{}.under(shape.at("txBody", "lstStyle"))
		}
	}
	return layout, p.excuse("list numbering from a slide layout", err)
}

// pptxParagraphs adds the text of a shape or cell. A count goes on as long as the paragraphs of a
// level are marked alike.
func pptxParagraphs(b *builder, body *xmlNode, usual pipeline.BlockKind, inherited pptxNumbers) error {
	var counter listCounter
	var last pptxNumbers
	for _, p := range body.all("p") {
		text, kind := strings.TrimSpace(drawingLine(p)), usual
		if text == "" {
			continue
		}
		level := listLevelIndex(p.at("pPr").attr("lvl"))
		bullet := orDefault(pptxBulletOf(p.at("pPr")), inherited[level])
		if bullet != last[level] {
			counter.running[level] = false
		}
		last[level] = bullet
		counter.step(level, func(int) int { return bullet.start })
		counter.restartBelow(level)
		if bullet.scheme != "" {
			text = bullet.label(counter.value[level]) + " " + text
		}
		if bullet.sign || bullet.scheme != "" {
			kind = pipeline.BlockListItem
		}
		if err := b.add(kind, 0, text); err != nil {
			return err
		}
	}
	return nil
}
