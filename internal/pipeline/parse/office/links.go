package office

import (
	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

const (
	// maxLinkCode is the length of a field's instruction that has room for a URL and its switches.
	maxLinkCode = 2 * pipeline.MaxURLBytes
	// maxLinkNesting is the number of enclosing fields among which a run's link is looked for.
	maxLinkNesting = 4
)

var (
	hyperlinkField = lazyregexp.New(`^\s*(?i:HYPERLINK)\s+(?:"([^"]*)"|([^\s"\\]+))`)
	locationSwitch = lazyregexp.New(`\\l\s+"([^"]*)"`)
)

// fieldURL returns the address in the instruction of a HYPERLINK field, or "" for any other field.
func fieldURL(code string) string {
	code = code[:min(len(code), maxLinkCode)]
	match := hyperlinkField.FindStringSubmatch(code)
	if match == nil {
		return ""
	}

	url := match[1] + match[2]
	if location := locationSwitch.FindStringSubmatch(code); location != nil {
		return withFragment(url, location[1])
	}
	return url
}

// withFragment joins the two parts in which Word stores an address.
func withFragment(url, fragment string) string {
	if url == "" || fragment == "" {
		return url
	}
	return url + "#" + fragment
}

func shiftLinks(links []pipeline.Link, by int) (shifted []pipeline.Link) {
	for _, l := range links {
		shifted = append(shifted, pipeline.Link{Start: l.Start + by, End: l.End + by, URL: l.URL})
	}
	return shifted
}

// slideText returns the runs of a slide with their links.
func slideText(slide *core.XMLNode, rels map[string]core.Relation) core.LinkedText {
	var text core.Line
	for _, paragraph := range slide.All("p") {
		for _, run := range paragraph.All("r") {
			url := rels[run.At("rPr", "hlinkClick").Attribute("id")].URL
			text.AddLinked(run.At("t").Content(), core.RunStyle{}, url)
		}

		// No link continues across this bar, which the search for the text ignores.
		text.WriteString("|")
	}
	return text.Linked()
}
