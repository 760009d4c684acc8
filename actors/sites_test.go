package actors_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// follow makes the knowledge base follow the web of the test; every 0: when asked to.
func (c *client) follow(every time.Duration) *granaryv1.Site {
	c.t.Helper()
	r, err := c.call(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_CreateSite{CreateSite: &granaryv1.CreateSiteRequest{
				SiteId: "web", Site: &granaryv1.Site{Address: webAddress + "/", Interval: durationpb.New(every)}}},
		},
	)
	if err != nil {
		c.t.Fatalf("follow: %v", err)
	}
	return r.GetSite()
}

func (c *client) runSite(force bool) (*granaryv1.SiteRun, error) {
	r, err := c.call(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_RunSite{
				RunSite: &granaryv1.RunSiteRequest{Name: "knowledgeBases/notes/sites/web", Force: force},
			},
		},
	)
	return r.GetSiteRun(), err
}

func (c *client) siteRuns() []*granaryv1.SiteRun {
	c.t.Helper()
	r, err := c.call(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_ListSiteRuns{
				ListSiteRuns: &granaryv1.ListSiteRunsRequest{Parent: "knowledgeBases/notes/sites/web"},
			},
		},
	)
	if err != nil {
		c.t.Fatalf("runs: %v", err)
	}
	return r.GetSiteRuns().GetRuns()
}

// sync runs the site and waits for the end of it.
func (c *client) sync(force bool) *granaryv1.SiteRun {
	c.t.Helper()
	begun, err := c.runSite(force)
	if err != nil {
		c.t.Fatalf("run: %v", err)
	}
	return c.ended(begun.GetNumber())
}

func (c *client) ended(number int64) *granaryv1.SiteRun {
	c.t.Helper()
	for range 600 {
		for _, r := range c.siteRuns() {
			if r.GetNumber() == number && r.GetEndTime() != nil {
				return r
			}
		}
		time.Sleep(time.Second)
	}
	c.t.Fatalf("run %d does not end", number)
	return nil
}

// outcome is what a run did, in the order of the fields.
type outcome struct{ added, changed, unchanged, moved, gone, failed, forbidden int32 }

func outcomeOf(r *granaryv1.SiteRun) outcome {
	return outcome{
		r.GetNewCount(),
		r.GetChangedCount(),
		r.GetUnchangedCount(),
		r.GetMovedCount(),
		r.GetGoneCount(),
		r.GetFailedCount(),
		r.GetForbiddenCount(),
	}
}

func (c *client) wantRun(what string, r *granaryv1.SiteRun, want outcome, reason string) {
	c.t.Helper()
	if got := outcomeOf(r); got != want || r.GetError().GetReason() != reason {
		c.t.Errorf("%s: %+v %v, want %+v %q", what, got, r, want, reason)
	}
}

func (c *client) documents() []*granaryv1.Document {
	c.t.Helper()
	r, err := c.call(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_ListDocuments{
				ListDocuments: &granaryv1.ListDocumentsRequest{PageSize: 1000},
			},
		},
	)
	if err != nil {
		c.t.Fatal(err)
	}
	return r.GetDocuments().GetDocuments()
}

// names are those of the documents that are there.
func (c *client) names() []string {
	c.t.Helper()
	var names []string
	for _, d := range c.documents() {
		names = append(names, d.GetDisplayName())
	}
	slices.Sort(names)
	return names
}

func (c *client) wantNames(want ...string) {
	c.t.Helper()
	if got := c.names(); !slices.Equal(got, want) {
		c.t.Errorf("documents %q, want %q", got, want)
	}
}

// K2: a run adds pages that are new, makes those that changed the next version of their
// document, deletes those that are gone, and leaves what it may not or cannot see.
func TestASiteAndItsKnowledgeBaseAgree_K2(t *testing.T) {
	t.Parallel()
	bubble(t, setup{}, func(t *testing.T, w *world) {
		c := w.created("notes")
		c.mustAdd("own", "alpha of mine")
		c.follow(0)
		w.web.set("/a", "alpha one")
		w.web.set("/b", "beta one")
		w.web.set("/c", "gamma one")
		w.web.set("/private/d", "delta")
		w.web.change(func() { w.web.robots = "User-agent: *\nDisallow: /private/" })
		c.wantRun("first", c.sync(false), outcome{added: 3, forbidden: 1}, "")
		c.wantNames("a", "b", "c", "own.txt")

		w.web.set("/a", "alpha two")
		w.web.set("/e", "epsilon")
		w.web.change(func() { delete(w.web.pages, "/b"); w.web.status["/c"] = 500 })
		c.wantRun("second", c.sync(false), outcome{added: 1, changed: 1, gone: 1, failed: 1, forbidden: 1}, "")
		c.wantNames("a", "c", "e", "own.txt")

		w.web.change(func() { w.web.status = map[string]int{"/e": 410} })
		_, before := w.web.count("/a")
		c.wantRun("third", c.sync(false), outcome{unchanged: 2, gone: 1, forbidden: 1}, "")
		if _, sent := w.web.count("/a"); sent != before {
			t.Error("an unchanged page was sent again")
		}
		if n := w.count("notes", "document.added"); n != 6 {
			t.Errorf("%d versions, want 6", n)
		}
	})
}

