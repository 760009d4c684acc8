package htmldoc

import (
	"fmt"
	"strings"
	"testing"
)

const (
	weirSummary = `<p>Volunteers pulled two bicycles and a stove from the water on Saturday.</p>`
	loafSummary = `<p>A dark loaf keeps for a week if it is wrapped in linen and not in paper…</p>`
	twoTeasers  = `<div><h3><a href=/b>The weir</a></h3>` + weirSummary + `</div>` +
		`<div><h3><a href=/c>Rye</a></h3>` + loafSummary + `</div>`
	openingHours = `<h3>Visit us</h3><p>The shop in the yard is open on weekdays from nine until the bread is gone.</p>`
)

var ownText = strings.Repeat(longParagraph, 5)

func TestTheClassesOfATemplateMarkAnArticle_K4(t *testing.T) {
	for _, body := range []string{
		`class="entry-content clearfix"`, `class=post-body`, `class=article__text`, `id=storyBody`, `class=e-content`,
	} {
		t.Run(body, func(t *testing.T) {
			page := fmt.Sprintf(`<body><div><h1>A new wheel</h1><div %s>%s</div></div><div>%s</div>%s`,
				body, ownText, twoTeasers, sideColumn)
			wantText(t, page, []string{"A new wheel", "ninety years"}, []string{"Volunteers", "linen", "every Friday"})
		})
	}
}

func TestOtherPagesOfABlogTemplateKeepTheirSideColumn_K4(t *testing.T) {
	post := `<div class=entry-content>` + ownText + `</div>`
	side := `<div id=sidebar>` + openingHours + `</div>`
	for name, page := range map[string]string{
		"contact page":   `<body class="page page-id-4"><h1>Contact</h1>` + post + side,
		"product":        `<body class=single-product><h1>Flour</h1>` + post + side,
		"product schema": `<script type="application/ld+json">{"@type":"Product"}</script><h1>Flour</h1>` + post + side,
		"several posts":  `<body><h1>Wheels</h1>` + post + post + side,
	} {
		t.Run(name, func(t *testing.T) { wantText(t, page, []string{"ninety years", "open on weekdays"}, nil) })
	}
}

func TestAnyPageLosesTheTeasersOfItsSideColumn_K4(t *testing.T) {
	for name, side := range map[string]string{
		"cards": `<div id=sidebar>` + twoTeasers + openingHours + `</div>`,
		"flat": `<aside><h4><a href=/b>The weir</a></h4>` + weirSummary + `<a href=/c><h4>Rye</h4></a>` + loafSummary +
			openingHours + `</aside>`,
		"list": `<ul class=related-posts><li><a class=title href=/b>The weir</a>` + weirSummary +
			`<li><a class=title href=/c>Rye</a><time>4 May</time>` + loafSummary + `</ul>` + openingHours,
	} {
		t.Run(name, func(t *testing.T) {
			page := `<body><div class=has-sidebar><h1>A new wheel</h1><div>` + ownText + `</div>` + side + `</div>`
			wantText(t, page, []string{"ninety years", "open on weekdays"}, []string{"Volunteers", "linen"})
		})
	}
}

func TestLinkedHeadingsThatAreContentKeepTheirText_K4(t *testing.T) {
	office := `<h3><a href=/o>Office</a></h3><p>Upper Mill, 14 Weir Road, Dover, telephone 555 0134</p>`
	for name, c := range map[string]struct{ page, want string }{
		"cards in the text": {ownText + twoTeasers, "Volunteers"},
		"index":             {`<p>News of the mill.</p><div class=popular>` + twoTeasers + `</div>`, "Volunteers"},
		"one note":          {ownText + `<aside><h3><a href=/b>The weir</a></h3>` + weirSummary + `</aside>`, "Volunteers"},
		"addresses":         {ownText + `<aside>` + office + office + `</aside>`, "14 Weir Road"},
		"sections":          {ownText + `<aside>` + strings.ReplaceAll(twoTeasers, "href=/", "href=#") + `</aside>`, "linen"},
	} {
		t.Run(name, func(t *testing.T) { wantText(t, `<body><h1>The mill</h1>`+c.page, []string{c.want}, nil) })
	}
}
