package sitesync

import (
	"cmp"
	"errors"
	"net/url"
	"strings"
	"time"

	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/fetch"
	"granary.dev/granary/internal/pipeline/site"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// pageTries is how often a page is asked for whose server wants a pause.
const pageTries = 3

// visit brings the document of one page up to date.
func (r *Run) visit(list *site.Listing, p site.Page) {
	d := r.known[p.URL]
	var err error
	if d == nil || !r.believed(d, p) {
		err = r.try(list, p, d)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.answered(err)
	switch {
	case r.ctx.Err() != nil:
	case err == nil:
		r.found.Unchanged++ // the knowledge base takes off what the run brought
	case errors.Is(err, errElsewhere) || site.IsGone(err):
		if r.own(d) {
			r.gone = append(r.gone, d.ID)
		} else if d == nil && site.IsGone(err) {
			r.missing = append(r.missing, p.URL)
		}
	default:
		r.failed(p.URL, err)
	}
}

// try updates a document, again if the site's server asks for a pause.
func (r *Run) try(list *site.Listing, p site.Page, d *kb.Document) (err error) {
	if full := r.isFull(); full != nil && d == nil {
		return full
	}
	for range pageTries {
		err = r.update(list, p, d)
		if s, answered := errors.AsType[*fetch.StatusError](err); !answered || !s.Later() {
			break
		}
	}
	return err
}

// isFull is why no further document gets in; nil when one may.
func (r *Run) isFull() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.full == nil {
		return nil
	}
	return &pipeline.Error{Stage: r.full.Stage, Reason: r.full.Reason, Message: r.full.Message}
}

// maxFailures is how many failures of pages are kept of a run.
const maxFailures = 20

// failed notes why a page did not get in; mu is held.
func (r *Run) failed(address string, err error) {
	e := ingest.DocumentError(err)
	if own, ok := errors.AsType[*kb.Error](err); ok {
		e = kb.DocumentError{Reason: own.Reason, Message: own.Message, Stage: "add"}
		if own.Code == kb.CodeResourceExhausted && r.full == nil {
			r.full = &e
		}
	}
	if r.found.Failed++; len(r.found.Failures) < maxFailures {
		r.found.Failures = append(r.found.Failures, kb.PageFailure{Address: wire.Clip(address, 2048), Reason: e.Reason, Message: wire.Clip(e.Message, 500)})
	}
}

// believed reports whether the site says that a page is as it was when it was looked at.
func (r *Run) believed(d *kb.Document, p site.Page) bool {
	const margin = time.Minute // clocks differ, and a version is added a little after it was fetched
	looked := d.VersionAt
	if r.Site.Checked.After(looked) {
		looked = r.Site.Checked
	}
	return !r.all && !d.GivenUp() && !p.Changed.IsZero() && p.Changed.Add(margin).Before(looked)
}

// errElsewhere is a page that leads to another one of the site, which is listed too.
var errElsewhere = errors.New("actors: the page is another one by now")

// update fetches a page and has it added if it is not what d has.
func (r *Run) update(list *site.Listing, p site.Page, d *kb.Document) error {
	w, err := r.cfg.Blobs.CreateBlob(r.ctx, r.scope.Tenant)
	if err != nil {
		return err
	}
	defer w.Abort()
	var known fetch.Known
	if d != nil && d.Source.URL == p.URL && !d.GivenUp() { // else the same bytes are tried again
		known = fetch.Known{ETag: d.Source.ETag, LastModified: d.Source.LastModified}
	}
	got, err := r.cfg.Crawler.Fetch(r.ctx, list, p, known, w)
	switch {
	case err != nil:
		return err
	case got.FinalURL != p.URL && list.Has(got.FinalURL):
		return errElsewhere
	case got.Unchanged, d != nil && got.SHA256 == d.Source.SHA256 && !d.GivenUp():
		return nil
	}
	blob, err := w.Commit(r.ctx)
	if err != nil {
		return err
	}
	return r.add(p, d, got, blob)
}

// add asks the knowledge base for a page's document or its next version.
func (r *Run) add(p site.Page, d *kb.Document, got fetch.Meta, blob journal.BlobInfo) error {
	spec := &granaryv1.DocumentSpec{KnowledgeBase: wire.KBName(r.kbID), Origin: p.URL, MediaType: got.MediaType}
	if d == nil {
		spec.DisplayName = pageName(p.URL) // else it keeps the name that it has
	}
	ctx, span := r.cfg.Tracer.Apart(r.ctx, "site_page")
	defer span.End("")
	m, err := r.ask(ctx, &nodev1.KnowledgeBaseCall{
		Header: r.header(blob.ID),
		Operation: &nodev1.KnowledgeBaseCall_AddDocument{AddDocument: &nodev1.AddDocument{Spec: spec, Site: r.Site.ID, SiteRun: r.Number,
			Source: &nodev1.SourceRef{Blob: blob.ID, SizeBytes: blob.Size, Sha256: blob.SHA256, Url: p.URL,
				MediaType: got.MediaType, Etag: got.ETag, LastModified: got.LastModified}}}})
	if err != nil {
		return err // whether the blob is claimed is not known; if not, it is collected
	}
	if m.GetError() != nil || m.GetAddDocument().GetDuplicate() {
		_ = r.cfg.Blobs.DeleteBlob(r.ctx, r.scope.Tenant, blob.ID) // else it is collected
	}
	if m.GetError() != nil {
		return wire.ErrorOf(m.GetError())
	}
	return nil
}

// pageName is the path of a page, which people know it by.
func pageName(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	name := strings.Trim(u.Path, "/")
	if u.RawQuery != "" {
		name += "?" + u.RawQuery
	}
	return wire.Clip(cmp.Or(name, u.Host), 1000)
}
