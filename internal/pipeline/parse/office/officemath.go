package office

import (
	"strings"
	"unicode"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// ommlText renders an Office Math (OMML) formula in linear notation, such as "(a+b)/2".
func ommlText(n *core.XMLNode) string {
	part := func(name string) string { return ommlText(n.At(name)) }
	symbol := func(name, usual string) string {
		if s := n.At(n.LocalName()+"Pr", name); s != nil && len(s.Val()) <= 4 {
			return s.Val()
		}
		return usual
	}
	switch name := n.LocalName(); name {
	case "t":
		return n.Text
	case "del", "moveFrom":
		return ""
	case "f":
		if n.At("fPr", "type").Val() == "noBar" {
			return part("num") + "¦" + part("den")
		}
		return mathGroup(part("num")) + "/" + mathGroup(part("den"))
	case "sSub", "sSup", "sSubSup":
		return part("e") + mathScripts(part("sub"), part("sup"))
	case "sPre":
		return mathScripts(part("sub"), part("sup")) + part("e")
	case "limLow":
		return part("e") + mathScripts(part("lim"), "")
	case "limUpp":
		return part("e") + mathScripts("", part("lim"))
	case "rad":
		return mathRoot(part("deg"), part("e"))
	case "nary":
		return symbol("chr", "∫") + mathScripts(part("sub"), part("sup")) + " " + part("e")
	case "func":
		return part("fName") + " " + part("e")
	case "acc":
		return part("e") + symbol("chr", "\u0302")
	case "d":
		return symbol("begChr", "(") + mathJoin(n.All("e"), ommlText, symbol("sepChr", "|")) + symbol("endChr", ")")
	case "m":
		return mathJoin(n.All("mr"), ommlText, "; ")
	case "mr":
		return mathJoin(n.All("e"), ommlText, ", ")
	case "eqArr":
		return mathJoin(n.All("e"), ommlText, "; ")
	}
	return mathJoin(n.Children(), ommlText, "")
}

// mathMLText renders a MathML formula in the linear notation of [ommlText].
func mathMLText(n *core.XMLNode) string {
	kids := n.Children()
	part := func(i int) string {
		if i >= len(kids) {
			return ""
		}
		return mathMLText(kids[i])
	}
	switch n.LocalName() {
	case "annotation", "annotation-xml":
		return ""
	case "mi", "mn", "mo", "ms", "mtext":
		if word := n.Content(); n.LocalName() != "mn" && len([]rune(word)) > 1 {
			return " " + word + " "
		}
		return n.Content()
	case "mspace":
		return " "
	case "mfrac":
		return mathGroup(part(0)) + "/" + mathGroup(part(1))
	case "msub", "munder", "msubsup", "munderover":
		return part(0) + mathScripts(part(1), part(2)) + " "
	case "msup", "mover":
		return part(0) + mathScripts("", part(1)) + " "
	case "mroot":
		return mathRoot(part(1), part(0))
	case "msqrt":
		return mathRoot("", mathJoin(kids, mathMLText, ""))
	case "mtable":
		return mathJoin(kids, mathMLText, "; ")
	case "mtr":
		return mathJoin(kids, mathMLText, ", ")
	}
	return mathJoin(kids, mathMLText, "")
}

func mathJoin(nodes []*core.XMLNode, text func(*core.XMLNode) string, between string) string {
	parts := make([]string, len(nodes))
	for i, n := range nodes {
		parts[i] = text(n)
	}
	return strings.Join(parts, between)
}

// mathGroup puts s in parentheses, unless it is a number or a single character.
func mathGroup(s string) string {
	s = strings.TrimSpace(s)
	if len(s) <= 4 && len([]rune(s)) == 1 || strings.TrimFunc(s, unicode.IsDigit) == "" {
		return s
	}
	return "(" + s + ")"
}

func mathScripts(below, above string) string {
	out := ""
	if below != "" {
		out = "_" + mathGroup(below)
	}
	if above != "" {
		out += "^" + mathGroup(above)
	}
	return out
}

func mathRoot(degree, of string) string {
	if degree == "" {
		return "√" + mathGroup(of)
	}
	return mathGroup(of) + "^(1/" + mathGroup(degree) + ")"
}
