package kb

import (
	"encoding/json"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/settings"
)

// H3: while nodes of the first release may own a knowledge base, no request writes anything that they
// cannot read.
func TestTheFirstFormatHasWhatTheFirstReleaseKnows_H3(t *testing.T) {
	source := Source{Blob: "b", Size: 1, SHA256: "s", URL: "https://example.com/", ETag: "e"}
	for name, c := range map[string]struct {
		event Event
		fits  bool
		want  string // the stored form, if it differs from the event
	}{
		"a model follows": {
			event: &Created{UID: "u", Model: "m", Vectors: "v"},
			fits:  true,
			want:  `{"uid":"u","config":{}}`,
		},
		"a setting that is new": {event: &Created{
			UID:    "u",
			Config: settings.Config{Retrieval: settings.RetrievalConfig{Rerank: new(true)}},
		}},
		"one that is not": {
			event: &Created{UID: "u", Config: settings.Config{Retrieval: settings.RetrievalConfig{TopN: new(3)}}},
			fits:  true,
		},
		"metadata of any name": {
			event: &DocumentAdded{ID: "d", Version: 1, Metadata: map[string]string{"types": "x"}},
			fits:  true,
		},
		"metadata with types": {event: &DocumentAdded{
			ID:       "d",
			Version:  1,
			Metadata: map[string]string{"n": "1"},
			Types:    ValueTypes{"n": ValueNumber},
		}},
		"a page is its origin": {
			event: &DocumentAdded{ID: "d", Version: 1, Origin: source.URL, Source: source},
			fits:  true,
			want:  `{"id":"d","version":1,"source":{"blob":"b","size":1,"sha256":"s","url":"https://example.com/"}}`,
		},
		"an origin of its own": {event: &DocumentAdded{ID: "d", Version: 1, Origin: "a.txt"}},
		"a page fetched again": {event: &DocumentAdded{ID: "d", Version: 2, Refetch: true, Source: source}},
		"a new name":           {event: &DocumentUpdated{ID: "d"}},
		"another generation":   {event: &GenerationBegun{}},
		"a text without warnings": {
			event: &DocumentIndexed{ID: "d", Version: 1, Content: Content{Title: "t"}},
			fits:  true,
		},
	} {
		as := c.event
		err := Fit(FormatFirst, []Event{as})
		if (err == nil) != c.fits || err != nil && !apierror.Is(err, apierror.ReasonUpgradeUnfinished) {
			t.Errorf("%s: %v", name, err)
		}
		if data, _ := json.Marshal(as); c.want != "" && string(data) != c.want {
			t.Errorf("%s: %s", name, data)
		}
		if err := Fit(FormatNewest, []Event{c.event}); err != nil {
			t.Errorf("%s in the newest format: %v", name, err)
		}
	}
}

// H3: while a node of the first release may serve the same request, Add decides as that release did: by
// content or URL, regardless of the name.
func TestAddingInTheFirstFormatIsDecidedAsInTheFirstRelease_H3(t *testing.T) {
	k := New("notes")
	seq, now := int64(0), time.Unix(1e9, 0).UTC()
	apply := func(events []Event) {
		t.Helper()
		if err := Fit(FormatFirst, events); err != nil {
			t.Fatal(err)
		}
		for _, e := range events {
			seq++
			if err := k.Apply(seq, now, e); err != nil {
				t.Fatal(err)
			}
		}
	}
	apply([]Event{&Created{UID: "u"}})
	limits, _ := settings.LimitsOf(settings.TierEnterprise)
	add := func(r AddRequest) Addition {
		t.Helper()
		r.Format, r.Now, r.NewID, r.Limits = FormatFirst, now, "new-"+r.Name, limits
		a, err := k.Add(r)
		if err != nil {
			t.Fatal(err)
		}
		apply(a.Events)
		return a
	}
	bytes, page := Source{Blob: "b1", SHA256: "one"}, Source{URL: "https://example.com/"}
	if a := add(AddRequest{Name: "a", Origin: "a.txt", Source: bytes}); a.ID != "new-a" || a.Exists {
		t.Errorf("the first: %+v", a)
	}
	if a := add(
		AddRequest{Name: "b", Origin: "b.txt", Source: bytes, Metadata: map[string]string{"k": "v"}},
	); a.ID != "new-a" || !a.Exists ||
		len(a.Events) > 0 {
		t.Errorf("the same bytes by another name: %+v", a)
	}
	if a := add(
		AddRequest{ID: "new-a", Source: Source{Blob: "b2", SHA256: "two"}},
	); a.ID != "new-a" || a.Exists ||
		k.Document("new-a").Version != 2 {
		t.Errorf("other bytes by the same id: %+v", a)
	}
	if a := add(AddRequest{Name: "page", Source: page}); a.ID != "new-page" || k.Document(a.ID).Origin != page.URL {
		t.Errorf("a page: %+v, from %q", a, k.Document(a.ID).Origin)
	}
	if a := add(AddRequest{Name: "again", Source: page}); a.ID != "new-page" || !a.Exists || len(a.Events) > 0 {
		t.Errorf("the page again: %+v", a)
	}
}

// futureEvent is a released kind of event with a field that no released format has.
type futureEvent struct {
	DocumentUpdated
	Groups []string `json:"groups,omitempty"`
}

// H3: once there is a later format, a released one takes its own events and refuses new fields.
func TestAReleasedFormatRefusesNewFields_H3(t *testing.T) {
	for format := FormatSecond; format <= len(releasedFormats); format++ {
		e := &futureEvent{DocumentUpdated: DocumentUpdated{ID: "d"}}
		typed := &DocumentAdded{
			ID:       "d",
			Version:  1,
			Metadata: map[string]string{"n": "1"},
			Types:    ValueTypes{"n": ValueNumber},
		}
		if err := releasedFormats[format].check([]Event{e, typed, &GenerationBegun{}}); err != nil {
			t.Errorf("events of format %d: %v", format, err)
		}
		e.Groups = []string{"staff"}
		if err := releasedFormats[format].check([]Event{e}); !apierror.Is(err, apierror.ReasonUpgradeUnfinished) {
			t.Errorf("a new field in format %d: %v", format, err)
		}
	}
}
