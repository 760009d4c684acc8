package sourcesync

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/fetch"
	"granary.dev/granary/internal/pipeline/site"
)

// Reasons why a page does not replace its document.
const (
	reasonLogin     = "LOGIN_REQUIRED"  // the page has become a login form
	reasonEmpty     = "PAGE_EMPTY"      // the page has lost all or most of its text
	reasonIdentical = "PAGES_IDENTICAL" // pages that differed now have the same text
)

// maxHeldBytes bounds the changed pages that a run keeps in memory. The rest is fetched again.
const maxHeldBytes = 16 << 20

// change is a new version of a document. It is held until all pages have been fetched, because only the
// other pages show whether the website is serving an error page everywhere.
type change struct {
	got           fetch.Meta
	before, after site.Summary
	body          *site.Sample // nil if the page must be fetched again
}

// shrinks reports whether the page has lost more than three quarters of its text.
func (c *change) shrinks() bool { return c.after.Text*4 < c.before.Text }

func rejection(reason, format string, args ...any) error {
	return &pipeline.Error{Stage: "fetch", Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// unstableError rejects a page that looks broken at its second fetch.
func unstableError() error {
	return rejection(reasonEmpty, "the page lost its text during the sync, so its document was kept")
}

// inspectPage compares a fetched page with its document, and rejects a login form, an empty page or a
// redirect to a stub.
func (r *crawl) inspectPage(d *kb.Document, got fetch.Meta, body *site.Sample) (*change, error) {
	c := &change{got: got, after: body.Summarize(d.Origin, got.MediaType), body: body}
	var err error
	if c.before, err = r.summarizeStored(d); err != nil {
		return nil, err
	}
	switch {
	case c.after.IsLogin() && !c.before.IsLogin():
		return nil, rejection(reasonLogin, "the page is now a login form, so its document was kept")
	case c.after.Text == 0 && c.before.Text > 0 && !r.force:
		return nil, rejection(reasonEmpty,
			"the page has no text, so its document was kept; sync with --force to accept the empty page")
	case got.FinalURL != d.Origin && c.shrinks() && !r.force:
		return nil, rejection(site.ReasonRedirected,
			"the page redirects to a much shorter page, so its document was kept; sync with --force to accept it")
	}
	return c, nil
}

// summarizeStored inspects the source of a document's newest version.
func (r *crawl) summarizeStored(d *kb.Document) (site.Summary, error) {
	if d.Source.Size > site.MaxSample {
		return site.Summary{Text: site.MaxSample, Fingerprint: sha256.Sum256([]byte(d.Source.SHA256))}, nil
	}
	stored, err := r.readStored(d)
	return stored.Summarize(d.Origin, cmp.Or(d.Source.MediaType, d.MediaType)), err
}

func (r *crawl) readStored(d *kb.Document) (*site.Sample, error) {
	var stored site.Sample
	blob, _, err := r.cfg.Blobs.OpenBlob(r.ctx, r.scope.Tenant, d.Source.Blob)
	if err == nil {
		defer func() { _ = blob.Close() }()
		_, err = io.Copy(&stored, blob)
	}
	if errors.Is(err, storeapi.ErrNotFound) { // there is no source to protect
		err = nil
	}
	return &stored, err
}

// hold keeps a change for [crawl.applyChanges].
func (r *crawl) hold(address string, c *change) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if data, _ := c.body.Bytes(); r.heldBytes+len(data) <= maxHeldBytes {
		r.heldBytes += len(data)
	} else {
		c.body = nil
	}
	r.held[address] = c
}

// applyChanges adds the held changes, except those that would destroy content. It returns an error if
// the run would delete or blank most documents, and then withdraws the deletions.
func (r *crawl) applyChanges(list *site.Listing) (stopped *kb.DocumentError) {
	r.rejectCollapsed()
	shrunk := 0
	for _, c := range r.held {
		if c.shrinks() {
			shrunk++
		}
	}
	if lost, all := shrunk+len(r.gone), r.documentsAtStake(list); shrunk > 0 && !r.force && kb.IsMassLoss(lost, all) {
		stopped, r.gone = kb.MassLossError("delete or blank", lost, all), nil
	}
	var pages []site.Page
	for address, c := range r.held {
		if stopped != nil && c.shrinks() {
			r.recordFailure(address, rejection(reasonEmpty,
				"the page has lost most of its text, so its document was kept"))
		} else {
			pages = append(pages, site.Page{URL: address})
		}
	}
	r.forEachPage(pages, func(p site.Page) { r.record(p, r.applyChange(list, p)) })
	return stopped
}

// documentsAtStake counts the documents that the run may change or delete.
func (r *crawl) documentsAtStake(list *site.Listing) (n int) {
	for address, d := range r.known {
		if r.ownsDocument(d) || list.Has(address) {
			n++
		}
	}
	return n
}

// rejectCollapsed drops the changes that give different documents the same text, as a maintenance page
// does. Aliases of one page, which were identical before, pass.
func (r *crawl) rejectCollapsed() {
	type fingerprint = [sha256.Size]byte
	first, collapsed := make(map[fingerprint]fingerprint), make(map[fingerprint]bool)
	for _, c := range r.held {
		if before, seen := first[c.after.Fingerprint]; !seen {
			first[c.after.Fingerprint] = c.before.Fingerprint
		} else if before != c.before.Fingerprint && c.after.Text > 0 { // empty pages are held only with force
			collapsed[c.after.Fingerprint] = true
		}
	}
	for address, c := range r.held {
		if collapsed[c.after.Fingerprint] {
			delete(r.held, address)
			r.recordFailure(address, rejection(
				reasonIdentical,
				"several pages now have the same text, such as an error page, so their documents were kept; to accept the text, delete the documents and sync again",
			))
		}
	}
}

// applyChange adds the held change of a page.
func (r *crawl) applyChange(list *site.Listing, p site.Page) error {
	c, d := r.held[p.URL], r.known[p.URL]
	if c.body == nil {
		return r.updateWithRetry(list, p, d, c)
	}
	return r.addHeld(p, c)
}

// addHeld adds a page from memory.
func (r *crawl) addHeld(p site.Page, c *change) error {
	w, err := r.cfg.Blobs.CreateBlob(r.ctx, r.scope.Tenant)
	if err != nil {
		return err
	}
	defer w.Abort()
	data, _ := c.body.Bytes()
	if _, err := w.Write(data); err != nil {
		return err
	}
	return r.add(p, r.known[p.URL], c.got, c.body, w)
}

// resolveRedirects marks the documents as gone whose pages redirect to another listed page. Several
// redirects to one page need force, because outages and access restrictions look the same.
func (r *crawl) resolveRedirects() {
	for to, docs := range r.redirected {
		for _, d := range docs {
			if len(docs) == 1 || r.force {
				r.gone = append(r.gone, d.ID)
				continue
			}
			r.recordFailure(d.Origin, rejection(
				site.ReasonRedirected,
				"%d pages redirect to %.300s, so their documents were kept; sync with --force to delete them",
				len(docs),
				to,
			))
		}
	}
}
