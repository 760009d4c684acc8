package office

import (
	"cmp"
	"strings"
)

// symbolArea is the start of the private-use range to which Office maps the characters of symbol fonts.
const symbolArea = 0xF000

// officeSymbolsIn converts text in the Symbol or Wingdings fonts to Unicode.
func officeSymbolsIn(text, font string) string {
	if font != "Symbol" && !strings.HasPrefix(font, "Wingdings") {
		return text
	}
	var out strings.Builder
	for _, r := range text {
		if r&^0xFF == symbolArea {
			out.WriteString(officeSymbol(font, r))
		} else {
			out.WriteRune(r)
		}
	}
	return out.String()
}

// officeSymbol returns the character that a symbol font displays for a code, or a space for an ornament.
func officeSymbol(font string, code rune) string {
	low := code &^ symbolArea
	switch {
	case low > 0xFF:
		return string(code)
	case font == "Symbol":
		const from0x20 = " !∀#∃%&∋()∗+,−./0123456789:;<=>?≅ΑΒΧΔΕΦΓΗΙϑΚΛΜΝΟΠΘΡΣΤΥςΩΞΨΖ[∴]⊥_‾αβχδεφγηιϕκλμνοπθρστυϖωξψζ{|}∼"
		const from0xA0 = "€ϒ′≤⁄∞ƒ♣♦♥♠↔←↑→↓°±″≥×∝∂•÷≠≡≈…|—↵ℵℑℜ℘⊗⊕∅∩∪⊃⊇⊄⊂⊆∈∉∠∇®©™∏√⋅¬∧∨⇔⇐⇑⇒⇓◊〈®©™∑"
		symbols, at := []rune(from0x20), int(low)-0x20
		if low >= 0xA0 {
			symbols, at = []rune(from0xA0), int(low)-0xA0
		}
		if at >= 0 && at < len(symbols) {
			return string(symbols[at])
		}
	case font == "Wingdings":
		return cmp.Or(map[rune]string{
			0x4A: "☺",
			0x4C: "☹",
			0x6F: "☐",
			0x71: "☐",
			0x72: "☐",
			0xA8: "☐",
			0x78: "☒",
			0xFD: "☒",
			0xFE: "☑",
			0xFB: "✗",
			0xFC: "✓",
			0xDF: "←",
			0xE0: "→",
			0xE7: "←",
			0xE8: "→",
		}[low], " ")
	case font == "Wingdings 2":
		return cmp.Or(map[rune]string{0x4F: "✗", 0x50: "✓", 0x52: "☑", 0x53: "☒", 0x54: "☒", 0xA3: "☐"}[low], " ")
	case !strings.Contains(font, "dings"):
		return string(low)
	}
	return " "
}
