package site

import (
	"bytes"
	"context"
	"net/url"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/fetch"
)

// indexFile matches the end of a path that servers usually treat like the directory itself.
var indexFile = lazyregexp.New(`(?i)(/(index|default)\.(html?|php|aspx?)|\.html?|/)$`)

// isPreferred orders the URLs of one page: the shortest stands for all.
func isPreferred(a, b string) bool { return len(a) < len(b) || len(a) == len(b) && a < b }

// groupDuplicates records, for pages with the same key, which URL stands for the others.
func groupDuplicates[K comparable](l *Listing, keys map[string]K) {
	preferred := make(map[K]string)
	for address, key := range keys {
		if other, seen := preferred[key]; !seen || isPreferred(address, other) {
			preferred[key] = address
		}
	}
	for address, key := range keys {
		if preferred[key] != address {
			l.suspects[address] = preferred[key]
		}
	}
}

// suspectSimilarURLs marks listed pages whose URLs differ only as /a, /a/ and /a/index.html do, or
// by tracking parameters.
func (l *Listing) suspectSimilarURLs() {
	keys := make(map[string]string, len(l.Pages))
	for _, p := range l.Pages {
		u := withoutTracking(canonicalURL(p.URL))
		keys[p.URL] = indexFile.ReplaceAllString(u.Path, "") + "?" + u.RawQuery
	}
	groupDuplicates(l, keys)
}

// findOriginal returns the listed page of which a page may be a copy: its canonical link, or else
// what the listing suspects. It returns "" if there is none.
func (l *Listing) findOriginal(address string, page htmlPage) string {
	if to, err := canonicalURL(address).Parse(page.canonical); err == nil && page.canonical != "" {
		to = canonicalURL(to.String())
		if to != nil && to.String() != address && l.Has(to.String()) && l.Allows(to.String()) {
			return to.String()
		}
	}
	return l.suspects[address]
}

// IsDuplicate reports whether a fetched page is a copy of another listed page that will be kept.
// It fetches that page to compare them, because many sites have wrong canonical links.
func (c *Crawler) IsDuplicate(ctx context.Context, l *Listing, p Page, mediaType string, body *Sample) bool {
	page, ok := body.scan(mediaType)
	if !ok {
		return false
	}
	address := l.findOriginal(p.URL, page)
	if address == "" {
		return false
	}
	var other Sample
	meta, err := c.Fetch(ctx, l, Page{URL: address}, fetch.Validators{}, &other)
	if err != nil || meta.FinalURL != address && l.Has(meta.FinalURL) {
		return false
	}
	original, ok := other.scan(meta.MediaType)
	// If the original names yet another page, only the order of URLs rules out a cycle.
	return ok && original.covers(page) && (l.findOriginal(address, original) == "" || isPreferred(address, p.URL))
}

// covers reports whether a page has the text of a copy, except for a few short labels such as
// "Back to the article".
func (p htmlPage) covers(duplicate htmlPage) bool {
	const label = 40 // bytes
	if p.title != duplicate.title {
		return false
	}
	has := make(map[string]bool, len(p.texts))
	for _, text := range p.texts {
		has[string(text)] = true
	}
	var all, missing int
	for _, text := range duplicate.texts {
		all += len(text)
		if has[string(text)] {
			continue
		}
		if len(text) >= label || bytes.ContainsAny(text, "0123456789") {
			return false
		}
		missing += len(text)
	}
	return missing <= min(all/3, label)
}

// trackingParameter matches query parameters that identify the visitor and not the page.
var trackingParameter = lazyregexp.New(
	`(?i)^(utm_\w+|fbclid|gclid|msclkid|mc_[ce]id|_ga|ref|(php|j)?sess(ion)?_?id|sid)(=|$)`,
)

// withoutTracking returns a copy of u without tracking and session parameters.
func withoutTracking(u *url.URL) *url.URL {
	var kept []string
	for parameter := range strings.SplitSeq(u.RawQuery, "&") {
		if parameter != "" && !trackingParameter.MatchString(parameter) {
			kept = append(kept, parameter)
		}
	}
	out := *u
	out.RawQuery, out.ForceQuery = strings.Join(kept, "&"), false
	return &out
}
