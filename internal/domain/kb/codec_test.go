package kb_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/tenant"
)

// samples is one event of each type with its fields set.
func samples() []kb.Event {
	content := kb.Content{MediaType: "text/html", Language: "en", Title: "T", Pages: 2, Warnings: []string{"w"}}
	source := kb.Source{
		Blob:         "b",
		Size:         9,
		SHA256:       "s",
		URL:          "https://example.com/",
		MediaType:    "text/html",
		ETag:         "e",
		LastModified: "l",
		File:         "f",
	}
	cause := kb.DocumentError{Reason: "R", Message: "m", Stage: "parse", Retryable: true}
	return []kb.Event{
		&kb.Created{
			UID:         "u",
			DisplayName: "n",
			Description: "d",
			Config:      full(1),
			Retention:   kb.Retention{MaxAge: 5, From: kb.FromCreation},
			Importing:   "h",
			Vectors:     "v",
			Labels:      map[string]string{"k": "v"},
			Idle:        time.Hour,
		},
		&kb.Registered{},
		&kb.Imported{},
		&kb.Updated{
			DisplayName:   "n",
			Description:   "d",
			Config:        full(2),
			ConfigVersion: 2,
			Labels:        map[string]string{"k": "v"},
			Idle:          time.Hour,
		},
		&kb.DeleteRequested{By: "p", Expired: true},
		&kb.Erasing{Counts: kb.ErasureCounts{Documents: 1}},
		&kb.Deleted{Receipt: "r"},
		&kb.DocumentAdded{
			ID:          "a",
			Version:     1,
			Name:        "n",
			MediaType:   "t",
			Metadata:    map[string]string{"k": "v"},
			Source:      source,
			Types:       kb.ValueTypes{"k": kb.ValueTime},
			Origin:      "file:///a",
			Refetch:     true,
			OnDuplicate: kb.DuplicateFail,
			Chunking:    &settings.ChunkingConfig{MaxWords: ptr(9)},
			ExpireAt:    epoch,
			Site:        "s",
			Batch:       "b",
		},
		&kb.DocumentUpdated{
			ID: "a",
			Description: kb.Description{Name: "n", Origin: "file:///a", Metadata: map[string]string{"k": "1"},
				Types: kb.ValueTypes{"k": kb.ValueNumber}, ExpireAt: epoch, Batch: "b"},
			Site: "s",
		},
		&kb.DocumentStarted{ID: "a", Version: 1, Attempt: "x", Stage: kb.StateParsing},
		&kb.DocumentFetched{ID: "a", Version: 1, Source: source, MediaType: "t", Name: "n"},
		&kb.DocumentUnchanged{ID: "a", Version: 1, Source: source, Chunks: 3},
		&kb.DocumentChunked{ID: "a", Version: 1, Attempt: "x", Chunks: 3, Model: "m", Content: content},
		&kb.DocumentIndexed{ID: "a", Version: 1, Attempt: "x", Chunks: 3, Model: "m", Vectors: "v", Content: content},
		&kb.DocumentPaused{ID: "a", Version: 1},
		&kb.DocumentRetried{ID: "a", Version: 1, Error: cause, RetryAt: epoch, Progressed: true},
		&kb.DocumentFailed{ID: "a", Version: 1, Error: cause},
		&kb.DocumentCancelled{ID: "a", Version: 1},
		&kb.DocumentDeleteRequested{ID: "a", Expired: true, By: "p", Site: "s"},
		&kb.DocumentErasing{ID: "a", Counts: kb.ErasureCounts{Documents: 1, Chunks: 3}},
		&kb.DocumentDeleted{ID: "a", Receipt: "r"},
		&kb.GenerationBegun{
			Generation: kb.Generation{
				ID:       2,
				Model:    "m",
				Vectors:  "v",
				Chunking: &settings.ChunkingConfig{MaxWords: ptr(9)},
				Hold:     true,
			},
			Serving: "l",
		},
		&kb.DocumentBuilt{ID: "a", Generation: 2, From: "x", Kept: &cause,
			Live: kb.Live{
				Version:    1,
				Attempt:    "y",
				Chunks:     3,
				Embedded:   true,
				Model:      "m",
				Vectors:    "v",
				Generation: 2,
				Content:    content,
				Blob:       "b",
				File:       "f",
			}},
		&kb.GenerationPaused{ID: 2},
		&kb.GenerationResumed{ID: 2},
		&kb.GenerationPromoted{ID: 2, Until: epoch},
		&kb.GenerationRolledBack{ID: 1},
		&kb.GenerationEnded{ID: 2, Declined: true},
		&kb.VectorsCollected{Model: "m"},
		&kb.StraysCollected{Until: epoch},
		&kb.VectorsRecorded{VectorRecord: kb.VectorRecord{
			Generation:  2,
			UID:         "uid",
			Collections: []kb.VectorCollection{{Model: "m", Space: 1, Dims: 384, ID: "id"}},
			Complete:    true,
			Abandoned:   true,
		}},
		&kb.VersionsExpired{},
		&kb.ConnectorSet{ID: "s", Address: "https://example.com/", Pages: 5, Every: time.Hour, Paused: true},
		&kb.ConnectorRemoved{ID: "s"},
		&kb.ConnectorRunBegun{Site: "s", Run: 2, All: true, RunRequest: kb.RunRequest{Force: true, By: "p"}},
		&kb.ConnectorRunEnded{
			Site: "s",
			Run:  2,
			RunResult: kb.RunResult{Unchanged: 1, Failed: 2, Forbidden: 3, Error: &cause, Notes: []string{"n"},
				Failures: []kb.PageFailure{{Address: "https://example.com/a", Reason: "R", Message: "m"}}},
		},
		&kb.FolderRuleSet{Folder: "hr", Access: &kb.AccessRule{ID: "staff"}},
		&kb.FolderRulesFollowed{Rules: []kb.FolderRule{
			{Folder: "people", Access: &kb.AccessRule{ID: "staff"}, KeepWhenMoved: true, Share: 7, Followed: 1},
		}},
		&kb.TableRead{Batch: "t.xlsx", Reading: kb.TableReading{
			Header:   "0badcafe",
			IDFields: []string{"sku"},
			Scales:   map[string]kb.PercentScale{"off": kb.ScaleFraction},
		}},
		&kb.TableDeclared{Name: "t.csv", Layout: settings.TableLayout{NoHeader: true, NoTotals: true}},
		&kb.DocumentTableDeclared{Document: "a", Layout: settings.TableLayout{
			Sheet:          "Q1",
			HeaderRow:      2,
			HeaderRowCount: 2,
			Types:          map[string]string{"zip": "text"},
			Totals:         []string{"World"},
			FooterRowCount: 1,
		}},
		&kb.TestQuestionsChanged{
			Set:     []kb.TestQuestion{{ID: "q2", Query: "q", Documents: []string{"a"}, Phrase: "p"}},
			Removed: []string{"q1"},
		},
		&kb.TestRunRecorded{
			TestRun: kb.TestRun{
				Number:        1,
				Label:         "l",
				Revision:      2,
				Retrieval:     full(3).Retrieval,
				Model:         "m",
				QuestionsHash: "h",
				Fallbacks:     1,
				Unsettled:     true,
				Score: kb.TestScore{
					Questions:          1,
					HitRate:            1,
					FirstHitRate:       1,
					MeanRank:           1,
					MeanReciprocalRank: 1,
				},
			},
			Results: []kb.TestResult{{Question: "q2", Rank: 1}},
		},
		&kb.FeedbackErased{Seqs: []int64{3, 7}},
		&kb.FeedbackReviewed{Seqs: []int64{3, 7}, Review: kb.ReviewResolved},
		&kb.FeedbackGiven{
			Feedback: kb.Feedback{
				ID:       "f",
				Rating:   4,
				Kind:     kb.FeedbackWrong,
				Comment:  "c",
				Query:    "q",
				Search:   "s",
				Document: "a",
				Chunk:    ptr(2),
			},
			By: "p",
			At: epoch,
		},
		&tenant.Configured{Config: full(3), Version: 4},
		&tenant.KBRegistered{ID: "k", UID: "u", DisplayName: "n", Created: epoch},
		&tenant.KBUnregistered{ID: "k", UID: "u"},
		&tenant.FileAdded{File: tenant.File{
			ID:        "f",
			Name:      "n",
			Purpose:   "p",
			MediaType: "t",
			Size:      9,
			SHA256:    "s",
			Blob:      "b",
			Created:   epoch,
			ExpireAt:  epoch,
			By:        "u",
		}},
		&tenant.FileDeleteRequested{DeletingFile: tenant.DeletingFile{
			ID:      "f",
			Blob:    "b",
			Size:    9,
			By:      "u",
			At:      epoch,
			Expired: true,
		}},
		&tenant.FileDeleted{ID: "f", Receipt: "r"},
		&tenant.FilesDue{At: epoch},
	}
}

