package kb_test

import (
	"fmt"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

// The results of adding a document's content again: the existing document, its next version, or an error.
const (
	givesExisting = "existing"
	givesVersion  = "next version"
	givesTaken    = apierror.ReasonDocumentDuplicate
	givesWait     = apierror.ReasonErasurePending
	givesNew      = "new document"
)

// outcome names the decision of Add, and checks that its result agrees.
func outcome(t *testing.T, env *testEnv, r kb.AddRequest) string {
	t.Helper()
	r.NewID, r.Limits = env.fresh("new"), unlimited
	a, err := env.k.Add(r)
	switch {
	case err != nil:
		if a.Events != nil || a.ID != "" || a.Exists {
			t.Errorf("an answer beside the error: %+v", a)
		}
		return reasonOf(err)
	case a.Exists:
		before := env.k.Document(a.ID)
		env.apply(a.Events...)
		if d := env.k.Document(a.ID); d.Version != before.Version || d.State != before.State || d.Live != before.Live {
			t.Errorf("it was there, and became %+v", d)
		}
		return givesExisting
	}
	env.apply(a.Events...)
	d := env.k.Document(a.ID)
	if d == nil || d.State != kb.StateQueued || d.Source != r.Source {
		t.Fatalf("added %q: %+v", a.ID, d)
	}
	if d.Version > 1 {
		return givesVersion
	}
	return givesNew
}

func reasonOf(err error) string {
	reason, _, _ := strings.Cut(err.Error(), ":")
	return reason
}

// duplicateTable maps the existing document's state to the result of another Add, with on_duplicate
// unspecified, RETURN, NEW_VERSION and FAIL.
var duplicateTable = map[kb.DocumentState][4]string{
	kb.StateQueued:     {givesExisting, givesExisting, givesVersion, givesTaken},
	kb.StateParsing:    {givesExisting, givesExisting, givesVersion, givesTaken},
	kb.StateEmbedding:  {givesExisting, givesExisting, givesVersion, givesTaken},
	kb.StateReady:      {givesExisting, givesExisting, givesVersion, givesTaken},
	kb.StateReadyEmpty: {givesExisting, givesExisting, givesVersion, givesTaken},
	kb.StateFailed:     {givesVersion, givesVersion, givesVersion, givesTaken},
	kb.StateCancelled:  {givesVersion, givesVersion, givesVersion, givesTaken},
}

func TestDuplicateContentFollowsOnDuplicate_C2(t *testing.T) {
	for state, wants := range duplicateTable {
		for dup, want := range wants {
			// Naming the document that has the bytes changes nothing.
			for _, id := range []string{"", "there"} {
				t.Run(fmt.Sprintf("%s/%d/%s", state, dup, id), func(t *testing.T) {
					env := active(t)
					env.add(kb.AddRequest{ID: "there", Source: inline(env, "x")})
					env.bring("there", state)
					got := outcome(t, env, kb.AddRequest{
						ID:          id,
						Source:      inline(env, "x"),
						OnDuplicate: kb.OnDuplicate(dup),
					})
					if got != want {
						t.Errorf("got %s, wanted %s", got, want)
					}
					if env.k.Documents.Len() != 1 {
						t.Errorf("%d documents with the same bytes", env.k.Documents.Len())
					}
				})
			}
		}
	}
}

func TestOtherBytesUnderAKnownIDAreItsNextVersion_C2(t *testing.T) {
	for state := range duplicateTable {
		for dup := range 4 {
			for _, elsewhere := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/%d/%v", state, dup, elsewhere), func(t *testing.T) {
					env := active(t)
					if elsewhere { // the bytes belong to another document already
						env.add(kb.AddRequest{ID: "other", Source: inline(env, "y")})
					}
					env.add(kb.AddRequest{ID: "there", Name: "name.txt", Source: inline(env, "x")})
					env.bring("there", state)
					want := givesVersion
					if kb.OnDuplicate(dup) == kb.DuplicateFail {
						want = givesTaken
					}
					if got := outcome(
						t,
						env,
						kb.AddRequest{ID: "there", Source: inline(env, "y"), OnDuplicate: kb.OnDuplicate(dup)},
					); got != want {
						t.Fatalf("got %s, wanted %s", got, want)
					}
					if d := env.k.Document("there"); d.Name != "name.txt" {
						t.Errorf("the display name became %q", d.Name)
					}
				})
			}
		}
	}
}

