// Package pagerules says which parts of a web page are extracted.
//
// The rules are parameters of the page's media type, like its charset. They are therefore stored with
// each version, and hold when it is reprocessed, exported or restored.
package pagerules

import (
	"errors"
	"fmt"
	"maps"
	"mime"
	"strings"

	"github.com/andybalholm/cascadia"
)

// maxBytes leaves room for the type and its charset within the API's limit of 255 bytes.
const maxBytes = 200

// Rules override the extraction of a page's main content. The zero value overrides nothing.
type Rules struct {
	WholePage bool   // keep navigation and boilerplate
	Include   string // CSS selectors of the only elements to keep
	Exclude   string // CSS selectors of elements to remove
}

// Of returns the rules in a media type.
func Of(mediaType string) (Rules, error) {
	_, params, err := mime.ParseMediaType(mediaType)
	if err != nil && strings.Contains(mediaType, "clude=") {
		return Rules{}, errors.New(
			`put the selectors of the media type in double quotes, as in text/html; exclude=".ads, #footer"`,
		)
	}
	if extract := params["extract"]; extract != "" && extract != "all" && extract != "main" {
		return Rules{}, errors.New("extract must be main or all")
	}
	return Rules{WholePage: params["extract"] == "all", Include: params["include"], Exclude: params["exclude"]}, nil
}

func (r Rules) params() map[string]string {
	params := map[string]string{"include": r.Include, "exclude": r.Exclude}
	if r.WholePage {
		params["extract"] = "all"
	}
	maps.DeleteFunc(params, func(_, value string) bool { return value == "" })
	return params
}

// Apply returns the media type of a page with these rules in place of its own. Other types are returned unchanged.
func (r Rules) Apply(mediaType string) string {
	kind, own, _ := mime.ParseMediaType(mediaType) // the type is valid even if a parameter is not
	if has, err := Of(mediaType); err == nil && has == r || !isHTML(kind) {
		return mediaType
	}
	params := r.params()
	if charset := own["charset"]; charset != "" && len(charset) <= 20 {
		params["charset"] = charset
	}
	return mime.FormatMediaType(kind, params)
}

func isHTML(kind string) bool { return kind == "text/html" || kind == "application/xhtml+xml" }

// CheckSize returns an error if the rules do not fit into a media type.
func (r Rules) CheckSize() error {
	if over := len(mime.FormatMediaType("a/b", r.params())) - len("a/b") - maxBytes; over > 0 {
		return fmt.Errorf("the selectors are %d bytes too long; shorten them", over)
	}
	return nil
}

// Compile compiles a comma-separated list of CSS selectors. It returns nil for an empty one.
func Compile(selectors string) (cascadia.SelectorGroup, error) {
	if selectors == "" {
		return nil, nil
	}
	group, err := cascadia.ParseGroup(selectors)
	if err != nil {
		return nil, fmt.Errorf("%.100q is not a valid CSS selector: %w", selectors, err)
	}
	return group, nil
}
