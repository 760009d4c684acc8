package htmldoc

import (
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func TestSelfClosingTagsDoNotSwallowThePage_K4(t *testing.T) {
	for _, tag := range []string{`<title/>`, `<script src="x.js"/>`, `<style />`, `<div hidden=""/>`, `<textarea/>`, `<iframe src="x"/>`, `<h2/>`, `<pre/>`, `<button/>`, `<svg/>`, `<select/>`, `<template/>`} {
		page := `<?xml version="1.0"?><html xmlns="http://www.w3.org/1999/xhtml"><head>` + tag + `</head><body>` + tag + `<p>One<br/>two <![CDATA[a < b]]></p></body></html>`
		parsetest.WantOutline(t, parsetest.MustParse(t, "a.xhtml", "", []byte(page)), "p One⏎two a < b")
		parsetest.WantOutline(
			t,
			parsetest.MustParse(t, "a.epub", "", parsetest.MakeEPUB(t, parsetest.Entry{"OEBPS/gone.xhtml", page})),
			"h1 One\np The wheel turns.\nh1 Two\np The stone grinds.\np One⏎two a < b",
		)
	}
}

func TestChaptersAreReadInTheirOwnCharset_K4(t *testing.T) {
	p := parsetest.MustParse(
		t,
		"a.epub",
		"",
		parsetest.MakeEPUB(
			t,
			parsetest.Entry{
				"OEBPS/gone.xhtml",
				"<?xml version='1.0' encoding='iso-8859-2'?><html><body><p>M\xB3yn</p></body></html>",
			},
		),
	)
	if !strings.Contains(p.Text, "Młyn") {
		t.Errorf("text %q", p.Text)
	}
}

func TestHTMLTablesAreReadAsTheyAreMarked_K4(t *testing.T) {
	for rows, want := range map[string]string{
		`<tr><th>Mill<td>Upper<tr><th>Stone<td>Granite<tr><th>Wheel<td>Oak`:                                "table Mill: Upper⏎Stone: Granite⏎Wheel: Oak",
		`<tr><th colspan=2>Mill<tr><th>Stone<td>Granite<tr><th>Wheel<td>Oak`:                               "table Mill⏎Stone: Granite⏎Wheel: Oak",
		`<tr><th>Grain<th>Sacks<tr><td><td><tr><td><td>`:                                                   "table Grain | Sacks",
		`<tr><td><th>May<th>June<tr><th>Rye<td>1<td>2`:                                                     "table Rye; May: 1; June: 2",
		`<tr><td><b>Grain</b><td><p><b>Use</b><tr><td>Rye<td>Bread`:                                        "table Grain | Use⏎Rye | Bread",
		`<tr><th>Grain<th>Steps<tr><td>Rye<td><ol><li>dry<li>grind</ol>`:                                   "table Grain: Rye; Steps: 1. dry 2. grind",
		`<thead><tr><th>Grain<th>Sacks<tfoot><tr><td>All<td>3<tbody><tr><td>Rye<td>3<tr hidden><td>x<td>4`: "table Grain: Rye; Sacks: 3⏎Grain: All; Sacks: 3",
		`<tr><td><img src=x><td>Dear miller<tr><td><td>The rye is in.`:                                     "p Dear miller\np The rye is in.",
		`<tr><td>Name<td>Arrival<tr><td><input value=Rye><td><input value=3>`:                              "table Name | Arrival⏎Rye | 3",
		`<tr><td>News<td><table><tr><th>Grain<th>Sacks<tr><td>Rye<td>3</table>`:                            "p News\ntable Grain: Rye; Sacks: 3",
	} {
		parsetest.WantOutline(t, parsetest.MustParse(t, "a.html", "", []byte("<table>"+rows+"</table>")), want)
	}
}

func TestOrderedListsOfHTMLKeepTheirNumbers_K4(t *testing.T) {
	parsetest.WantOutline(
		t,
		parsetest.MustParse(
			t,
			"a.html",
			"",
			[]byte(
				`<ol start=3><li><p>Dry<p>well<ol type=a><li>turn<li>wait</ol><li value=9><h2>Grind</h2><li><pre>run</pre></ol>
<ol reversed style="list-style-type: upper-roman"><li>b<li>a<ul><li>c</ul></ol><ol style="list-style: none"><li>plain</ol>`,
			),
		),
		`
li 3. Dry
p well
li a. turn
li b. wait
h2 9. Grind
li 10.
code run
li II. b
li I. a
li c
li plain`,
	)
}

func TestAPageLosesItsNavigationAndNothingElse_K4(t *testing.T) {
	long := strings.Repeat("The grain is cut between the stones, and then it is sifted. ", 20)
	page := `<body><header><a href=/>Home</a><h1>Milling</h1></header><div class=menu><a href=/a>Shop</a> <a href=/b>Login</a></div>
<article><p>` + long + `</p><aside>Mind the belt.</aside><h2><button>Is it loud?</button></h2><div class="accordion-body" style="display:none">About 10<sup>2</sup> dB.</div>
<ul><li><a href=/x>Further reading</a></ul><footer>Footnote one.</footer></article>
<div class=comments><p>It worked for spelt.</div><aside><h3>Hours</h3><p>Open from 8:00 to 18:00 on weekdays</p><ul><li><a href=/c>Archive</a></ul></aside>
<footer><a href=/i>Imprint</a><p>© 2024 The Mill</footer>`
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.html", "", []byte(page)), `
h1 Milling
p `+strings.TrimSpace(long)+`
p Mind the belt.
h2 Is it loud?
p About 10^2 dB.
li Further reading
p Footnote one.
p It worked for spelt.
h3 Hours
p Open from 8:00 to 18:00 on weekdays`)
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.html", "", []byte(`<nav><a href=a>Only links</a></nav>`)),
		"p Only links")
	if p := parsetest.MustParse(
		t,
		"a.html",
		"",
		[]byte(`<nav><a href=a>Home</a><p>`+long),
	); !strings.Contains(
		p.Text,
		"sifted",
	) {
		t.Errorf("a menu without its end tag took the page: %q", p.Text)
	}
}

func TestAPageThatNeedsJavaScriptGetsAWarning_K4(t *testing.T) {
	const script = `<script src="/app.js"></script>`
	for body, want := range map[string]struct {
		warned bool
		text   string
	}{
		`<div id="app">Loading...</div>` + script:                                                           {true, ""},
		`<noscript>You need to enable JavaScript to run this app.</noscript><div id="root"></div>` + script: {true, ""},
		`<p>Acme help</p><app-root></app-root>` + script:                                                    {true, "Acme help"},
		`<div id="app">The depot opens at seven.</div>` + script:                                            {false, "The depot opens at seven."},
		`<p>The loading bay is at gate 4. Ring twice.</p>` + script:                                         {false, "The loading bay is at gate 4. Ring twice."},
		`<p>Deliveries go to the loading bay.</p>` + script:                                                 {false, "Deliveries go to the loading bay."},
		`<p>Loading...</p>`: {false, "Loading..."},
	} {
		p := parsetest.MustParse(t, "a.html", "", []byte("<!doctype html><title>Help</title><body>"+body))
		if slices.Contains(p.Warnings, warnNeedsScripts) != want.warned || p.Text != want.text {
			t.Errorf("%s: text %q, warnings %q", body, p.Text, p.Warnings)
		}
	}
}

// A few bytes of a page must not allocate gigabytes of cells.
func TestC4_HostileSpansMakeFewCells(t *testing.T) {
	table := `<table><tr>` + strings.Repeat(`<td colspan=1000 rowspan=60000>a</td>`,
		50) + `</tr>` + strings.Repeat(`<tr><td colspan=200>b</td></tr>`, 50_000) + `</table>`
	var g core.Grid
	doc, err := parseDOM((&core.Job{Ctx: t.Context(), Limits: core.DefaultLimits(), Uneven: new(bool)}), table)
	if err != nil {
		t.Fatal(err)
	}
	for n := range doc.Descendants() {
		if n.Data == "tr" {
			tableRow(&g, n)
		}
	}
	cells := 0
	for _, row := range g.Rows {
		cells += len(row)
	}
	if cells > 2*core.MaxSpannedCells {
		t.Errorf("%d cells", cells)
	}
}

func TestClassesOfAStyleSheetStrikeAndRaiseText_K4(t *testing.T) {
	const page = `<style>/* prices */ .was, b.x { text-decoration: line-through } i.up{vertical-align:super} @media print { .now { text-decoration: line-through } }</style>
<p><span class="a was">90</span><span class="now x">70</span> for 2<i class=up>5</i> or 3<span style="font-size:6pt;position:relative;top:-3pt;vertical-align:baseline">4</span>`
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.html", "", []byte(page)), "p ~~90~~ 70 for 2^5 or 3^4")
}
