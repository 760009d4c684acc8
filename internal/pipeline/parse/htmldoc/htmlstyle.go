package htmldoc

import (
	"cmp"
	"strings"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// classStyles holds the rules of style sheets that strike, raise or lower text, by selectors of the
// form ".class" or "tag.class". Other selectors are ignored.
type classStyles map[string]core.RunStyle

var cssComment = lazyregexp.New(`(?s)/\*.*?\*/|<!--|-->`)

func (c classStyles) read(css string) {
	for rule := range strings.SplitSeq(cssComment.ReplaceAllString(css, ""), "}") {
		selectors, declarations, _ := strings.Cut(rule, "{")
		style := declaredStyle(declarations)
		if style == (core.RunStyle{}) || strings.Contains(declarations, "{") {
			continue
		}
		for selector := range strings.SplitSeq(selectors[strings.LastIndexByte(selectors, ';')+1:], ",") {
			c[strings.TrimSpace(selector)] = style
		}
	}
}

// apply writes the rules of a page's own style sheets, and those of c, into the elements that they select.
func (c classStyles) apply(doc *html.Node) {
	own := classStyles{}
	for n := range doc.Descendants() {
		if n.DataAtom == atom.Style && n.FirstChild != nil {
			own.read(n.FirstChild.Data)
		}
	}
	if len(c)+len(own) == 0 {
		return
	}
	for n := range doc.Descendants() {
		var style core.RunStyle
		for class := range strings.FieldsSeq(attribute(n, "class")) {
			for _, selector := range []string{"." + class, n.Data + "." + class} {
				style = mergeStyles(style, mergeStyles(c[selector], own[selector]))
			}
		}
		for i, set := range []bool{style.Raised, style.Lowered, style.Struck} {
			if set {
				n.Attr = append(n.Attr, html.Attribute{Key: []string{markRaised, markLowered, markStruck}[i]})
			}
		}
	}
}

// Attributes that [classStyles.apply] sets. No page can have them: their names have a space.
const markRaised, markLowered, markStruck = " raised", " lowered", " struck"

func mergeStyles(a, b core.RunStyle) core.RunStyle {
	return core.RunStyle{Raised: a.Raised || b.Raised, Lowered: a.Lowered || b.Lowered, Struck: a.Struck || b.Struck}
}

// declaredStyle reads CSS declarations. Word processors make a superscript by shifting smaller text.
func declaredStyle(css string) core.RunStyle {
	shift := declared(css, "vertical-align")
	shifted := shift == "baseline" && declared(css, "position") == "relative" && declared(css, "font-size") != ""
	return core.RunStyle{
		Raised:  shift == "super" || shifted && strings.HasPrefix(declared(css, "top"), "-"),
		Lowered: shift == "sub",
		Struck: strings.Contains(
			cmp.Or(declared(css, "text-decoration"), declared(css, "text-decoration-line")),
			"line-through",
		),
	}
}

// runStyle returns the style of the text in n, whose parent has the style outer.
func runStyle(n *html.Node, outer core.RunStyle) core.RunStyle {
	if hasAttribute(n, "style") {
		outer = mergeStyles(outer, declaredStyle(attribute(n, "style")))
	}
	return mergeStyles(outer, core.RunStyle{
		Raised:  n.DataAtom == atom.Sup || hasAttribute(n, markRaised),
		Lowered: n.DataAtom == atom.Sub || hasAttribute(n, markLowered),
		Struck: n.DataAtom == atom.Del || n.DataAtom == atom.S || n.DataAtom == atom.Strike ||
			hasAttribute(n, markStruck),
	})
}

func styleOf(n *html.Node, property string) string { return declared(attribute(n, "style"), property) }

// declared returns the value of a CSS property, in lower case.
func declared(css, property string) string {
	for rule := range strings.SplitSeq(css, ";") {
		if name, value, _ := strings.Cut(rule, ":"); strings.EqualFold(strings.TrimSpace(name), property) {
			value, _, _ = strings.Cut(value, "!")
			return strings.ToLower(strings.TrimSpace(value))
		}
	}
	return ""
}
