package sourcesync

import (
	"log/slog"
	"net/http"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

func TestKeptDocumentsOfASourceWithoutPermissionsAreHiddenUntilTheyReturn_M4(t *testing.T) {
	source, f := &bucket{atEnd: func() {}}, &folder{KB: kb.New("notes")}
	check := func(events []kb.Event, err error) {
		t.Helper()
		if err := f.apply(events, err); err != nil {
			t.Fatal(err)
		}
	}
	check(f.Create("uid", kb.Patch{}))
	check(f.Connectors.Create(*Blank("b", "bucket")))
	check(f.Connectors.BeginRun("b", kb.RunRequest{}, false, time.Now()))
	for i := range 3 {
		o := object(i, 2)
		check(nil, f.sync(originPrefix("b")+o.ID, o.Path, o.Fingerprint, kb.SourceItem{
			Fingerprint: o.Fingerprint,
			Link:        o.Link,
		}))
	}
	check(f.Connectors.EndRun("b", 1, nil, kb.RunResult{}, nil))
	byHand, _ := kb.NewAccessRule("access", "", [][]string{{"user:ann"}}, nil)
	documents := slices.Collect(f.Documents.All)
	check(f.UpdateDocument(kb.UpdateRequest{ID: documents[0].ID, Paths: []string{"access"}, Access: byHand}))

	cfg := &Config{
		Core:   &grain.Config{Asker: f},
		Logger: slog.Default(),
		Sources: Sources{NewClient: func() *http.Client { return &http.Client{} },
			Types: []connector.Type{{
				Name: "bucket",
				New:  func(connector.Config) (connector.Connector, error) { return source, nil },
			}}},
	}
	for _, source.objects = range []int{0, 0, 3} {
		check(f.Connectors.BeginRun("b", kb.RunRequest{}, false, time.Now()))
		site := f.Connectors.Get("b")
		run := NewRun(t.Context(), cfg, storeapi.Identity{Tenant: "acme", ID: "notes"}, f.KB, site, site.Last(), nil)
		check(nil, run.run())
		run.Cancel()
		check(f.Connectors.EndRun("b", run.Number, run.gone, run.result, run.checkpoint))
		for i, old := range documents {
			d, hidden := f.Document(old.ID), source.objects == 0
			if i == 0 && d.Rule != byHand.ID || i > 0 && (d.IsWithheld() != hidden || !hidden && d.Rule != "") ||
				d.State == kb.StateDeleting {
				t.Errorf("run %d: document %d is %v with the rule %+v", run.Number, i, d.State, d.Access())
			}
		}
	}
}
