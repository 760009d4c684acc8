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

// createSite adds the fake web site to the knowledge base. With an interval of 0, it is synced only on
// request.
func (c *client) createSite(every time.Duration) *granaryv1.Site {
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

// sync starts a run of the site, and waits until it finishes.
func (c *client) sync(force bool) *granaryv1.SiteRun {
	c.t.Helper()
	begun, err := c.runSite(force)
	if err != nil {
		c.t.Fatalf("run: %v", err)
	}
	return c.awaitSiteRun(begun.GetNumber())
}

func (c *client) awaitSiteRun(number int64) *granaryv1.SiteRun {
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

// outcome holds the counts of a run.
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

// names returns the sorted names of the documents.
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

// K2: a run adds new pages, updates changed ones and deletes removed ones. It leaves forbidden and failing
// pages alone.
func TestSiteRunSyncsTheKnowledgeBase_K2(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("own", "alpha of mine")
		c.createSite(0)
		env.web.set("/a", "alpha one")
		env.web.set("/b", "beta one")
		env.web.set("/c", "gamma one")
		env.web.set("/private/d", "delta")
		env.web.change(func() { env.web.robots = "User-agent: *\nDisallow: /private/" })
		c.wantRun("first", c.sync(false), outcome{added: 3, forbidden: 1}, "")
		c.wantNames("a", "b", "c", "own.txt")

		env.web.set("/a", "alpha two")
		env.web.set("/e", "epsilon")
		env.web.change(func() { delete(env.web.pages, "/b"); env.web.status["/c"] = 500 })
		c.wantRun("second", c.sync(false), outcome{added: 1, changed: 1, gone: 1, failed: 1, forbidden: 1}, "")
		c.wantNames("a", "c", "e", "own.txt")

		env.web.change(func() { env.web.status = map[string]int{"/e": 410} })
		_, before := env.web.count("/a")
		c.wantRun("third", c.sync(false), outcome{unchanged: 2, gone: 1, forbidden: 1}, "")
		if _, sent := env.web.count("/a"); sent != before {
			t.Error("an unchanged page was sent again")
		}
		if n := env.countEvents("notes", "document.added"); n != 6 {
			t.Errorf("%d versions, want 6", n)
		}
	})
}

// K2: an unreachable or suddenly empty site deletes no documents.
func TestFailingSiteDeletesNoDocuments_K2(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.createSite(0)
		env.web.set("/a", "alpha")
		env.web.set("/b", "beta")
		c.sync(false)
		env.web.change(func() { env.web.status["/sitemap.xml"] = 500 })
		c.wantRun("no sitemap", c.sync(false), outcome{}, "HTTP_STATUS")
		env.web.change(func() { env.web.status = map[string]int{"/robots.txt": 503} })
		c.wantRun("no robots.txt", c.sync(false), outcome{}, "HTTP_STATUS")
		env.web.set("/", "We will be back soon.")
		env.web.change(func() { env.web.status = map[string]int{"/a": 404, "/b": 404} })
		c.wantRun("empty", c.sync(false), outcome{added: 1}, kb.ReasonSiteEmpty)
		c.wantNames("a", "b", "example.com")
		c.wantRun("empty, by force", c.sync(true), outcome{unchanged: 1, gone: 2}, "")
		c.wantNames("example.com")
	})
}

