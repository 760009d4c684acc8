package htmldoc

import (
	"slices"
	"strings"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"granary.dev/granary/internal/lazyregexp"
)

// Main-content extraction applies only to pages whose markup says that they are articles: the content of
// forum, product and listing pages looks like an article's boilerplate.

// articleEvidence is how strongly a page's markup indicates that it is a single article.
type articleEvidence uint8

const (
	noArticle       articleEvidence = iota
	articleLayout                   // only elements and classes, which a thread has too
	possibleArticle                 // weak evidence: many sites mark all their pages this way
	declaredArticle
)

var (
	articleSchema = lazyregexp.New(`(Article|BlogPosting)"`)
	otherSchemas  = []string{`DiscussionForumPosting"`, `QAPage"`, `CollectionPage"`, `ProductGroup"`, `JobPosting"`}
	forumEngine   = lazyregexp.New(`discourse|vbulletin|phpbb|xenforo|mybb|nodebb|flarum|invision|bbpress`)
)

// articleEvidenceOf reads Open Graph, schema.org, class names and the page's structure.
func articleEvidenceOf(doc *html.Node) articleEvidence {
	evidence := noArticle
	var template templateSigns
	for n := range doc.Descendants() {
		template.note(n)

		schema := ""
		switch {
		case n.Type != html.ElementNode:
		case n.DataAtom == atom.Meta:
			name, value := attribute(n, "property")+attribute(n, "name"), strings.ToLower(attribute(n, "content"))
			if name == "generator" && forumEngine.MatchString(value) ||
				name == "og:type" && strings.Contains(value, "product") {
				return noArticle
			}
			if strings.HasPrefix(name, "og:type") && value == "article" {
				evidence = max(evidence, possibleArticle)
			} else if name == "article:published_time" {
				evidence = declaredArticle
			}
		case n.DataAtom == atom.Script && attribute(n, "type") == "application/ld+json":
			schema = firstText(n)
		case n.DataAtom == atom.H1 && hasAncestor(n, atom.Article):
			evidence = max(evidence, articleLayout)
		case isArticleBody(n):
			evidence = max(evidence, possibleArticle)
		case hasAttribute(n, "itemtype"):
			schema = attribute(n, "itemtype") + `"`
		}
		if schema == "" {
			continue
		}
		if slices.ContainsFunc(otherSchemas, func(other string) bool { return strings.Contains(schema, other) }) {
			return noArticle
		}
		if evidence != declaredArticle && articleSchema.MatchString(schema) {
			evidence = declaredArticle
		}
		template.otherPage = template.otherPage || strings.Contains(schema, `Product"`)
	}

	if template.bodies == 1 && !template.otherPage {
		return max(evidence, articleLayout)
	}
	return evidence
}

// templateSigns is what the class names of blog and news templates say about a page.
type templateSigns struct {
	bodies    int  // an article has one, but a thread or an index of posts has several
	otherPage bool // the same templates also render products, forums and pages such as "Contact"
}

var (
	bodyClass = lazyregexp.New(
		`(?i)(^| )((entry|post|article|story)(-|__?)?(content|body|text)|e-content)( |$)`,
	)
	otherPageClass = lazyregexp.New(`(^| )(page|home|archive)( |$)|product|forum|topic`)
)

func (s *templateSigns) note(n *html.Node) {
	switch n.DataAtom {
	case atom.Body:
		s.otherPage = s.otherPage || otherPageClass.MatchString(attribute(n, "class"))
	case atom.Div, atom.Section, atom.Article:
		if isTemplateBody(n) && !isTemplateBody(n.Parent) {
			s.bodies++
		}
	}
}

func isTemplateBody(n *html.Node) bool {
	return bodyClass.MatchString(attribute(n, "class")) || bodyClass.MatchString(attribute(n, "id"))
}

func isArticleBody(n *html.Node) bool { return attribute(n, "itemprop") == "articleBody" }

func hasAncestor(n *html.Node, kind atom.Atom) bool {
	for up := range n.Ancestors() {
		if up.DataAtom == kind {
			return true
		}
	}
	return false
}

// Thresholds of the extraction, in the weights of [weighText].
const (
	minProse   = 50  // the shortest paragraph that counts as running text
	minLead    = 80  // the shortest paragraph that is kept between the title and the body
	minArticle = 200 // the minimum running text of an article
	maxTeaser  = 450 // the longest summary of another page
	maxOutside = 600 // the maximum text that may be lost by choosing a narrower body
)

// keepArticle reduces an article page to its title, lead and body, and reports whether it did.
func keepArticle(doc *html.Node, head Head) bool {
	evidence := articleEvidenceOf(doc)
	if evidence == noArticle {
		return false
	}
	page := measure(doc, false)
	title := page.findTitle(head)
	comments := page.proseOf(func(r *region) bool { return r.kind == readerComments && !r.anchor })
	page.markBoilerplate(page.prose - comments)
	page.score()
	body := page.best()
	isDiscussion := evidence != declaredArticle && comments > 2*body.kept.prose ||
		page.hasReplies() && mayBeThread(title, body, evidence)
	isListing := page.proseOf(func(r *region) bool { return r.peripheral }) > 3*body.kept.prose
	isScattered := 2*body.kept.prose < page.kept.prose || 3*body.kept.text < page.kept.text
	if body == page || body.kept.prose < minArticle || isDiscussion || isListing || isScattered {
		return false
	}
	body = body.narrow()
	var parts []*html.Node
	if title != nil && !body.contains(title) && !title.contains(body) {
		parts = append([]*html.Node{title.node}, page.leadBetween(title, body)...)
	}
	body.removeBoilerplate()
	keepOnly(doc, append(parts, body.node))
	return true
}

