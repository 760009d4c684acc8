package actors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/fetch"
	"granary.dev/granary/internal/pipeline/site"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// siteRun compares a site with the knowledge base, beside the mailbox: it lists the pages,
// fetches those that may have changed, and asks the knowledge base to add them.
type siteRun struct {
	deps   *Deps
	scope  journal.Scope
	kbID   string
	site   *kb.Site // immutable
	number int64
	all    bool
	known  map[string]*kb.Document // by the address of the page
	tell   func(any)
	ended  func()

	ctx    context.Context
	cancel context.CancelFunc

	listed, done atomic.Int32
	mu           sync.Mutex
	found        kb.SiteResult
	gone         []string          // documents
	missing      []string          // pages that are listed, but not there
	full         *kb.DocumentError // the knowledge base takes no further document, or none that is larger
	unanswered   int               // pages in a row
	silent       *kb.DocumentError // the site does not answer any more
}

func (g *kbGrain) newSiteRun(s *kb.Site, run *kb.SiteRun) *siteRun {
	r := &siteRun{deps: g.deps, scope: g.scope(), kbID: g.id.ID, site: s, number: run.Number, all: run.All, tell: g.tell,
		known: make(map[string]*kb.Document), ended: func() {}}
	for d := range g.kb.All {
		if d.State != kb.StateDeleting && strings.HasPrefix(d.Origin, "http") {
			r.known[d.Origin] = d
		}
	}
	r.ctx, r.cancel = context.WithCancel(g.busy().ctx)
	return r
}

// start begins the run; the knowledge base hears how it ended, unless it stopped it.
func (r *siteRun) start() {
	r.ended = r.deps.runs.begin(r.scope, "site/"+r.site.ID)
	go func() {
		defer r.ended()
		r.guard()
		if r.ctx.Err() == nil {
			r.tell(&siteEndedMsg{run: r, gone: r.gone, SiteResult: r.found})
		}
	}()
}

// guard makes a panic the error of the run.
func (r *siteRun) guard() {
	defer func() {
		if p := recover(); p != nil {
			r.deps.Logger.Error("a site's run crashed", "site", r.site.ID, "reason", p, "stack", string(debug.Stack()))
			r.gone = nil
			r.found.Error = &kb.DocumentError{Reason: kb.ReasonCrashed, Stage: "list", Message: "the run failed unexpectedly"}
		}
	}()
	r.run()
}

func (r *siteRun) progress() (listed, done int32) { return r.listed.Load(), r.done.Load() }

// run does all of it.
func (r *siteRun) run() {
	list, err := r.deps.Sites.List(r.ctx, r.site.Address, r.site.Pages)
	if err != nil {
		e := documentError(err)
		r.found.Error = &e
		return
	}
	r.found.Notes, r.found.Forbidden = list.Notes, len(list.Forbidden)
	r.follow(list)
	pages := r.pages(list)
	r.listed.Store(int32(len(pages)))
	r.each(pages, func(p site.Page) {
		r.visit(list, p)
		r.done.Add(1)
	})
	if r.silent == nil { // else nobody said where they lead to
		for _, d := range r.unlisted(list) {
			r.gone = append(r.gone, d.ID)
		}
	}
	r.found.Error = cmp.Or(r.silent, r.full)
	if len(r.missing) > 0 {
		r.found.Notes = append(r.found.Notes, fmt.Sprintf("%d listed without being there, such as %.500s", len(r.missing), slices.Min(r.missing)))
	}
}

// own reports whether the site brought a document.
func (r *siteRun) own(d *kb.Document) bool { return d != nil && r.site.ID != "" && d.Site == r.site.ID }

// unlisted are the documents of the site whose page is not listed any more; none if the
// listing may lack pages.
func (r *siteRun) unlisted(list *site.Listing) (docs []*kb.Document) {
	for address, d := range r.known {
		if r.own(d) && !list.Partial && !list.Has(address) {
			docs = append(docs, d)
		}
	}
	return docs
}

