package htmldoc

import (
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func TestDefinitionsWithAnchorsAreSections_K4(t *testing.T) {
	for generator, c := range map[string]struct{ page, want string }{
		"Sphinx": {
			`<h2>Types</h2><dl><dt id="m.Mill"><em>class </em>m.Mill(stone)<a href="#m.Mill">¶</a><dt>class m.Mill()
			<dd><p>A mill.<dl><dt id="m.Mill.grind">grind()<dd>Grinds.</dl></dl><dl><dt id="m.sift">m.sift()<dd>Sifts.</dl>`,
			"## Types#, ### class m.Mill(stone)#m.Mill, #### grind()#m.Mill.grind, ### m.sift()#m.sift",
		},
		"Sphinx with labels": {
			`<h1>Types</h1><dl><dt id="sift">sift()<dd>Sifts.</dl>
			<span class="target" id="func-mill"><span id="index-0"></span></span><dl>
			<dt>class mill(stone)<dt>class mill()<dd>A mill.</dl>
			<span id="index-1"></span><dl><dt>Rye<dd>A grain.<dt>Oat<dd>Another.</dl>`,
			"# Types#, ## sift()#sift, ## class mill(stone)#func-mill",
		},
		"DocBook": {
			`<h1>Options</h1><dl><dt><a id="opt-fine"></a>--fine<dd>Grinds finely.</dl>`,
			"# Options#, ## --fine#opt-fine",
		},
		"Javadoc 17": {
			`<ul><li><section id="grind(int)">
			<h3>grind</h3><div>Grinds.</div><dl><dt>Parameters:<dd>sacks</dl></section></ul>`,
			"### grind#grind%28int%29",
		},
		"Javadoc 8": {
			`<h3>Method Detail</h3><a name="grind-int-">
			<!--   -->
			</a>
			<ul><li>
			<h4>grind</h4><div>Grinds.</div><li><h4>other</h4></ul>`,
			"### Method Detail#, #### grind#grind-int-, #### other#",
		},
		"footnotes and plain terms": {
			`<h1>Mills</h1><dl><dt class="label" id="id1">Smith90<dd>A book.<dt id="fn2">2<dd>A note.<dt>Rye<dd>A grain.</dl>`,
			"# Mills#",
		},
	} {
		p := parsetest.MustParse(t, "a.html", "", []byte(c.page))

		var headings []string
		for _, b := range p.Blocks {
			if b.Kind == pipeline.BlockHeading {
				headings = append(
					headings,
					strings.Repeat("#", b.Level)+" "+p.Text[b.Start:b.End]+"#"+p.Anchors[b.Start],
				)
			}
		}
		if got := strings.Join(headings, ", "); got != c.want {
			t.Errorf("%s: the headings are\n%s\nwant\n%s", generator, got, c.want)
		}
	}
}
