package kb_test

import (
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

func TestIDsFollowTheirPatterns_C1(t *testing.T) {
	long := strings.Repeat("a", 128)
	for id, want := range map[string]bool{
		"a":       true,
		"docs":    true,
		"a-b":     true,
		"a1":      true,
		"1a":      true,
		long[:63]: true,
		"":        false,
		"A":       false,
		"-a":      false,
		"a-":      false,
		"a_b":     false,
		"a.b":     false,
		"a\n":     false,
		"ä":       false,
		long[:64]: false,
	} {
		if got := kb.ValidID(id); got != want {
			t.Errorf("knowledge base id %q: %v", id, got)
		}
		if got := kb.ValidSlug(id); got != (want && id != "1a") {
			t.Errorf("workspace id %q: %v", id, got)
		}
	}
	for id, want := range map[string]bool{
		"a":                 true,
		"A":                 true,
		"7":                 true,
		"Report.v2_final-1": true,
		long:                true,
		"":                  false,
		".a":                false,
		"a.":                false,
		"-a":                false,
		"a/b":               false,
		"a b":               false,
		"a\n":               false,
		"é":                 false,
		long + "a":          false,
	} {
		if got := kb.ValidDocumentID(id); got != want {
			t.Errorf("document id %q: %v", id, got)
		}
	}
}

func TestAddRefusesABadIDAndABadURL_C3(t *testing.T) {
	env := active(t)
	_, err := env.k.Add(kb.AddRequest{ID: "a/b", Limits: unlimited})
	refused(t, err, apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid)
	for _, u := range []string{"ftp://example.com/", "file:///etc/passwd", "example.com", "http://", "http://:80/", "//example.com/",
		"http://user:secret@example.com/", "http://user@example.com/", "http://[::1", "javascript:alert(1)"} {
		_, err := env.k.Add(kb.AddRequest{NewID: "x", Source: kb.Source{URL: u}, Limits: unlimited})
		e := refused(t, err, apierror.CodeInvalidArgument, apierror.ReasonURLNotValid)
		if strings.Contains(e.Message, "secret") {
			t.Errorf("the message tells the password: %s", e.Message)
		}
	}
	for _, u := range []string{"http://example.com", "HTTPS://example.com:8443/a?b=c#d"} {
		env.add(kb.AddRequest{Source: kb.Source{URL: u}})
	}
}

func TestAKnowledgeBaseLivesFromCreateToErasure_C1(t *testing.T) {
	env := newTestEnv(t)
	refused(t, env.k.Exists(), apierror.CodeNotFound, apierror.ReasonKnowledgeBaseNotFound)
	if _, err := kb.New(
		"No",
	).Create(
		"uid",
		kb.Patch{DisplayName: "", Description: "", Config: settings.Config{}},
	); !apierror.Is(
		err,
		apierror.ReasonRequestInvalid,
	) {
		t.Errorf("a bad id: %v", err)
	}
	top := 7
	env.do(env.k.Create("uid-1", kb.Patch{
		DisplayName: "Docs",
		Description: "all of them",
		Config:      settings.Config{Retrieval: settings.RetrievalConfig{TopN: &top}},
	}))
	if env.k.UID() != "uid-1" || env.k.DisplayName() != "Docs" || env.k.Description() != "all of them" ||
		*env.k.Config().Retrieval.TopN != 7 ||
		env.k.ConfigVersion() != 1 ||
		!env.k.CreatedAt().Equal(env.now) ||
		env.k.Listed() ||
		env.k.Phase() != kb.PhaseActive {
		t.Errorf("created as %s", observe(t, env.k, nil))
	}
	env.apply(&kb.Registered{})
	_, err := env.k.Create("uid-2", kb.Patch{DisplayName: "", Description: "", Config: settings.Config{}})
	refused(t, err, apierror.CodeAlreadyExists, apierror.ReasonKnowledgeBaseExists)
	env.add(kb.AddRequest{ID: "a", Source: inline(env, "x")})
	env.start("a")

	env.do(env.k.Delete(""))
	if _, err := env.k.Create(
		"uid-2",
		kb.Patch{DisplayName: "", Description: "", Config: settings.Config{}},
	); refused(
		t,
		err,
		apierror.CodeUnavailable,
		apierror.ReasonUnavailable,
	).RetryAfter != time.Second {
		t.Errorf("no retry hint: %v", err)
	}
	nothingWorks(t, env)

	env.apply(&kb.Deleted{})
	if _, err := env.k.Create(
		"uid-2",
		kb.Patch{DisplayName: "", Description: "", Config: settings.Config{}},
	); !apierror.Is(
		err,
		apierror.ReasonUnavailable,
	) {
		t.Errorf("created although the journal is still there: %v", err)
	}
	revision := env.k.Revision()
	env.k.ResetTo(env.k.Revision())
	env.journal[len(env.journal)-1].reset = true
	nothingWorks(t, env)
	if env.k.Documents.Len() != 0 || env.k.UID() != "" || env.k.Listed() || env.k.Revision() != revision ||
		env.k.Phase() != kb.PhaseNone {
		t.Errorf("left after erasure: %s", observe(t, env.k, nil))
	}
	erased := kb.New("docs") // as it is loaded after its journal is erased
	erased.ResetTo(revision)
	if observe(t, erased, nil) != observe(t, env.k, nil) {
		t.Errorf("reset to %s", observe(t, erased, nil))
	}
	env.do(env.k.Create("uid-2", kb.Patch{DisplayName: "", Description: "", Config: settings.Config{}}))
	if env.k.Revision() != revision+1 || env.k.UID() != "uid-2" || env.k.Etag() == "uid-1-1" {
		t.Errorf("the second incarnation: %s", observe(t, env.k, nil))
	}
}

// nothingWorks checks that a deleting or absent knowledge base rejects all document commands.
func nothingWorks(t *testing.T, env *testEnv) {
	t.Helper()
	_, errAdd := env.k.Add(kb.AddRequest{NewID: "x", Limits: unlimited})
	_, errFind := env.k.Find("a")
	_, errCancel := env.k.Cancel("a")
	_, errReprocess := env.k.Reprocess("a", nil)
	_, errDocument := env.k.DeleteDocument("a")
	_, _, errDocuments := env.k.DeleteDocuments([]string{"a"})
	_, errDescribe := env.k.UpdateDocument(kb.UpdateRequest{ID: "a", Paths: []string{"display_name"}})
	_, errUpdate := env.k.Update(
		"",
		kb.Patch{DisplayName: "", Description: "", Config: settings.Config{}},
		[]string{"display_name"},
	)
	_, errDelete := env.k.Delete("")
	for i, err := range []error{errAdd, errFind, errCancel, errReprocess, errDocument, errDocuments, errDescribe, errUpdate, errDelete} {
		if !apierror.Is(err, apierror.ReasonKnowledgeBaseNotFound) {
			t.Errorf("command %d: %v", i, err)
		}
	}
	if events, err := env.k.Documents.Start("a", "attempt"); err != kb.ErrStale {
		t.Errorf("a run starts: %v %v", events, err)
	}
}

func TestStaleEtagChangesNothing_C7(t *testing.T) {
	env := active(t)
	old := env.k.Etag()
	env.do(
		env.k.Update(
			old,
			kb.Patch{DisplayName: "one", Description: "", Config: settings.Config{}},
			[]string{"display_name"},
		),
	)
	if env.k.Etag() == old {
		t.Error("the etag did not change")
	}
	_, err := env.k.Update(
		old,
		kb.Patch{DisplayName: "two", Description: "", Config: settings.Config{}},
		[]string{"display_name"},
	)
	refused(t, err, apierror.CodeAborted, apierror.ReasonEtagMismatch)
	_, err = env.k.Delete(old)
	refused(t, err, apierror.CodeAborted, apierror.ReasonEtagMismatch)
	env.add(kb.AddRequest{ID: "a"})
	env.do(env.k.Delete(env.k.Etag())) // adding a document does not change the knowledge base's ETag
}

func TestDocumentCommandsRefuseTheWrongState_C2_C4(t *testing.T) {
	cases := []struct {
		state                     kb.DocumentState
		cancel, reprocess, delete string // the error's reason; "" if allowed
	}{
		{kb.StateQueued, "", apierror.ReasonDocumentState, ""},
		{kb.StateParsing, "", apierror.ReasonDocumentState, ""},
		{kb.StateEmbedding, "", apierror.ReasonDocumentState, ""},
		{kb.StateReady, apierror.ReasonDocumentState, "", ""},
		{kb.StateReadyEmpty, apierror.ReasonDocumentState, "", ""},
		{kb.StateFailed, apierror.ReasonDocumentState, "", ""},
		{kb.StateCancelled, apierror.ReasonDocumentState, "", ""},
		{
			kb.StateDeleting,
			apierror.ReasonDocumentNotFound,
			apierror.ReasonDocumentNotFound,
			apierror.ReasonDocumentNotFound,
		},
	}
	for _, c := range cases {
		env := active(t)
		env.add(kb.AddRequest{ID: "a", Source: inline(env, "x")})
		env.bring("a", c.state)
		_, errCancel := env.k.Cancel("a")
		_, errReprocess := env.k.Reprocess("a", nil)
		_, errDelete := env.k.DeleteDocument("a")
		for command, pair := range map[string][2]any{
			"cancel": {errCancel, c.cancel}, "reprocess": {errReprocess, c.reprocess}, "delete": {errDelete, c.delete},
		} {
			got := ""
			if err, ok := pair[0].(error); ok {
				got = reasonOf(err)
			}
			if got != pair[1] {
				t.Errorf("%s in %s: %q, wanted %q", command, c.state, got, pair[1])
			}
		}
	}
	_, err := active(t).k.Cancel("nobody")
	refused(t, err, apierror.CodeNotFound, apierror.ReasonDocumentNotFound)
}

func TestReprocessingKeepsTheSourceAndWhatIsSearchable_C4(t *testing.T) {
	env := active(t)
	words := 50
	before := env.add(kb.AddRequest{
		ID:        "a",
		Name:      "a.txt",
		MediaType: "text/plain",
		Metadata:  map[string]string{"k": "v"},
		Source:    inline(env, "x"),
		Chunking:  &settings.ChunkingConfig{TargetWords: &words},
	})
	ready := env.bring("a", kb.StateReady)
	env.do(env.k.Reprocess("a", nil))
	d := env.k.Document("a")
	if d.Version != 2 || d.State != kb.StateQueued || d.Source != before.Source || d.Name != "a.txt" ||
		d.MediaType != "text/plain" ||
		d.Metadata["k"] != "v" ||
		*d.Chunking.TargetWords != 50 ||
		d.Live != ready.Live ||
		d.Runs != 0 ||
		d.Attempt != "" {
		t.Errorf("reprocessed as %s", image(t, d))
	}
	env.do(env.k.Cancel("a"))
	other := 60
	env.do(env.k.Reprocess("a", &settings.ChunkingConfig{TargetWords: &other}))
	if d = env.k.Document("a"); *d.Chunking.TargetWords != 60 || d.Live != ready.Live {
		t.Errorf("reprocessed with other chunking as %s", image(t, d))
	}
}

func TestDocumentsAreListedInOrderAfterARevision_C1(t *testing.T) {
	env := active(t)
	for _, id := range []string{"c", "a", "b", "d"} {
		env.add(kb.AddRequest{ID: id, Source: inline(env, id)})
	}
	env.do(env.k.DeleteDocument("a"))
	env.apply(&kb.DocumentDeleted{ID: "a"})
	list := func(seq int64, limit int) (ids string) {
		for d := range env.k.Documents.View().Between(seq+1, 1<<62).All {
			if ids += d.ID; len(ids) == limit {
				break
			}
		}
		return ids
	}
	got := list(0, 2) + "|" + list(env.k.Document("b").CreatedSeq, 2) + "|" + list(env.k.Revision(), 2)
	if got != "cb|d|" {
		t.Errorf("pages %s", got)
	}
}
