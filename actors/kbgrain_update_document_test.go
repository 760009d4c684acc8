package actors_test

import (
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// updateDocument updates the fields of a document that the mask paths name.
func (c *client) updateDocument(d *granaryv1.Document, paths ...string) {
	c.t.Helper()
	_, err := c.call(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_UpdateDocument{
		UpdateDocument: &granaryv1.UpdateDocumentRequest{
			Document:   d,
			UpdateMask: &fieldmaskpb.FieldMask{Paths: paths},
		}}})
	if err != nil {
		c.t.Fatal(err)
	}
}

// wantFiltered checks which documents match a filter.
func (c *client) wantFiltered(filter string, want ...string) {
	c.t.Helper()
	m := searchCall("alpha", 0)
	m.GetSearch().Filter = filter
	r, err := c.call(m)
	if got := documentsOf(r.GetSearch()); err != nil || len(got) != len(want) || len(got) == 1 && got[0] != want[0] {
		c.t.Errorf("%s: found %v, %v, want %v", filter, got, err, want)
	}
	for _, h := range r.GetSearch().GetHits() {
		if h.GetTypedMetadata()["due date"].GetTime() == nil || h.GetDisplayName() != "new.txt" {
			c.t.Errorf("%s: hit %v", filter, h)
		}
	}
}

// dueDate returns an update with the typed metadata that these tests filter on.
func dueDate() *granaryv1.Document {
	due := timestamppb.New(time.Date(2026, 12, 31, 23, 0, 0, 0, time.UTC))
	return &granaryv1.Document{Name: "doc", DisplayName: "new.txt", TypedMetadata: map[string]*granaryv1.MetadataValue{
		"due date": {Value: &granaryv1.MetadataValue_Time{Time: due}},
		"pages":    {Value: &granaryv1.MetadataValue_Number{Number: 12}},
	}}
}

func (c *client) wantDescribed() {
	c.t.Helper()
	c.wantFiltered(`metadata."due date" < 2027-01-01`, "doc@1")
	c.wantFiltered(`metadata."due date" >= "2027-01-01T00:00:00+01:00"`, "doc@1")
	c.wantFiltered(`metadata."due date" >= 2027-01-01`)
	c.wantFiltered(`metadata.pages = 12.0 AND name = "new.txt"`, "doc@1")
	c.wantFiltered(`name = "doc.txt"`)
}

func TestFiltersSeeUpdatedMetadataAtOnceAndDurably_K1(t *testing.T) {
	t.Parallel()
	for name, later := range map[string]func(env *testEnv){
		"at once":           func(*testEnv) {},
		"after a restart":   func(env *testEnv) { env.restart() },
		"after a crash":     func(env *testEnv) { env.crash() },
		"out of the memory": func(*testEnv) { time.Sleep(3 * time.Hour); synctest.Wait() },
	} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, envOptions{trimAfter: time.Minute, idleTimeout: time.Hour}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				c.mustAdd("doc", page("alpha", 2))
				c.ready("doc")
				c.wantFound("alpha", "doc@1")
				time.Sleep(2 * time.Hour) // the index is saved with the old metadata
				synctest.Wait()
				c.updateDocument(dueDate(), "display_name", "typed_metadata")
				later(env)
				c.t = env.t
				c.wantDescribed()
				if n := env.countEvents("notes", "document.started"); n != 1 {
					t.Errorf("processed %d times", n)
				}
			})
		})
	}
}

func TestMetadataUpdatedDuringProcessingIsKept_K1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		parsing, embedding := env.faults.hold("Parse", nil), env.faults.hold("Passages", nil)
		c.mustAdd("doc", page("alpha", 2))
		<-parsing.entered
		c.updateDocument(&granaryv1.Document{Name: "doc", DisplayName: "new.txt"}, "display_name")
		parsing.release()
		<-embedding.entered
		synctest.Wait()
		c.updateDocument(dueDate(), "typed_metadata")
		c.wantDescribed() // found by keyword
		embedding.release()
		c.ready("doc")
		c.wantDescribed()
	})
}

func TestUpdatedMetadataSurvivesAHandOver_K1(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) {
		c, d := a.createKB("notes"), b.kb("notes")
		c.mustAdd("doc", page("alpha", 2))
		c.ready("doc")
		c.wantFound("alpha", "doc@1")
		c.updateDocument(dueDate(), "display_name", "typed_metadata")
		handOver(t, tc, a, b, 100*time.Millisecond)
		d.wantDescribed()
	})
}
