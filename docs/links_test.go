// Package docs holds the documentation, and a test that checks its links.
package docs

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"unicode"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/text"
)

// page holds the links and heading anchors of a Markdown file.
type page struct {
	source  []byte
	links   []string
	anchors map[string]bool
}

// checker resolves links within a repository and caches the pages it parses.
type checker struct {
	repository fs.FS
	pages      map[string]*page
}

func newChecker(repository fs.FS) *checker {
	return &checker{repository: repository, pages: map[string]*page{}}
}

func TestLinksAndMentionsOfPagesResolve(t *testing.T) {
	checked, broken, err := newChecker(os.DirFS("..")).check()
	if err != nil {
		t.Fatal(err)
	}
	for _, problem := range broken {
		t.Error(problem)
	}
	for _, name := range []string{"README.md", "docs/quickstart.md", "clients/python/README.md", "deploy/prometheus/alerts.yaml"} {
		if checked[name] == 0 {
			t.Errorf("no link was checked in %s", name)
		}
	}
}

func TestBrokenLinksAndMentionsAreReported(t *testing.T) {
	repository := fstest.MapFS{}
	for name, content := range map[string]string{
		"docs/a.md":               "# A\n\n[ok](#a) [ok](https://example.com/x.md)\n[bad](#b)\n",
		"client/README.md":        "[ok](../docs/a.md#a)\n![bad](gone.png)\n",
		"deploy/alerts.yaml":      "runbook_url: docs/a.md\nrunbook_url: docs/runbooks/gone.md\n",
		"main.go":                 "// See docs/a.md#a, not https://example.com/docs/x.md.\n\n// See docs/a.md#b.\n",
		"main_test.go":            `const fixture = "docs/gone.md"`,
		"web/node_modules/x/y.md": "[ignored](gone.md)",
	} {
		repository[name] = &fstest.MapFile{Data: []byte(content)}
	}
	_, broken, err := newChecker(repository).check()
	want := []string{
		"client/README.md:2: gone.png: no such file",
		"deploy/alerts.yaml:2: docs/runbooks/gone.md: no such file",
		"docs/a.md:4: #b: no such heading",
		"main.go:3: docs/a.md#b: no such heading",
	}
	if err != nil || !slices.Equal(broken, want) {
		t.Errorf("got %q, %v; want %q", broken, err, want)
	}
}

var (
	// skippedDirectory matches dependencies, build output, server data and fixtures.
	skippedDirectory = regexp.MustCompile(`^(bin|build|data)$|(^|/)(\.[^/]+|node_modules|dist|testdata|e2e)$`)
	sourceFile       = regexp.MustCompile(
		`(\.(go|proto|py|tsx?|sh|ya?ml|json|tpl|txt|toml|service)|Makefile|Dockerfile)$`,
	)
	// testFile matches tests, whose fixtures have paths such as docs/a.md.
	testFile = regexp.MustCompile(`(_test\.go|\.(test|spec)\.tsx?|/test_\w+\.py)$`)
	mention  = regexp.MustCompile(`(?:^|[^\w/.-])(docs/[\w/-]+\.md(?:#[\w-]+)?)`)
)

// samplePath is the origin of the document in a webhook's test event, not a page.
const samplePath = "docs/example.md"

// check returns the number of links in each file, and a message for each broken link.
func (c *checker) check() (checked map[string]int, broken []string, err error) {
	checked = map[string]int{}
	err = fs.WalkDir(c.repository, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && skippedDirectory.MatchString(name):
			return fs.SkipDir
		case !entry.Type().IsRegular():
			return nil
		}
		source, links, err := c.linksIn(name)
		checked[name] = len(links)
		from := name
		if path.Ext(name) != ".md" {
			from = "." // source files give paths from the repository's root
		}
		for _, link := range links {
			if err := c.resolve(from, link); err != nil {
				broken = append(broken, fmt.Sprintf("%s:%d: %s: %v", name, line(source, link), link, err))
			}
		}
		return err
	})
	return checked, broken, err
}