// hasReplies reports whether the comments of a page have any text besides their form and their headings.
func (r *region) hasReplies() (found bool) {
	r.walk(func(c *region) bool {
		if c.kind != readerComments || c.anchor {
			return !c.isData
		}
		c.walk(func(part *region) bool {
			isChrome := part.node.DataAtom == atom.Form || isHeading(part.node)
			isText := part.ownProse() > 0 || part.node.DataAtom == atom.P && part.inline.own > 0
			found = found || isText && !isChrome
			return !isChrome
		})
		return false
	})
	return found
}

// mayBeThread reports whether the body of a page may be a question, whose answer is then among the comments.
func mayBeThread(title, body *region, evidence articleEvidence) bool {
	for up := body; up != nil; up = up.parent {
		if hasClassOrIDWord(up.node, "thread", "forum", "discussion", "question") {
			return true
		}
	}
	if evidence != possibleArticle {
		return evidence == articleLayout
	}

	const lastSentences = 200 // bytes
	text := textOf(body.node)
	text = text[max(len(text)-lastSentences, 0):]
	if title != nil {
		text += textOf(title.node)
	}
	return strings.ContainsAny(text, "?？؟")
}

// findTitle returns the heading that the page's title repeats, or else the first h1.
func (r *region) findTitle(head Head) (title *region) {
	names, longest := strings.ToLower(head.title+"\n"+head.meta["title"]), 0
	r.walk(func(c *region) bool {
		if c.node.DataAtom != atom.H1 && c.node.DataAtom != atom.H2 {
			return true
		}
		text := strings.ToLower(textOf(c.node))
		switch {
		case len(text) > longest && 4*len(text) > len(head.title) && strings.Contains(names, text):
			title, longest = c, len(text)
		case title == nil && c.node.DataAtom == atom.H1 && c.total.own > 0:
			title = c
		}
		return false
	})
	for up := title; up != nil; up = up.parent {
		up.anchor = true
	}
	return title
}

// leadBetween returns the paragraphs after the title and before the body.
func (r *region) leadBetween(title, body *region) (lead []*html.Node) {
	started, ended := false, false
	r.walk(func(c *region) bool {
		started, ended = started || c == title, ended || c == body
		switch {
		case ended || c == title || c.isExcluded() && !c.anchor:
			return false
		case started && c.ownProse() >= minLead && !c.contains(body):
			lead = append(lead, c.node)
			return false
		}
		return true
	})
	return lead
}

// best returns the innermost container with the highest value.
func (r *region) best() *region {
	best := r
	r.walk(func(c *region) bool {
		if c.isContainer() && c.kept.value >= best.kept.value {
			best = c
		}
		return !c.isExcluded() && !c.isData
	})
	return best
}

// narrow descends to the container that has all tables and code, and nearly all running text.
func (r *region) narrow() *region {
	body := r
	r.walk(func(c *region) bool {
		share := 80
		if isArticleBody(c.node) {
			share = 50
		}
		if c.isContainer() && 100*c.kept.prose >= share*r.kept.prose && r.kept.text-c.kept.text < maxOutside &&
			c.kept.data == r.kept.data {
			body = c
		}
		return 2*c.kept.prose >= r.kept.prose && !c.isData
	})
	return body
}

// removeBoilerplate removes what is not part of the article from its body r. Tables and code stay.
func (r *region) removeBoilerplate() {
	linksAreContent := 2*r.total.linked > r.total.own
	teasersAreContent := r.proseOf(func(c *region) bool { return c.peripheral }) > r.kept.prose
	r.walk(func(c *region) bool {
		kind := c.node.DataAtom
		links := IsBlockElement(kind) && !isHeading(c.node) && !c.anchor && c.prose == 0 && c.inline.own < minProse &&
			c.total.linked > 2*c.total.own &&
			!linksAreContent
		promotion := c.peripheral &&
			(kind == atom.Article && !teasersAreContent || c.kind == margin && 3*c.total.linked > c.total.own)
		if c != r && (c.data == 0 || c.kind == readerComments) && (c.boilerplate || links || promotion) {
			replaceWithSpace(c.node)
			return false
		}
		return !c.isData && kind != atom.Ul && kind != atom.Ol
	})
	if !teasersAreContent && !linksAreContent {
		r.trimEnd()
	}
}

// trimEnd removes the teasers after the last text of r, and the headings that are left without text. It
// reports whether r has no other text.
func (r *region) trimEnd() bool {
	if r.inline.own > 0 || r.isData {
		return false
	}
	for _, c := range slices.Backward(r.children) {
		switch {
		case c.node.Parent == nil: // removed already
		case !c.anchor && c.data == 0 && (isHeading(c.node) || c.peripheral && c.kind == content):
			replaceWithSpace(c.node)
		case !c.trimEnd():
			return false
		}
	}
	return true
}