func TestDeletingDocumentBlocksItsIDButNotItsContent_C2(t *testing.T) {
	for dup := range 4 {
		env := active(t)
		env.add(kb.AddRequest{ID: "gone", Source: inline(env, "x")})
		env.bring("gone", kb.StateDeleting)
		for _, content := range []string{"x", "y"} {
			r := kb.AddRequest{ID: "gone", Source: inline(env, content), OnDuplicate: kb.OnDuplicate(dup)}
			if got := outcome(t, env, r); got != givesWait {
				t.Errorf("on_duplicate %d, bytes %s under its id: %s", dup, content, got)
			}
		}
		if got := outcome(
			t,
			env,
			kb.AddRequest{Source: inline(env, "x"), OnDuplicate: kb.OnDuplicate(dup)},
		); got != givesNew {
			t.Errorf("on_duplicate %d, same bytes: %s", dup, got)
		}
	}
}

func TestAPageThatWaitsToBeFetchedIsNotFetchedTwice_K1(t *testing.T) {
	for dup, want := range []string{givesExisting, givesExisting, givesVersion, givesTaken} {
		env := active(t)
		env.add(kb.AddRequest{ID: "page", Source: kb.Source{URL: "https://example.com/a"}})
		if got := outcome(
			t,
			env,
			kb.AddRequest{Source: kb.Source{URL: "https://example.com/a"}, OnDuplicate: kb.OnDuplicate(dup)},
		); got != want {
			t.Errorf("on_duplicate %d: got %s, wanted %s", dup, got, want)
		}
		if got := outcome(
			t,
			env,
			kb.AddRequest{Source: kb.Source{URL: "https://example.com/b"}, OnDuplicate: kb.OnDuplicate(dup)},
		); got != givesNew {
			t.Errorf("another URL: %s", got)
		}
	}
}

func TestFetchedBytesOfAnotherDocumentFailOnlyIfThatWasAsked_K1(t *testing.T) {
	for dup := range kb.OnDuplicate(4) {
		env := active(t)
		first := env.add(kb.AddRequest{ID: "first", Source: inline(env, "x")})
		env.add(kb.AddRequest{ID: "page", Source: kb.Source{URL: "https://example.com/a"}, OnDuplicate: dup})
		d := env.start("page")
		fetch := func(d *kb.Document) *kb.Document {
			source := kb.Source{Blob: env.fresh("blob"), Size: 1, SHA256: first.Source.SHA256}
			env.do(env.k.Documents.Fetched("page", d.Version, d.Attempt, source, "", ""))
			return env.k.Document("page")
		}
		d = fetch(d)
		if dup != kb.DuplicateFail {
			if d.State != kb.StateParsing {
				t.Errorf("on_duplicate %d: %s", dup, d.State)
			}
			continue
		}
		if d.State != kb.StateFailed || d.Error.Reason != kb.ReasonDuplicate ||
			!strings.Contains(d.Error.Message, "first") {
			t.Errorf("on_duplicate %d: %s %+v", dup, d.State, d.Error)
		}
		// Processing it again asks for no second document with these bytes either.
		env.do(env.k.Reprocess("page", nil))
		if d = fetch(env.start("page")); d.State != kb.StateFailed {
			t.Errorf("on_duplicate %d, reprocessed: %s", dup, d.State)
		}
	}
}

func TestDuplicateLookupReturnsTheOldestMatch_C2_INV12(t *testing.T) {
	env := active(t)
	env.add(kb.AddRequest{ID: "a", Source: inline(env, "x")})
	env.add(kb.AddRequest{ID: "b", Source: inline(env, "y")})
	env.add(kb.AddRequest{ID: "b", Source: inline(env, "x")}) // both have x now
	env.add(kb.AddRequest{ID: "c", Name: "c.txt", Source: inline(env, "x")})
	holder := func(name string) string {
		t.Helper()
		a, err := env.k.Add(kb.AddRequest{Name: name, Source: inline(env, "x"), NewID: "new", Limits: unlimited})
		if err != nil {
			t.Fatal(err)
		}
		if !a.Exists {
			return ""
		}
		return a.ID
	}
	env.start("a") // a change of a must not hand its bytes to b
	for _, want := range []string{"a", "b", ""} {
		if got := holder(""); got != want {
			t.Errorf("holder %q, wanted %q", got, want)
		}
		if got := holder("c.txt") + holder("d.txt"); got != "c" {
			t.Errorf("holder %q of another name, wanted c", got)
		}
		if want != "" {
			env.do(env.k.DeleteDocument(want))
		}
	}
}

func TestSameBytesInAnotherCharsetAreReadAgain_K4(t *testing.T) {
	env := active(t)
	env.add(kb.AddRequest{ID: "there", Source: inline(env, "x")})
	env.bring("there", kb.StateReady)
	for _, c := range [][2]string{{"text/plain; charset=ibm850", givesVersion}, {"text/plain; charset=IBM850", givesExisting}, {"", givesExisting}} {
		if got := outcome(t, env, kb.AddRequest{ID: "there", Source: inline(env, "x"), MediaType: c[0]}); got != c[1] {
			t.Errorf("%q: got %s, wanted %s", c[0], got, c[1])
		}
	}
}
