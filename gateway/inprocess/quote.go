package inprocess

import "strings"

var escaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// Quote quotes a string for the API's filter language, which prevents filter injection.
func Quote(text string) string { return `"` + escaper.Replace(text) + `"` }

// Nothing is a filter that matches no document, since each has an id.
const Nothing = `document = ""`