func TestEveryEventSurvivesItsStoredFormUnderATypeOfItsOwn_INV12(t *testing.T) {
	types := make(map[string]bool)
	for _, e := range samples() {
		typ, data, err := event.Encode(e)
		if err != nil || typ != e.Type() || types[typ] {
			t.Errorf("%s stored as %q: %v", e.Type(), typ, err)
		}
		types[typ] = true
		back, err := event.Decode(typ, data)
		if err != nil || !reflect.DeepEqual(back, e) {
			t.Errorf("%s came back as %+v: %v", typ, back, err)
		}
		if v := reflect.ValueOf(e).Elem(); v.IsZero() && v.NumField() > 0 {
			t.Errorf("%s: the sample says nothing", typ)
		}
		if about := kb.Subject(e); (about == "a") != strings.HasPrefix(typ, "document.") {
			t.Errorf("%s is about document %q", typ, about)
		}
	}
}

func TestAnEventOfANewerReleaseAndABrokenOneAreErrors_INV12(t *testing.T) {
	for _, typ := range []string{"", "kb.merged", "document.", "Document.Added"} {
		if e, err := event.Decode(typ, []byte("{}")); err == nil || e != nil {
			t.Errorf("type %q was read as %v", typ, e)
		}
	}
	for _, data := range []string{"", "{", "[]", `{"version":"one"}`, `{"version":1.5}`} {
		if e, err := event.Decode("document.added", []byte(data)); err == nil || e != nil {
			t.Errorf("%q was read as %v", data, e)
		}
	}
}