// K2: neither a site that cannot be read nor one that is suddenly empty takes documents away.
func TestASiteThatFailsTakesNothingAway_K2(t *testing.T) {
	t.Parallel()
	bubble(t, setup{}, func(t *testing.T, w *world) {
		c := w.created("notes")
		c.follow(0)
		w.web.set("/a", "alpha")
		w.web.set("/b", "beta")
		c.sync(false)
		w.web.change(func() { w.web.status["/sitemap.xml"] = 500 })
		c.wantRun("no sitemap", c.sync(false), outcome{}, "HTTP_STATUS")
		w.web.change(func() { w.web.status = map[string]int{"/robots.txt": 503} })
		c.wantRun("no robots.txt", c.sync(false), outcome{}, "HTTP_STATUS")
		w.web.set("/", "We will be back soon.")
		w.web.change(func() { w.web.status = map[string]int{"/a": 404, "/b": 404} })
		c.wantRun("empty", c.sync(false), outcome{added: 1}, kb.ReasonSiteEmpty)
		c.wantNames("a", "b", "example.com")
		c.wantRun("empty, by force", c.sync(true), outcome{unchanged: 1, gone: 2}, "")
		c.wantNames("example.com")
	})
}

// K2: without its sitemap, which may come back, a site still says of each page whether it is
// there; one that stops answering is left alone.
func TestASiteWithoutItsSitemapKeepsItsPages_K2(t *testing.T) {
	t.Parallel()
	bubble(t, setup{}, func(t *testing.T, w *world) {
		c := w.created("notes")
		c.follow(0)
		for i := range 30 {
			w.web.set(fmt.Sprintf("/%02d", i), fmt.Sprint("page ", i))
		}
		c.sync(false)
		w.web.set("/00", "changed")
		w.web.change(func() { delete(w.web.pages, "/01"); w.web.status["/sitemap.xml"] = 404 })
		c.wantRun("no sitemap", c.sync(false), outcome{changed: 1, unchanged: 28, gone: 1}, "")

		w.web.change(func() {
			delete(w.web.status, "/sitemap.xml")
			for path := range w.web.pages {
				w.web.status[path] = 503
			}
		})
		r := c.sync(false)
		if r.GetError().GetReason() != "HTTP_STATUS" || r.GetFailedCount() < 20 || r.GetFailedCount() > 24 ||
			r.GetGoneCount() != 0 {
			t.Errorf("no answers: %v", r)
		}
		if n := len(c.names()); n != 29 {
			t.Errorf("%d documents, want 29", n)
		}
	})
}

// K2: the document of a page that leads to its new address goes there, and is not processed
// again; one that leads to a page which has a document is gone.
func TestADocumentFollowsItsPage_K2(t *testing.T) {
	t.Parallel()
	bubble(t, setup{}, func(t *testing.T, w *world) {
		c := w.created("notes")
		c.follow(0)
		w.web.set("/", "home")
		w.web.set("/a", "alpha")
		w.web.set("/b", "beta")
		c.sync(false)
		before := c.documents()
		w.web.set("/new/a", "alpha")
		w.web.change(func() {
			delete(w.web.pages, "/a")
			delete(w.web.pages, "/b")
			w.web.leads = map[string]string{"/a": "/new/a", "/b": "/"}
		})
		c.wantRun("moved", c.sync(false), outcome{unchanged: 2, moved: 1, gone: 1}, "")
		c.wantNames("example.com", "new/a")
		for _, d := range c.documents() {
			if d.GetDisplayName() == "new/a" && !slices.ContainsFunc(before, func(was *granaryv1.Document) bool {
				return was.GetName() == d.GetName() && was.GetDisplayName() == "a" && was.GetVersion() == d.GetVersion()
			}) {
				t.Errorf("the page has another document: %v", d)
			}
			if d.GetSourceUrl() != d.GetOrigin() {
				t.Errorf("the document of %s links to %s", d.GetOrigin(), d.GetSourceUrl())
			}
		}
		c.wantRun("again", c.sync(false), outcome{unchanged: 2}, "")
	})
}

