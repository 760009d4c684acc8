package sourcesync

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"sync"

	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/internal/connector/website"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/fetch"
	"granary.dev/granary/internal/pipeline/pagerules"
	"granary.dev/granary/internal/pipeline/site"
)

// crawl is the part of a run that reads a website. Pages have no ids or fingerprints, so only fetching them shows
// what changed, moved or broke. Its fields are guarded by Run.mu.
type crawl struct {
	*Run
	missing    []string           // URLs that are listed but do not exist
	needLogin  []string           // URLs without a document that redirect to a login page
	duplicates []string           // URLs without a document that are copies of another page
	held       map[string]*change // by page URL
	heldBytes  int
	redirected map[string][]*kb.Document // by the listed page that their pages redirect to
	fresh      map[string]*change        // new pages of the sample, by URL; nil once it is fetched
	template   func() *pagerules.Template
}

// newCrawl makes the run's requests carry the website's secret headers.
func newCrawl(r *Run) *crawl {
	if header, _ := website.Header(r.connection().Secrets); len(header) > 0 { // validated when they were stored
		r.ctx = fetch.WithHeader(r.ctx, r.Site.Address, header)
	}
	r.ctx = site.WithPacing(r.ctx, r.pacer.wait)
	return &crawl{Run: r, held: make(map[string]*change), redirected: make(map[string][]*kb.Document)}
}

// selects reports whether the connector's patterns select a page.
func (r *crawl) selects(address string) bool {
	u, err := url.Parse(address)
	return err != nil || r.patterns.selects(strings.Trim(u.Path, "/"))
}

// run syncs the website.
func (r *crawl) run() {
	list, err := r.cfg.Crawler.List(r.ctx, r.Site.Address, r.Site.Pages)
	if err != nil {
		e := ingest.DocumentError(err)
		r.result.Error = &e
		return
	}
	r.result.Notes, r.result.Forbidden = list.Notes, len(list.Forbidden)
	r.followRedirects(list)
	pages := r.pagesToSync(list)
	r.listed.Store(int32(len(pages)))
	r.syncPages(list, pages)
	if r.unreachable == nil { // otherwise their redirects are unknown, so they may only have moved
		for _, d := range r.unlistedDocuments(list) {
			r.gone = append(r.gone, d.ID)
		}
	}
	r.resolveRedirects()
	stopped := r.applyChanges(list)
	r.result.Error = cmp.Or(r.unreachable, stopped, r.quotaErr)
	if len(r.needLogin) > 0 {
		r.result.Notes = append(
			r.result.Notes,
			fmt.Sprintf(
				"%d skipped because of a redirect to a login page, such as %.500s",
				len(r.needLogin),
				slices.Min(r.needLogin),
			),
		)
	}
	if len(r.duplicates) > 0 {
		r.result.Notes = append(r.result.Notes, fmt.Sprintf("%d skipped as duplicates of other pages, such as %.500s",
			len(r.duplicates), slices.Min(r.duplicates)))
	}
	if len(r.missing) > 0 {
		r.result.Notes = append(r.result.Notes, fmt.Sprintf("%d listed but not found, such as %.500s",
			len(r.missing), slices.Min(r.missing)))
	}
}

// unlistedDocuments returns the website's documents whose pages are excluded, or missing from a listing
// that is complete.
func (r *crawl) unlistedDocuments(list *site.Listing) (docs []*kb.Document) {
	for address, d := range r.known {
		if r.ownsDocument(d) && (!list.Partial && !list.Has(address) || !r.selects(address)) {
			docs = append(docs, d)
		}
	}
	return docs
}

// pagesToSync returns the listed pages. If the listing is partial, it adds the pages of earlier syncs.
func (r *crawl) pagesToSync(list *site.Listing) []site.Page {
	pages := slices.Clone(list.Pages)
	for address, d := range r.known {
		if r.ownsDocument(d) && list.Partial && !list.Has(address) && list.Allows(address) {
			pages = append(pages, site.Page{URL: address})
		}
	}
	all := len(pages)
	pages = slices.DeleteFunc(pages, func(p site.Page) bool { return !r.selects(p.URL) })
	r.result.Skipped = all - len(pages)
	return pages
}

// forEachPage visits pages concurrently. It stops early if the website is unreachable, a visit panics
// or the run is canceled.
func (r *crawl) forEachPage(pages []site.Page, visit func(site.Page)) {
	work := make(chan site.Page)
	var workers sync.WaitGroup
	for range site.PerHost {
		workers.Go(func() {
			for p := range work {
				if r.guard(func() error { visit(p); return nil }) != nil {
					r.mu.Lock()
					r.unreachable = crashedError()
					r.mu.Unlock()
				}
			}
		})
	}
	for _, p := range pages {
		if r.isUnreachable() {
			break
		}
		select {
		case work <- p:
			continue
		case <-r.ctx.Done():
		}
		break
	}
	close(work)
	workers.Wait()
}

// followRedirects requests the pages that are no longer listed. If exactly one redirects to a new listed
// page, its document moves to that URL.
func (r *crawl) followRedirects(list *site.Listing) {
	var pages []site.Page
	for _, d := range r.unlistedDocuments(list) {
		if list.Allows(d.Origin) && r.selects(d.Origin) {
			pages = append(pages, site.Page{URL: d.Origin})
		}
	}
	moved := make(map[string][]string) // new URL → old URLs
	r.forEachPage(pages, func(p site.Page) {
		got, err := r.cfg.Crawler.Fetch(r.ctx, list, p, fetch.Validators{}, io.Discard)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.recordResponse(err)
		if err == nil && list.Has(got.FinalURL) && r.known[got.FinalURL] == nil {
			moved[got.FinalURL] = append(moved[got.FinalURL], p.URL)
		}
	})
	for to, sources := range moved {
		if from := sources[0]; len(sources) == 1 && r.movePage(r.known[from], to) == nil {
			r.known[to] = r.known[from]
			delete(r.known, from)
		}
	}
}

// movePage gives a document its page's new URL. A name that was set by hand stays.
func (r *crawl) movePage(d *kb.Document, to string) error {
	if d.Name != pageName(d.Origin) {
		return r.move(d, to, "")
	}
	return r.move(d, to, pageName(to))
}

// recordResponse counts consecutive pages without a response. The caller holds r.mu.
func (r *crawl) recordResponse(err error) {
	e, failed := errors.AsType[*pipeline.Error](err)
	if s, isStatus := errors.AsType[*fetch.StatusError](err); !failed || !e.Retryable || isStatus && !s.IsThrottled() {
		r.failedInARow = 0
		return
	}
	r.countNoResponse("the website did not respond for %d pages in a row, so the remaining pages were skipped: %s", err)
}