func TestASnapshotOfANewerReleaseAndAnImpossibleOneAreErrors_INV12(t *testing.T) {
	for name, data := range map[string]string{
		"empty": "", "no format": "{}", "newer": `{"format":2}`, "not JSON": "{", "not a snapshot": "[]",
		"no document":    `{"format":1,"documents":[null]}`,
		"no state":       `{"format":1,"documents":[{"id":"a","created_seq":1}]}`,
		"unknown state":  `{"format":1,"documents":[{"id":"a","created_seq":1,"state":99}]}`,
		"the same twice": `{"format":1,"documents":[{"id":"a","created_seq":1,"state":1},{"id":"a","created_seq":2,"state":1}]}`,
		"out of order":   `{"format":1,"documents":[{"id":"a","created_seq":2,"state":1},{"id":"b","created_seq":1,"state":1}]}`,
	} {
		if _, err := kb.Restore("docs", []byte(data)); err == nil {
			t.Errorf("%s: taken", name)
		}
	}
}

func TestAnEventThatDoesNotFitIsAnErrorAndChangesNothing_INV12(t *testing.T) {
	env := active(t)
	env.add(kb.AddRequest{ID: "a", Source: inline(env, "x")})
	env.bring("a", kb.StateReady)
	before := observe(t, env.k, allSources())
	next := env.k.Revision() + 1
	for _, seq := range []int64{0, next - 1, next + 1} {
		if err := env.k.Apply(seq, env.now, &kb.Registered{}); err == nil || !strings.Contains(err.Error(), "gap") {
			t.Errorf("event %d where %d is next: %v", seq, next, err)
		}
	}
	for name, e := range map[string]kb.Event{
		"created twice":         &kb.Created{},
		"tenant's":              &tenant.Configured{},
		"unknown document":      &kb.DocumentPaused{ID: "b", Version: 1},
		"other version":         &kb.DocumentCancelled{ID: "a", Version: 2},
		"not pending":           &kb.DocumentStarted{ID: "a", Version: 1, Stage: kb.StateParsing},
		"version left out":      &kb.DocumentAdded{ID: "a", Version: 3},
		"not being deleted":     &kb.DocumentDeleted{ID: "a"},
		"unknown being deleted": &kb.DocumentDeleted{ID: "b"},
	} {
		if err := env.k.Apply(next, env.now, e); err == nil {
			t.Errorf("%s: taken", name)
		}
	}
	if after := observe(t, env.k, allSources()); after != before {
		t.Errorf("changed from\n%s\nto\n%s", before, after)
	}
	env.do(env.k.Reprocess("a", nil))
	for _, stage := range []kb.DocumentState{kb.StateNone, kb.StateQueued, kb.StateReady, kb.StateDeleting, 99} {
		if err := env.k.Apply(next+1, env.now, &kb.DocumentStarted{ID: "a", Version: 2, Stage: stage}); err == nil {
			t.Errorf("a run started at %s", stage)
		}
	}
}

