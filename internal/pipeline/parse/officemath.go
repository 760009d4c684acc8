package parse

import (
	"strings"
	"unicode"
)

// ommlText writes a formula of Office on one line, the way one would type it.
func ommlText(n *xmlNode) string {
	part := func(name string) string { return ommlText(n.at(name)) }
	sign := func(name, usual string) string {
		if s := n.at(n.name()+"Pr", name); s != nil && len(s.val()) <= 4 {
			return s.val()
		}
		return usual
	}
	switch name := n.name(); name {
	case "t":
		return n.text
	case "del", "moveFrom":
		return ""
	case "f":
		if n.at("fPr", "type").val() == "noBar" {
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
		return sign("chr", "∫") + mathScripts(part("sub"), part("sup")) + " " + part("e")
	case "func":
		return part("fName") + " " + part("e")
	case "acc":
		return part("e") + sign("chr", "\u0302")
	case "d":
		return sign("begChr", "(") + mathJoin(n.all("e"), ommlText, sign("sepChr", "|")) + sign("endChr", ")")
	case "m":
		return mathJoin(n.all("mr"), ommlText, "; ")
	case "mr":
		return mathJoin(n.all("e"), ommlText, ", ")
	case "eqArr":
		return mathJoin(n.all("e"), ommlText, "; ")
	}
	return mathJoin(n.children(), ommlText, "")
}

// mathMLText does the same for a formula of OpenDocument.
func mathMLText(n *xmlNode) string {
	kids := n.children()
	part := func(i int) string {
		if i >= len(kids) {
			return ""
		}
		return mathMLText(kids[i])
	}
	switch n.name() {
	case "annotation", "annotation-xml":
		return ""
	case "mi", "mn", "mo", "ms", "mtext":
		if word := n.content(); n.name() != "mn" && len([]rune(word)) > 1 {
			return " " + word + " "
		}
		return n.content()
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

func mathJoin(nodes []*xmlNode, text func(*xmlNode) string, between string) string {
	parts := make([]string, len(nodes))
	for i, n := range nodes {
		parts[i] = text(n)
	}
	return strings.Join(parts, between)
}

// mathGroup puts all but a number or a single sign in brackets.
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
