package htmldoc

import (
	"cmp"
	"path"
	"strings"
	"unicode"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// maxIconLabel is the length in bytes of the longest label of an icon. A longer one describes a photo.
const maxIconLabel = 60

// cellText returns a cell's text. For a cell that has only an icon, it returns what the icon means.
func cellText(cell *html.Node) (text string, isIcon bool) {
	text, meaning := textOf(cell), ""
	switch {
	case strings.TrimFunc(text, func(r rune) bool { return unicode.Is(unicode.Co, r) }) == "": // icon fonts use private code points
		meaning = iconMeaning(cell)
	case len(text) <= maxIconLabel && hasLigatureIcon(cell):
		meaning = meaningOfName(text)
	}
	return cmp.Or(meaning, text), meaning != ""
}

// hasLigatureIcon reports whether a cell's only text is a name that a font draws as an icon.
func hasLigatureIcon(cell *html.Node) bool {
	for n := range cell.Descendants() {
		if n.Data == "mat-icon" && n.Type == html.ElementNode ||
			hasClassOrIDWord(n, "material") && hasClassOrIDWord(n, "icons", "symbols") {
			return textOf(n) == textOf(cell)
		}
	}
	return false
}

// iconMeaning returns the accessible name of the first icon in a cell, or else what its class or file name says.
func iconMeaning(cell *html.Node) string {
	guess := ""
	for n := range cell.Descendants() {
		if n.Type != html.ElementNode || !isShownIcon(n, cell) {
			continue
		}
		label := cmp.Or(attribute(n, "aria-label"), attribute(n, "alt"), attribute(n, "title"))
		if n.DataAtom == atom.Title {
			label = firstText(n)
		}
		if label = core.Collapse(label); label != "" && len(label) <= maxIconLabel {
			return cmp.Or(meaningOfLabel(label), label)
		}
		file := path.Base(cmp.Or(attribute(n, "src"), attribute(n, "href")))
		if len(file) > maxIconLabel || n.DataAtom == atom.A || strings.HasPrefix(attribute(n, "src"), "data:") {
			file = ""
		}
		guess = cmp.Or(guess, meaningOfName(attribute(n, "class")+" "+attribute(n, "data-icon")+" "+file))
	}
	return cmp.Or(guess, core.Collapse(attribute(cell, "aria-label")))
}

// isShownIcon is false for hidden elements and for controls, whose labels name actions.
func isShownIcon(n, cell *html.Node) bool {
	for up := n; up != cell; up = up.Parent {
		if up.DataAtom == atom.Input || up.DataAtom != atom.Title && isDropped(up) {
			return false
		}
	}
	return true
}

// meaningOfLabel translates a label that only names the icon's shape.
func meaningOfLabel(label string) string {
	switch strings.TrimSuffix(strings.ToLower(label), " icon") {
	case "check", "checkmark", "check mark", "tick", "(tick)":
		return "Yes"
	case "cross", "cross mark", "xmark", "x":
		return "No"
	}
	return ""
}

// crossName matches "x" and "no" only as the name of an icon: they are also parts of layout classes.
var crossName = lazyregexp.New(`(?i)(^| )((bi|fa|icon|lucide|feather|octicon)-(x|no)([ .-]|$)|(x|no)\.[a-z]{3}$)`)

// meaningOfName reads the names that icon sets give to check marks and crosses.
func meaningOfName(names string) (meaning string) {
	for word := range strings.FieldsFuncSeq(strings.ToLower(names), func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r)
	}) {
		switch word {
		case "check", "checkmark", "tick", "yes", "done", "ok":
			meaning = cmp.Or(meaning, "Yes")
		case "cross", "xmark", "times", "close", "cancel":
			meaning = "No"
		case "off", "disabled", "inactive", "muted", "blank", "not": // a grayed check mark may mean either
			return ""
		}
	}
	if crossName.MatchString(names) {
		return "No"
	}
	return meaning
}