// K2: a run that was cut off goes on where the knowledge base wakes up, and its counts are
// those of both halves.
func TestARunThatIsCutOffGoesOn_K2(t *testing.T) {
	t.Parallel()
	for name, cut := range map[string]func(*world){"restarted": (*world).restart, "crashed": (*world).crash} {
		t.Run(name, func(t *testing.T) {
			bubble(t, setup{waker: true}, func(t *testing.T, w *world) {
				c := w.created("notes")
				c.follow(0)
				for _, p := range "abcdefghijklmnopqr" { // the first twelve are added together, as the sample of repeated blocks
					w.web.set("/"+string(p), "page /"+string(p))
				}
				var pages atomic.Int32
				w.web.change(func() {
					w.web.hold = func(ctx context.Context, path string) error {
						if len(path) > 2 || pages.Add(1) <= 14 {
							return nil
						}
						<-ctx.Done()
						return ctx.Err()
					}
				})
				if _, err := c.runSite(false); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				if r := c.siteRuns()[0]; r.GetNewCount() != 14 || r.GetEndTime() != nil || r.GetListedCount() != 18 ||
					r.GetDoneCount() != 14 {
					t.Errorf("in the middle: %v", r)
				}
				w.web.change(func() { w.web.hold = nil })
				cut(w)
				time.Sleep(time.Minute) // nobody calls
				synctest.Wait()
				if n := w.count("notes", "site.run_ended"); n != 1 {
					t.Errorf("%d runs ended by themselves, want 1", n)
				}
				c.wantRun("whole", c.ended(1), outcome{added: 18}, "")
				if n := len(c.siteRuns()); n != 1 {
					t.Errorf("%d runs, want 1", n)
				}
			})
		})
	}
}

// K2: the schedule begins runs without anybody's call, whatever became of the node
// meanwhile, and never two at a time.
func TestASiteIsComparedOnSchedule_K2(t *testing.T) {
	t.Parallel()
	for name, between := range map[string]func(*world){
		"active":     func(*world) {},
		"passivated": func(*world) { time.Sleep(30 * time.Minute) },
		"restarted":  (*world).restart,
		"crashed":    (*world).crash,
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, setup{waker: true, idle: 10 * time.Minute}, func(t *testing.T, w *world) {
				c := w.created("notes")
				w.web.set("/a", "alpha")
				start := time.Now()
				c.follow(time.Hour)
				c.wantRun("at once", c.ended(1), outcome{added: 1}, "")
				w.web.set("/b", "beta")
				between(w)
				time.Sleep(time.Until(start.Add(59 * time.Minute)))
				if n := w.count("notes", "site.run_begun"); n != 1 {
					t.Errorf("%d runs within the hour, want 1", n)
				}
				var held atomic.Bool
				w.web.change(func() {
					w.web.hold = func(ctx context.Context, path string) error {
						if path != "/b" || held.Swap(true) {
							return nil
						}
						select { // longer than until the next run is due
						case <-time.After(65 * time.Minute):
							return nil
						case <-ctx.Done():
							return ctx.Err()
						}
					}
				})
				time.Sleep(65 * time.Minute)
				if n := w.count("notes", "site.run_begun"); n != 2 {
					t.Errorf("%d runs were begun while one was under way, want 2", n)
				}
				time.Sleep(10 * time.Minute)
				synctest.Wait()
				runs := c.siteRuns()
				if len(runs) != 3 {
					t.Fatalf("%d runs, want 3", len(runs))
				}
				c.wantRun("second", runs[1], outcome{added: 1, unchanged: 1}, "")
				c.wantRun("third", runs[0], outcome{unchanged: 2}, "")
			})
		})
	}
}

// K2: a site is followed no more with its documents or without them, and a knowledge base
// is deleted while a site is being read.
func TestASiteIsLetGo_K2(t *testing.T) {
	t.Parallel()
	bubble(t, setup{waker: true}, func(t *testing.T, w *world) {
		c := w.created("notes")
		w.web.set("/a", "alpha")
		remove := func(documents bool) {
			t.Helper()
			if _, err := c.call(
				&nodev1.KnowledgeBaseCall{
					Operation: &nodev1.KnowledgeBaseCall_DeleteSite{DeleteSite: &granaryv1.DeleteSiteRequest{
						Name: "knowledgeBases/notes/sites/web", DeleteDocuments: documents}},
				},
			); err != nil {
				t.Fatal(err)
			}
		}
		c.follow(0)
		c.sync(false)
		remove(false)
		c.wantNames("a")
		c.follow(time.Hour) // and knows its document again
		c.ended(1)
		remove(true)
		c.wantNames()

		w.web.change(func() {
			w.web.hold = func(ctx context.Context, _ string) error { <-ctx.Done(); return ctx.Err() }
		})
		c.follow(time.Hour)
		time.Sleep(time.Second)
		if _, err := c.call(
			&nodev1.KnowledgeBaseCall{
				Operation: &nodev1.KnowledgeBaseCall_Delete{Delete: &granaryv1.DeleteKnowledgeBaseRequest{}},
			},
		); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if o := w.owner("notes"); o.Head != 0 && len(w.events("notes")) != 0 {
			t.Errorf("not erased: %+v", o)
		}
	})
}