func FuzzDecodeEventNeverPanicsNorDoesItsFold_INV12(f *testing.F) {
	for _, e := range samples() {
		typ, data, err := event.Encode(e)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(typ, data)
	}
	f.Add("document.started", []byte(`{"id":"a","version":1,"stage":200}`))
	f.Add("document.added", []byte("null"))
	f.Fuzz(func(t *testing.T, typ string, data []byte) {
		e, err := event.Decode(typ, data)
		if err != nil {
			return
		}
		again, raw, err := event.Encode(e)
		if err != nil || again != typ {
			t.Fatalf("read as %s, but not written again: %v", again, err)
		}
		if _, err := event.Decode(again, raw); err != nil {
			t.Fatalf("written again, but not read: %v", err)
		}
		_ = tenant.New("acme", settings.TierStarter).Apply(1, e)
		_ = kb.New("docs").Apply(1, epoch, e)
		env := active(t)
		env.add(kb.AddRequest{ID: "a", Source: inline(env, "x")})
		_ = env.k.Apply(env.k.Revision()+1, epoch, e) // an error is fine, a panic is not
		observe(t, env.k, allSources())
	})
}

func FuzzRestoreNeverPanics_INV12(f *testing.F) {
	env := active(f)
	env.add(kb.AddRequest{ID: "a", Source: inline(env, "x")})
	env.bring("a", kb.StateReady)
	data, err := env.k.Freeze()()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
	f.Add([]byte(`{"format":1,"documents":[null]}`))
	f.Add([]byte(`{"format":1,"phase":1,"documents":[{"id":"a","created_seq":1,"state":255}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = tenant.Restore("acme", settings.TierStarter, data)
		k, err := kb.Restore("docs", data)
		if err != nil {
			return
		}
		once, err := k.Freeze()()
		if err != nil {
			return // a time outside what JSON holds
		}
		again, err := kb.Restore("docs", once)
		if err != nil {
			t.Fatalf("restored, but not from its own snapshot: %v", err)
		}
		if twice, err := again.Freeze()(); err != nil || string(twice) != string(once) {
			t.Fatalf("snapshot %s became %s (%v)", once, twice, err)
		}
		for d := range k.Documents.All {
			_, _ = k.Documents.Start(d.ID, "attempt")
			_, _ = k.Reprocess(d.ID, nil)
			kb.GarbageBetween(d, nil)
		}
		k.Documents.Pause()
	})
}
