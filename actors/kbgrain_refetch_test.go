package actors_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// onlyDocumentID returns the id of the knowledge base's only document.
func (c *client) onlyDocumentID() string {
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

// K1: adding a URL again fetches it again, whether or not the page has changed, with and without an ETag.
func TestAPageThatIsAddedAgainIsFetchedAgain_K1(t *testing.T) {
	t.Parallel()
	for name, url := range map[string]string{"with an ETag": "https://example.org/tagged/page", "without": "https://example.org/page"} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				again := func(version int64) *granaryv1.Document {
					t.Helper()
					if err := c.addPage(&granaryv1.DocumentSpec{}, url); err != nil {
						t.Fatal(err)
					}
					d := c.ready(c.onlyDocumentID())
					if d.GetVersion() != version || d.GetSearchableVersion() != version || d.GetOrigin() != url {
						t.Fatalf("version %d: %v", version, d)
					}
					return d
				}
				env.faults.setPage(url, page("alpha", 2))
				first := again(1)
				parsed := env.faults.count("Parse")
				d := again(2)
				if !d.GetUnchanged() || env.faults.count("Parse") != parsed || env.faults.count("Fetch") != 2 ||
					d.GetSha256() != first.GetSha256() {
					t.Errorf("the same page: %d fetches, %v", env.faults.count("Fetch"), d)
				}
				c.wantFound("alpha", idOf(d)+"@2")
				if n := env.countEvents("notes", "document.unchanged"); n != 1 {
					t.Errorf("%d events say so", n)
				}
				env.faults.setPage(url, page("beta", 3))
				if d = again(3); d.GetUnchanged() || d.GetSha256() == first.GetSha256() || d.GetChunkCount() != 3 {
					t.Errorf("the changed page: %v", d)
				}
				c.wantFound("beta", idOf(d)+"@3")
				synctest.Wait()
				if n := env.countBlobs(env.faults.createdBlobs); n != 1 {
					t.Errorf("%d sources are stored", n)
				}
			})
		})
	}
}

func TestReaddingAPageDuringEmbeddingKeepsItsProgress_K1(t *testing.T) {
	t.Parallel()
	const url = "https://example.org/page"
	for name, edited := range map[string]bool{"unchanged": false, "changed": true} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				env.faults.setPage(url, page("alpha", 2))
				embedding := env.faults.hold("Passages", nil)
				if err := c.addURL("page", url); err != nil {
					t.Fatal(err)
				}
				<-embedding.entered
				synctest.Wait()
				parsed := env.faults.count("Parse")
				if edited {
					env.faults.setPage(url, page("beta", 2))
				}
				if err := c.addURL("page", url); err != nil {
					t.Fatal(err)
				}
				if !edited {
					c.wantFound("alpha", "page@2") // it stays findable by keyword
				}
				embedding.release()
				d := c.ready("page")
				if d.GetVersion() != 2 || (env.faults.count("Parse") > parsed) != edited {
					t.Errorf("parsed %d times more: %v", env.faults.count("Parse")-parsed, d)
				}
				want := map[bool]string{false: "alpha", true: "beta"}[edited]
				c.wantFound(want, "page@2")
				time.Sleep(time.Minute)
				synctest.Wait()
				if n := env.countBlobs(env.faults.createdBlobs); n != 1 {
					t.Errorf("%d sources are stored", n)
				}
			})
		})
	}
}