// linksIn returns the links of a Markdown page, or the pages that a source or deployment file mentions.
func (c *checker) linksIn(name string) (source []byte, links []string, err error) {
	if path.Ext(name) == ".md" {
		p, err := c.page(name)
		if err != nil {
			return nil, nil, err
		}
		return p.source, p.links, nil
	}
	if !sourceFile.MatchString(name) || testFile.MatchString(name) {
		return nil, nil, nil
	}
	source, err = fs.ReadFile(c.repository, name)
	for row := range bytes.Lines(source) {
		if !bytes.Contains(row, []byte("docs/")) { // far cheaper than the regular expression
			continue
		}
		for _, match := range mention.FindAllSubmatch(row, -1) {
			if link := string(match[1]); link != samplePath {
				links = append(links, link)
			}
		}
	}
	return source, links, err
}

func (c *checker) page(name string) (*page, error) {
	if c.pages[name] == nil {
		source, err := fs.ReadFile(c.repository, name)
		if err != nil {
			return nil, err
		}
		c.pages[name] = readPage(source)
	}
	return c.pages[name], nil
}

// resolve returns an error if a link's file or heading is missing. It ignores links to other hosts.
func (c *checker) resolve(from, link string) error {
	u, err := url.Parse(link)
	if err != nil || u.Scheme != "" || u.Host != "" {
		return err
	}
	to := from
	if u.Path != "" {
		to = path.Join(path.Dir(from), u.Path)
	}
	if _, err := fs.Stat(c.repository, to); err != nil {
		return errors.New("no such file")
	}
	if u.Fragment == "" {
		return nil
	}
	p, err := c.page(to)
	if err == nil && !p.anchors[u.Fragment] {
		err = errors.New("no such heading")
	}
	return err
}

// readPage finds a page's links and the anchors of its headings.
func readPage(source []byte) *page {
	p := &page{source: source, anchors: map[string]bool{}}
	root := goldmark.DefaultParser().Parse(text.NewReader(source))
	_ = ast.Walk(root, func(n ast.Node, entering bool) (ast.WalkStatus, error) { // no step fails
		if !entering {
			return ast.WalkContinue, nil
		}
		switch n := n.(type) {
		case *ast.Link:
			p.links = append(p.links, string(n.Destination))
		case *ast.Image:
			p.links = append(p.links, string(n.Destination))
		case *ast.Heading:
			name := anchor(plain(n, source))
			for again := 1; p.anchors[name]; again++ {
				name = fmt.Sprintf("%s-%d", anchor(plain(n, source)), again)
			}
			p.anchors[name] = true
		}
		return ast.WalkContinue, nil
	})
	return p
}

// plain returns the text of a node without markup.
func plain(n ast.Node, source []byte) string {
	var b strings.Builder
	for c := n.FirstChild(); c != nil; c = c.NextSibling() {
		if t, ok := c.(*ast.Text); ok {
			b.Write(t.Segment.Value(source))
			continue
		}
		b.WriteString(plain(c, source))
	}
	return b.String()
}

// anchor converts a heading as GitHub does: lower case, hyphens for spaces, no punctuation.
func anchor(heading string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r):
			return unicode.ToLower(r)
		}
		return -1
	}, heading)
}

// line returns the line number of a link's first occurrence.
func line(source []byte, link string) int {
	return 1 + bytes.Count(source[:max(0, bytes.Index(source, []byte(link)))], []byte("\n"))
}

func TestAnchorsAreThoseOfGitHub(t *testing.T) {
	p := readPage(
		[]byte(
			"# The `map`, once\n\n## What *always* holds\n\n## A\n\n## A\n\n```\n# not a heading\n[x](y)\n```\n\n[a](b.md#c \"t\")\n",
		),
	)
	for _, want := range []string{"the-map-once", "what-always-holds", "a", "a-1"} {
		if !p.anchors[want] {
			t.Errorf("no anchor %q in %v", want, p.anchors)
		}
	}
	if len(p.anchors) != 4 || !slices.Equal(p.links, []string{"b.md#c"}) {
		t.Errorf("anchors %v, links %q", p.anchors, p.links)
	}
}
