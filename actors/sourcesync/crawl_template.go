package sourcesync

import (
	"cmp"
	"slices"
	"sync"

	"granary.dev/granary/internal/pipeline/fetch"
	"granary.dev/granary/internal/pipeline/pagerules"
	"granary.dev/granary/internal/pipeline/site"
)

// syncPages syncs a sample of the pages first, and adds none before all of the sample is fetched. That shows which
// blocks repeat across the site, without any further request.
func (r *crawl) syncPages(list *site.Listing, pages []site.Page) {
	visit := func(p site.Page) {
		r.syncPage(list, p)
		r.done.Add(1)
	}
	var sample []site.Page
	if rules := r.pageRules(); !rules.WholePage && rules.Include == "" {
		sample = samplePages(pages)
	}
	fresh := make(map[string]*change)
	r.template = sync.OnceValue(func() *pagerules.Template { return r.learnTemplate(sample, fresh) })
	r.fresh = fresh
	r.forEachPage(sample, visit)
	r.fresh = nil
	for _, p := range sample {
		if c := fresh[p.URL]; c != nil {
			r.record(p, r.addHeld(p, c))
		}
	}
	r.forEachPage(slices.DeleteFunc(pages, func(p site.Page) bool { return slices.Contains(sample, p) }), visit)
}

// samplePages returns pages from all sections of a site. The first is its start page, if that is listed.
func samplePages(pages []site.Page) []site.Page {
	if len(pages) < pagerules.MinPages {
		return nil
	}
	sorted := slices.SortedFunc(slices.Values(pages), func(a, b site.Page) int { return cmp.Compare(a.URL, b.URL) })
	sample := make([]site.Page, min(len(pages), pagerules.SamplePages))
	for i := range sample {
		sample[i] = sorted[i*len(sorted)/len(sample)]
	}
	return sample
}

// learnTemplate reads the pages of the sample as this run has fetched them, or else as they are stored.
func (r *crawl) learnTemplate(sample []site.Page, fresh map[string]*change) *pagerules.Template {
	var t pagerules.Template
	for _, p := range sample {
		r.mu.Lock()
		c, d := cmp.Or(fresh[p.URL], r.held[p.URL]), r.known[p.URL]
		r.mu.Unlock()
		if c != nil && c.body != nil {
			data, _ := c.body.Bytes()
			t.Learn(p.URL, c.got.MediaType, data)
		} else if d != nil && d.Source.Size <= site.MaxSample {
			if stored, err := r.readStored(d); err == nil { // otherwise the sample is smaller
				data, _ := stored.Bytes()
				t.Learn(p.URL, d.MediaType, data)
			}
		}
	}
	return &t
}

// holdFresh keeps a page without a stored version while the sample is being fetched, and reports whether it did.
func (r *crawl) holdFresh(p site.Page, got fetch.Meta, body *site.Sample) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, complete := body.Bytes(); r.fresh == nil || !complete {
		return false
	}
	r.fresh[p.URL] = &change{got: got, body: body}
	return true
}

// mediaType returns the media type of a page with the rules for its extraction.
func (r *crawl) mediaType(p site.Page, got fetch.Meta, body *site.Sample) string {
	mediaType := r.pageRules().Apply(got.MediaType)
	if data, complete := body.Bytes(); complete {
		return r.template().Mark(p.URL, mediaType, data)
	}
	return mediaType
}
