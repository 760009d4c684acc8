package fetch

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestADocumentThatIsKnownIsNotSentAgain_K1(t *testing.T) {
	changed := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	text, tag := "one", `"v1"`
	base, port := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/moved" {
			http.Redirect(w, r, "/tagged", http.StatusFound)
			return
		}
		if r.URL.Path != "/timed" {
			w.Header().Set("ETag", tag)
		}
		http.ServeContent(w, r, "page.txt", changed, strings.NewReader(text))
	})
	f := guarded(t, local(port))
	for _, path := range []string{"/tagged", "/timed", "/moved"} {
		text, tag, changed = "one", `"v1"`, changed.Add(time.Hour)
		var known Validators
		for _, want := range []string{"one", "", "two", ""} {
			if want == "two" {
				text, tag, changed = "two", `"v2"`, changed.Add(time.Second)
			}
			var buf bytes.Buffer
			m, err := f.FetchChanged(t.Context(), base+path, known, &buf)
			if err != nil {
				t.Fatal(err)
			}
			if buf.String() != want || m.Unchanged != (want == "") {
				t.Errorf("%s: got %q, wanted %q: %+v", path, buf.String(), want, m)
			}
			known = Validators{ETag: m.ETag, LastModified: m.LastModified}
		}
	}
}

func TestWhatChangedInThisSecondIsFetchedAgain_K1(t *testing.T) {
	sent := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	base, port := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", sent.Format(http.TimeFormat))
		w.Header().Set("Last-Modified", sent.Format(http.TimeFormat))
	})
	m, err := guarded(t, local(port)).Fetch(t.Context(), base, io.Discard)
	if err != nil || m.LastModified != "" {
		t.Errorf("it could change unnoticed: %+v, %v", m, err)
	}
}

func TestUnchangedIsNoAnswerToWhoKnowsNothing_K1(t *testing.T) {
	base, port := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotModified) })
	_, err := guarded(t, local(port)).Fetch(t.Context(), base, io.Discard)
	wantReason(t, err, ReasonStatus)
}
