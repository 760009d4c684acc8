package actors_test

import (
	"testing"
	"testing/synctest"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// stages are the points at which a run is interrupted.
var stages = []struct {
	name string
	op   string
	url  bool
	late bool // the operation ignores its context, and finishes after the interruption
}{
	{"fetching", "Fetch", true, false},
	{"storing the fetched", "CommitBlob", true, true},
	{"parsing", "Parse", false, false},
	{"parsing late", "Parse", false, true},
	{"writing chunks", "PutChunks", false, true},
	{"embedding", "Passages", false, false},
	{"embedding late", "Passages", false, true},
	{"writing vectors", "PutVectors", false, true},
}

// interruptions are the calls that make a run obsolete.
var interruptions = []struct {
	name string
	do   func(c *client) error
	left int // chunks that remain in the end
}{
	{"cancel", func(c *client) error { return c.cancel("doc") }, 0},
	{"delete", func(c *client) error { return c.remove("doc") }, 0},
	{"new version", func(c *client) error { _, err := c.add("doc", page("second", 2)); return err }, 2},
	{"delete the knowledge base", func(c *client) error { return c.deleteKB() }, 0},
}

// C4: a run that is interrupted in any stage has no further effect, and all that it wrote, even late, is
// collected.
func TestInterruptedRunLeavesNoData_C4(t *testing.T) {
	t.Parallel()
	for _, stage := range stages {
		for _, decision := range interruptions {
			t.Run(stage.name+"/"+decision.name, func(t *testing.T) {
				withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
					c := env.kb("notes")
					created, err := c.create()
					if err != nil {
						t.Fatal(err)
					}
					h := env.faults.hold(stage.op, nil)
					if stage.late {
						h = env.faults.holdIgnoringContext(stage.op, nil)
					}
					var source []string
					if stage.url {
						err = c.addURL("doc", "https://example.org/first")
					} else {
						m := c.addCall("doc", page("first", 3))
						source = append(source, m.GetAddDocument().GetSource().GetBlob())
						_, err = c.call(m)
					}
					if err != nil {
						t.Fatal(err)
					}
					<-h.entered
					if err := decision.do(c); err != nil {
						t.Fatal(err)
					}
					synctest.Wait()
					env.faults.on(stage.op, nil)
					h.release()
					synctest.Wait()
					checkInterruption(t, c, decision.name)
					// The run's rows and blobs are deleted, including late writes.
					if n := env.countChunkRows(created.GetUid()); n != decision.left {
						t.Errorf("%d chunk rows are left, want %d", n, decision.left)
					}
					if n := env.countVectors(created.GetUid()); n != decision.left {
						t.Errorf("vectors of %d chunks are left, want %d", n, decision.left)
					}
					if decision.name == "cancel" {
						return // its source stays, so that it can be reprocessed
					}
					if n := env.countBlobs(append(source, env.faults.createdBlobs...)); n != 0 {
						t.Errorf("%d blobs are left", n)
					}
				})
			})
		}
	}
}

func checkInterruption(t *testing.T, c *client, decision string) {
	t.Helper()
	switch decision {
	case "cancel":
		if d, err := c.get("doc"); err != nil || d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_CANCELLED ||
			d.GetSearchableVersion() != 0 {
			t.Errorf("after the cancellation: %v, %v", d, err)
		}
		if got := c.found("first"); len(got) != 0 {
			t.Errorf("found %v", got)
		}
	case "delete":
		if _, err := c.get("doc"); !apierror.Is(err, apierror.ReasonDocumentNotFound) {
			t.Errorf("after the deletion: %v", err)
		}
		if n := c.env.countEvents("notes", "document.deleted"); n != 1 {
			t.Errorf("erased %d times", n)
		}
	case "new version":
		c.ready("doc")
		if got := c.found("second"); len(got) != 1 || got[0] != "doc@2" {
			t.Errorf("found %v", got)
		}
	default:
		if _, err := c.describe(); !apierror.Is(err, apierror.ReasonKnowledgeBaseNotFound) {
			t.Errorf("after the deletion: %v", err)
		}
		if _, err := c.create(); err != nil {
			t.Errorf("the name is not free: %v", err)
		}
	}
}

// C2: the blob of a fetched duplicate is deleted.
func TestFetchedDuplicateLeavesNoBlob_C2(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("there", "same")
		c.ready("there")
		refuse := &granaryv1.DocumentSpec{DocumentId: "doc", OnDuplicate: granaryv1.OnDuplicate_ON_DUPLICATE_FAIL}
		if err := c.addPage(refuse, "https://example.org/same"); err != nil {
			t.Fatal(err)
		}
		d := c.settle("doc")
		if d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_FAILED ||
			d.GetError().GetReason() != kb.ReasonDuplicate {
			t.Errorf("ended as %v: %v", d.GetState(), d.GetError())
		}
		synctest.Wait()
		if n := env.countBlobs(env.faults.createdBlobs); n != 0 {
			t.Errorf("%d blobs are left", n)
		}
	})
}
