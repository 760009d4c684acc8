package search_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/filter"
)

// library indexes the documents for the filter tests.
func library(t testing.TB) *search.View {
	t.Helper()
	made := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	return indexOf(t,
		search.SegmentDoc{
			ID:        "a",
			Version:   1,
			Name:      "Foobar.pdf",
			Title:     "Ops handbook",
			MediaType: "application/pdf",
			Language:  "en",
			Created:   made,
			Metadata:  map[string]string{"team": "ops-eu", "rank": "9"},
			Chunks: []pipeline.Chunk{
				{Text: "common", Page: 1},
				{Text: "common", Page: 2},
				{Text: "common", Page: 3},
			},
		},
		search.SegmentDoc{
			ID: "b", Version: 2, Name: "notes.md", MediaType: "text/markdown", Language: "de",
			Created: made.AddDate(0, 1, 0), Metadata: map[string]string{"team": "", "rank": "10"},
			Chunks: []pipeline.Chunk{{Text: "common"}},
		},
		search.SegmentDoc{ID: "c", Version: 1, Name: "x \"y\"", Chunks: []pipeline.Chunk{{Text: "common"}},
			Metadata: map[string]string{
				"due date":        "2026-12-31T23:30:00.5Z",
				"n":               "10",
				"done":            "true",
				"odd \"key\" = 1": "x",
			},
			Types: kb.ValueTypes{"due date": kb.ValueTime, "n": kb.ValueNumber, "done": kb.ValueBoolean}},
	)
}

func TestC5_FiltersSelectWhatTheySay(t *testing.T) {
	v := library(t)
	for text, want := range map[string]string{
		``:                                  "a/0 a/1 a/2 b/0 c/0",
		`document = "a"`:                    "a/0 a/1 a/2",
		`document != "a"`:                   "b/0 c/0",
		`-document = a`:                     "b/0 c/0",
		`NOT document = a`:                  "b/0 c/0",
		`document IN ["a", c]`:              "a/0 a/1 a/2 c/0",
		`type = application/pdf`:            "a/0 a/1 a/2",
		`language = 'de'`:                   "b/0",
		`name : "foo*"`:                     "a/0 a/1 a/2",
		`name : "*.MD"`:                     "b/0",
		`name : ob`:                         "a/0 a/1 a/2",
		`name = "x \"y\""`:                  "c/0",
		`title : *`:                         "a/0 a/1 a/2",
		`metadata.team = "ops-eu"`:          "a/0 a/1 a/2",
		`metadata.team : *`:                 "a/0 a/1 a/2",
		`metadata : team`:                   "a/0 a/1 a/2 b/0",
		`metadata.rank > 9`:                 "b/0",
		`metadata.rank <= "9"`:              "a/0 a/1 a/2",
		`metadata.rank != 9`:                "b/0 c/0",
		`metadata.none = ""`:                "",
		`metadata."rank" > 9`:               "b/0",
		`metadata."odd \"key\" = 1" = x`:    "c/0",
		`metadata : 'due date'`:             "c/0",
		`metadata."due date" < 2027-01-01`:  "c/0",
		`metadata."due date" = 2026-12-31`:  "c/0",
		`metadata."due date" <= 2026-12-31`: "c/0",
		`metadata."due date" < 2026-12-31`:  "",
		`metadata."due date" > 2026-12-31`:  "",
		`metadata."due date" = "2027-01-01T00:30:00.50+01:00"`: "c/0",
		`metadata."due date" > 2027-01-01T00:30:00+01:00`:      "c/0",
		`metadata."due date" < 2027-01-01T00:30:00+00:00`:      "c/0",
		`metadata."due date" > soon`:                           "",
		`metadata."due date" != soon`:                          "a/0 a/1 a/2 b/0 c/0",
		`metadata."due date" : "2026-12*"`:                     "c/0",
		`metadata.n = 10.0`:                                    "c/0",
		`metadata.n IN [9, 1e1]`:                               "c/0",
		`metadata.n < 9`:                                       "",
		`metadata.n >= "-1"`:                                   "c/0",
		`metadata.n = ten`:                                     "",
		`metadata.done = true`:                                 "c/0",
		`metadata.done = false`:                                "",
		`metadata.done != false`:                               "a/0 a/1 a/2 b/0 c/0",
		`metadata.done = yes`:                                  "",
		`metadata.rank = 9.0`:                                  "", // text is compared exactly
		`created = 2026-03-01`:                                 "a/0 a/1 a/2",
		`created > 2026-03-01`:                                 "b/0",
		`created >= 2026-03-01`:                                "a/0 a/1 a/2 b/0",
		`page >= 2`:                                            "a/1 a/2",
		`page = 0`:                                             "b/0 c/0",
		`version > 1`:                                          "b/0",
		`version > -1`:                                         "a/0 a/1 a/2 b/0 c/0",
		`created > "2026-03-15T00:00:00Z"`:                     "b/0",
		`created < 2026-03-15T00:00:00+01:00`:                  "a/0 a/1 a/2",
		`created != "2026-03-01T12:00:00Z"`:                    "b/0 c/0",
		`language = en AND page = 1`:                           "a/0",
		`(language = en OR language = de)`:                     "a/0 a/1 a/2 b/0",
		`document = c OR language = en AND page=2`:             "a/1",
		`document = c OR (language = en AND page=2)`:           "a/1 c/0",
		`NOT (document = a OR document = b)`:                   "c/0",
	} {
		f, err := filter.Parse(text)
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		q := words("common")
		q.Filter = f
		got := ids(find(t, v, q).Hits)
		slices.Sort(got)
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %v, want %s", text, got, want)
		}
	}
}

func FuzzParseFilter(f *testing.F) {
	for _, s := range []string{`document = "a" AND (page > 1 OR NOT name : "x*")`, `metadata.k IN [1,-2,"\""]`, `-created<2026-01-01T00:00:00Z`, `type=a/b`, `metadata."a b"<2026-01-01`, "name:'\\", "metadata.0 IN[0,0,!", "metadata.0 IN [0,0\"\"",
		"-created<000000000 ", "document = \"a\"0", "document = \"a\" AND (pag\xe8\xe8OR NOT name : \"x*\")"} {
		f.Add(s)
	}
	v := library(f)
	f.Fuzz(func(t *testing.T, text string) {
		parsed, err := filter.Parse(text)
		if err != nil {
			var wrong *filter.Error
			if !errors.As(err, &wrong) || wrong.Position < 0 || wrong.Position > len(text) {
				t.Fatalf("%v", err)
			}
			return
		}
		q := words("common")
		q.Filter = parsed
		got := len(find(t, v, q).Hits)
		if parsed == nil {
			return
		}
		opposite, err := filter.Parse("NOT (" + text + ")")
		var limit *filter.Error
		if errors.As(err, &limit) && (limit.Reason == filter.ReasonTooDeep || limit.Reason == filter.ReasonTooLong) {
			return
		}
		if err != nil {
			t.Fatalf("the opposite does not parse: %v", err)
		}
		q.Filter = opposite
		if rest := len(find(t, v, q).Hits); got+rest != 5 {
			t.Fatalf("%d chunks match and %d do not, of 5", got, rest)
		}
	})
}
