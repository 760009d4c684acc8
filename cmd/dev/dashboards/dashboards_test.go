package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const repository = "../../.."

// F5: the committed files match what the generator produces.
func TestF5_DashboardsAreFresh(t *testing.T) {
	files, err := generate(repository)
	if err != nil {
		t.Fatal(err)
	}
	there, err := filepath.Glob(filepath.Join(repository, folder, "*.json"))
	if err != nil || len(there) != len(files) {
		t.Errorf("there are %v, %v", there, err)
	}
	for name, want := range files {
		got, err := os.ReadFile(filepath.Join(repository, folder, name))
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf(
				"%s is not what its source, the alerts and the runbooks make: run `make dashboards` and commit (%v)",
				name,
				err,
			)
		}
	}
}

// F5: every panel has a description and a unit, so that the engineer on call can tell whether its values are
// bad.
func TestF5_PanelsExplainThemselves(t *testing.T) {
	for _, b := range []board{operation(), ingestion(), tenant()} {
		if b.about == "" {
			t.Errorf("%s says nothing of itself", b.title)
		}
		for _, r := range b.rows {
			if len(r.panels) > 5 {
				t.Errorf("%s, %s: %d panels are too many to see at a glance", b.title, r.title, len(r.panels))
			}
			for _, p := range r.panels {
				if p.title == "" || p.about == "" || p.unit == "" || len(p.queries) == 0 {
					t.Errorf("%s, %s: %q lacks a title, a description, a unit or a query", b.title, r.title, p.title)
				}
				if len(p.queries) > 1 {
					for _, q := range p.queries {
						if q.legend == "" {
							t.Errorf("%s: %s does not say what this is: %s", b.title, p.title, q.expr)
						}
					}
				}
			}
		}
	}
}

// A link in a runbook points to a panel, or is replaced by the page's path.
func TestRunbooksAreLinked(t *testing.T) {
	books := []book{{name: "disk-full", title: "Disk", panel: 3}}
	got := relink("see [there](disk-full.md), [data](../concepts/data-lifecycle.md#a-full-disk).", books)
	if want := "see [there](/d/granary-runbooks/runbooks?viewPanel=3), data (docs/concepts/data-lifecycle.md)."; got != want {
		t.Errorf("%s", got)
	}
	all, err := readBooks(repository)
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range all {
		if len(b.alerts) == 0 || b.title == "" || b.text == "" {
			t.Errorf("%+v", b)
		}
		if strings.Contains(relink(b.text, all), ".md)[") {
			t.Errorf("%s has a link to a file", b.name)
		}
	}
}
