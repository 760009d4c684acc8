package sitesync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/fetch"
	"granary.dev/granary/internal/pipeline/site"
	"granary.dev/granary/internal/tracing"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// Result says what the run of a site comes to.
type Result struct {
	Run  *Run
	Gone []string // documents
	kb.SiteResult
}

// Run compares a site with the knowledge base, beside the mailbox: it lists the pages,
// fetches those that may have changed, and asks the knowledge base to add them.
type Run struct {
	cfg    *Config
	scope  journal.Scope
	kbID   string
	Site   *kb.Site // immutable
	Number int64
	all    bool
	known  map[string]*kb.Document // by the address of the page
	tell   func(any)
	ended  func()

	ctx    context.Context
	Cancel context.CancelFunc

	listed, done atomic.Int32
	mu           sync.Mutex
	found        kb.SiteResult
	gone         []string          // documents
	missing      []string          // pages that are listed, but not there
	full         *kb.DocumentError // the knowledge base takes no further document, or none that is larger
	unanswered   int               // pages in a row
	silent       *kb.DocumentError // the site does not answer any more
}

// Config is what the website syncs of a node share.
type Config struct {
	Crawler *site.Crawler
	Blobs   journal.BlobStore
	Asker   grain.Asker
	Runs    *ingest.Runs    // so that an erasure waits for a sync
	Tracer  *tracing.Tracer // may be nil
	Logger  *slog.Logger
}

// NewRun prepares a sync of a website, or with an empty run its preview. It reads k, so call it on
// the knowledge base's mailbox. A run that was started ends by telling a [Result].
func NewRun(ctx context.Context, deps *Config, id journal.Identity, k *kb.KB, s *kb.Site, run *kb.SiteRun, tell func(any)) *Run {
	r := &Run{cfg: deps, scope: journal.Scope{Tenant: id.Tenant, UID: k.UID()}, kbID: id.ID, Site: s, Number: run.Number, all: run.All, tell: tell,
		known: make(map[string]*kb.Document), ended: func() {}}
	for d := range k.All {
		if d.State != kb.StateDeleting && strings.HasPrefix(d.Origin, "http") {
			r.known[d.Origin] = d
		}
	}
	r.ctx, r.Cancel = context.WithCancel(ctx)
	return r
}

// Start begins the run; the knowledge base hears how it ended, unless it stopped it.
func (r *Run) Start() {
	r.ended = r.cfg.Runs.Begin(r.scope, "site/"+r.Site.ID)
	go func() {
		defer r.ended()
		r.guard()
		if r.ctx.Err() == nil {
			r.tell(&Result{Run: r, Gone: r.gone, SiteResult: r.found})
		}
	}()
}

// guard makes a panic the error of the run.
func (r *Run) guard() {
	defer func() {
		if p := recover(); p != nil {
			r.cfg.Logger.Error("a site's run crashed", "site", r.Site.ID, "reason", p, "stack", string(debug.Stack()))
			r.gone = nil
			r.found.Error = &kb.DocumentError{Reason: kb.ReasonCrashed, Stage: "list", Message: "the run failed unexpectedly"}
		}
	}()
	r.run()
}

func (r *Run) Progress() (listed, done int32) { return r.listed.Load(), r.done.Load() }

// run does all of it.
func (r *Run) run() {
	list, err := r.cfg.Crawler.List(r.ctx, r.Site.Address, r.Site.Pages)
	if err != nil {
		e := ingest.DocumentError(err)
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
func (r *Run) own(d *kb.Document) bool { return d != nil && r.Site.ID != "" && d.Site == r.Site.ID }

// unlisted are the documents of the site whose page is not listed any more; none if the
// listing may lack pages.
func (r *Run) unlisted(list *site.Listing) (docs []*kb.Document) {
	for address, d := range r.known {
		if r.own(d) && !list.Partial && !list.Has(address) {
			docs = append(docs, d)
		}
	}
	return docs
}

// pages are those to be looked at: what is listed, and if that is not all, what the site
// brought before.
func (r *Run) pages(list *site.Listing) []site.Page {
	pages := slices.Clone(list.Pages)
	for address, d := range r.known {
		if r.own(d) && list.Partial && !list.Has(address) && list.Allows(address) {
			pages = append(pages, site.Page{URL: address})
		}
	}
	return pages
}

// each has the pages looked at, some at a time, until the site answers no more.
func (r *Run) each(pages []site.Page, look func(site.Page)) {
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
func (r *Run) follow(list *site.Listing) {
	var pages []site.Page
	for _, d := range r.unlisted(list) {
		if list.Allows(d.Origin) {
			pages = append(pages, site.Page{URL: d.Origin})
		}
	}
	moved := make(map[string]string) // by where they lead to
	r.each(pages, func(p site.Page) {
		got, err := r.cfg.Crawler.Fetch(r.ctx, list, p, fetch.Known{}, io.Discard)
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
func (r *Run) move(d *kb.Document, to string) error {
	m := &nodev1.MoveDocument{DocumentId: d.ID, Origin: to, Site: r.Site.ID, SiteRun: r.Number}
	if d.Name == pageName(d.Origin) {
		m.DisplayName = pageName(to)
	}
	reply, err := r.ask(r.ctx, &nodev1.KnowledgeBaseCall{Header: r.header(fmt.Sprintf("%s/%d/%s/%s", r.Site.ID, r.Number, d.ID, to)),
		Operation: &nodev1.KnowledgeBaseCall_MoveDocument{MoveDocument: m}})
	if err == nil && reply.GetError() != nil {
		err = wire.ErrorOf(reply.GetError())
	}
	return err
}

// maxSilence is how many pages in a row may get no answer until the site is left alone.
const maxSilence = 20

// answered notes whether the site gave an answer; mu is held.
func (r *Run) answered(err error) {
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

func (r *Run) isSilent() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.silent != nil
}

func (r *Run) header(key string) *nodev1.Header {
	return &nodev1.Header{Tenant: r.scope.Tenant, Principal: grain.System.Principal, Internal: true, Method: "site", IdempotencyKey: key}
}

// ask asks the knowledge base, again if it cannot answer now: it may be on its way to
// another node.
func (r *Run) ask(parent context.Context, m *nodev1.KnowledgeBaseCall) (*nodev1.KnowledgeBaseReply, error) {
	const tries = 5
	for n := 1; ; n++ {
		ctx, cancel := context.WithTimeout(parent, grain.AskTimeout)
		reply, err := r.cfg.Asker.Ask(ctx, grain.KindKB, r.scope.Tenant, r.kbID, m)
		cancel()
		if answer, ok := reply.(*nodev1.KnowledgeBaseReply); err == nil && ok {
			return answer, nil
		}
		if err == nil {
			err = grain.InternalError()
		}
		if n == tries {
			return nil, err
		}
		if err := grain.Sleep(r.ctx, time.Duration(n)*200*time.Millisecond); err != nil {
			return nil, err
		}
	}
}
