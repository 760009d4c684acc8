package office

import (
	"strconv"
	"strings"
)

// maxFieldCode is the number of bytes that are kept of a field's instruction.
const maxFieldCode = 1024

// formField is a checkbox or a drop-down list.
type formField struct {
	chosen, preset int
	choices        []string
}

// formUnset is the value of a form field that still has its default.
const formUnset = 25

// renderField returns the text of a field that has no stored result, because Word renders it from its
// instruction.
func renderField(code string, form formField) string {
	name, rest, _ := strings.Cut(strings.TrimSpace(code), " ")
	first, after, _ := strings.Cut(strings.TrimSpace(rest), " ")
	if form.chosen == formUnset {
		form.chosen = form.preset
	}
	switch strings.ToUpper(name) {
	case "FORMCHECKBOX":
		if form.chosen == 1 {
			return "☒"
		}
		return "☐"
	case "FORMDROPDOWN":
		if form.chosen >= 0 && form.chosen < len(form.choices) {
			return form.choices[form.chosen]
		}
	case "SYMBOL":
		if n, err := strconv.ParseUint(first, 0, 16); err == nil {
			_, font, _ := strings.Cut(after, `"`)
			font, _, _ = strings.Cut(font, `"`)
			return string(glyphsOfFont(font).show(rune(n)))
		}
	case "MACROBUTTON", "GOTOBUTTON":
		return after
	case "EQ":
		return renderEquation(rest)
	}
	return ""
}

// renderEquation returns the arguments of an EQ field. For a word with ruby text, it returns only the word.
func renderEquation(code string) string {
	open := strings.IndexByte(code, '(')
	if open < 0 {
		return ""
	}
	args := strings.TrimSuffix(strings.TrimSpace(code[open+1:]), ")")
	if _, word, ok := strings.Cut(args, ")"); ok && strings.HasPrefix(args, `\s\up`) {
		return strings.TrimLeft(word, ",;")
	}
	if strings.HasSuffix(strings.ToLower(strings.TrimSpace(code[:open])), `\f`) {
		return strings.NewReplacer(",", "/", ";", "/").Replace(args)
	}
	return args
}
