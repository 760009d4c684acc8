package ingest

import (
	"cmp"
	"net/url"
	"path"
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
)

// FinalURL returns the value of [kb.Source.FinalURL] for the response to a request.
func (p *Pipeline) FinalURL(requested string, got Fetched) string {
	if got.FinalURL == requested || !p.allows(kb.FeatureChunkLinks) {
		return ""
	}

	// The query of a download's redirect is often a credential.
	address, _, _ := strings.Cut(got.FinalURL, "?")
	return pipeline.ResolveURL(nil, address)
}

// linkResolver returns a function that makes the links of a document absolute, as [pipeline.ResolveURL] does.
func linkResolver(d *kb.Document, mediaType string) func(reference string) string {
	// The relative links of other formats lead into the file itself, or to its author's disk.
	isHTML := mediaType == "text/html"
	var base *url.URL
	if (isHTML || mediaType == "text/markdown") && d.Archive() == "" {
		base, _ = url.Parse(cmp.Or(d.Source.FinalURL, d.Link(), d.Origin)) // nil if it is invalid
	}

	return func(reference string) string {
		if base == nil || d.Item == nil {
			return pipeline.ResolveURL(base, reference)
		}

		// A connector's link may open a viewer. A wiki's page shares its host, and a repository's file its folder.
		isFile := path.Base(base.Path) == path.Base(d.Name)
		if fromRoot := path.IsAbs(reference); fromRoot && isHTML && !isFile || !fromRoot && isFile {
			return pipeline.ResolveURL(base, reference)
		}
		return pipeline.ResolveURL(nil, reference)
	}
}
