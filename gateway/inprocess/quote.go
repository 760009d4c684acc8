package inprocess

import "strings"

var escaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// Quote writes a text as a filter of the API has it, so that nothing in it is taken for a
// part of the filter.
func Quote(text string) string { return `"` + escaper.Replace(text) + `"` }

// Nothing is a filter that lets nothing through: each document has an id.
const Nothing = `document = ""`