// K2: if the sitemap is missing, each known page is checked individually. A site that stops responding is
// left alone.
func TestASiteWithoutItsSitemapKeepsItsPages_K2(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.createSite(0)
		for i := range 30 {
			env.web.set(fmt.Sprintf("/%02d", i), fmt.Sprint("page ", i))
		}
		c.sync(false)
		env.web.set("/00", "changed")
		env.web.change(func() { delete(env.web.pages, "/01"); env.web.status["/sitemap.xml"] = 404 })
		c.wantRun("no sitemap", c.sync(false), outcome{changed: 1, unchanged: 28, gone: 1}, "")

		env.web.change(func() {
			delete(env.web.status, "/sitemap.xml")
			for path := range env.web.pages {
				env.web.status[path] = 503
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

// K2: a redirected page keeps its document without reprocessing. If the target already has a document, the
// old one is deleted.
func TestDocumentFollowsARedirect_K2(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.createSite(0)
		env.web.set("/", "home")
		env.web.set("/a", "alpha")
		env.web.set("/b", "beta")
		c.sync(false)
		before := c.documents()
		env.web.set("/new/a", "alpha")
		env.web.change(func() {
			delete(env.web.pages, "/a")
			delete(env.web.pages, "/b")
			env.web.leads = map[string]string{"/a": "/new/a", "/b": "/"}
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

// K2: an interrupted run resumes when the knowledge base is woken, and its counts cover both parts.
func TestInterruptedSiteRunResumes_K2(t *testing.T) {
	t.Parallel()
	for name, cut := range map[string]func(*testEnv){"restarted": (*testEnv).restart, "crashed": (*testEnv).crash} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, envOptions{waker: true}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				c.createSite(0)
				for _, p := range "abcdefghijklmnopqr" { // the first twelve are added together, as the sample of repeated blocks
					env.web.set("/"+string(p), "page /"+string(p))
				}
				var pages atomic.Int32
				env.web.change(func() {
					env.web.hold = func(ctx context.Context, path string) error {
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
				env.web.change(func() { env.web.hold = nil })
				cut(env)
				time.Sleep(time.Minute) // no client calls
				synctest.Wait()
				if n := env.countEvents("notes", "site.run_ended"); n != 1 {
					t.Errorf("%d runs ended by themselves, want 1", n)
				}
				c.wantRun("whole", c.awaitSiteRun(1), outcome{added: 18}, "")
				if n := len(c.siteRuns()); n != 1 {
					t.Errorf("%d runs, want 1", n)
				}
			})
		})
	}
}

// K2: scheduled runs start without a client's call, also after passivation, a restart or a crash, and never
// overlap.
func TestSiteIsSyncedOnSchedule_K2(t *testing.T) {
	t.Parallel()
	for name, between := range map[string]func(*testEnv){
		"active":     func(*testEnv) {},
		"passivated": func(*testEnv) { time.Sleep(30 * time.Minute) },
		"restarted":  (*testEnv).restart,
		"crashed":    (*testEnv).crash,
	} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, envOptions{waker: true, idleTimeout: 10 * time.Minute}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				env.web.set("/a", "alpha")
				start := time.Now()
				c.createSite(time.Hour)
				c.wantRun("at once", c.awaitSiteRun(1), outcome{added: 1}, "")
				env.web.set("/b", "beta")
				between(env)
				time.Sleep(time.Until(start.Add(59 * time.Minute)))
				if n := env.countEvents("notes", "site.run_begun"); n != 1 {
					t.Errorf("%d runs within the hour, want 1", n)
				}
				var held atomic.Bool
				env.web.change(func() {
					env.web.hold = func(ctx context.Context, path string) error {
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
				if n := env.countEvents("notes", "site.run_begun"); n != 2 {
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

// K2: a site can be deleted with or without its documents, and a knowledge base can be deleted during a
// crawl.
func TestSiteIsDeleted_K2(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{waker: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		env.web.set("/a", "alpha")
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
		c.createSite(0)
		c.sync(false)
		remove(false)
		c.wantNames("a")
		c.createSite(time.Hour) // it adopts its earlier document
		c.awaitSiteRun(1)
		remove(true)
		c.wantNames()

		env.web.change(func() {
			env.web.hold = func(ctx context.Context, _ string) error { <-ctx.Done(); return ctx.Err() }
		})
		c.createSite(time.Hour)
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
		if o := env.owner("notes"); o.Head != 0 && len(env.events("notes")) != 0 {
			t.Errorf("not erased: %+v", o)
		}
	})
}
