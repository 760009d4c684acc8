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

// describeAs changes what is said of a document along mask paths.
func (c *client) describeAs(d *granaryv1.Document, paths ...string) {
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

// wantFiltered compares the documents that a filter lets through.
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

// dueThen is a time in the metadata that filters of these tests look at.
func dueThen() *granaryv1.Document {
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

func TestFiltersSeeANewDescriptionAtOnceAndForGood_K1(t *testing.T) {
	t.Parallel()
	for name, later := range map[string]func(w *world){
		"at once":           func(*world) {},
		"after a restart":   func(w *world) { w.restart() },
		"after a crash":     func(w *world) { w.crash() },
		"out of the memory": func(*world) { time.Sleep(3 * time.Hour); synctest.Wait() },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, setup{trim: time.Minute, idle: time.Hour}, func(t *testing.T, w *world) {
				c := w.created("notes")
				c.mustAdd("doc", page("alpha", 2))
				c.ready("doc")
				c.wantFound("alpha", "doc@1")
				time.Sleep(2 * time.Hour) // the index is saved with the former description
				synctest.Wait()
				c.describeAs(dueThen(), "display_name", "typed_metadata")
				later(w)
				c.t = w.t
				c.wantDescribed()
				if n := w.count("notes", "document.started"); n != 1 {
					t.Errorf("processed %d times", n)
				}
			})
		})
	}
}

func TestADescriptionThatChangesDuringProcessingCounts_K1(t *testing.T) {
	t.Parallel()
	bubble(t, setup{}, func(t *testing.T, w *world) {
		c := w.created("notes")
		parsing, embedding := w.faults.hold("Parse", nil), w.faults.hold("Passages", nil)
		c.mustAdd("doc", page("alpha", 2))
		<-parsing.entered
		c.describeAs(&granaryv1.Document{Name: "doc", DisplayName: "new.txt"}, "display_name")
		parsing.release()
		<-embedding.entered
		synctest.Wait()
		c.describeAs(dueThen(), "typed_metadata")
		c.wantDescribed() // by words
		embedding.release()
		c.ready("doc")
		c.wantDescribed()
	})
}

func TestANewDescriptionIsHandedOver_K1(t *testing.T) {
	t.Parallel()
	pair(t, func(t *testing.T, r *realm, a, b *peer) {
		c, d := a.created("notes"), b.kb("notes")
		c.mustAdd("doc", page("alpha", 2))
		c.ready("doc")
		c.wantFound("alpha", "doc@1")
		c.describeAs(dueThen(), "display_name", "typed_metadata")
		handOver(t, r, a, b, 100*time.Millisecond)
		d.wantDescribed()
	})
}
