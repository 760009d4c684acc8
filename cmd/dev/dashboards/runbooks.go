package main

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/goccy/go-yaml"
)

// book is a runbook, which becomes one panel of the runbooks dashboard.
type book struct {
	name, title, text string
	alerts            []string
	panel             int // the panel's id
}

// readBooks reads the runbooks, sorted by name, with their alerts.
func readBooks(repository string) ([]book, error) {
	files, err := filepath.Glob(filepath.Join(repository, "docs/runbooks/*.md"))
	if err != nil {
		return nil, err
	}
	alerts, err := readAlerts(repository)
	if err != nil {
		return nil, err
	}
	var books []book
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		if strings.HasPrefix(string(text), "Moved to ") { // a stub under an old name, which deployed alerts may link to
			continue
		}
		heading, body, _ := strings.Cut(string(text), "\n")
		name := strings.TrimSuffix(filepath.Base(file), ".md")
		books = append(books, book{
			name:   name,
			title:  strings.TrimPrefix(heading, "# "),
			text:   strings.TrimSpace(body),
			alerts: alerts[name],
			panel:  len(books) + 1,
		})
	}
	return books, nil
}

// readAlerts returns alert names by runbook name.
func readAlerts(repository string) (map[string][]string, error) {
	text, err := os.ReadFile(filepath.Join(repository, "deploy/prometheus/alerts.yaml"))
	if err != nil {
		return nil, err
	}
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert       string
				Annotations struct {
					Runbook string `yaml:"runbook_url"`
				}
			}
		}
	}
	if err := yaml.Unmarshal(text, &file); err != nil {
		return nil, err
	}
	out := make(map[string][]string)
	for _, g := range file.Groups {
		for _, r := range g.Rules {
			name := strings.TrimSuffix(path.Base(r.Annotations.Runbook), ".md")
			out[name] = append(out[name], r.Alert)
		}
	}
	return out, nil
}

var errNoBook = errors.New("unknown runbook")

func find(books []book, name string) (book, error) {
	for _, b := range books {
		if b.name == name {
			return b, nil
		}
	}
	return book{}, fmt.Errorf("%w: %s", errNoBook, name)
}

const booksFile = "runbooks"

// address returns the Grafana URL of the runbook's panel.
func (b book) address() string {
	return fmt.Sprintf("/d/granary-%s/%[1]s?viewPanel=%d", booksFile, b.panel)
}

func (b book) link() object {
	return object{
		"type":        "link",
		"title":       "Runbook: " + b.title,
		"url":         b.address(),
		"icon":        "",
		"tooltip":     "",
		"tags":        []string{},
		"asDropdown":  false,
		"includeVars": false,
		"keepTime":    false,
		"targetBlank": false,
	}
}

// runbooks returns the dashboard of all runbooks, two per row.
func runbooks(books []book) board {
	out := board{
		file:  booksFile,
		title: "Granary: runbooks",
		since: "1h",
		about: "The runbook for each Granary alert. Panels and alerts on the other dashboards link here.",
	}
	for i, b := range books {
		if i%2 == 0 {
			out.rows = append(out.rows, row{height: 14})
		}
		r := &out.rows[len(out.rows)-1]
		r.panels = append(r.panels, panel{title: b.title, as: textPanel, width: width / 2, text: relink(b.text, books)})
	}
	if r := &out.rows[len(out.rows)-1]; len(r.panels) == 1 {
		r.panels[0].width = width
	}
	return out
}

// link matches a Markdown link.
var link = regexp.MustCompile(`\[([^\]]+)\]\(([^)#]+)(#[^)]*)?\)`)

// relink points links between runbooks at their panels. A link to another page of the manual becomes
// its path, because Grafana does not have that page.
func relink(text string, books []book) string {
	return link.ReplaceAllStringFunc(text, func(found string) string {
		m := link.FindStringSubmatch(found)
		if b, err := find(books, strings.TrimSuffix(m[2], ".md")); err == nil {
			return fmt.Sprintf("[%s](%s)", m[1], b.address())
		}
		return fmt.Sprintf("%s (%s)", m[1], path.Join("docs/runbooks", m[2]))
	})
}