// pages are those to be looked at: what is listed, and if that is not all, what the site
// brought before.
func (r *siteRun) pages(list *site.Listing) []site.Page {
	pages := slices.Clone(list.Pages)
	for address, d := range r.known {
		if r.own(d) && list.Partial && !list.Has(address) && list.Allows(address) {
			pages = append(pages, site.Page{URL: address})
		}
	}
	return pages
}

// each has the pages looked at, some at a time, until the site answers no more.
func (r *siteRun) each(pages []site.Page, look func(site.Page)) {
	work := make(chan site.Page)
	var workers sync.WaitGroup
	for range site.PerHost {
		workers.Go(func() {
			for p := range work {
				look(p)
			}
		})
	}
	for _, p := range pages {
		if r.isSilent() {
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

// follow asks for the pages that are not listed any more. The document of one that leads to
// a new page of the site goes there.
func (r *siteRun) follow(list *site.Listing) {
	var pages []site.Page
	for _, d := range r.unlisted(list) {
		if list.Allows(d.Origin) {
			pages = append(pages, site.Page{URL: d.Origin})
		}
	}
	moved := make(map[string]string) // by where they lead to
	r.each(pages, func(p site.Page) {
		got, err := r.deps.Sites.Fetch(r.ctx, list, p, fetch.Known{}, io.Discard)
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.answered(err); err == nil && list.Has(got.FinalURL) && r.known[got.FinalURL] == nil {
			moved[got.FinalURL] = p.URL
		}
	})
	for to, from := range moved {
		if r.move(r.known[from], to) == nil {
			r.known[to] = r.known[from]
			delete(r.known, from)
		}
	}
}

// move gives a document the address that its page has by now.
func (r *siteRun) move(d *kb.Document, to string) error {
	m := &nodev1.MoveDocument{DocumentId: d.ID, Origin: to, Site: r.site.ID, SiteRun: r.number}
	if d.Name == pageName(d.Origin) {
		m.DisplayName = pageName(to)
	}
	reply, err := r.ask(r.ctx, &nodev1.KnowledgeBaseCall{Header: r.header(fmt.Sprintf("%s/%d/%s/%s", r.site.ID, r.number, d.ID, to)),
		Operation: &nodev1.KnowledgeBaseCall_MoveDocument{MoveDocument: m}})
	if err == nil && reply.GetError() != nil {
		err = fromError(reply.GetError())
	}
	return err
}

// maxSilence is how many pages in a row may get no answer until the site is left alone.
const maxSilence = 20

// answered notes whether the site gave an answer; mu is held.
func (r *siteRun) answered(err error) {
	e, failed := errors.AsType[*pipeline.Error](err)
	if s, said := errors.AsType[*fetch.StatusError](err); !failed || !e.Retryable || said && !s.Later() {
		r.unanswered = 0
		return
	}
	if r.unanswered++; r.unanswered == maxSilence {
		r.silent = &kb.DocumentError{Reason: e.Reason, Stage: e.Stage, Retryable: true,
			Message: fmt.Sprintf("the site did not answer for %d pages in a row, so the others were not asked for: %s", maxSilence, e.Message)}
	}
}

func (r *siteRun) isSilent() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.silent != nil
}

func (r *siteRun) header(key string) *nodev1.Header {
	return &nodev1.Header{Tenant: r.scope.Tenant, Principal: system.principal, Internal: true, Method: "site", IdempotencyKey: key}
}

// ask asks the knowledge base, again if it cannot answer now: it may be on its way to
// another node.
func (r *siteRun) ask(parent context.Context, m *nodev1.KnowledgeBaseCall) (*nodev1.KnowledgeBaseReply, error) {
	const tries = 5
	for n := 1; ; n++ {
		ctx, cancel := context.WithTimeout(parent, askTimeout)
		reply, err := r.deps.Asker.Ask(ctx, KindKB, r.scope.Tenant, r.kbID, m)
		cancel()
		if answer, ok := reply.(*nodev1.KnowledgeBaseReply); err == nil && ok {
			return answer, nil
		}
		if err == nil {
			err = internalError()
		}
		if n == tries {
			return nil, err
		}
		if err := sleep(r.ctx, time.Duration(n)*200*time.Millisecond); err != nil {
			return nil, err
		}
	}
}
