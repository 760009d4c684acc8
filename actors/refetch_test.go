package actors_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// only gives the id of the one document there is.
func (c *client) only() string {
	c.t.Helper()
	r, err := c.call(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_ListDocuments{ListDocuments: &granaryv1.ListDocumentsRequest{}},
		},
	)
	if docs := r.GetDocuments().GetDocuments(); err != nil || len(docs) != 1 {
		c.t.Fatalf("%d documents, %v", len(docs), err)
	}
	return idOf(r.GetDocuments().GetDocuments()[0])
}

func idOf(d *granaryv1.Document) string {
	return d.GetName()[strings.LastIndexByte(d.GetName(), '/')+1:]
}

// TestAPageThatIsAddedAgainIsFetchedAgain_K1 adds a page, then adds it again as it is, and
// again when it has changed, from a site that says whether a page changed and from one that
// does not.
func TestAPageThatIsAddedAgainIsFetchedAgain_K1(t *testing.T) {
	t.Parallel()
	for name, url := range map[string]string{"with an ETag": "https://example.org/tagged/page", "without": "https://example.org/page"} {
		t.Run(name, func(t *testing.T) {
			bubble(t, setup{}, func(t *testing.T, w *world) {
				c := w.created("notes")
				again := func(version int64) *granaryv1.Document {
					t.Helper()
					if err := c.addPage(&granaryv1.DocumentSpec{}, url); err != nil {
						t.Fatal(err)
					}
					d := c.ready(c.only())
					if d.GetVersion() != version || d.GetSearchableVersion() != version || d.GetOrigin() != url {
						t.Fatalf("version %d: %v", version, d)
					}
					return d
				}
				w.faults.edit(url, page("alpha", 2))
				first := again(1)
				parsed := w.faults.count("Parse")
				d := again(2)
				if !d.GetUnchanged() || w.faults.count("Parse") != parsed || w.faults.count("Fetch") != 2 ||
					d.GetSha256() != first.GetSha256() {
					t.Errorf("the same page: %d fetches, %v", w.faults.count("Fetch"), d)
				}
				c.wantFound("alpha", idOf(d)+"@2")
				if n := w.count("notes", "document.unchanged"); n != 1 {
					t.Errorf("%d events say so", n)
				}
				w.faults.edit(url, page("beta", 3))
				if d = again(3); d.GetUnchanged() || d.GetSha256() == first.GetSha256() || d.GetChunkCount() != 3 {
					t.Errorf("the changed page: %v", d)
				}
				c.wantFound("beta", idOf(d)+"@3")
				synctest.Wait()
				if n := w.blobsLeft(w.faults.created); n != 1 {
					t.Errorf("%d sources are stored", n)
				}
			})
		})
	}
}

func TestAPageThatIsBeingEmbeddedGoesOnWhenItIsAddedAgain_K1(t *testing.T) {
	t.Parallel()
	const url = "https://example.org/page"
	for name, edited := range map[string]bool{"unchanged": false, "changed": true} {
		t.Run(name, func(t *testing.T) {
			bubble(t, setup{}, func(t *testing.T, w *world) {
				c := w.created("notes")
				w.faults.edit(url, page("alpha", 2))
				embedding := w.faults.hold("Passages", nil)
				if err := c.addURL("page", url); err != nil {
					t.Fatal(err)
				}
				<-embedding.entered
				synctest.Wait()
				parsed := w.faults.count("Parse")
				if edited {
					w.faults.edit(url, page("beta", 2))
				}
				if err := c.addURL("page", url); err != nil {
					t.Fatal(err)
				}
				if !edited {
					c.wantFound("alpha", "page@2") // by words, all the time
				}
				embedding.release()
				d := c.ready("page")
				if d.GetVersion() != 2 || (w.faults.count("Parse") > parsed) != edited {
					t.Errorf("parsed %d times more: %v", w.faults.count("Parse")-parsed, d)
				}
				want := map[bool]string{false: "alpha", true: "beta"}[edited]
				c.wantFound(want, "page@2")
				time.Sleep(time.Minute)
				synctest.Wait()
				if n := w.blobsLeft(w.faults.created); n != 1 {
					t.Errorf("%d sources are stored", n)
				}
			})
		})
	}
}
