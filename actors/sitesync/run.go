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

// Result is the message with which a run ends.
type Result struct {
	Run  *Run
	Gone []string // IDs of the documents whose pages are gone
	kb.SiteResult
}

// Run is one sync of a website. It runs off the mailbox: it lists the pages, fetches those that may have
// changed, and asks the knowledge base to add them.
type Run struct {
	cfg    *Config
	scope  journal.Scope
	kbID   string
	Site   *kb.Site // immutable
	Number int64
	all    bool                    // request every page, even if the listing says that it is unchanged
	force  bool                    // the caller has confirmed a mass loss
	known  map[string]*kb.Document // by page URL
	tell   func(any)
	ended  func()

	ctx    context.Context
	Cancel context.CancelFunc

	listed, done atomic.Int32
	mu           sync.Mutex
	result       kb.SiteResult
	gone         []string           // IDs of the documents whose pages are gone
	missing      []string           // URLs that are listed but do not exist
	needLogin    []string           // URLs without a document that redirect to a login page
	duplicates   []string           // URLs without a document that are copies of another page
	held         map[string]*change // by page URL
	heldBytes    int
	redirected   map[string][]*kb.Document // by the listed page that their pages redirect to
	quotaErr     *kb.DocumentError         // set once a quota rejects a page
	failedInARow int                       // consecutive pages without a response
	unreachable  *kb.DocumentError         // set once the website has stopped responding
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
func NewRun(ctx context.Context, cfg *Config, id journal.Identity, k *kb.KB, s *kb.Site, run *kb.SiteRun, tell func(any)) *Run {
	r := &Run{cfg: cfg, scope: journal.Scope{Tenant: id.Tenant, UID: k.UID()}, kbID: id.ID, Site: s, Number: run.Number, all: run.All, force: run.Force, tell: tell,
		known: make(map[string]*kb.Document), held: make(map[string]*change), redirected: make(map[string][]*kb.Document), ended: func() {}}
	for d := range k.All {
		if d.State != kb.StateDeleting && strings.HasPrefix(d.Origin, "http") {
			r.known[d.Origin] = d
		}
	}
	r.ctx, r.Cancel = context.WithCancel(ctx)
	return r
}

// Start starts the run in the background. It tells a [Result] at the end, unless it was canceled.
func (r *Run) Start() {
	r.ended = r.cfg.Runs.Begin(r.scope, "site/"+r.Site.ID)
	go func() {
		defer r.ended()
		r.runAndRecover()
		if r.ctx.Err() == nil {
			r.tell(&Result{Run: r, Gone: r.gone, SiteResult: r.result})
		}
	}()
}

// runAndRecover performs the sync, and records a panic as its error.
func (r *Run) runAndRecover() {
	defer func() {
		if p := recover(); p != nil {
			r.cfg.Logger.Error("website sync panicked", "site", r.Site.ID, "reason", p, "stack", string(debug.Stack()))
			r.gone = nil
			r.result.Error = &kb.DocumentError{Reason: kb.ReasonCrashed, Stage: "list", Message: "the sync failed unexpectedly; see the server log"}
		}
	}()
	r.run()
}

// Progress returns how many pages the run has listed, and how many of them it has processed.
func (r *Run) Progress() (listed, done int32) { return r.listed.Load(), r.done.Load() }

// run performs the sync.
func (r *Run) run() {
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
	r.forEachPage(pages, func(p site.Page) {
		r.syncPage(list, p)
		r.done.Add(1)
	})
	if r.unreachable == nil { // otherwise their redirects are unknown, so they may only have moved
		for _, d := range r.unlistedDocuments(list) {
			r.gone = append(r.gone, d.ID)
		}
	}
	r.resolveRedirects()
	stopped := r.applyChanges(list)
	r.result.Error = cmp.Or(r.unreachable, stopped, r.quotaErr)
	if len(r.needLogin) > 0 {
		r.result.Notes = append(r.result.Notes, fmt.Sprintf("%d skipped because of a redirect to a login page, such as %.500s", len(r.needLogin), slices.Min(r.needLogin)))
	}
	if len(r.duplicates) > 0 {
		r.result.Notes = append(r.result.Notes, fmt.Sprintf("%d skipped as duplicates of other pages, such as %.500s", len(r.duplicates), slices.Min(r.duplicates)))
	}
	if len(r.missing) > 0 {
		r.result.Notes = append(r.result.Notes, fmt.Sprintf("%d listed but not found, such as %.500s", len(r.missing), slices.Min(r.missing)))
	}
}

// ownsDocument reports whether this website added the document.
func (r *Run) ownsDocument(d *kb.Document) bool {
	return d != nil && r.Site.ID != "" && d.Site == r.Site.ID
}

// unlistedDocuments returns the website's documents whose pages are no longer listed. It returns none if
// the listing is partial.
func (r *Run) unlistedDocuments(list *site.Listing) (docs []*kb.Document) {
	for address, d := range r.known {
		if r.ownsDocument(d) && !list.Partial && !list.Has(address) {
			docs = append(docs, d)
		}
	}
	return docs
}

// pagesToSync returns the listed pages. If the listing is partial, it adds the pages of earlier syncs.
func (r *Run) pagesToSync(list *site.Listing) []site.Page {
	pages := slices.Clone(list.Pages)
	for address, d := range r.known {
		if r.ownsDocument(d) && list.Partial && !list.Has(address) && list.Allows(address) {
			pages = append(pages, site.Page{URL: address})
		}
	}
	return pages
}

// forEachPage visits pages concurrently. It stops early if the website is unreachable or the run is
// canceled.
func (r *Run) forEachPage(pages []site.Page, visit func(site.Page)) {
	work := make(chan site.Page)
	var workers sync.WaitGroup
	for range site.PerHost {
		workers.Go(func() {
			for p := range work {
				visit(p)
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
func (r *Run) followRedirects(list *site.Listing) {
	var pages []site.Page
	for _, d := range r.unlistedDocuments(list) {
		if list.Allows(d.Origin) {
			pages = append(pages, site.Page{URL: d.Origin})
		}
	}
	moved := make(map[string][]string) // new URL → old URLs
	r.forEachPage(pages, func(p site.Page) {
		got, err := r.cfg.Crawler.Fetch(r.ctx, list, p, fetch.Validators{}, io.Discard)
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.recordResponse(err); err == nil && list.Has(got.FinalURL) && r.known[got.FinalURL] == nil {
			moved[got.FinalURL] = append(moved[got.FinalURL], p.URL)
		}
	})
	for to, sources := range moved {
		if from := sources[0]; len(sources) == 1 && r.move(r.known[from], to) == nil {
			r.known[to] = r.known[from]
			delete(r.known, from)
		}
	}
}

// move asks the knowledge base to change a document's origin to its page's new URL.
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

// maxFailedInARow is the number of consecutive pages without a response after which a run gives up.
const maxFailedInARow = 20

// recordResponse counts consecutive pages without a response. The caller holds r.mu.
func (r *Run) recordResponse(err error) {
	e, failed := errors.AsType[*pipeline.Error](err)
	if s, isStatus := errors.AsType[*fetch.StatusError](err); !failed || !e.Retryable || isStatus && !s.IsThrottled() {
		r.failedInARow = 0
		return
	}
	if r.failedInARow++; r.failedInARow == maxFailedInARow {
		r.unreachable = &kb.DocumentError{Reason: e.Reason, Stage: e.Stage, Retryable: true,
			Message: fmt.Sprintf("the website did not respond for %d pages in a row, so the remaining pages were skipped: %s", maxFailedInARow, e.Message)}
	}
}

func (r *Run) isUnreachable() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.unreachable != nil
}

func (r *Run) header(key string) *nodev1.Header {
	return &nodev1.Header{Tenant: r.scope.Tenant, Principal: grain.System.Principal, Internal: true, Method: "site", IdempotencyKey: key}
}

// ask calls the knowledge base, and retries with backoff because it may be moving to another node.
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
